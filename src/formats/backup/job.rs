//! What the helper on a host needs to know for its backups.

use serde::{Deserialize, Serialize};

use crate::{
    digest::sha256,
    name::{Name, NodeKey},
};

/// Format of jobs that this build writes.
pub const FORMAT: u32 = 1;

/// The backups of one cluster, as one of its hosts takes them. It holds no secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// [`FORMAT`].
    pub format: u32,
    /// Name of the schedule.
    pub name: Name,
    /// Name of the cluster.
    pub cluster: Name,
    /// Its uid.
    pub cluster_id: String,
    /// The name that its members look for in certificates of clients.
    pub client_name: String,
    /// Node key of this host.
    pub node: NodeKey,
    /// How many nodes come before this one. It waits that much longer where a store cannot pick one of them.
    pub order: u32,
    /// All members.
    pub members: Vec<Member>,
    /// The name in their server certificates; empty for their addresses.
    pub server_name: String,
    /// What this host logs in to them with.
    pub tls: Tls,
    /// Configuration file of the member here.
    pub configuration_file: String,
    /// Encryption of the snapshots.
    pub encryption: Encryption,
    /// The bucket, if copies go to one.
    pub s3: Option<S3>,
    /// The directory on this host, if copies go to one.
    pub directory: Option<String>,
    /// What is deleted, where this host may do so: always in its directory, in the bucket if it is named for it.
    pub retention: Retention,
    /// Whether this host deletes expired copies in the bucket.
    pub cleans_bucket: bool,
    /// The file with secrets; none if there are none.
    pub secrets_file: Option<String>,
    /// Changes when they do.
    #[serde(default)]
    pub secrets_version: Option<i64>,
    /// Of a CA, which is saved instead of a cluster, the directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_directory: Option<String>,
    /// Days after which this host restores the newest backup again, to see that it can be; none if it never does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rehearsal_days: Option<u32>,
}

impl Job {
    /// SHA-256 of what only a backup can prove right: destinations, keys and the version of the credentials.
    pub fn fingerprint(&self) -> String {
        let settings = (
            &self.s3,
            &self.directory,
            &self.encryption,
            self.secrets_version,
        );
        sha256(&serde_json::to_vec(&settings).expect("texts and numbers are JSON"))
    }
}

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its node key.
    pub node: NodeKey,
    /// Its client URL.
    pub url: String,
}

/// Paths of certificates on the host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tls {
    /// The root certificate.
    pub ca_file: String,
    /// The client certificate.
    pub certificate_file: String,
    /// Its key.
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
}

/// A KMS key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kms {
    /// Id, ARN or alias.
    pub key_id: String,
    /// Region of the service.
    pub region: String,
    /// URL of the service, if it is not AWS' own.
    pub endpoint: Option<String>,
    /// Certificates to trust beside those of the system, in PEM.
    pub ca_pem: Option<String>,
}

/// A bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct S3 {
    /// Its name.
    pub bucket: String,
    /// Empty, or what all paths begin with; ends with a slash.
    pub prefix: String,
    /// Its region.
    pub region: String,
    /// URL of the service, if it is not AWS' own.
    pub endpoint: Option<String>,
    /// The bucket stands in the path and not in the host name.
    pub path_style: bool,
    /// Certificates to trust beside those of the system, in PEM.
    pub ca_pem: Option<String>,
}

/// How long backups are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// Older ones are deleted.
    pub days: u32,
    /// But for the newest ones, of which at least one stays.
    pub keep_last: usize,
}

/// What one logs in to a bucket with. Code that holds one must not print it.
#[derive(Clone, Serialize, Deserialize)]
pub struct Credentials {
    /// Which key it is; no secret.
    pub access_key_id: String,
    /// Its secret part.
    pub secret_access_key: String,
}

/// What stands in the file with secrets. Code that holds one must not print it.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Secrets {
    /// For the bucket and for KMS; the host's own role if there is none.
    #[serde(flatten)]
    pub writing: Option<Credentials>,
    /// For deleting what has expired; the former if there is none.
    #[serde(default)]
    pub deleting: Option<Credentials>,
    /// For reading; the first if there is none.
    #[serde(default)]
    pub reading: Option<Credentials>,
    /// What opens backups that no KMS key guards.
    #[serde(default)]
    pub identity: Option<String>,
    /// URL that is called after a backup was verified.
    pub success_url: Option<String>,
    /// URL that is called when one has failed.
    pub failure_url: Option<String>,
    /// URL that is called after a rehearsal went well.
    #[serde(default)]
    pub rehearsal_url: Option<String>,
}
