//! The `restore` blocks of a cluster and of a CA.

use formats::backup::Credentials;
use model::{Attr, AttributeName, Diagnostics, List, Model, Number};
use planning::config::descriptions::AWS_CREDENTIALS;

use super::{
    access_key::{KmsDecryptKey, describe_kms_credentials},
    s3::S3Download,
};
use crate::config::secrets::Missing;

const KMS_ENDPOINT: &str =
    "Custom endpoint URL for the KMS API. Default: the AWS endpoint of the key's region.";

const KMS_REGION: &str = "AWS region of the replica that decrypts a backup whose KMS key is a \
                          multi-Region key. Default: the region that the backup records. For a \
                          backup of etcd-ansible, it is the region of the key, by default that of \
                          the bucket or of the AWS profile.";

/// The block that holds a restore, in every resource.
pub const RESTORE: AttributeName = AttributeName::new("restore");

/// Restores the cluster's data from a backup, when the cluster is created or when `trigger`
/// changes. See [Backup and restore](../guides/backup-and-restore.md).
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct RestoreConfig {
    /// The backup to restore. One of:
    /// - `latest`: the cluster's latest backup in the `s3` bucket, with any deltas that follow it.
    /// - The path of a backup in the bucket, such as
    ///   `2026/12/20261221T093000Z-0123456789abcdef-hourly.db.age`. Append `@latest` or
    ///   `@<revision>` to replay its deltas. The `.kms`, `.enc` and unencrypted backups of
    ///   etcd-ansible are also supported.
    /// - The path of a snapshot on the machine that runs OpenTofu or Terraform, such as
    ///   `./snapshot.db`.
    /// - `member:<key>`, to recover from a permanent loss of quorum: the member of that node forms
    ///   a new cluster from its own data, and the other members rejoin it.
    /// - `disk:<key>`, if no host has the cluster any more: the database in the data directory of
    ///   that node, such as a disk that has survived its VM. Once it is verified, every old data
    ///   directory is moved aside. Append `@<revision>` to select the directory with that
    ///   revision, even in `deleted`.
    pub from: Attr<String>,
    /// Arbitrary string. Changing it triggers a restore, which stops all members and replaces the
    /// cluster's data. All writes since the backup are lost. If it is unset, the backup is restored
    /// only when the cluster is created, or has lost all hosts. A value that has been used does
    /// not restore a running cluster again.
    #[tf(optional)]
    pub trigger: Attr<String>,
    /// Keys of nodes whose hosts are permanently lost. The restore skips these nodes and requires
    /// all others to be reachable, because a member that kept running could serve the old data.
    /// For the same reason, keep the listed hosts powered off. If all nodes are listed and have new
    /// hosts, the cluster is [restored there](../guides/when-hosts-die.md#all-hosts-are-lost).
    #[tf(optional)]
    pub gone_nodes: List<String>,
    /// Arbitrary string, such as the addresses of the new hosts. If you keep this block after a
    /// recovery on new hosts and lose those hosts too, change this value to allow the next
    /// recovery. Unlike `trigger`, it never replaces the data of a running cluster.
    #[tf(optional)]
    pub confirm_recovery: Attr<String>,
    /// Name of the cluster that was backed up. Default: the `name` of this cluster.
    #[tf(optional)]
    pub cluster: Attr<String>,
    #[tf(flatten)]
    pub source: RestoreSource,
    /// Whether to always send the backup to the hosts over SSH. Otherwise each host first tries to
    /// download it from the bucket, with a presigned URL and a key for only that backup. Set this
    /// if the hosts must not contact the bucket, or if their route is slower. Default: `false`.
    #[tf(optional)]
    pub stream_through_controller: Attr<bool>,
    #[tf(optional, description = KMS_ENDPOINT)]
    pub kms_endpoint: Attr<String>,
    #[tf(optional, description = KMS_REGION)]
    pub kms_region: Attr<String>,
    /// Restores the last recovery point at or before this time, in RFC 3339 format, such as
    /// `2026-12-21T14:03:00+01:00`. Requires a backup schedule with `point_in_time_recovery`. See
    /// [Point-in-time recovery](../guides/point-in-time-recovery.md).
    #[tf(optional)]
    pub to_time: Attr<String>,
    /// Restores the data as it was at exactly this etcd revision. Requires a backup schedule with
    /// `point_in_time_recovery`. Conflicts with `to_time`.
    #[tf(optional)]
    pub to_revision: Attr<Number>,
}

/// Restores the CA's keys from a backup whenever no reachable node has them, as in a creation. They
/// pass through the provider's memory. See [Disaster recovery](../guides/when-hosts-die.md).
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct CaRestore {
    /// The backup to restore: `latest` or a path in the `s3` bucket, or a file on the machine that
    /// runs OpenTofu or Terraform.
    pub from: Attr<String>,
    #[tf(flatten)]
    pub source: RestoreSource,
    #[tf(optional, description = KMS_ENDPOINT)]
    pub kms_endpoint: Attr<String>,
    #[tf(optional, description = KMS_REGION)]
    pub kms_region: Attr<String>,
    /// The CA's `root_fingerprint`. A backup with another root is refused. Set it if the state is
    /// lost, because otherwise any writer of the bucket chooses the root.
    #[tf(optional)]
    pub root_fingerprint: Attr<String>,
}

/// The bucket and the secrets with which a backup is read.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct RestoreSource {
    /// The age private key that decrypts the backup, as written by `age-keygen`. Not needed for
    /// backups that were encrypted with a KMS key or a passphrase.
    #[tf(optional, write_only)]
    pub identity: Attr<String>,
    /// The passphrase of a backup that was encrypted with one. For a `.enc` backup of etcd-ansible,
    /// this is its `step_ca_backup_password`.
    #[tf(optional, write_only)]
    pub passphrase: Attr<String>,
    #[tf(block)]
    pub s3: Attr<S3Download>,
    #[tf(block, description = describe_kms_credentials(AWS_CREDENTIALS))]
    pub kms_credentials: Attr<KmsDecryptKey>,
}

impl From<CaRestore> for RestoreConfig {
    fn from(ca: CaRestore) -> Self {
        Self {
            from: ca.from,
            source: ca.source,
            kms_endpoint: ca.kms_endpoint,
            kms_region: ca.kms_region,
            ..Self::default()
        }
    }
}

impl RestoreSource {
    pub fn missing_secrets(&self) -> Missing {
        Missing::default()
            .and("restore.s3.secret_access_key", self.s3.or_default().key.lacks_secret())
            .and(
                "restore.kms_credentials.secret_access_key",
                self.kms_credentials.or_default().key.lacks_secret(),
            )
    }

    /// The access key for KMS: that of `kms_credentials`, or without that block that of `s3`.
    pub fn kms_key(&self) -> Option<Credentials> {
        match &self.kms_credentials {
            Attr::Null => self.s3.known()?.key.credentials(),
            own => own.known()?.key.credentials(),
        }
    }
}

impl RestoreConfig {
    /// Validates a configuration; plans and states contain no secret keys. A near miss stays a
    /// warning.
    pub fn check(&self) -> Diagnostics {
        let s3 = self.source.s3.or_default();
        let kms = self.source.kms_credentials.or_default();
        let mut diagnostics = self.source.s3.known().map_or_default(|s3| s3.place.errors());
        // These are only warnings, because an existing configuration may have an invalid block that
        // it does not use.
        diagnostics.set_severity(model::Severity::Warning);
        diagnostics.extend(super::near_misses(&s3.place, &self.kms_endpoint));
        diagnostics.extend_in(RestoreSource::KMS_CREDENTIALS, kms.key.check());
        diagnostics.extend_in(RestoreSource::S3, s3.key.check());
        diagnostics
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::access_key::AccessKey;

    #[test]
    fn names_the_missing_secrets_of_the_configured_blocks() {
        let cause = |secret_access_key| {
            let key = AccessKey { access_key_id: "id".into(), secret_access_key };
            let source = RestoreSource {
                s3: Attr::Known(S3Download { key: key.clone(), ..S3Download::default() }),
                kms_credentials: Attr::Known(KmsDecryptKey { key }),
                ..RestoreSource::default()
            };
            source.missing_secrets().cause()
        };
        let both = "restore.s3.secret_access_key, restore.kms_credentials.secret_access_key are \
                    not set";
        assert_eq!(cause(Attr::Null).as_deref(), Some(both));
        assert_eq!(cause("secret".into()), None);
        assert_eq!(RestoreSource::default().missing_secrets().cause(), None);
    }
}
