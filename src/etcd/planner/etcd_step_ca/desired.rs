//! The desired state of a CA.

use std::collections::BTreeMap;

use model::{AttributeName, Diagnostics};

use super::{
    config::Config,
    names,
    origin::{Certificates, Origin},
};
use crate::{
    config::{
        address,
        common::Common,
        duration,
        node::{self, Node},
    },
    digest,
    host::rendered_file::sha256,
    name::{Name, NodeKey},
    pki::{
        certificate::Certificate,
        issuer::{Issuer, reserved_ca_name},
        name_constraints::check_domain,
    },
    release::checksums::Archives,
    system_user,
    zones::Zones,
};

/// The input of every decision about a CA.
pub type View = crate::lifecycle::on_hosts::View<Desired>;

/// The validated configuration of a CA, with defaults applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Desired {
    pub name: Name,
    /// Unique ID; empty while the creation is being planned.
    pub id: String,
    /// Distinguishes a second CA on the same host.
    pub instance: Option<Name>,
    /// SHA-256 of the root certificate in hex; `None` until the CA exists.
    pub root_fingerprint: Option<String>,
    /// The root certificate in the state; `None` until the CA exists.
    pub root: Option<Certificate>,
    pub origin: Origin,
    /// The unit with which another tool ran this CA. Its provisioners are kept while this is set.
    pub previous_unit: Option<String>,
    pub certificate_domain: Option<String>,
    /// The backup that provides the keys if no node has them.
    pub restore: Option<String>,
    /// `restore.root_fingerprint`, if it is known and valid.
    pub pinned_root: Option<String>,
    /// The active node of the previous apply. Set only during a change.
    pub former_active: Option<NodeKey>,
    /// The generation in the state, or 0 if it is unknown.
    pub generation: u32,
    pub nodes: BTreeMap<NodeKey, Node>,
    pub zones: Zones,
    /// The node that signs.
    pub active: NodeKey,
    /// Whether step-ca also runs on the standbys to serve renewals.
    pub standbys_renew: bool,
    /// Users and `%groups` on the CA's hosts that may issue client certificates, by cluster.
    pub may_issue: BTreeMap<String, Vec<String>>,
    pub port: u16,
    pub provisioner: String,
    /// The minimum, default and maximum lifetime in step-ca's claims, as Go durations.
    pub lifetimes: [String; 3],
    /// Expected checksums of the release archives.
    pub archives: Archives,
    /// The arguments that are stored on the hosts for an import. Opaque to the planner.
    pub record: String,
}

/// The root and the intermediate are valid for ten years.
pub(super) const CA_LIFETIME_HOURS: u32 = 87_600;

impl Desired {
    /// Validates a configuration and collects its diagnostics. `root` and `record` are left empty.
    pub fn read(
        config: &Config,
        certificates: &Certificates,
        archives: &Archives,
        diagnostics: &mut Diagnostics,
    ) -> Option<Self> {
        let entries = &config.common.nodes;
        // Only a plan has the default.
        let first = || config.common.nodes.all_keys().first().map(|key| (*key).to_owned());
        let active = config.active_node.cloned().or_else(first).unwrap_or_default();
        let mut name = |attribute: AttributeName, text: &str| {
            Name::parse(text)
                .map_err(|error| {
                    diagnostics.error(attribute, "Invalid name", format!("{error}."));
                })
                .ok()
        };
        let parsed = name(Common::NAME, &config.common.name.or_default());
        let instance = config.instance.as_deref().map(|text| name(Config::INSTANCE, text));
        let nodes = node::resolve(entries, diagnostics);
        if entries.is_empty() {
            diagnostics.error(Common::NODES, "No nodes", "A CA needs at least one node.");
        }
        if !entries.may_have(&active) {
            diagnostics.error(
                Config::ACTIVE_NODE,
                "No such node",
                format!("\"{active}\" is not a key of nodes ({}).", entries.all_keys().join(", ")),
            );
        }
        let port = config
            .port
            .cloned()
            .map_or(Some(9000), |number| u16::try_from(number).ok().filter(|port| *port > 0));
        if port.is_none() {
            diagnostics.error(
                Config::PORT,
                "Invalid port",
                "The port must be between 1 and 65535.",
            );
        }
        let provisioner =
            config.provisioner_name.cloned().unwrap_or_else(|| "etcd-provisioner".to_owned());
        if provisioner.is_empty() {
            diagnostics.error(
                Config::PROVISIONER_NAME,
                "Invalid name",
                "provisioner_name must not be empty.",
            );
        }
        let lifetimes = read_lifetimes(config, diagnostics);
        let may_issue = read_may_issue(config, diagnostics);
        check_previous_unit(config, certificates, diagnostics);
        check_domain(config.certificate_domain.as_deref(), diagnostics);
        let origin = Origin::read(config, certificates, diagnostics);
        if diagnostics.has_errors() {
            return None;
        }
        Some(Self {
            name: parsed?,
            id: config.common.id.or_default(),
            instance: match instance {
                None => None,
                Some(instance) => Some(instance?),
            },
            active: NodeKey::parse(&active).ok()?,
            standbys_renew: config.standbys_renew.is_true(),
            may_issue,
            zones: Zones::of(entries),
            nodes,
            port: port?,
            provisioner,
            lifetimes,
            archives: archives.clone(),
            record: String::new(),
            root_fingerprint: config.root_fingerprint.cloned(),
            root: None,
            origin,
            previous_unit: config.take_over_unit.cloned(),
            certificate_domain: config.certificate_domain.cloned(),
            restore: config.restore.or_default().from.cloned(),
            pinned_root: config
                .restore
                .or_default()
                .root_fingerprint
                .as_deref()
                .and_then(digest::fingerprint),
            former_active: None,
            generation: config.common.generation.or_default().try_into().unwrap_or_default(),
        })
    }

    /// The fingerprint that a restored root must have, if it is known.
    pub fn expected_root(&self) -> Option<&String> {
        self.root_fingerprint.as_ref().or(self.pinned_root.as_ref())
    }

    /// The reference that clusters and clients get.
    pub fn issuer(&self) -> Issuer {
        let for_clients = self.nodes.values().filter_map(|node| node.client_advertise.as_ref());
        let names = self.nodes.values().map(|node| &node.advertise).chain(for_clients);
        Issuer {
            name: self.name.clone(),
            urls: names.map(|name| address::https(name, self.port)).collect(),
            fingerprint: self.root_fingerprint.clone(),
            directory: names::directory(self.instance.as_ref()),
            port: self.port,
            keeps_serials: true,
        }
    }

    /// The sorted names and addresses at which step-ca is reached.
    pub fn dns_names(&self) -> Vec<String> {
        let domain = self.certificate_domain.as_deref();
        let mut names =
            vec![formats::pki::domain::below(reserved_ca_name(self.name.as_str()), domain)];
        for node in self.nodes.values() {
            names.extend([node.advertise.clone(), node.address.to_string()]);
            names.extend(node.client_sans().chain(node.server_sans.clone()));
            if domain.is_none() {
                names.extend([&node.host, "localhost", "127.0.0.1", "::1"].map(str::to_owned));
            }
        }
        names.sort();
        names.dedup();
        names
    }

    /// SHA-256 of the settings that identify a creation, which are those that an update cannot
    /// change.
    pub fn fingerprint(&self) -> String {
        let nodes: Vec<String> =
            self.nodes.iter().map(|(key, node)| format!("{key}={}", node.host)).collect();
        let text = format!(
            "{} {} {} {} {}{}{}",
            self.name,
            self.port,
            nodes.join(" "),
            names::directory(self.instance.as_ref()),
            self.provisioner,
            self.origin.identity(),
            self.takeover_suffix()
        );
        sha256(text.as_bytes())
    }

    /// A node's name in messages: `node 1 (10.0.1.10)`.
    pub fn label(&self, key: &NodeKey) -> String {
        self.nodes
            .get(key)
            .map_or_else(|| format!("node {key}"), |node| format!("node {key} ({})", node.host))
    }

    /// Whether step-ca runs on a node.
    pub(super) fn runs_on(&self, key: &NodeKey) -> bool {
        *key == self.active || self.standbys_renew
    }

    /// SHA-256 of the settings in `ca.json`. A change requires a restart.
    pub fn configuration_hash(&self) -> String {
        let text = format!(
            "{} {} {} {}{}",
            self.dns_names().join(","),
            self.port,
            self.provisioner,
            self.lifetimes.join(","),
            self.takeover_suffix()
        );
        sha256(text.as_bytes())
    }

    /// Empty without a takeover, so that the hashes of other CAs do not change.
    fn takeover_suffix(&self) -> &'static str {
        if self.previous_unit.is_some() { " takeover" } else { "" }
    }
}

/// The minimum, default and maximum lifetime, as step-ca reads them.
fn read_lifetimes(config: &Config, diagnostics: &mut Diagnostics) -> [String; 3] {
    let lifetimes = [
        (Config::MIN_LIFETIME, &config.min_lifetime, "1h"),
        (Config::DEFAULT_LIFETIME, &config.default_lifetime, "17520h"),
        (Config::MAX_LIFETIME, &config.max_lifetime, "26280h"),
    ]
    .map(|(attribute, text, default)| {
        let text = text.cloned().unwrap_or_else(|| default.to_owned());
        duration::go_syntax(&text).unwrap_or_else(|| {
            let detail = format!("\"{text}\" is not a duration such as \"{default}\".");
            diagnostics.error(attribute, "Invalid lifetime", detail);
            text
        })
    });
    let [min, default, max] =
        [0, 1, 2].map(|index: usize| duration::milliseconds(&lifetimes[index]));
    if min == Some(0) {
        let detail =
            "step-ca does not start with a minimum of zero. Set a duration such as \"5m\".";
        diagnostics.error(Config::MIN_LIFETIME, "Invalid lifetime", detail);
    }
    let given = [
        (Config::DEFAULT_LIFETIME, &config.default_lifetime),
        (Config::MAX_LIFETIME, &config.max_lifetime),
        (Config::MIN_LIFETIME, &config.min_lifetime),
    ];
    if let (Some(min), Some(default), Some(max)) = (min, default, max)
        && given.iter().all(|(_, text)| !text.is_unknown())
        && (min > default || default > max || max > u64::from(CA_LIFETIME_HOURS) * 3_600_000)
    {
        let first_set = given.iter().find(|(_, text)| !text.is_null());
        diagnostics.error(
            first_set.map_or(Config::DEFAULT_LIFETIME, |(attribute, _)| *attribute),
            "Inconsistent lifetimes",
            format!(
                "min_lifetime ({}), default_lifetime ({}) and max_lifetime ({}) must be in \
                 ascending order, and none may exceed the CA's own lifetime of 87600h.",
                lifetimes[0], lifetimes[1], lifetimes[2]
            ),
        );
    }
    lifetimes
}

fn check_previous_unit(
    config: &Config,
    certificates: &Certificates,
    diagnostics: &mut Diagnostics,
) {
    let Some(unit) = config.take_over_unit.known() else {
        return;
    };
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.@".contains(letter);
    let is_name = unit.strip_suffix(".service").is_some_and(|stem| {
        stem.starts_with(char::is_alphanumeric) && stem.len() < 200 && stem.chars().all(is_plain)
    });
    let instance = config.instance.as_deref().and_then(|text| Name::parse(text).ok());
    if !is_name {
        let detail = format!("{unit:?} is not the name of a service, such as \"step-ca.service\".");
        diagnostics.error(Config::TAKE_OVER_UNIT, "Invalid unit name", detail);
    } else if *certificates != Certificates::default()
        || config.import_certificate_file.known().is_some()
        || config.import_key_file.known().is_some()
    {
        diagnostics.error(
            Config::TAKE_OVER_UNIT,
            "take_over_unit conflicts with an import or a parent CA",
            "A CA that is taken over keeps its own keys and root. Remove the import_ attributes, \
             parent_root and signed_chain.",
        );
    } else if *unit == names::unit(instance.as_ref()) {
        diagnostics
            .error(
                Config::INSTANCE,
                format!("The CA needs a unit other than {unit}"),
                "The previous unit and its directory are left in place.",
            )
            .hint("Set instance to a new name, such as the name of the CA.");
    }
}

/// These names go into sudoers rules, where anything but a plain word could grant extra rights.
fn read_may_issue(config: &Config, diagnostics: &mut Diagnostics) -> BTreeMap<String, Vec<String>> {
    let clusters = config.may_issue.or_default().into_iter();
    let may_issue: BTreeMap<_, _> =
        clusters.map(|(cluster, users)| (cluster, users.to_vec())).collect();
    for (cluster, users) in &may_issue {
        if let Err(error) = Name::parse(cluster) {
            diagnostics.error(Config::MAY_ISSUE, "Invalid cluster name", format!("{error}."));
        }
        for user in users {
            if !system_user::is_name(user.trim_prefix('%')) {
                let detail = format!(
                    "{user:?} is neither a user such as \"ada\" nor a group such as \"%oncall\"."
                );
                diagnostics.error(Config::MAY_ISSUE.key(cluster), "Invalid user", detail);
            }
        }
    }
    may_issue
}

#[cfg(test)]
mod tests;
