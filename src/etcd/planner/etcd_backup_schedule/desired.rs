//! The desired state of a backup schedule.

use std::collections::BTreeMap;

use model::Diagnostics;

use super::{
    config::{Config, RehearsalConfig, RetentionConfig},
    defaults::{self, Defaults},
    needs::Needs,
    point_in_time::{self, Schedule},
    retention, timing,
};
use crate::{
    backup::{
        Compression, Deltas, Destination, Encryption, FINAL_NAME, Retention, S3, SNAPSHOT_NAME,
        Tls,
        talos::{self, Talos},
    },
    config::{
        common::Common,
        node::{self, Node},
    },
    etcd_cluster::names::HOME,
    host::paths,
    name::{Name, NodeKey},
    pki::issuer::Issuer,
};

/// The cluster or CA to back up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    pub name: Name,
    /// Its unique ID.
    pub id: String,
    /// The DNS name that its members require in client certificates.
    pub client_name: String,
    pub members: BTreeMap<NodeKey, Member>,
    /// The CA's directory, if it is a CA.
    pub ca_directory: Option<String>,
    /// Set for a Talos cluster. `members` then has the hosts that take its backups.
    pub talos: Option<Talos>,
}

/// The name under which a CA's keys are backed up, and their ID once the root exists.
pub fn ca_subject(issuer: &Issuer) -> Option<(Name, Option<String>)> {
    let id = issuer.fingerprint.as_ref().and_then(|root| root.get(..16));
    Some((Name::parse(&format!("ca-{}", issuer.name)).ok()?, id.map(str::to_owned)))
}

impl Cluster {
    /// A CA as a backup source. Its ID is a prefix of the root fingerprint, which separates the
    /// backups of a recreated CA with the same name.
    pub fn of_ca(issuer: &Issuer, nodes: impl Iterator<Item = NodeKey>) -> Option<Self> {
        let (name, id) = ca_subject(issuer)?;
        Some(Self {
            name,
            id: id?,
            client_name: String::new(),
            members: nodes.map(|key| (key, Member::default())).collect(),
            ca_directory: Some(issuer.directory.clone()),
            talos: None,
        })
    }

    /// A Talos cluster as a backup source.
    pub fn of_talos((name, talos): (Name, Talos), nodes: impl Iterator<Item = NodeKey>) -> Self {
        Self {
            id: talos::id(&name),
            name,
            client_name: String::new(),
            members: nodes.map(|key| (key, Member::default())).collect(),
            ca_directory: None,
            talos: Some(talos),
        }
    }

    /// Its name in messages and in the units' descriptions.
    pub fn label(&self) -> String {
        match &self.ca_directory {
            Some(_) => format!("CA {}", self.name.as_str().trim_prefix("ca-")),
            None if self.talos.is_some() => format!("Talos cluster {}", self.name),
            None => format!("etcd cluster {}", self.name),
        }
    }
}

/// What a client on a member's host needs to connect to that member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The `host` of its node. Empty for a CA or a Talos cluster.
    pub host: String,
    /// Its client URL.
    pub url: String,
    /// The client certificate on its host.
    pub tls: Tls,
    /// Its configuration file.
    pub configuration_file: String,
    pub data_directory: String,
}

/// The validated configuration of a backup schedule, with defaults applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Desired {
    pub name: Name,
    /// Unique ID; empty while the creation is being planned.
    pub id: String,
    /// Hosts that take backups.
    pub nodes: BTreeMap<NodeKey, Node>,
    pub cluster: Cluster,
    /// The schedule as a systemd calendar expression.
    pub calendar: String,
    /// Whether timers run.
    pub is_enabled: bool,
    pub encryption: Encryption,
    pub compression: Compression,
    pub s3: Option<S3>,
    /// The backup directory on each host.
    pub directory: Option<String>,
    /// When backups expire.
    pub retention: Retention,
    /// The node whose host deletes expired backups from the bucket.
    pub retention_node: Option<NodeKey>,
    /// Set if that node was not configured: when the schedule was created, in Unix seconds.
    pub prunes_only_since_s: Option<i64>,
    /// Likewise, if the tiers were not configured.
    pub tiers_only_since_s: Option<i64>,
    pub defaults: Defaults,
    /// An attribute that is set, but has no effect because `retention.node` is not.
    pub ineffective_setting: Option<String>,
    /// The node that runs restore tests, and their calendar expression.
    pub rehearsal: Option<(NodeKey, String)>,
    /// Set if deltas are saved between the snapshots.
    pub deltas: Option<Deltas>,
    /// The version of the write-only attributes; `None` if there are none.
    pub secrets_version: Option<i64>,
    /// Which of those attributes the hosts need.
    pub secrets: Needs,
    /// The arguments that are stored on the hosts for an import. Opaque to the planner.
    pub record: String,
}

impl Desired {
    /// Validates a configuration and collects its diagnostics. `record` is left empty.
    pub fn read(config: &Config, cluster: Cluster, diagnostics: &mut Diagnostics) -> Option<Self> {
        let name = read_name(config, diagnostics);
        let nodes = node::resolve(&config.common.nodes, diagnostics);
        for key in nodes.keys().filter(|key| !cluster.members.contains_key(key)) {
            diagnostics.error(
                Common::NODES.key(key.as_str()),
                format!("Cluster {} has no node \"{key}\"", cluster.name),
                "Backups run on the members' hosts, so nodes must use the cluster's node keys. \
                 Omit nodes to use all of them.",
            );
        }
        // A CA's keys are checked often, saved only when they change, and needed for as long as its
        // certificates are valid.
        let (default_schedule, days) = match &cluster.ca_directory {
            Some(_) => ("5m", 365),
            None => ("30m", i64::from(Retention::DEFAULT_DAYS)),
        };
        let calendar = timing::read(config.schedule.as_deref().unwrap_or(default_schedule));
        let destination = read_destination(config, diagnostics);
        let rules = config.retention.or_default();
        let retention = read_retention(config, days, diagnostics);
        let retention_node = rules.node.as_deref().and_then(|key| {
            let found = nodes.keys().find(|node| node.as_str() == key).cloned();
            if found.is_none() {
                diagnostics.error(
                    Config::RETENTION.member(RetentionConfig::NODE),
                    "No such node",
                    format!("\"{key}\" is not a key of nodes."),
                );
            }
            found
        });
        let defaults = config.chosen_defaults();
        let chooses_node = rules.node.is_null() && config.prunes_bucket();
        let retention_node =
            retention_node.or_else(|| nodes.keys().next().filter(|_| chooses_node).cloned());
        let rehearsal = read_rehearsal(config, &cluster, diagnostics);
        let deltas = config.point_in_time_recovery.known().and_then(|block| {
            let schedule = Schedule {
                has_bucket: config.storage.s3.known().is_some(),
                is_of_ca: cluster.ca_directory.is_some(),
                days: retention.map(|retention| retention.days),
            };
            point_in_time::read(block, schedule, diagnostics)
        });
        if diagnostics.has_errors() {
            return None;
        }
        let Destination { s3, directory, encryption, compression } = destination?;
        let is_chosen = config.storage.keys.compression.is_null() && defaults.compresses;
        let compression = if is_chosen { Compression::Zstd } else { compression };
        Some(Self {
            name: name?,
            id: config.common.id.or_default(),
            nodes,
            cluster,
            calendar,
            is_enabled: config.enabled.cloned().unwrap_or(true),
            encryption,
            compression,
            s3,
            directory,
            retention: retention?,
            ineffective_setting: retention::ineffective(config),
            retention_node,
            prunes_only_since_s: chooses_node.then_some(defaults.created_s),
            tiers_only_since_s: config.has_default_tiers().then_some(defaults.created_s),
            defaults,
            rehearsal,
            deltas,
            secrets_version: config.secrets_version.cloned(),
            secrets: Needs::of(config),
            record: String::new(),
        })
    }

    /// The location of the backups, for display.
    pub fn location(&self) -> String {
        let folder = |prefix: &str| crate::backup::folder(prefix, &self.cluster.name);
        match (&self.s3, &self.directory) {
            (Some(s3), _) => format!("s3://{}/{}", s3.bucket, folder(&s3.prefix)),
            (None, directory) => {
                format!("{}/{}", directory.as_deref().unwrap_or_default(), folder(""))
            }
        }
    }
}

impl Config {
    /// The checks of [`Desired::read`] that need neither the cluster nor the nodes.
    pub fn check_without_cluster(&self) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        read_name(self, &mut diagnostics);
        read_destination(self, &mut diagnostics);
        read_retention(self, 1, &mut diagnostics);
        if let Some(block) = self.point_in_time_recovery.known() {
            let has_bucket = !self.storage.s3.is_null();
            let schedule = Schedule { has_bucket, is_of_ca: false, days: None };
            point_in_time::read(block, schedule, &mut diagnostics);
        }
        diagnostics
    }
}

fn read_destination(config: &Config, diagnostics: &mut Diagnostics) -> Option<Destination> {
    let destination = config.storage.destination(config.directory.cloned(), diagnostics);
    if let Some(path) = config.directory.known() {
        paths::check(Config::DIRECTORY, path, "Backups", &format!("{HOME}/backups"), diagnostics);
    }
    destination
}

fn read_retention(
    config: &Config,
    default_days: i64,
    diagnostics: &mut Diagnostics,
) -> Option<Retention> {
    let rules = config.retention.or_default();
    let is_enforced = config.prunes_bucket() || !config.directory.is_null();
    if config.has_default_tiers() {
        let retention = retention::read(&rules, defaults::TIER_DAYS, is_enforced, diagnostics);
        return retention.map(|retention| Retention { tiers: defaults::TIERS, ..retention });
    }
    retention::read(&rules, default_days, is_enforced, diagnostics)
}

fn read_name(config: &Config, diagnostics: &mut Diagnostics) -> Option<Name> {
    let text = config.common.name.or_default();
    let name = Name::parse(&text);
    if let Err(error) = &name {
        diagnostics.error(Common::NAME, "Invalid name", format!("{error}."));
    }
    if [SNAPSHOT_NAME, FINAL_NAME].contains(&&*text) {
        let detail = format!(
            "The name \"{text}\" is reserved for one-off snapshots, which no schedule may delete. \
             Choose a different name."
        );
        diagnostics.error(Common::NAME, "Reserved name", detail);
    }
    name.ok()
}

/// Validates the restore test. It needs a cluster that can tolerate the loss of the host that runs
/// it.
fn read_rehearsal(
    config: &Config,
    cluster: &Cluster,
    diagnostics: &mut Diagnostics,
) -> Option<(NodeKey, String)> {
    if cluster.talos.is_some() {
        return None;
    }
    let rehearsal = config.rehearsal.known()?;
    let configured = rehearsal.node.known().or_else(|| config.common.nodes.keys().next())?;
    let key = NodeKey::parse(configured).ok();
    let key = key.filter(|key| config.common.nodes.contains_key(key.as_str()));
    if key.is_none() {
        let detail = format!("\"{configured}\" is not a key of nodes.");
        diagnostics.error(Config::REHEARSAL.member(RehearsalConfig::NODE), "No such node", detail);
    }
    let calendar = timing::read(rehearsal.schedule.as_deref().unwrap_or("Sun 04:00"));
    if cluster.ca_directory.is_none() && cluster.members.len() < 3 {
        let detail = "A restore test uses memory and disk on a member's host, which is too risky \
                      in a cluster of fewer than three members. Test restores on a separate \
                      machine instead.";
        diagnostics.error(Config::REHEARSAL, "Cluster is too small for a restore test", detail);
    }
    if config.storage.s3.known().is_none() {
        let detail = "The restore test restores the latest backup in the bucket. Add an s3 block.";
        diagnostics.error(Config::REHEARSAL, "The restore test needs a bucket", detail);
    }
    Some((key?, calendar))
}

#[cfg(test)]
mod tests {
    use model::Attr;

    use super::*;
    use crate::{
        backup::{Keys, S3Place},
        etcd_backup_schedule::fixture::{config, retention, validate},
    };

    fn summaries(change: impl Fn(&mut Config)) -> Vec<String> {
        let mut config = config();
        change(&mut config);
        let diagnostics = validate(&config).into_iter();
        diagnostics
            .map(|diagnostic| format!("{}: {}", diagnostic.path.dotted(), diagnostic.summary))
            .collect()
    }

    fn s3(change: impl Fn(&mut S3Place)) -> Vec<String> {
        summaries(|config| change(&mut config.storage.s3.known_mut().expect("a bucket").place))
    }

    #[test]
    fn requires_a_destination_and_encryption() {
        assert_eq!(summaries(|_| {}), Vec::<String>::new());
        assert_eq!(summaries(|config| config.storage.s3 = Attr::Null), [": No backup destination"]);
        let open = summaries(|config| config.storage.keys = Keys::default());
        assert_eq!(open, ["recipients: Backups would not be encrypted"]);
        let both = summaries(|config| config.storage.keys.kms_key_id = "alias/a".into());
        assert_eq!(both, ["recipients: Conflicting encryption settings"]);
        let reserved = summaries(|config| config.common.name = "final".into());
        assert_eq!(reserved, ["name: Reserved name"]);
        let lost = summaries(|config| config.directory = "/tmp/backups".into());
        assert_eq!(lost, ["directory: Unusable directory"]);
        let gzip = summaries(|config| config.storage.keys.compression = "gzip".into());
        assert_eq!(gzip, ["compression: Invalid compression"]);
    }

    #[test]
    fn reports_invalid_bucket_settings_at_their_attributes() {
        assert_eq!(s3(|s3| s3.bucket = "Acme".into()), ["s3.bucket: Invalid bucket"]);
        assert_eq!(s3(|s3| s3.prefix = "a//b".into()), ["s3.prefix: Invalid prefix"]);
        assert_eq!(s3(|s3| s3.region = Attr::Null), ["s3.region: Missing region"]);
        assert_eq!(s3(|s3| s3.endpoint = "minio:9000".into()), ["s3.endpoint: Invalid URL"]);
    }

    #[test]
    fn validates_the_restore_test() {
        let rehearse = |node: &str, change: fn(&mut Config)| {
            summaries(|config| {
                config.rehearsal =
                    RehearsalConfig { node: node.into(), ..RehearsalConfig::default() }.into();
                change(config);
            })
        };
        assert_eq!(rehearse("3", |_| {}), Vec::<String>::new());
        assert_eq!(rehearse("9", |_| {}), ["rehearsal.node: No such node"]);
        let nowhere = rehearse("3", |config| {
            config.storage.s3 = Attr::Null;
            config.directory = "/var/lib/etcd/backups".into();
        });
        assert_eq!(nowhere, ["rehearsal: The restore test needs a bucket"]);
    }

    #[test]
    fn a_state_with_an_invalid_schedule_stays_readable() {
        let cron = summaries(|config| config.schedule = "0 3 * * *".into());
        assert_eq!(cron, [""; 0]);
    }

    #[test]
    fn the_last_backup_never_expires() {
        assert_eq!(
            summaries(|config| retention(config).keep_last = 0.into()),
            ["retention.keep_last: Invalid number of backups"]
        );
        assert_eq!(
            summaries(|config| retention(config).days = 0.into()),
            ["retention.days: Invalid number of days"]
        );
        assert_eq!(
            summaries(|config| retention(config).node = "9".into()),
            ["retention.node: No such node"]
        );
    }
}
