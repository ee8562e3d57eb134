//! The variants of the `s3` block. The paths of their diagnostics are relative to the block.

use formats::{backup::S3, text::trim_value};
use model::{Attr, Diagnostics, Model};
use planning::config::{descriptions::AWS_CREDENTIALS, endpoint::check_form};

use super::access_key::AccessKey;

const DESCRIPTION: &str = "The Amazon S3 or S3-compatible bucket that holds the backups.";

/// The block without an access key, for uses in which the key would be stored in the state.
#[derive(Clone, Debug, Default, PartialEq, Model)]
#[tf(description = DESCRIPTION)]
pub struct S3Place {
    /// Name of the bucket.
    pub bucket: Attr<String>,
    /// Prefix for all object keys in the bucket. Default: none.
    #[tf(optional)]
    pub prefix: Attr<String>,
    /// Region of the bucket. Required unless `endpoint` is set, in which case the default is
    /// `us-east-1`.
    #[tf(optional)]
    pub region: Attr<String>,
    /// URL of an S3-compatible service, such as `https://minio.example:9000`. Default: Amazon S3.
    #[tf(optional)]
    pub endpoint: Attr<String>,
    /// Whether to use path-style URLs instead of virtual-hosted-style URLs. Default: `true` if
    /// `endpoint` is set.
    #[tf(optional)]
    pub path_style: Attr<bool>,
    /// PEM-encoded CA certificates to trust in addition to the system's, such as `file("ca.pem")`.
    #[tf(optional)]
    pub ca_certificate: Attr<String>,
}

/// The attributes that only uploads need.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct ServerSideEncryption {
    /// The server-side encryption to request with each upload, for a bucket whose policy requires
    /// the header: `AES256`, `aws:kms` or `aws:kms:dsse`. Backups are encrypted before the upload
    /// in any case. Default: the bucket's own setting.
    #[tf(optional)]
    pub server_side_encryption: Attr<String>,
    /// The KMS key for `server_side_encryption`. Uploads need `kms:GenerateDataKey` and
    /// `kms:Decrypt` on it, so it cannot be an `etcd_backup_key`. Default: the service's own key.
    #[tf(optional)]
    pub sse_kms_key_id: Attr<String>,
}

/// The block of a restore.
#[derive(Clone, Debug, Default, PartialEq, Model)]
#[tf(description = DESCRIPTION)]
pub struct S3Download {
    #[tf(flatten)]
    pub place: S3Place,
    #[tf(flatten = AccessKey::described(format!(
        "ID of an access key that can read and list objects. Default: {AWS_CREDENTIALS}."
    )))]
    pub key: AccessKey,
}

/// The block of a snapshot or a schedule.
#[derive(Clone, Debug, Default, PartialEq, Model)]
#[tf(description = DESCRIPTION)]
pub struct S3Upload {
    #[tf(flatten)]
    pub place: S3Place,
    #[tf(flatten = AccessKey::described(format!(
        "ID of an access key that can write and list objects. Default: {AWS_CREDENTIALS}."
    )))]
    pub key: AccessKey,
    #[tf(flatten)]
    pub sse: ServerSideEncryption,
}

/// The block of a final snapshot, which is read from the state.
#[derive(Clone, Debug, Default, PartialEq, Model)]
#[tf(description = DESCRIPTION)]
pub struct S3KeylessUpload {
    #[tf(flatten)]
    pub place: S3Place,
    #[tf(flatten)]
    pub sse: ServerSideEncryption,
}

impl S3Upload {
    /// Applies the defaults and adds any errors to `diagnostics`.
    pub(super) fn checked(&self, diagnostics: &mut Diagnostics) -> S3 {
        let place = self.place.checked(diagnostics);
        self.sse.check(diagnostics);
        S3 {
            server_side_encryption: self.sse.server_side_encryption.cloned(),
            sse_kms_key_id: self.sse.sse_kms_key_id.cloned(),
            ..place
        }
    }
}

impl S3Place {
    /// Applies the defaults and adds any errors to `diagnostics`.
    pub fn checked(&self, diagnostics: &mut Diagnostics) -> S3 {
        let trimmed =
            |value: &Attr<String>| value.as_deref().map(|text| trim_value(text).to_owned());
        let bucket = trimmed(&self.bucket).unwrap_or_default();
        let endpoint = trimmed(&self.endpoint);
        let plain =
            |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b".-".contains(&byte);
        if !(3..=63).contains(&bucket.len()) || !bucket.bytes().all(plain) {
            let detail = format!(
                "\"{bucket}\" is not a valid bucket name. Use 3 to 63 lowercase letters, digits, \
                 dots and hyphens."
            );
            diagnostics
                .error(Self::BUCKET, "Invalid bucket", detail)
                .hint(bucket_spelling_hint(&bucket).unwrap_or_default());
        }
        let prefix = trim_value(self.prefix.as_deref().unwrap_or_default()).trim_matches('/');
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte);
        if !prefix.bytes().all(plain) || prefix.contains("//") {
            let detail = format!(
                "\"{prefix}\" is not a valid prefix. Use a path of letters, digits, dots, hyphens \
                 and underscores."
            );
            diagnostics.error(Self::PREFIX, "Invalid prefix", detail);
        }
        if let Some(url) = &endpoint {
            check_form(Self::ENDPOINT, url, diagnostics);
        }
        if self.region.known().is_none() && self.endpoint.known().is_none() {
            let detail = "Set the bucket's region, for example region = \"eu-central-1\".";
            diagnostics.error(Self::REGION, "Missing region", detail);
        }
        S3 {
            bucket,
            prefix: if prefix.is_empty() { String::new() } else { format!("{prefix}/") },
            region: trimmed(&self.region).unwrap_or_else(|| S3::DEFAULT_REGION.to_owned()),
            endpoint,
            path_style: self.path_style.cloned().unwrap_or_else(|| self.endpoint.known().is_some()),
            ca_pem: self.ca_certificate.cloned(),
            ..S3::default()
        }
    }
}

impl ServerSideEncryption {
    fn check(&self, diagnostics: &mut Diagnostics) {
        match (self.server_side_encryption.as_deref(), self.sse_kms_key_id.known()) {
            (None | Some("AES256"), None) => {}
            (None, Some(_)) if self.server_side_encryption.is_unknown() => {}
            (Some("aws:kms" | "aws:kms:dsse"), key_id) => {
                let is_valid =
                    |id: &String| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_graphic());
                if !key_id.is_none_or(is_valid) {
                    let detail = "Use the ID, ARN or alias of the bucket's KMS key.";
                    diagnostics.error(Self::SSE_KMS_KEY_ID, "Invalid KMS key", detail);
                }
            }
            (None | Some("AES256"), Some(_)) => {
                diagnostics.error(
                    Self::SSE_KMS_KEY_ID,
                    "sse_kms_key_id would have no effect",
                    "Set server_side_encryption = \"aws:kms\", or remove sse_kms_key_id.",
                );
            }
            (Some(other), _) => {
                diagnostics.error(
                    Self::SERVER_SIDE_ENCRYPTION,
                    "Invalid server-side encryption",
                    format!("\"{other}\" is not one of AES256, aws:kms and aws:kms:dsse."),
                );
            }
        }
    }
}

/// A hint with the correct attributes for a bucket that is given as a URL, an ARN or a path.
fn bucket_spelling_hint(text: &str) -> Option<String> {
    // Any other text may be a secret key, whose parts no redaction would recognize.
    if !text
        .bytes()
        .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b":/._-".contains(&byte))
    {
        return None;
    }
    let place = text.strip_prefix("s3://").or_else(|| text.strip_prefix("arn:aws:s3:::"));
    let place =
        place.or_else(|| Some(text).filter(|text| text.contains('/') && !text.contains(':')))?;
    Some(match place.trim_end_matches('/').split_once('/') {
        Some((bucket, prefix)) => format!("Write bucket = {bucket:?} and prefix = {prefix:?}."),
        None => format!("Write bucket = {:?}.", place.trim_end_matches('/')),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_server_side_encryption() {
        let is_valid = |algorithm: Option<&str>, key_id: Option<&str>| {
            let mut s3 = S3Upload::default();
            s3.place.bucket = "acme".into();
            s3.place.region = "eu-central-1".into();
            s3.sse.server_side_encryption = algorithm.into();
            s3.sse.sse_kms_key_id = key_id.into();
            let mut diagnostics = Diagnostics::default();
            s3.checked(&mut diagnostics);
            !diagnostics.has_errors()
        };
        assert!(is_valid(Some("AES256"), None) && is_valid(Some("aws:kms"), Some("alias/a")));
        assert!(!is_valid(Some("aes256"), None) && !is_valid(Some("aws:kms"), Some("a\n")));
        assert!(!is_valid(None, Some("alias/a")) && !is_valid(Some("AES256"), Some("alias/a")));
    }
}
