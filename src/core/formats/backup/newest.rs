//! The newest recovery point in a bucket, as far as a caller's credentials show it.

use serde::{Deserialize, Serialize};

use super::{
    catalogue::Choice,
    job::{Encryption, S3},
};

/// What `latest` would restore from one bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketCopy {
    /// The bucket's settings. A configured `ca_pem` is replaced with an empty string.
    pub s3: S3,
    pub decryption: Decryption,
    /// `None` if the bucket has no backup of the cluster. The error is the reason why the newest
    /// point is unknown.
    pub point: Result<Option<NewestPoint>, String>,
}

/// What a restore needs to decrypt a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Decryption {
    Identity,
    Passphrase,
    Kms { region: String, endpoint: Option<String> },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewestPoint {
    /// The cluster's ID and incarnation, as in the names of its objects.
    pub history: String,
    /// When the cluster had this data, in Unix seconds.
    pub at_s: i64,
    /// `None` for a snapshot whose manifest could not be read.
    pub revision: Option<i64>,
    /// Whether deltas end at that revision. A snapshot can contain later ones.
    pub is_exact: bool,
}

impl BucketCopy {
    pub fn new(
        s3: &S3,
        encryption: &Encryption,
        point: Result<Option<NewestPoint>, String>,
    ) -> Self {
        let decryption = match encryption {
            Encryption::Recipients(_) => Decryption::Identity,
            Encryption::Passphrase(_) => Decryption::Passphrase,
            Encryption::Kms(kms) => {
                Decryption::Kms { region: kms.region.clone(), endpoint: kms.endpoint.clone() }
            }
        };
        let ca_pem = s3.ca_pem.as_ref().map(|_| String::new());
        Self { s3: S3 { ca_pem, proxy: None, ..s3.clone() }, decryption, point }
    }

    /// Whether the result is final: the bucket has no backup, or the revision of its newest point
    /// is known.
    pub fn is_complete(&self) -> bool {
        matches!(self.point, Ok(None | Some(NewestPoint { revision: Some(_), .. })))
    }
}

impl NewestPoint {
    /// `revision_at_least` is from the manifest of the snapshot, which a host's key may not read.
    pub fn of(choice: &Choice, revision_at_least: Option<i64>) -> Self {
        let replayed = choice.recovery.as_ref().map(|recovery| recovery.revision);
        Self {
            history: choice.snapshot.cluster_id.clone(),
            at_s: choice.at_s(),
            revision: replayed.max(revision_at_least),
            is_exact: choice.recovery.as_ref().is_some_and(|recovery| !recovery.deltas.is_empty()),
        }
    }
}
