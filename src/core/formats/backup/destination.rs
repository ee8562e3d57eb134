//! Validates the user's configuration of backup storage and encryption.

use model::Problems;

use super::{
    compression::Compression,
    job::{Encryption, Kms, S3},
};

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
    pub server_side_encryption: Option<String>,
    pub sse_kms_key_id: Option<String>,
}

/// The encryption attributes before validation.
#[derive(Clone, Debug, Default)]
pub struct Keys {
    /// age recipients.
    pub recipients: Vec<String>,
    /// Whether the `passphrase` block is present.
    pub has_passphrase: bool,
    pub kms_key_id: Option<String>,
    /// A custom KMS endpoint URL.
    pub kms_endpoint: Option<String>,
    pub kms_region: Option<String>,
    /// Whether KMS has credentials that are separate from the bucket's.
    pub has_kms_credentials: bool,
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
        self.check_encryption(problems);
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
            server_side_encryption: self.server_side_encryption.clone(),
            sse_kms_key_id: self.sse_kms_key_id.clone(),
            proxy: None,
        }
    }

    fn check_encryption(&self, problems: &mut Problems) {
        match (self.server_side_encryption.as_deref(), &self.sse_kms_key_id) {
            (None | Some("AES256"), None) => {}
            (Some("aws:kms" | "aws:kms:dsse"), key_id) => {
                let is_valid =
                    |id: &String| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_graphic());
                if !key_id.as_ref().is_none_or(is_valid) {
                    let detail = "Use the ID, ARN or alias of the bucket's KMS key.";
                    problems.error(&["s3", "sse_kms_key_id"], "Invalid KMS key", detail);
                }
            }
            (None | Some("AES256"), Some(_)) => {
                problems.error(
                    &["s3", "sse_kms_key_id"],
                    "sse_kms_key_id would have no effect",
                    "Set server_side_encryption = \"aws:kms\", or remove sse_kms_key_id.",
                );
            }
            (Some(other), _) => {
                problems.error(
                    &["s3", "server_side_encryption"],
                    "Invalid server-side encryption",
                    format!("\"{other}\" is not one of AES256, aws:kms and aws:kms:dsse."),
                );
            }
        }
    }
}

impl Keys {
    /// Returns the encryption for backups in `s3`, or in a directory if `s3` is `None`. Adds any
    /// errors to `problems`.
    pub fn checked(&self, s3: Option<&S3>, problems: &mut Problems) -> Option<Encryption> {
        match (
            &self.kms_key_id,
            self.recipients.is_empty(),
            self.has_passphrase,
        ) {
            (None, true, true) => Some(Encryption::Passphrase(None)),
            (None, false, false) => Some(Encryption::Recipients(self.recipients.clone())),
            (Some(key_id), true, false) => {
                if let Some(url) = &self.kms_endpoint {
                    check_url(&["kms_endpoint"], url, problems);
                }
                let mut kms = Kms::of(key_id, self.kms_endpoint.clone(), s3);
                kms.has_own_credentials = self.has_kms_credentials;
                match &self.kms_region {
                    Some(region) if key_id.starts_with("arn:") && *region != kms.region => {
                        let detail = format!(
                            "kms_region is \"{region}\", but the key's ARN names \"{}\". Remove kms_region.",
                            kms.region
                        );
                        problems.error(&["kms_region"], "Conflicting KMS regions", detail);
                    }
                    Some(region) => kms.region.clone_from(region),
                    None => {}
                }
                Some(Encryption::Kms(kms))
            }
            (given, _, has_passphrase) => {
                let summary = if given.is_some() || has_passphrase {
                    "Conflicting encryption settings"
                } else {
                    "Backups would not be encrypted"
                };
                problems.error(
                    &["recipients"],
                    summary,
                    "Set exactly one of `recipients`, `kms_key_id` and, in a schedule or snapshot \
                     resource, `passphrase`. Generate a recipient with \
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
            has_own_credentials: false,
            proxy: None,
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_server_side_encryption() {
        let is_valid = |algorithm: Option<&str>, key_id: Option<&str>| {
            let s3 = S3Config {
                bucket: "acme".to_owned(),
                region: Some("eu-central-1".to_owned()),
                server_side_encryption: algorithm.map(str::to_owned),
                sse_kms_key_id: key_id.map(str::to_owned),
                ..S3Config::default()
            };
            let mut problems = Problems::default();
            s3.checked(&mut problems);
            !problems.has_errors()
        };
        assert!(is_valid(Some("AES256"), None) && is_valid(Some("aws:kms"), Some("alias/a")));
        assert!(!is_valid(Some("aes256"), None) && !is_valid(Some("aws:kms"), Some("a\n")));
        assert!(!is_valid(None, Some("alias/a")) && !is_valid(Some("AES256"), Some("alias/a")));
    }

    #[test]
    fn kms_region_overrides_the_bucket_but_not_an_arn() {
        let region = |key_id: &str| {
            let keys = Keys {
                kms_key_id: Some(key_id.to_owned()),
                kms_region: Some("eu-west-1".to_owned()),
                ..Keys::default()
            };
            let mut problems = Problems::default();
            match keys.checked(Some(&S3::default()), &mut problems) {
                Some(Encryption::Kms(kms)) if !problems.has_errors() => Some(kms.region),
                _ => None,
            }
        };
        assert_eq!(region("alias/backups").as_deref(), Some("eu-west-1"));
        assert_eq!(region("arn:aws:kms:us-west-2:111122223333:key/1"), None);
    }
}
