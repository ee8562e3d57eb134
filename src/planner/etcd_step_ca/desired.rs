//! A CA as it should be.

use std::collections::BTreeMap;

use crate::{
    address,
    archives::Archives,
    duration,
    issuer::{Issuer, name_of_ca},
    name::{Name, NodeKey},
    node::{self, Node, NodeConfig},
    problem::Problems,
    rendered::sha256,
    system_user,
};

use super::names;

/// A CA as the user wrote it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// Name of the CA.
    pub name: String,
    /// Second CA on a host.
    pub instance: Option<String>,
    /// The nodes by key.
    pub nodes: BTreeMap<String, NodeConfig>,
    /// Key of the node that signs.
    pub active_node: String,
    /// step-ca runs on the others too.
    pub standbys_renew: bool,
    /// Users and `%groups` of its hosts that get client certificates, by cluster.
    pub may_issue: BTreeMap<String, Vec<String>>,
    /// Port; 9000.
    pub port: Option<i64>,
    /// Provisioner; `etcd-provisioner`.
    pub provisioner: Option<String>,
    /// Shortest lifetime of leaves; `1h`.
    pub min_lifetime: Option<String>,
    /// Lifetime of leaves that ask for none; `17520h`.
    pub default_lifetime: Option<String>,
    /// Longest lifetime of leaves; `26280h`.
    pub max_lifetime: Option<String>,
    /// What is known of release archives.
    pub archives: Archives,
}

/// A CA as it should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Desired {
    /// Its name.
    pub name: Name,
    /// Its uid; empty while it is planned for the first time.
    pub id: String,
    /// Second CA on a host.
    pub instance: Option<Name>,
    /// SHA-256 of its root, hex; none while it is made.
    pub root_fingerprint: Option<String>,
    /// The node that was active at the last apply. A change that begins knows it.
    pub former_active: Option<NodeKey>,
    /// Its nodes.
    pub nodes: BTreeMap<NodeKey, Node>,
    /// The node that signs.
    pub active: NodeKey,
    /// step-ca runs on the others too, and renews what it is asked to.
    pub standbys_renew: bool,
    /// Users and `%groups` of its hosts that get client certificates, by cluster.
    pub may_issue: BTreeMap<String, Vec<String>>,
    /// Port of the API.
    pub port: u16,
    /// Name of the provisioner.
    pub provisioner: String,
    /// Claims: shortest, default, longest lifetime, as Go durations.
    pub lifetimes: [String; 3],
    /// What the archives of its programs must hash to.
    pub archives: Archives,
    /// What an import wants to find again on the host; opaque here.
    pub record: String,
}

/// Root and intermediate live for ten years (E20).
pub(super) const CA_LIFETIME_HOURS: u32 = 87_600;

impl Desired {
    /// Reads a configuration; problems are collected.
    pub fn read(config: &Config, problems: &mut Problems) -> Option<Self> {
        let mut name = |attribute: &str, text: &str| {
            Name::parse(text)
                .map_err(|error| {
                    problems.error(&[attribute], "Invalid name", format!("{error}."));
                })
                .ok()
        };
        let parsed = name("name", &config.name);
        let instance = config
            .instance
            .as_deref()
            .map(|text| name("instance", text));
        let nodes = node::resolve(&config.nodes, problems);
        if config.nodes.is_empty() {
            problems.error(&["nodes"], "No nodes", "A CA has at least one node.");
        }
        if !config.nodes.contains_key(&config.active_node) {
            problems.error(
                &["active_node"],
                "No such node",
                format!(
                    "\"{}\" is not a key of nodes ({}).",
                    config.active_node,
                    config.nodes.keys().cloned().collect::<Vec<_>>().join(", ")
                ),
            );
        }
        let port = config.port.map_or(Some(9000), |number| {
            u16::try_from(number).ok().filter(|port| *port > 0)
        });
        if port.is_none() {
            problems.error(
                &["port"],
                "Invalid port",
                "A port is a number from 1 to 65535.",
            );
        }
        let provisioner = config
            .provisioner
            .clone()
            .unwrap_or_else(|| "etcd-provisioner".to_owned());
        if provisioner.is_empty() {
            problems.error(
                &["provisioner_name"],
                "Invalid name",
                "A provisioner has a name.",
            );
        }
        let lifetimes = [
            ("min_lifetime", &config.min_lifetime, "1h"),
            ("default_lifetime", &config.default_lifetime, "17520h"),
            ("max_lifetime", &config.max_lifetime, "26280h"),
        ]
        .map(|(attribute, text, default)| {
            let text = text.clone().unwrap_or_else(|| default.to_owned());
            if duration::milliseconds(&text).is_none() {
                problems.error(
                    &[attribute],
                    "Invalid lifetime",
                    format!("\"{text}\" is not a duration such as \"{default}\"."),
                );
            }
            text
        });
        let [least, default, most] =
            [0, 1, 2].map(|index: usize| duration::milliseconds(&lifetimes[index]));
        if let (Some(least), Some(default), Some(most)) = (least, default, most)
            && (least > default
                || default > most
                || most > u64::from(CA_LIFETIME_HOURS) * 3_600_000)
        {
            problems.error(
                &["default_lifetime"],
                "Lifetimes do not fit each other",
                format!(
                    "min_lifetime {}, default_lifetime {} and max_lifetime {} must grow, and none may \
                     outlive the CA (87600h).",
                    lifetimes[0], lifetimes[1], lifetimes[2]
                ),
            );
        }
        check_may_issue(config, problems);
        if problems.has_errors() {
            return None;
        }
        Some(Self {
            name: parsed?,
            id: String::new(),
            instance: match instance {
                None => None,
                Some(instance) => Some(instance?),
            },
            active: NodeKey::parse(&config.active_node).ok()?,
            standbys_renew: config.standbys_renew,
            may_issue: config.may_issue.clone(),
            nodes,
            port: port?,
            provisioner,
            lifetimes,
            archives: config.archives.clone(),
            record: String::new(),
            root_fingerprint: None,
            former_active: None,
        })
    }

    /// What its consumers get.
    pub fn issuer(&self) -> Issuer {
        Issuer {
            name: self.name.clone(),
            urls: self
                .nodes
                .values()
                .map(|node| address::https(&node.advertise, self.port))
                .collect(),
            fingerprint: self.root_fingerprint.clone(),
            directory: names::directory(self.instance.as_ref()),
            port: self.port,
        }
    }

    /// Names and addresses under which it is reached, sorted.
    pub fn dns_names(&self) -> Vec<String> {
        let mut names: Vec<String> = self
            .nodes
            .values()
            .flat_map(|node| {
                [
                    node.advertise.clone(),
                    node.address.to_string(),
                    node.host.clone(),
                ]
                .into_iter()
                .chain(node.server_sans.clone())
            })
            .chain([
                name_of_ca(self.name.as_str()),
                "localhost".to_owned(),
                "127.0.0.1".to_owned(),
                "::1".to_owned(),
            ])
            .collect();
        names.sort();
        names.dedup();
        names
    }

    /// SHA-256 of what makes a creation the same one: what an update refuses to change.
    pub fn fingerprint(&self) -> String {
        let nodes: Vec<String> = self
            .nodes
            .iter()
            .map(|(key, node)| format!("{key}={}", node.host))
            .collect();
        let text = format!(
            "{} {} {} {} {}",
            self.name,
            self.port,
            nodes.join(" "),
            names::directory(self.instance.as_ref()),
            self.provisioner
        );
        sha256(text.as_bytes())
    }

    /// A node as sentences call it.
    pub fn called(&self, key: &NodeKey) -> String {
        self.nodes
            .get(key)
            .map_or_else(|| key.to_string(), |node| format!("{key} ({})", node.host))
    }

    /// Whether step-ca runs on a node.
    pub(super) fn runs_on(&self, key: &NodeKey) -> bool {
        *key == self.active || self.standbys_renew
    }

    /// SHA-256 of what ca.json says: a change of it needs a restart.
    pub fn configuration_hash(&self) -> String {
        let text = format!(
            "{} {} {} {}",
            self.dns_names().join(","),
            self.port,
            self.provisioner,
            self.lifetimes.join(",")
        );
        sha256(text.as_bytes())
    }
}

/// These names go into sudo's rules, where anything but a plain word could grant more.
fn check_may_issue(config: &Config, problems: &mut Problems) {
    for (cluster, users) in &config.may_issue {
        if let Err(error) = Name::parse(cluster) {
            problems.error(
                &["may_issue"],
                "Invalid name of a cluster",
                format!("{error}."),
            );
        }
        for user in users {
            if !system_user::is_name(user.strip_prefix('%').unwrap_or(user)) {
                let detail = format!(
                    "{user:?} is neither a user such as \"ada\" nor a group such as \"%oncall\"."
                );
                problems.error(&["may_issue"], "Invalid user", detail);
            }
        }
    }
}

#[cfg(test)]
mod tests;
