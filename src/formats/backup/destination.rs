//! Where backups go and their encryption, as a person writes it.

use super::job::{Encryption, Kms, S3};
use crate::problem::Problems;

/// A bucket, as a person writes it.
#[derive(Clone, Debug, Default)]
pub struct S3Config {
    /// Its name.
    pub bucket: String,
    /// What all paths in it begin with.
    pub prefix: Option<String>,
    /// Its region.
    pub region: Option<String>,
    /// URL of a service that is not AWS' own.
    pub endpoint: Option<String>,
    /// The bucket stands in the path and not in the host name.
    pub path_style: Option<bool>,
    /// Certificates to trust, in PEM.
    pub ca_pem: Option<String>,
}

/// The keys of backups, as a person writes it.
#[derive(Clone, Debug, Default)]
pub struct Keys {
    /// Recipients of `age`.
    pub recipients: Vec<String>,
    /// A KMS key.
    pub kms_key_id: Option<String>,
    /// URL of a KMS that is not AWS' own.
    pub kms_endpoint: Option<String>,
}

/// Where a backup goes, and its encryption.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    /// The bucket, if copies go to one.
    pub s3: Option<S3>,
    /// The directory, if copies go to one.
    pub directory: Option<String>,
    /// Their encryption.
    pub encryption: Encryption,
}

impl Destination {
    /// Reads what a person writes; problems are collected.
    pub fn read(
        s3: Option<&S3Config>,
        directory: Option<String>,
        keys: &Keys,
        problems: &mut Problems,
    ) -> Option<Self> {
        let s3 = s3.map(|s3| s3.checked(problems));
        let encryption = keys.checked(s3.as_ref(), problems);
        if s3.is_none() && directory.is_none() {
            problems.error(
                &[],
                "Backups go nowhere",
                "Add an s3 block, or a directory. Copies in a directory alone are lost with its machine.",
            );
        }
        Some(Self {
            s3,
            directory,
            encryption: encryption?,
        })
    }
}

/// The region that services have which are not AWS' own.
const REGION: &str = "us-east-1";

impl S3Config {
    /// The bucket with all defaults; problems are collected.
    pub fn checked(&self, problems: &mut Problems) -> S3 {
        let bucket = &self.bucket;
        let plain =
            |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b".-".contains(&byte);
        if !(3..=63).contains(&bucket.len()) || !bucket.bytes().all(plain) {
            let detail = format!(
                "\"{bucket}\" is not 3 to 63 lower-case letters, digits, dots and hyphens."
            );
            problems.error(&["s3", "bucket"], "Invalid bucket", detail);
        }
        let prefix = self.prefix.as_deref().unwrap_or_default().trim_matches('/');
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte);
        if !prefix.bytes().all(plain) || prefix.contains("//") {
            let detail = format!(
                "\"{prefix}\" is not a path of letters, digits, dots, hyphens and underscores."
            );
            problems.error(&["s3", "prefix"], "Invalid prefix", detail);
        }
        if let Some(url) = &self.endpoint {
            check_url(&["s3", "endpoint"], url, problems);
        }
        if self.region.is_none() && self.endpoint.is_none() {
            let detail = "Say in which region the bucket is, such as region = \"eu-central-1\".";
            problems.error(&["s3", "region"], "No region", detail);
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
    /// Encryption of what goes to `s3`, or to a directory if there is none; problems are collected.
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
                    "Two kinds of keys"
                } else {
                    "Backups would not be encrypted"
                };
                problems.error(
                    &["recipients"],
                    summary,
                    "Give either recipients, whose identities `age-keygen` makes and you keep off the hosts, or kms_key_id.",
                );
                None
            }
        }
    }
}

impl Kms {
    /// A key by id, ARN or alias. An ARN names its region; any other key is in that of the bucket.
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
        let detail = format!("\"{url}\" is no URL, such as https://minio.example:9000.");
        problems.error(place, "Invalid URL", detail);
    }
}
