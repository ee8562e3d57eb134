//! The checksum that is sent with a body, so that the store can verify it.

use aws_lc_rs::digest::{SHA256, digest};
use aws_runtime::auth::PayloadSigningOverride;
use aws_sdk_s3::{
    config::{
        ConfigBag, Intercept, RuntimeComponents, interceptors::BeforeTransmitInterceptorContextMut,
    },
    error::BoxError,
};
use base64::{Engine, prelude::BASE64_STANDARD};
use md5::{Digest, Md5};

/// A kind of checksum header. A bucket with Object Lock requires one of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Checksum {
    /// `x-amz-checksum-sha256`, which the store confirms. Some stores reject it.
    Sha256,
    /// `Content-MD5`, which is as old as S3.
    Md5,
}

impl Checksum {
    /// The values of `x-amz-checksum-sha256` and `Content-MD5`. One of them is set.
    pub(crate) fn headers(self, body: &[u8]) -> (Option<String>, Option<String>) {
        match self {
            Self::Sha256 => (Some(sha256(body)), None),
            Self::Md5 => (None, Some(md5(body))),
        }
    }
}

/// Passes the SHA-256 of a body, if it is known, to the signer, which would otherwise compute it
/// again.
#[derive(Debug)]
pub(crate) struct SignedAs(Option<String>);

impl SignedAs {
    pub(crate) fn of(base64: Option<&str>) -> Self {
        Self(base64.and_then(|digest| BASE64_STANDARD.decode(digest).ok()).map(hex::encode))
    }
}

impl Intercept for SignedAs {
    fn name(&self) -> &'static str {
        "SignedAs"
    }

    fn modify_before_signing(
        &self,
        _context: &mut BeforeTransmitInterceptorContextMut<'_>,
        _components: &RuntimeComponents,
        settings: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        if let Some(digest) = self.0.clone() {
            settings.interceptor_state().store_put(PayloadSigningOverride::Precomputed(digest));
        }
        Ok(())
    }
}

/// In base64.
pub(crate) fn sha256(body: &[u8]) -> String {
    BASE64_STANDARD.encode(digest(&SHA256, body))
}

/// In base64.
pub(crate) fn md5(body: &[u8]) -> String {
    BASE64_STANDARD.encode(Md5::digest(body))
}
