//! Registry errors and their hints.

use std::{error::Error as StdError, fmt, io, path::PathBuf, time::Duration};

use crate::{
    credentials::CredentialsError,
    digest::{Digest, DigestError},
    manifest::ManifestError,
    reference::{Reference, ReferenceError},
};

/// A local file or directory is not a valid image.
#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    #[error("failed to read {}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("the archive {} is compressed; decompress it first", path.display())]
    Compressed { path: PathBuf },
    #[error("{} is not an image: it has neither the manifest.json of a Docker archive nor the \
     oci-layout file of an OCI layout", path.display())]
    UnknownFormat { path: PathBuf },
    #[error("{} does not contain {name}", path.display())]
    Missing { path: PathBuf, name: String },
    #[error("{name} in {} is invalid: {reason}", path.display())]
    Part { path: PathBuf, name: String, reason: String },
    /// A file does not match the digest in its name.
    #[error("{name} in {} is corrupted: its digest is {found}", path.display())]
    Corrupted {
        path: PathBuf,
        name: String,
        /// The actual digest.
        found: Digest,
    },
    #[error(transparent)]
    Digest(#[from] DigestError),
    #[error("invalid manifest in {}", path.display())]
    Manifest { path: PathBuf, source: ManifestError },
}

/// The operation that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestContext {
    pub host: String,
    /// A verb phrase, such as "read ghcr.io/x/y:v1".
    pub what: String,
}

impl fmt::Display for RequestContext {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "failed to {}", self.what)
    }
}

/// A failed registry operation. `Display` gives a sentence fragment without the source, and
/// [`Error::hint`] the next step.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Reference(#[from] ReferenceError),
    #[error("{host:?} is not a valid registry host")]
    Host { host: String },
    /// The configured CA file is invalid.
    #[error("the CA file is invalid")]
    Authority(#[from] trust::InvalidRoots),
    #[error("failed to create the HTTP client")]
    Client { source: reqwest::Error },
    #[error("failed to look up the credentials for {host}")]
    Credentials { host: String, source: CredentialsError },
    /// The connection failed or was lost.
    #[error("{context}: {host} could not be reached", host = .context.host)]
    Unreachable { context: RequestContext, source: reqwest::Error },
    /// The connection stalled.
    #[error("{context}: {host} did not respond for {seconds} s", host = .context.host)]
    TimedOut { context: RequestContext, seconds: u64 },
    /// The registry did not accept the credentials.
    #[error(
        "{context}: {host} did not authenticate {who}{}", suffix(.message), host = .context.host
    )]
    Unauthorised { context: RequestContext, who: String, message: String },
    /// The credentials lack a permission.
    #[error("{context}: {host} denied access to {who}{}", suffix(.message), host = .context.host)]
    Denied { context: RequestContext, who: String, message: String },
    /// The registry does not allow the tag to be overwritten.
    #[error(
        "{host} does not allow the tag {reference} to be overwritten{}",
        suffix(.message),
        host = .reference.repository().host()
    )]
    Immutable { reference: Box<Reference>, message: String },
    /// The tag points to different content, and the caller did not allow overwriting it.
    #[error("{reference} points to different content: {found} instead of {expected}")]
    OtherContent { reference: Box<Reference>, found: Digest, expected: Digest },
    #[error("{context}: not found{}", suffix(.message))]
    NotFound { context: RequestContext, message: String },
    /// The content does not match its digest.
    #[error("{context}: digest mismatch: expected {expected}, got {found}")]
    DigestMismatch {
        context: RequestContext,
        expected: Digest,
        /// The actual digest, or the registry's description of the mismatch.
        found: String,
    },
    #[error(
        "{context}: the rate limit of {host} was exceeded{}",
        retry_suffix(*.retry_after),
        host = .context.host
    )]
    RateLimited {
        context: RequestContext,
        /// The delay that the registry requested, if any.
        retry_after: Option<Duration>,
    },
    /// A 5xx status.
    #[error("{context}: {host} returned status {status}{}", suffix(.message), host = .context.host)]
    Server { context: RequestContext, status: u16, message: String },
    /// Any other 4xx status.
    #[error(
        "{context}: {host} rejected the request with status {status}{}",
        suffix(.message),
        host = .context.host
    )]
    Refused {
        context: RequestContext,
        status: u16,
        /// The registry's error codes, such as `MANIFEST_INVALID`.
        codes: Vec<String>,
        message: String,
    },
    /// The response violates the distribution specification.
    #[error("{context}: unexpected response from {host}: {what}", host = .context.host)]
    Protocol { context: RequestContext, what: String },
    /// The token service would receive the credentials without TLS.
    #[error("{context}: {host} uses the token service {realm}, which would receive the credentials \
     unencrypted", host = .context.host)]
    Realm { context: RequestContext, realm: String },
    #[error("{context}")]
    Manifest { context: RequestContext, source: ManifestError },
    /// A local archive or layout is invalid.
    #[error(transparent)]
    Image(#[from] ImageError),
    /// A local file cannot be read.
    #[error("failed to read {}", path.display())]
    File { path: PathBuf, source: io::Error },
    /// The destination of a download cannot be written.
    #[error("{context}: the download could not be written")]
    Write { context: RequestContext, source: io::Error },
}

fn suffix(message: &str) -> String {
    if message.is_empty() { String::new() } else { format!(": {message}") }
}

fn retry_suffix(retry_after: Option<Duration>) -> String {
    retry_after.map_or_else(String::new, |pause| format!(", retry in {} s", pause.as_secs()))
}

impl Error {
    /// The host of the registry that failed. `None` for a local error.
    pub fn host(&self) -> Option<&str> {
        match self {
            Self::Host { host } | Self::Credentials { host, .. } => Some(host),
            Self::Immutable { reference, .. } | Self::OtherContent { reference, .. } => {
                Some(reference.repository().host())
            }
            Self::Unreachable { context, .. }
            | Self::TimedOut { context, .. }
            | Self::Unauthorised { context, .. }
            | Self::Denied { context, .. }
            | Self::NotFound { context, .. }
            | Self::DigestMismatch { context, .. }
            | Self::RateLimited { context, .. }
            | Self::Server { context, .. }
            | Self::Refused { context, .. }
            | Self::Protocol { context, .. }
            | Self::Realm { context, .. }
            | Self::Manifest { context, .. } => Some(&context.host),
            Self::Reference(_)
            | Self::Authority(_)
            | Self::Client { .. }
            | Self::Image(_)
            | Self::File { .. }
            | Self::Write { .. } => None,
        }
    }

    /// Whether a retry may succeed.
    pub fn is_transient(&self) -> bool {
        match self {
            // Retrying does not make a certificate trusted.
            Self::Unreachable { source, .. } => !is_certificate_error(source),
            Self::TimedOut { .. } | Self::RateLimited { .. } | Self::Server { .. } => true,
            _ => false,
        }
    }

    /// Whether the registry gave no definite response, so that its content is unknown.
    pub fn is_unreachable(&self) -> bool {
        matches!(
            self,
            Self::Unreachable { .. }
                | Self::TimedOut { .. }
                | Self::RateLimited { .. }
                | Self::Server { .. }
        )
    }

    /// What the user should do next, without the "Hint:" prefix. `None` if the error itself is
    /// enough.
    pub fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Unreachable { source, context } if is_certificate_error(source) => format!(
                "set the registry's CA file to the CA that signed the certificate of {}.",
                context.host
            ),
            Self::Unreachable { context, .. } | Self::TimedOut { context, .. } => format!(
                "check that {} is running and reachable from this machine. If it uses plain HTTP, \
                 list it as insecure.",
                context.host
            ),
            Self::Unauthorised { context, .. } => format!(
                "log in with `docker login {0}` or `podman login {0}`, or configure the file that \
                 holds the credentials.",
                context.host
            ),
            Self::Denied { context, who, .. } => {
                format!("grant {who} permission for this operation on {}.", context.host)
            }
            Self::Immutable { .. } => {
                "choose another tag, because this one is immutable.".to_owned()
            }
            Self::OtherContent { reference, .. } => format!(
                "choose another tag, or allow {reference} to be overwritten. Anything that \
                 installs from it then gets the new content."
            ),
            Self::RateLimited { context, .. } => {
                format!(
                    "try again later, or log in to {} to get a higher rate limit.",
                    context.host
                )
            }
            Self::Server { context, .. } => {
                format!("try again later, or check the logs of {}.", context.host)
            }
            Self::DigestMismatch { .. } => "the content was not used. Check whether the file \
                                            changed during the transfer, and otherwise check the \
                                            registry's storage for corruption."
                .to_owned(),
            Self::Realm { context, .. } => {
                format!("configure {} with an HTTPS URL for its token service.", context.host)
            }
            _ => return None,
        })
    }
}

/// Whether the error is a failed certificate verification.
fn is_certificate_error(error: &(dyn StdError + 'static)) -> bool {
    if let Some(error) = error.downcast_ref() {
        return matches!(error, rustls::Error::InvalidCertificate(_));
    }
    // `io::Error::source` skips the wrapped error and returns that error's source.
    let wrapped = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
    match wrapped {
        Some(wrapped) => is_certificate_error(wrapped),
        None => error.source().is_some_and(is_certificate_error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_a_nested_certificate_error() {
        let refused = |cause| rustls::Error::InvalidCertificate(cause);
        let inner = io::Error::other(refused(rustls::CertificateError::UnknownIssuer));
        assert!(is_certificate_error(&io::Error::other(inner)));
        let inner = io::Error::other(rustls::Error::DecryptError);
        assert!(!is_certificate_error(&io::Error::other(inner)));
        assert!(!is_certificate_error(&io::Error::from(io::ErrorKind::TimedOut)));
    }
}
