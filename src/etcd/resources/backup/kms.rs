//! The settings that make KMS independent of the bucket: its region and its credentials.

use model::Diagnostics;
use planner::backup::{Keys, Kms, Storage};
use store::Credentials;

/// The access key for KMS: that of `kms_credentials`, or without that block that of `s3`.
pub(crate) fn credentials(storage: &Storage) -> Option<Credentials> {
    if storage.kms_credentials.is_null() {
        storage.bucket_key()
    } else {
        storage.kms_credentials_key()
    }
}

/// Warns if AWS KMS would get the region or the access key of another service.
pub(crate) fn check(storage: &Storage) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    let keys = &storage.keys;
    let s3 = storage.s3.or_default();
    if keys.kms_key_id.is_null() || !keys.kms_endpoint.is_null() {
        return diagnostics;
    }
    let is_elsewhere = s3.place.endpoint.known().is_some_and(|url| !url.contains(".amazonaws.com"));
    if let Some(key_id) = keys.kms_key_id.known()
        && !key_id.starts_with("arn:")
        && keys.kms_region.is_null()
        && (storage.s3.is_null() || is_elsewhere)
    {
        let mut invalid = Diagnostics::new();
        let bucket = storage.bucket(&mut invalid);
        let bucket = if invalid.has_errors() { None } else { bucket };
        let region = Kms::of(key_id, None, bucket.as_ref()).region;
        let detail = format!(
            "No bucket in AWS determines the region of {key_id}, so the key is looked up in \
             \"{region}\"."
        );
        let hint = "Set kms_region, or set kms_key_id to the key's ARN.";
        diagnostics
            .warning(Keys::KMS_KEY_ID, "The region of the KMS key is not set", detail)
            .hint(hint);
    }
    if is_elsewhere && storage.kms_credentials.is_null() && !s3.key.access_key_id.is_null() {
        let summary = "AWS KMS would get the access key of another service";
        let detail = "The access key in s3 is also used for KMS, but the bucket is not in AWS.";
        let hint = "Add a kms_credentials block with an AWS access key, or an empty one for the \
                    default credentials.";
        diagnostics.warning(Keys::KMS_KEY_ID, summary, detail).hint(hint);
    }
    diagnostics
}

#[cfg(test)]
mod tests {
    use planner::backup::{KmsEncryptKey, S3Upload};

    use super::*;

    fn warnings(endpoint: Option<&str>, change: fn(&mut Storage)) -> Vec<String> {
        let mut storage = Storage::default();
        storage.keys.kms_key_id = "alias/backups".into();
        if let Some(endpoint) = endpoint {
            let mut s3 = S3Upload::default();
            s3.place.bucket = "acme".into();
            s3.place.endpoint = endpoint.into();
            s3.key.access_key_id = "ops".into();
            storage.s3 = s3.into();
        }
        change(&mut storage);
        let diagnostics = check(&storage).0.into_iter();
        diagnostics.map(|diagnostic| diagnostic.summary).collect()
    }

    #[test]
    fn warns_if_kms_would_inherit_from_another_service() {
        let minio = Some("https://minio.example:9000");
        assert_eq!(warnings(minio, |_| {}).len(), 2);
        assert_eq!(warnings(None, |_| {}), ["The region of the KMS key is not set"]);
        let own = |storage: &mut Storage| {
            storage.keys.kms_region = "eu-west-1".into();
            storage.kms_credentials = KmsEncryptKey::default().into();
        };
        assert_eq!(warnings(minio, own), [""; 0]);
        assert_eq!(warnings(Some("https://s3.eu-west-1.amazonaws.com"), |_| {}), [""; 0]);
    }
}
