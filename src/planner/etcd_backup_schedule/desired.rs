//! Backups of a cluster as they should be.

use std::collections::BTreeMap;

use super::schedule;
use crate::{
    backup::{
        Destination, Encryption, FINAL_NAME, Keys, Retention, S3, S3Config, SNAPSHOT_NAME, Tls,
    },
    etcd_cluster::names::HOME,
    issuer::Issuer,
    name::{Name, NodeKey},
    node::{self, Node, NodeConfig},
    place,
    problem::Problems,
};

/// The cluster that is backed up, or the CA.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// Its name.
    pub name: Name,
    /// Its uid.
    pub id: String,
    /// The name that its members look for in certificates of clients.
    pub client_name: String,
    /// Its members.
    pub members: BTreeMap<NodeKey, Member>,
    /// Of a CA, its directory.
    pub ca_directory: Option<String>,
}

impl Cluster {
    /// A CA. The backups of one that was made anew under the name are kept apart by its root.
    pub fn of_ca(issuer: &Issuer, nodes: impl Iterator<Item = NodeKey>) -> Option<Self> {
        let member = || Member {
            url: String::new(),
            tls: Tls::default(),
            configuration_file: String::new(),
        };
        Some(Self {
            name: Name::parse(&format!("ca-{}", issuer.name)).ok()?,
            id: issuer.fingerprint.as_ref()?.get(..16)?.to_owned(),
            client_name: String::new(),
            members: nodes.map(|key| (key, member())).collect(),
            ca_directory: Some(issuer.directory.clone()),
        })
    }

    /// As sentences call it.
    pub(super) fn called(&self) -> String {
        match &self.ca_directory {
            Some(_) => format!("CA {}", self.name.as_str().trim_start_matches("ca-")),
            None => format!("etcd cluster {}", self.name),
        }
    }
}

/// A member, as a client on its own host needs it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its client URL.
    pub url: String,
    /// What its host logs in to members with.
    pub tls: Tls,
    /// Its configuration file.
    pub configuration_file: String,
}

/// What a person writes, with the types checked already.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// Name, unique on its hosts.
    pub name: String,
    /// Hosts by node key.
    pub nodes: BTreeMap<String, NodeConfig>,
    /// An interval or a calendar expression.
    pub schedule: Option<String>,
    /// Whether timers run.
    pub enabled: Option<bool>,
    /// Encryption keys.
    pub keys: Keys,
    /// Where copies go.
    pub s3: Option<S3Config>,
    /// Where copies go on each host.
    pub directory: Option<String>,
    /// Days after which backups are deleted.
    pub days: Option<i64>,
    /// How many are kept however old they are.
    pub keep_last: Option<i64>,
    /// Node whose host deletes expired ones in the bucket.
    pub cleaner: Option<String>,
    /// Node whose host restores backups to see that they can be.
    pub rehearser: Option<String>,
    /// When it does: an interval or a calendar expression.
    pub rehearsal_schedule: Option<String>,
    /// Changes with secrets that are given; none if there are none.
    pub secrets_version: Option<i64>,
}

/// Backups of a cluster as they should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Desired {
    /// Its name.
    pub name: Name,
    /// Its uid; empty while it is planned for the first time.
    pub id: String,
    /// Hosts that take backups.
    pub nodes: BTreeMap<NodeKey, Node>,
    /// The cluster.
    pub cluster: Cluster,
    /// When, as systemd says it.
    pub calendar: String,
    /// Whether timers run.
    pub is_enabled: bool,
    /// The encryption.
    pub encryption: Encryption,
    /// The bucket.
    pub s3: Option<S3>,
    /// The directory on each host.
    pub directory: Option<String>,
    /// What is deleted.
    pub retention: Retention,
    /// Node whose host deletes expired ones in the bucket.
    pub cleaner: Option<NodeKey>,
    /// Node whose host restores backups to see that they can be, and when, as systemd says it.
    pub rehearsal: Option<(NodeKey, String)>,
    /// Version of the secrets; none if there are none.
    pub secrets_version: Option<i64>,
    /// What an import wants to find again on the hosts; opaque here.
    pub record: String,
}

impl Desired {
    /// Reads a configuration; problems are collected.
    pub fn read(config: &Config, cluster: Cluster, problems: &mut Problems) -> Option<Self> {
        let name = Name::parse(&config.name);
        if let Err(error) = &name {
            problems.error(&["name"], "Invalid name", format!("{error}."));
        }
        if [SNAPSHOT_NAME, FINAL_NAME].contains(&&*config.name) {
            let detail = format!(
                "Backups that are called {} are taken by hand, and no schedule deletes them.",
                config.name
            );
            problems.error(&["name"], "This name is taken", detail);
        }
        let nodes = node::resolve(&config.nodes, problems);
        for key in nodes
            .keys()
            .filter(|key| !cluster.members.contains_key(key))
        {
            problems.error(
                &["nodes", key.as_str()],
                format!("Cluster {} has no member {key}", cluster.name),
                "Backups are taken on hosts of members, under the same node keys. Leave nodes out for all of them.",
            );
        }
        // The keys of a CA are looked at often, saved when they have changed, and needed for as long as certificates last.
        let (often, days) = match &cluster.ca_directory {
            Some(_) => ("5m", 365),
            None => ("30m", 90),
        };
        let calendar = schedule::read(config.schedule.as_deref().unwrap_or(often));
        let destination = Destination::read(
            config.s3.as_ref(),
            config.directory.clone(),
            &config.keys,
            problems,
        );
        if let Some(path) = &config.directory {
            place::check(
                "directory",
                path,
                "Backups",
                &format!("{HOME}/backups"),
                problems,
            );
        }
        let retention = read_retention(config, days, problems);
        let cleaner = config.cleaner.as_deref().and_then(|key| {
            let found = nodes.keys().find(|node| node.as_str() == key).cloned();
            if found.is_none() {
                problems.error(
                    &["retention", "node"],
                    "No such node",
                    format!("\"{key}\" is no key of nodes."),
                );
            }
            found
        });
        let rehearsal = read_rehearsal(config, &cluster, problems);
        if problems.has_errors() {
            return None;
        }
        let Destination {
            s3,
            directory,
            encryption,
        } = destination?;
        Some(Self {
            name: name.ok()?,
            id: String::new(),
            nodes,
            cluster,
            calendar,
            is_enabled: config.enabled.unwrap_or(true),
            encryption,
            s3,
            directory,
            retention: retention?,
            cleaner,
            rehearsal,
            secrets_version: config.secrets_version,
            record: String::new(),
        })
    }

    /// Where the backups of the cluster lie, for people.
    pub fn location(&self) -> String {
        let folder = |prefix: &str| crate::backup::folder(prefix, &self.cluster.name);
        match (&self.s3, &self.directory) {
            (Some(s3), _) => format!("s3://{}/{}", s3.bucket, folder(&s3.prefix)),
            (None, directory) => {
                format!(
                    "{}/{}",
                    directory.as_deref().unwrap_or_default(),
                    folder("")
                )
            }
        }
    }
}

/// The host that rehearses restores. A cluster lends a host for it only while it has one to spare.
fn read_rehearsal(
    config: &Config,
    cluster: &Cluster,
    problems: &mut Problems,
) -> Option<(NodeKey, String)> {
    let wanted = config.rehearser.as_ref()?;
    let key = NodeKey::parse(wanted).ok();
    let key = key.filter(|key| config.nodes.contains_key(key.as_str()));
    if key.is_none() {
        let detail = format!("\"{wanted}\" is no key of nodes.");
        problems.error(&["rehearsal", "node"], "No such node", detail);
    }
    let calendar = schedule::read(config.rehearsal_schedule.as_deref().unwrap_or("Sun 04:00"));
    if cluster.ca_directory.is_none() && cluster.members.len() < 3 {
        let detail = "A rehearsal takes memory and disk of a host, and members of so small a cluster have none to spare. Restore a \
                      backup on another machine now and then.";
        problems.error(&["rehearsal"], "No host to spare", detail);
    }
    if config.s3.is_none() {
        let detail = "It restores what is in the bucket. Add a block s3.";
        problems.error(&["rehearsal"], "Nothing to rehearse", detail);
    }
    Some((key?, calendar))
}

fn read_retention(config: &Config, days: i64, problems: &mut Problems) -> Option<Retention> {
    let days = u32::try_from(config.days.unwrap_or(days))
        .ok()
        .filter(|days| (1..=36_500).contains(days));
    if days.is_none() {
        problems.error(
            &["retention", "days"],
            "Invalid number of days",
            "Choose 1 to 36500.",
        );
    }
    let keep_last = usize::try_from(config.keep_last.unwrap_or(10))
        .ok()
        .filter(|count| (1..=100_000).contains(count));
    if keep_last.is_none() {
        problems.error(
            &["retention", "keep_last"],
            "Invalid number of backups",
            "Choose 1 to 100000: the last one always stays.",
        );
    }
    Some(Retention {
        days: days?,
        keep_last: keep_last?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_backup_schedule::fixture::{config, problems};

    fn told(change: impl Fn(&mut Config)) -> Vec<String> {
        let mut config = config();
        change(&mut config);
        let problems = problems(&config).into_iter();
        problems
            .map(|problem| format!("{}: {}", problem.place.join("."), problem.summary))
            .collect()
    }

    fn s3(change: impl Fn(&mut S3Config)) -> Vec<String> {
        told(|config| change(config.s3.as_mut().expect("a bucket")))
    }

    #[test]
    fn a_backup_goes_somewhere_and_not_everybody_can_read_it() {
        assert_eq!(told(|_| {}), Vec::<String>::new());
        assert_eq!(told(|config| config.s3 = None), [": No backup destination"]);
        let open = told(|config| config.keys = Keys::default());
        assert_eq!(open, ["recipients: Backups would not be encrypted"]);
        let both = told(|config| config.keys.kms_key_id = Some("alias/a".to_owned()));
        assert_eq!(both, ["recipients: Conflicting encryption settings"]);
        let reserved = told(|config| config.name = "final".to_owned());
        assert_eq!(reserved, ["name: This name is taken"]);
        let lost = told(|config| config.directory = Some("/tmp/backups".to_owned()));
        assert_eq!(lost, ["directory: A place out of reach"]);
    }

    #[test]
    fn what_cannot_be_a_bucket_is_said_at_its_attribute() {
        assert_eq!(
            s3(|s3| s3.bucket = "Acme".to_owned()),
            ["s3.bucket: Invalid bucket"]
        );
        assert_eq!(
            s3(|s3| s3.prefix = Some("a//b".to_owned())),
            ["s3.prefix: Invalid prefix"]
        );
        assert_eq!(s3(|s3| s3.region = None), ["s3.region: Missing region"]);
        assert_eq!(
            s3(|s3| s3.endpoint = Some("minio:9000".to_owned())),
            ["s3.endpoint: Invalid URL"]
        );
    }

    #[test]
    fn only_a_host_that_can_be_spared_rehearses() {
        let rehearse = |node: &str, change: fn(&mut Config)| {
            told(|config| {
                config.rehearser = Some(node.to_owned());
                change(config);
            })
        };
        assert_eq!(rehearse("3", |_| {}), Vec::<String>::new());
        assert_eq!(rehearse("9", |_| {}), ["rehearsal.node: No such node"]);
        let nowhere = rehearse("3", |config| {
            config.s3 = None;
            config.directory = Some("/var/lib/etcd/backups".to_owned());
        });
        assert_eq!(nowhere, ["rehearsal: Nothing to rehearse"]);
    }

    #[test]
    fn a_state_with_an_invalid_schedule_stays_readable() {
        let cron = told(|config| config.schedule = Some("0 3 * * *".to_owned()));
        assert_eq!(cron, [""; 0]);
    }

    #[test]
    fn the_last_backup_never_expires() {
        assert_eq!(
            told(|config| config.keep_last = Some(0)),
            ["retention.keep_last: Invalid number of backups"]
        );
        assert_eq!(
            told(|config| config.days = Some(0)),
            ["retention.days: Invalid number of days"]
        );
        assert_eq!(
            told(|config| config.cleaner = Some("9".to_owned())),
            ["retention.node: No such node"]
        );
    }
}
