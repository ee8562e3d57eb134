//! The model of `etcd_backup_schedule`.

use model::{Attr, Block, Diagnostics, Model, Partial};

use crate::{
    backup::{AccessKey, Keys, KmsDecryptKey, Storage, TalosConfig, describe_kms_credentials},
    config::{
        cluster_handle::ClusterHandle,
        common::{Common, Descriptions},
        descriptions::{
            CLUSTER_REFERENCE, IDENTIFYING_ADDRESS, ISSUER_REFERENCE, MACHINE, describe_nodes,
        },
        issuer_handle::IssuerHandle,
    },
};

/// Schedules encrypted backups of an etcd cluster, a Talos cluster's etcd or a CA's keys, to
/// S3-compatible storage or a directory. systemd timers on the hosts take the backups, so no apply
/// has to run. One host takes each backup, and the next host takes over if it fails.
///
/// Destroying this resource removes the timers and keeps the backups. See [Backup and
/// restore](../guides/backup-and-restore.md).
///
/// **Note:** A backup can be restored only with the age private key of one of its `recipients`,
/// its passphrase or its KMS key. Store private keys away from the cluster's hosts.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Config {
    #[tf(optional, description = format!(
        "The cluster to back up. Exactly one of `cluster`, `issuer` and `talos` is required. \
         {CLUSTER_REFERENCE}"
    ))]
    pub cluster: Attr<ClusterHandle>,
    #[tf(optional, description = format!(
        "The CA to back up instead of a cluster. Set it to `etcd_step_ca.<name>.issuer`. \
         By default its keys are checked every 5 minutes, saved when they have changed, \
         and kept for a year. Anyone who can decrypt these backups can access every \
         cluster that trusts the CA, so use separate `recipients`. {ISSUER_REFERENCE}"
    ))]
    pub issuer: Attr<Partial<IssuerHandle>>,
    #[tf(block)]
    pub talos: Attr<TalosConfig>,
    /// When to take backups: an interval that divides an hour or a day, such as `30m`, or a systemd
    /// calendar expression, such as `*:0/30` or `Mon..Fri 04:00 Europe/Berlin`. Without a time
    /// zone, each host uses its own. Cron syntax is rejected with an error that shows the
    /// equivalent. Default: `30m` for a cluster, `5m` for a CA.
    #[tf(optional)]
    pub schedule: Attr<String>,
    /// Whether the timers run. Set it to `false` to pause backups. Default: `true`.
    #[tf(optional)]
    pub enabled: Attr<bool>,
    #[tf(flatten = storage())]
    pub storage: Storage,
    /// Directory in which each host stores the backups that it takes, in addition to `s3` or
    /// instead of it. Its parent directories must be writable only by root. Backups that are stored
    /// only here are lost with the host. If the disk is full, the oldest make room.
    #[tf(optional)]
    pub directory: Attr<String>,
    /// Version number of the write-only attributes other than `talos.ca_key`. Required if any of
    /// them is set. The provider cannot detect changes to those attributes, so change this number
    /// to write their new values to the hosts. Until then, the hosts keep the values that they
    /// have, and an apply needs them only for a host that lacks them.
    #[tf(optional)]
    pub secrets_version: Attr<i64>,
    #[tf(block)]
    pub retention: Attr<RetentionConfig>,
    #[tf(block)]
    pub rehearsal: Attr<RehearsalConfig>,
    #[tf(block)]
    pub point_in_time_recovery: Attr<PointInTimeConfig>,
    #[tf(block)]
    pub ping: Attr<PingConfig>,
    #[tf(block)]
    pub proxy: Attr<ProxyConfig>,
    #[tf(flatten = common())]
    pub common: Common,
    /// The `s3://` URL or the directory in which the backups are stored.
    #[tf(computed)]
    pub location: Attr<String>,
    /// The defaults that the schedule got when it was created. They do not change.
    #[tf(computed, nested)]
    pub defaults: Attr<DefaultsAttribute>,
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct DefaultsAttribute {
    /// Whether backups are compressed if `compression` is unset.
    pub compresses: Attr<bool>,
    /// Whether `directory` keeps tiers if neither `retention.days` nor `retention.node` is set.
    pub keeps_tiers: Attr<bool>,
    /// Whether the first node prunes the bucket if `retention.node` is unset.
    pub prunes_bucket: Attr<bool>,
    /// When the schedule was created, in Unix seconds. These defaults delete no earlier backup.
    pub created_at: Attr<i64>,
}

/// Controls when old backups are deleted. A backup is deleted only if no rule keeps it. Backups of
/// other clusters and schedules are never deleted.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct RetentionConfig {
    /// Number of days for which every backup is kept, from 1 to 36500. Required with `hourly`,
    /// `daily`, `weekly` or `monthly`. Default: `90` for a cluster, `365` for a CA. A new schedule
    /// that prunes only its `directory` keeps 7 days, and then 30 daily, 8 weekly and 12 monthly
    /// backups.
    #[tf(optional)]
    pub days: Attr<i64>,
    /// Number of most recent backups to keep regardless of their age, at least 1. Default: `10`.
    #[tf(optional)]
    pub keep_last: Attr<i64>,
    /// Keeps the last backup of each hour, for this many of the most recent hours that have a
    /// backup. Default: `0`.
    #[tf(optional)]
    pub hourly: Attr<i64>,
    /// Keeps the last backup of each day (UTC), for this many of the most recent days that have a
    /// backup. Default: `0`.
    #[tf(optional)]
    pub daily: Attr<i64>,
    /// Keeps the last backup of each week (Monday to Sunday, UTC), for this many of the most recent
    /// weeks that have a backup. Default: `0`.
    #[tf(optional)]
    pub weekly: Attr<i64>,
    /// Keeps the last backup of each month (UTC), for this many of the most recent months that have
    /// a backup. Default: `0`.
    #[tf(optional)]
    pub monthly: Attr<i64>,
    /// Key of the node whose host deletes expired backups from the bucket. Default: the first node,
    /// if the schedule is created with this block and the bucket has none of its backups yet.
    /// Otherwise nothing is deleted there, and you can use a bucket lifecycle rule instead. Each
    /// host always deletes its own expired backups from `directory`.
    #[tf(optional)]
    pub node: Attr<String>,
    /// Whether to delete all versions of expired backups from a versioned bucket. Otherwise they
    /// take up space until a lifecycle rule removes them. It needs `s3:ListBucketVersions` and
    /// `s3:DeleteObjectVersion`, with which the host of `node` can permanently delete any backup.
    /// Default: `false`.
    #[tf(optional)]
    pub delete_versions: Attr<bool>,
    #[tf(flatten = AccessKey::described(
        "ID of the access key that deletes expired backups. Only the host of `node` receives \
         it. It needs `s3:DeleteObject` and `s3:ListBucket`. Default: the access key in `s3`, \
         or else the host's instance role."
    ))]
    pub key: AccessKey,
}

/// Schedules a restore test. The test restores the latest backup into a temporary member, compares
/// the result with the backup's manifest, and deletes the member. A failed test is reported as
/// drift. It requires `s3` and a cluster of at least three members.
///
/// **Note:** The host of `node` must be able to decrypt backups, so an attacker who controls
/// that host can read them.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct RehearsalConfig {
    /// Key of the node whose host runs the restore test. The test runs only while all members are
    /// healthy. Default: the first node.
    #[tf(optional)]
    pub node: Attr<String>,
    /// When to run the test, in the syntax of the top-level `schedule`. A missed or failed test is
    /// retried after a later backup. Default: `Sun 04:00`.
    #[tf(optional)]
    pub schedule: Attr<String>,
    /// The age private key that decrypts the backups, as written by `age-keygen`. Prefer a key pair
    /// that is used only for restore tests. Not needed with `kms_key_id` or `passphrase`.
    #[tf(optional, write_only)]
    pub identity: Attr<String>,
    #[tf(flatten = AccessKey::described(
        "ID of the access key that downloads backups. Only the host of `node` receives it. It \
         needs `s3:GetObject` and `s3:ListBucket`, and `kms:Decrypt` if `kms_key_id` is set. \
         Default: the access key in `s3`, or else the host's instance role."
    ))]
    pub key: AccessKey,
    #[tf(block, description = describe_kms_credentials(
        "the credentials of the top-level `kms_credentials`, or else those for the bucket"
    ))]
    pub kms_credentials: Attr<KmsDecryptKey>,
}

/// Saves the changes between snapshots as encrypted deltas, so that a restore can stop at a chosen
/// time or revision. It requires `s3`. See [Point-in-time
/// recovery](../guides/point-in-time-recovery.md).
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct PointInTimeConfig {
    /// Time between two deltas, which is also the precision of a restore by time: a number of
    /// minutes that divides an hour, from `1m` to `15m`. Default: `1m`.
    #[tf(optional)]
    pub interval: Attr<String>,
    /// Number of days for which recovery points are kept, from 1 to 90. The snapshots of those days
    /// are kept too. Deltas are deleted only by `retention.node`. Default: `7`, or
    /// `retention.days` if that is lower.
    #[tf(optional)]
    pub days: Attr<i64>,
}

/// Reports to a heartbeat monitoring service, such as Healthchecks.io, which alerts you when
/// backups stop. The URLs are treated as secrets.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct PingConfig {
    /// URL to request after a backup has been stored and verified.
    #[tf(optional, write_only)]
    pub success_url: Attr<String>,
    /// URL to request after a backup has failed.
    #[tf(optional, write_only)]
    pub failure_url: Attr<String>,
    /// URL to request after a successful restore test.
    #[tf(optional, write_only)]
    pub rehearsal_url: Attr<String>,
}

/// The HTTP proxy through which the hosts reach the bucket, KMS and the `ping` URLs. Its settings
/// are treated as secrets, so change `secrets_version` with them.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct ProxyConfig {
    /// URL of the proxy, such as `http://proxy.example:3128`. It may contain a user name and a
    /// password.
    #[tf(optional, write_only)]
    pub url: Attr<String>,
    /// Comma-separated domains, addresses and CIDR ranges to reach directly, as in `NO_PROXY`. The
    /// instance metadata service is always reached directly.
    #[tf(optional, write_only)]
    pub no_proxy: Attr<String>,
}

fn storage() -> Block {
    Storage::on_hosts().describe(
        Keys::COMPRESSION,
        "Compression to apply before encryption: `zstd` or `none`. A restore detects the \
         compression by itself. Default: `zstd` if a cluster's schedule was created with \
         `defaults`, otherwise `none`.",
    )
}

fn common() -> Block {
    let nodes = describe_nodes(
        "The hosts that take backups, under the same node keys as in the cluster or CA. Default: \
         all of its hosts, with their SSH settings. Required with `talos`: any hosts that reach \
         its endpoints.",
        &[IDENTIFYING_ADDRESS, MACHINE],
    );
    Common::described(Descriptions {
        noun: "backup schedule",
        name: "Name of the schedule, unique on its hosts: 1 to 40 lowercase letters, digits and \
               hyphens. Cannot be changed.",
        nodes: &nodes,
        inherits_nodes: true,
        delete_data: "Has no effect on this resource: destroying a schedule never deletes its \
                      backups.",
    })
}

impl Config {
    /// Checks the access key of every block that has one.
    pub fn check_access_keys(&self) -> Diagnostics {
        let mut diagnostics = self.storage.check_access_keys();
        let rehearsal = self.rehearsal.or_default();
        diagnostics.extend_in(Self::RETENTION, self.retention.or_default().key.check());
        diagnostics.extend_in(Self::REHEARSAL, rehearsal.key.check());
        let kms = Self::REHEARSAL.member(RehearsalConfig::KMS_CREDENTIALS);
        diagnostics.extend_in(kms, rehearsal.kms_credentials.or_default().key.check());
        diagnostics
    }
}
