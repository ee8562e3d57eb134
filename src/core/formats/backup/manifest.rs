//! The metadata file that is stored beside each snapshot.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::compression::Compression;
use crate::pki::serial::Serial;

/// The manifest format that this version writes, and the newest that it reads.
pub const FORMAT: u32 = 2;

/// The metadata of one snapshot. It contains no secrets. All sizes are in bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub format: u32,
    /// The version of the provider or helper that wrote it.
    pub written_by: String,
    pub cluster: String,
    /// The cluster's [`ClusterIdentity`](super::ClusterIdentity).
    pub cluster_id: String,
    /// The name that the members require in client certificates. A restored cluster keeps it, so
    /// that existing clients can still connect.
    pub client_name: String,
    /// Node key of the member that it was read from.
    pub member: String,
    /// When the snapshot started, in Unix milliseconds by that host's clock.
    pub taken_ms: i64,
    /// Version of etcd on that member.
    pub etcd_version: String,
    /// A lower bound: the snapshot stream does not report its exact revision.
    pub revision_at_least: i64,
    /// Whether that member had quorum. `None` if the manifest does not record it, as for other
    /// objects than snapshots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_quorum: Option<bool>,
    /// The number of keys at that revision, if they were counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<i64>,
    /// Size of the database, without the checksum at its end.
    pub size: u64,
    /// SHA-256 of the database in hex, as etcd appends it to the snapshot. It is not the checksum
    /// of any file.
    pub sha256: String,
    /// What `sha256sum` prints for the decrypted and decompressed snapshot; empty if the
    /// manifest does not record it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub snapshot_sha256: String,
    /// What `sha256sum` prints for the encrypted object; empty if the manifest does not record it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub object_sha256: String,
    /// Size of the encrypted object.
    pub object_size: u64,
    #[serde(default, skip_serializing_if = "Compression::is_none")]
    pub compression: Compression,
    /// Size of the snapshot after compression, if it is compressed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compressed_size: Option<u64>,
    /// How it was encrypted.
    pub sealed: Sealed,
    /// The member's `quota-backend-bytes` and `max-request-bytes`, if set. A cluster with lower
    /// limits may be unable to hold the data.
    pub limits: BTreeMap<String, u64>,
    /// The serial numbers of the revoked certificates. `None` if the manifest has no list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked: Option<BTreeSet<Serial>>,
}

impl Manifest {
    /// A manifest with the fields that are known before the backup starts. The store fills in
    /// sizes, checksums and encryption.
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
            has_quorum: None,
            keys: None,
            size: 0,
            sha256: String::new(),
            snapshot_sha256: String::new(),
            object_sha256: String::new(),
            object_size: 0,
            compression: Compression::None,
            compressed_size: None,
            sealed: Sealed::Recipients(Vec::new()),
            limits: BTreeMap::new(),
            revoked: None,
        }
    }

    /// Whether the member may have missed acknowledged writes. A manifest that does not record the
    /// quorum lacks the count of keys if there was none. A CA's backup has no revision.
    pub fn may_lack_quorum(&self) -> bool {
        let is_uncounted =
            self.written_by == "0.5.0" && self.keys.is_none() && self.revision_at_least > 0;
        self.has_quorum.map_or(is_uncounted, |has_quorum| !has_quorum)
    }

    /// A lower bound for the size of the object, which also holds after it was re-encrypted.
    pub fn min_object_size(&self) -> u64 {
        self.compressed_size.unwrap_or(self.size)
    }
}

/// How a snapshot is encrypted. All variants are age files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Sealed {
    /// Encrypted to these recipients.
    Recipients(Vec<String>),
    /// Encrypted to a one-time age identity, which is in turn encrypted with a KMS key.
    Kms {
        /// ARN of the key.
        key_id: String,
        /// The KMS-encrypted identity, in base64.
        identity: String,
        /// The encryption context, which KMS requires for decryption.
        context: BTreeMap<String, String>,
    },
    /// Encrypted to an age identity, which is in turn encrypted with a passphrase.
    Passphrase {
        /// The identity as a passphrase-encrypted age file, in base64.
        identity: String,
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
