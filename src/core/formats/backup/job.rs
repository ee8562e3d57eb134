//! The configuration that the helper reads to run a backup schedule.

use std::{fmt, ops::Not};

use serde::{Deserialize, Serialize};

use super::{compression::Compression, name::folder, talos::Talos, tiers::Tiers};
use crate::etcd::identity::ClusterIdentity;
use crate::{
    digest::sha256,
    name::{Name, NodeKey},
};

/// The format of the jobs that this version writes. It also reads all earlier ones.
pub const FORMAT: u32 = 3;

/// One host's configuration for backing up one cluster. It contains no secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    pub format: u32,
    /// Name of the schedule.
    pub name: Name,
    pub cluster: Name,
    /// The cluster's UID in the file, and its [`ClusterIdentity`] after [`Self::use_incarnation`].
    pub cluster_id: String,
    /// The name that the cluster's members require in client certificates.
    pub client_name: String,
    /// Node key of this host.
    pub node: NodeKey,
    /// This node's position among the nodes. Staggers the hosts if the store lacks conditional
    /// writes.
    pub order: u32,
    pub members: Vec<Member>,
    /// The name to verify in the members' server certificates. If empty, their addresses are
    /// verified.
    pub server_name: String,
    /// The client certificate for connecting to the members.
    pub tls: Tls,
    /// The configuration file of the local member.
    pub configuration_file: String,
    pub encryption: Encryption,
    #[serde(default, skip_serializing_if = "Compression::is_none")]
    pub compression: Compression,
    pub s3: Option<S3>,
    /// The directory on this host for local copies.
    pub directory: Option<String>,
    /// Applies to the local directory, and to the bucket if `cleans_bucket` is set.
    pub retention: Retention,
    /// Whether this host deletes expired backups from the bucket.
    pub cleans_bucket: bool,
    /// Like `cleans_bucket`, unless the bucket has backups of this schedule from before this time,
    /// in Unix seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cleans_new_bucket_since_s: Option<i64>,
    /// Backups from before this time are kept for at least [`Retention::DEFAULT_DAYS`], because no
    /// user has asked for the shorter `retention`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_tiers_since_s: Option<i64>,
    /// The path of the [`Secrets`](super::Secrets) file, if there are any secrets.
    pub secrets_file: Option<String>,
    /// Changes whenever the secrets change.
    #[serde(default)]
    pub secrets_version: Option<i64>,
    /// If set, the job backs up the CA in this directory instead of a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_directory: Option<String>,
    /// If set, the job backs up this Talos cluster, and this host has no member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub talos: Option<Talos>,
    /// Days between restore tests on this host; `None` disables them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rehearsal_days: Option<u32>,
    /// If set, deltas are saved between the snapshots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deltas: Option<Deltas>,
}

impl Job {
    /// Makes the job write to the history of `incarnation`. The incarnation comes from the member's
    /// manifest, so that the job file stays as it is, and no job can move an old member to a later
    /// history.
    pub fn use_incarnation(&mut self, incarnation: u32) {
        self.cluster_id = ClusterIdentity { incarnation, ..self.cluster_identity() }.to_string();
    }

    /// Whether this host's node comes first in the order of the nodes.
    pub fn is_first_node(&self) -> bool {
        self.order == 0
    }

    /// Whether the job backs up a cluster with a member on this host.
    pub fn has_member(&self) -> bool {
        self.ca_directory.is_none() && self.talos.is_none()
    }

    /// The history that the job writes to.
    pub fn cluster_identity(&self) -> ClusterIdentity<'_> {
        ClusterIdentity::parse(&self.cluster_id)
    }

    /// The cluster's folder in the bucket.
    pub fn folder(&self) -> String {
        folder(self.s3.as_ref().map_or("", |s3| &s3.prefix), &self.cluster)
    }

    /// Whether this host is responsible for the bucket's expired backups.
    pub fn prunes_bucket(&self) -> bool {
        self.cleans_bucket || self.cleans_new_bucket_since_s.is_some()
    }

    /// SHA-256 of the settings that only a successful backup can verify: destinations, keys,
    /// compression and the secrets version.
    pub fn fingerprint(&self) -> String {
        // The planner computes the fingerprint too, and does not know the generated key.
        let encryption = match &self.encryption {
            Encryption::Passphrase(_) => &Encryption::Passphrase(None),
            other => other,
        };
        let settings = (&self.s3, &self.directory, encryption, self.secrets_version);
        // Hosts store the fingerprint, so it must not change for a job without compression.
        let text = match (self.compression, &self.talos) {
            (Compression::None, None) => serde_json::to_vec(&settings),
            (compression, None) => serde_json::to_vec(&(settings, compression)),
            (compression, Some(talos)) => serde_json::to_vec(&(settings, compression, talos)),
        };
        sha256(&text.expect("plain data serializes to JSON"))
    }

    /// The settings that a chain of deltas shares. Unlike [`Self::fingerprint`], they include the
    /// passphrase, in which the hosts of earlier releases can differ.
    pub fn chain_settings(&self) -> String {
        let passphrase_id = match &self.encryption {
            Encryption::Passphrase(Some(key)) => key.passphrase_id.as_deref(),
            _ => None,
        };
        self.fingerprint() + passphrase_id.unwrap_or_default()
    }
}

/// The owner in the ledger whose data is backed up under the name `cluster`.
pub fn source_owner(cluster: &Name, is_ca: bool) -> String {
    match cluster.as_str().strip_prefix("ca-") {
        Some(ca) if is_ca => format!("etcd_step_ca/{ca}"),
        _ => crate::etcd::member::owner(cluster),
    }
}

/// The settings of point-in-time recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deltas {
    /// Seconds between two deltas. It divides an hour.
    pub interval_s: u32,
    /// For how long recovery points are kept.
    pub days: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub node: NodeKey,
    /// The client URL.
    pub url: String,
}

/// Paths of TLS files on the host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tls {
    pub ca_file: String,
    pub certificate_file: String,
    pub key_file: String,
}

/// Encryption of snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Encryption {
    /// Encrypted to these `age` recipients.
    Recipients(Vec<String>),
    /// Encrypted with a KMS key.
    Kms(Kms),
    /// Encrypted to a key that a passphrase protects. The key is generated during an apply, so a
    /// schedule's job file has none: the helper takes it from the secrets.
    Passphrase(Option<ProtectedKey>),
}

/// An age key pair whose identity is encrypted with a passphrase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProtectedKey {
    pub recipient: String,
    /// A passphrase-encrypted age file, in base64.
    pub identity: String,
    /// Equal on the hosts of a schedule that received the same passphrase, although their keys
    /// differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passphrase_id: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kms {
    /// The key's ID, ARN or alias.
    pub key_id: String,
    pub region: String,
    /// A custom endpoint URL.
    pub endpoint: Option<String>,
    /// CA certificates to trust in addition to the system's, in PEM.
    pub ca_pem: Option<String>,
    /// Whether the credentials are separate from the bucket's.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub has_own_credentials: bool,
    /// Set by [`Job::use_proxy`].
    #[serde(skip)]
    pub proxy: Option<Proxy>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3 {
    pub bucket: String,
    /// The key prefix of all objects. It is empty or ends with a slash.
    pub prefix: String,
    pub region: String,
    /// The URL of an S3-compatible service.
    pub endpoint: Option<String>,
    /// Whether to use path-style addressing instead of virtual-hosted style.
    pub path_style: bool,
    /// CA certificates to trust in addition to the system's, in PEM.
    pub ca_pem: Option<String>,
    /// The value of the header `x-amz-server-side-encryption`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_side_encryption: Option<String>,
    /// The key for server-side encryption with KMS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sse_kms_key_id: Option<String>,
    /// Set by [`Job::use_proxy`].
    #[serde(skip)]
    pub proxy: Option<Proxy>,
}

/// An HTTP proxy. It is a secret, because its URL may contain a password.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proxy {
    pub url: String,
    /// The hosts to reach directly, in the syntax of `NO_PROXY`.
    pub no_proxy: String,
}

impl fmt::Debug for Proxy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Proxy").finish_non_exhaustive()
    }
}

/// How long backups are kept. A backup is deleted only if no rule keeps it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// All backups of this many days are kept.
    pub days: u32,
    /// The number of newest backups to keep regardless of age. At least one is always kept.
    pub keep_last: usize,
    #[serde(default, skip_serializing_if = "Tiers::is_empty")]
    pub tiers: Tiers,
    /// Whether all versions of an expired object are deleted from a versioned bucket.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub deletes_versions: bool,
}

impl Retention {
    /// The `days` of a cluster without default tiers.
    pub const DEFAULT_DAYS: u32 = 90;

    /// How many backups are kept in the steady state, if one is taken every `interval_s` seconds.
    pub fn count(&self, interval_s: u64) -> u64 {
        let recent = u64::from(self.days) * 86_400 / interval_s.max(1);
        (recent + self.older_count()).max(self.keep_last as u64)
    }

    /// How many backups are kept beyond `days`. Tiers overlap, so only the largest counts.
    pub fn older_count(&self) -> u64 {
        let Tiers { hourly, daily, weekly, monthly } = self.tiers;
        hourly.max(daily).max(weekly).max(monthly) as u64
    }
}

impl S3 {
    /// The default region for S3-compatible services.
    pub const DEFAULT_REGION: &str = "us-east-1";
}

impl Kms {
    /// The ARN of the replica in `region`, if `arn` is that of a multi-Region key. A replica has
    /// the same key ID, and decrypts the same ciphertexts.
    pub fn replica(arn: &str, region: &str) -> Option<String> {
        let ["arn", partition, "kms", _, account, key] = arn.split(':').collect::<Vec<_>>()[..]
        else {
            return None;
        };
        key.starts_with("key/mrk-").then(|| format!("arn:{partition}:kms:{region}:{account}:{key}"))
    }

    /// A key by ID, ARN or alias. The region is that of the ARN, or else that of the bucket.
    pub fn of(key_id: &str, endpoint: Option<String>, s3: Option<&S3>) -> Self {
        // arn:aws:kms:REGION:ACCOUNT:key/ID
        let arn = key_id.strip_prefix("arn:");
        let region = arn.and_then(|arn| arn.split(':').nth(2));
        let region = region.or_else(|| Some(&*s3?.region)).unwrap_or(S3::DEFAULT_REGION);
        Self {
            key_id: key_id.to_owned(),
            region: region.to_owned(),
            endpoint: endpoint.map(|url| crate::text::trim_value(&url).to_owned()),
            ca_pem: s3.and_then(|s3| s3.ca_pem.clone()),
            has_own_credentials: false,
            proxy: None,
        }
    }
}
