//! What is written beside each snapshot.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Format of manifests that this build writes; a newer one is not read.
pub const FORMAT: u32 = 1;

/// About one snapshot, without secrets. All sizes are in bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// [`FORMAT`].
    pub format: u32,
    /// Version of the program that wrote it.
    pub written_by: String,
    /// Name of the cluster.
    pub cluster: String,
    /// Its uid.
    pub cluster_id: String,
    /// The name that its members look for in certificates of clients: a restored cluster keeps it, and lets them in.
    pub client_name: String,
    /// Node key of the member that it was read from.
    pub member: String,
    /// When the snapshot began, in milliseconds since 1970, by the clock of that host.
    pub taken_ms: i64,
    /// Version of etcd on that member.
    pub etcd_version: String,
    /// The snapshot holds this revision, and perhaps later ones: the stream does not say where it ends.
    pub revision_at_least: i64,
    /// Number of keys at that revision; none if they were not counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<i64>,
    /// Size of the database, without the checksum at its end.
    pub size: u64,
    /// SHA-256 of the database, hex: what etcd itself appends to it. It is not the checksum of any file.
    pub sha256: String,
    /// What `sha256sum` prints for the decrypted snapshot; empty in manifests before 0.2.2.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub snapshot_sha256: String,
    /// What `sha256sum` prints for the encrypted object; empty in manifests before 0.2.2.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub object_sha256: String,
    /// Size of the encrypted object.
    pub object_size: u64,
    /// How it was encrypted.
    pub sealed: Sealed,
    /// `quota-backend-bytes` and `max-request-bytes` of the member, where its configuration has them: a cluster with
    /// smaller ones cannot take the data back.
    pub limits: BTreeMap<String, u64>,
}

impl Manifest {
    /// What is known of every backup before it is taken. The store adds sizes, checksum and encryption when it has
    /// written it.
    pub fn draft(cluster: &str, cluster_id: &str, member: &str, taken_ms: i64) -> Self {
        Self {
            format: FORMAT,
            written_by: env!("CARGO_PKG_VERSION").to_owned(),
            cluster: cluster.to_owned(),
            cluster_id: cluster_id.to_owned(),
            client_name: String::new(),
            member: member.to_owned(),
            taken_ms,
            etcd_version: String::new(),
            revision_at_least: 0,
            keys: None,
            size: 0,
            sha256: String::new(),
            snapshot_sha256: String::new(),
            object_sha256: String::new(),
            object_size: 0,
            sealed: Sealed::Recipients(Vec::new()),
            limits: BTreeMap::new(),
        }
    }
}

/// Encryption of a snapshot. It is an `age` file in both cases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Sealed {
    /// Encrypted to these recipients.
    Recipients(Vec<String>),
    /// Encrypted with a KMS key: it guards an identity that was made for this snapshot alone.
    Kms {
        /// ARN of the key.
        key_id: String,
        /// The identity as KMS encrypted it, in base64.
        identity: String,
        /// The encryption context, which KMS wants to hear again.
        context: BTreeMap<String, String>,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_a_manifest_without_file_checksums() {
        let text = r#"{"format": 1, "written_by": "0.2.0", "cluster": "k8s", "cluster_id": "a", "client_name": "",
            "member": "1", "taken_ms": 0, "etcd_version": "3.5.21", "revision_at_least": 1, "size": 4096, "sha256": "ab",
            "object_size": 4400, "sealed": {"recipients": []}, "limits": {}}"#;
        let manifest: Manifest = serde_json::from_str(text).expect("a manifest");
        assert_eq!((&*manifest.sha256, &*manifest.object_sha256), ("ab", ""));
    }
}
