//! Validates the user's configuration of backup storage and encryption.

use super::{
    compression::Compression,
    job::{Encryption, Kms, S3},
};
use crate::problem::Problems;

/// An `s3` block before validation.
#[derive(Clone, Debug, Default)]
pub struct S3Config {
    pub bucket: String,
    /// The key prefix of all objects.
    pub prefix: Option<String>,
    pub region: Option<String>,
    /// The URL of an S3-compatible service.
    pub endpoint: Option<String>,
    /// Whether to use path-style addressing instead of virtual-hosted style.
    pub path_style: Option<bool>,
    /// Certificates to trust, in PEM.
    pub ca_pem: Option<String>,
}

/// The encryption attributes before validation.
#[derive(Clone, Debug, Default)]
pub struct Keys {
    /// age recipients.
    pub recipients: Vec<String>,
    pub kms_key_id: Option<String>,
    /// A custom KMS endpoint URL.
    pub kms_endpoint: Option<String>,
}

/// The validated storage and encryption of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    pub s3: Option<S3>,
    pub directory: Option<String>,
    pub encryption: Encryption,
    pub compression: Compression,
}

impl Destination {
    /// Validates the configuration and adds any errors to `problems`.
    pub fn read(
        s3: Option<&S3Config>,
        directory: Option<String>,
        keys: &Keys,
        compression: Option<&str>,
        problems: &mut Problems,
    ) -> Option<Self> {
        let s3 = s3.map(|s3| s3.checked(problems));
        let encryption = keys.checked(s3.as_ref(), problems);
        let compression = Compression::read(compression, problems);
        if s3.is_none() && directory.is_none() {
            problems.error(
                &[],
                "No backup destination",
                "Add an `s3` block or set `directory`. Backups that are only in a directory are \
                 lost with their host.",
            );
        }
        Some(Self {
            s3,
            directory,
            encryption: encryption?,
            compression,
        })
    }
}

/// The default region for S3-compatible services.
const REGION: &str = "us-east-1";

impl S3Config {
    /// Applies the defaults and adds any errors to `problems`.
    pub fn checked(&self, problems: &mut Problems) -> S3 {
        let bucket = &self.bucket;
        let plain =
            |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b".-".contains(&byte);
        if !(3..=63).contains(&bucket.len()) || !bucket.bytes().all(plain) {
            let detail = format!(
                "\"{bucket}\" is not a valid bucket name. Use 3 to 63 lowercase letters, digits, \
                 dots and hyphens."
            );
            problems.error(&["s3", "bucket"], "Invalid bucket", detail);
        }
        let prefix = self.prefix.as_deref().unwrap_or_default().trim_matches('/');
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte);
        if !prefix.bytes().all(plain) || prefix.contains("//") {
            let detail = format!(
                "\"{prefix}\" is not a valid prefix. Use a path of letters, digits, dots, \
                 hyphens and underscores."
            );
            problems.error(&["s3", "prefix"], "Invalid prefix", detail);
        }
        if let Some(url) = &self.endpoint {
            check_url(&["s3", "endpoint"], url, problems);
        }
        if self.region.is_none() && self.endpoint.is_none() {
            let detail = "Set the bucket's region, for example region = \"eu-central-1\".";
            problems.error(&["s3", "region"], "Missing region", detail);
        }
        S3 {
            bucket: bucket.clone(),
            prefix: if prefix.is_empty() {
                String::new()
            } else {
                format!("{prefix}/")
            },
            region: self.region.clone().unwrap_or_else(|| REGION.to_owned()),
            endpoint: self.endpoint.clone(),
            path_style: self.path_style.unwrap_or_else(|| self.endpoint.is_some()),
            ca_pem: self.ca_pem.clone(),
        }
    }
}

impl Keys {
    /// Returns the encryption for backups in `s3`, or in a directory if `s3` is `None`. Adds any
    /// errors to `problems`.
    pub fn checked(&self, s3: Option<&S3>, problems: &mut Problems) -> Option<Encryption> {
        match (&self.kms_key_id, self.recipients.is_empty()) {
            (None, false) => Some(Encryption::Recipients(self.recipients.clone())),
            (Some(key_id), true) => {
                if let Some(url) = &self.kms_endpoint {
                    check_url(&["kms_endpoint"], url, problems);
                }
                Some(Encryption::Kms(Kms::of(
                    key_id,
                    self.kms_endpoint.clone(),
                    s3,
                )))
            }
            (given, _) => {
                let summary = if given.is_some() {
                    "Conflicting encryption settings"
                } else {
                    "Backups would not be encrypted"
                };
                problems.error(
                    &["recipients"],
                    summary,
                    "Set exactly one of `recipients` and `kms_key_id`. Generate a recipient with \
                     `age-keygen`, and keep its private key off the hosts.",
                );
                None
            }
        }
    }
}

impl Kms {
    /// A key by ID, ARN or alias. The region is that of the ARN, or else that of the bucket.
    pub fn of(key_id: &str, endpoint: Option<String>, s3: Option<&S3>) -> Self {
        // arn:aws:kms:REGION:ACCOUNT:key/ID
        let arn = key_id.strip_prefix("arn:");
        let region = arn.and_then(|arn| arn.split(':').nth(2));
        let region = region.or_else(|| Some(&*s3?.region)).unwrap_or(REGION);
        Self {
            key_id: key_id.to_owned(),
            region: region.to_owned(),
            endpoint,
            ca_pem: s3.and_then(|s3| s3.ca_pem.clone()),
        }
    }
}

fn check_url(place: &[&str], url: &str, problems: &mut Problems) {
    let rest = url
        .strip_prefix("https://")
        .or_else(|| url.strip_prefix("http://"));
    if rest.is_none_or(|rest| rest.is_empty() || rest.contains(char::is_whitespace)) {
        let detail =
            format!("\"{url}\" is not a valid URL. Use the form https://minio.example:9000.");
        problems.error(place, "Invalid URL", detail);
    }
}
