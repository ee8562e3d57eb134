//! Storage settings that are almost right. An upload with them may even succeed, while no listing
//! finds the backup.
//!
//! They are never corrected, because backups may exist under that spelling. For the same reason,
//! whatever only reads backups warns about them, and refuses none.

use formats::{endpoint::Endpoint, text::trim_value};
use model::{Attr, Diagnostics, Model as _};
use planning::config::endpoint::check_base;

use super::{keys::Keys, s3::S3Place, storage::Storage};

/// Checks the known values of an `s3` block and of the `kms_endpoint` beside it.
pub fn near_misses(s3: &S3Place, kms_endpoint: &Attr<String>) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    let place = Storage::S3.member(S3Place::ENDPOINT);
    if let Some(url) = kms_endpoint.as_deref() {
        check_base(Keys::KMS_ENDPOINT, trim_value(url), &mut diagnostics);
    }
    if let Some(url) = s3.endpoint.as_deref().map(trim_value) {
        check_base(place.clone(), url, &mut diagnostics);
        if let Some(right) =
            s3.bucket.as_deref().and_then(|name| without_bucket(url, trim_value(name)))
        {
            let detail = format!(
                "Each request adds the name of the bucket again, so backups cannot be listed. \
                 Write \"{right}\". {EXISTING_BACKUPS_NOTE}"
            );
            diagnostics.error_if_configured(place, "The endpoint includes the bucket", detail);
        }
    }
    let prefix = trim_value(s3.prefix.as_deref().unwrap_or_default());
    let (dots, names): (Vec<_>, Vec<_>) =
        prefix.split('/').partition(|part| matches!(*part, "." | ".."));
    if let Some(dots) = dots.first() {
        let detail = format!(
            "An object key is not a file path: some stores keep the \"{dots}\" in \"{prefix}\", \
             and others drop or reject it. Write \"{}\". {EXISTING_BACKUPS_NOTE}",
            names.join("/")
        );
        diagnostics.error_if_configured(
            Storage::S3.member(S3Place::PREFIX),
            "Invalid prefix",
            detail,
        );
    }
    diagnostics
}

const EXISTING_BACKUPS_NOTE: &str =
    "Backups that exist are not moved, so a restore of them needs the old value.";

/// The URL of the service, if `url` is that of the bucket.
fn without_bucket(url: &str, bucket: &str) -> Option<String> {
    let Endpoint { scheme, authority, rest, .. } = Endpoint::split(url)?;
    if let Some(path) = rest.trim_end_matches('/').strip_suffix(&format!("/{bucket}")) {
        return Some(format!("{scheme}://{authority}{path}"));
    }
    // Outside Amazon S3, a host may have the name of a bucket by chance.
    let service = authority.strip_prefix(&format!("{bucket}."))?;
    let is_amazon = service.starts_with("s3") && service.ends_with(".amazonaws.com");
    is_amazon.then(|| format!("{scheme}://{service}"))
}

impl Storage {
    /// See [`near_misses`].
    pub fn near_misses(&self) -> Diagnostics {
        near_misses(&self.s3.or_default().place, &self.keys.kms_endpoint)
    }
}

impl S3Place {
    /// The errors of an `s3` block, once it is known.
    pub fn errors(&self) -> Diagnostics {
        let mut found = Diagnostics::new();
        let mut diagnostics = Diagnostics::new();
        if self.to_value().is_wholly_known() {
            self.checked(&mut found);
        }
        diagnostics.extend_in(Storage::S3, found);
        diagnostics
    }
}
