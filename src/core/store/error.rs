//! Errors from stores and from KMS, with hints.

use std::error::Error as StdError;

use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};
use formats::error::chain;

/// The class of a failure, which determines the hint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The credentials are invalid or lack the permission.
    Denied,
    /// The credentials have expired.
    Expired,
    /// No credentials were found.
    NoCredentials,
    /// The local clock is too far from the service's.
    Clock,
    /// The bucket, key or object does not exist.
    Missing,
    /// The object or key already exists, and is never overwritten.
    Exists,
    /// The bucket is in another region.
    Region,
    /// Object Lock or a legal hold protects the object.
    Locked,
    /// The object is in an archive storage class.
    Archived,
    /// The service did not respond.
    Unreachable,
    /// The service is overloaded or failed temporarily.
    Busy,
    /// The data is corrupt.
    Damaged,
    /// The service does not implement the request.
    Unsupported,
    /// There is no space left.
    Full,
    /// The identity cannot decrypt the file.
    WrongKey,
    /// Anything else.
    Other,
}

/// A failed operation and its cause.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{doing} failed: {why}")]
pub struct Error {
    /// The class of the failure.
    pub kind: ErrorKind,
    doing: String,
    why: String,
    /// The HTTP status of the response, or 0.
    status: u16,
    /// The service's error code, if it sent one.
    code: Box<str>,
}

impl Error {
    /// `doing` names the operation, as in `writing s3://bucket/path`.
    pub fn new(kind: ErrorKind, doing: impl Into<String>, why: impl Into<String>) -> Self {
        Self { kind, doing: doing.into(), why: why.into(), status: 0, code: Box::default() }
    }

    /// Converts an AWS SDK error.
    pub(crate) fn of<E, R>(doing: impl Into<String>, error: &SdkError<E, R>) -> Self
    where
        E: StdError + ProvideErrorMetadata + 'static,
        R: std::fmt::Debug + HttpStatus,
    {
        let message = error.as_service_error().and_then(E::message).unwrap_or_default();
        let (status, code) = match error {
            SdkError::ServiceError(context) => (context.raw().status(), context.err().code()),
            SdkError::ResponseError(context) => (context.raw().status(), None),
            _ => (0, None),
        };
        let kind = match error {
            SdkError::DispatchFailure(_) if mentions_credentials(error) => ErrorKind::NoCredentials,
            SdkError::TimeoutError(_) | SdkError::DispatchFailure(_) => ErrorKind::Unreachable,
            _ if mentions_credentials(error) && code.is_none() => ErrorKind::NoCredentials,
            _ => kind(code.unwrap_or_default(), message, status),
        };
        let why = match (error, code) {
            (SdkError::ServiceError(context), Some(code)) => match context.err().message() {
                Some(message) => format!("{message} ({code})"),
                None => code.to_owned(),
            },
            (SdkError::ServiceError(_) | SdkError::ResponseError(_), None) => {
                format!("the server responded with status {status}")
            }
            _ => chain(error),
        };
        Self { status, code: code.unwrap_or_default().into(), ..Self::new(kind, doing, why) }
    }

    /// Whether the service does not understand the request, so that a simpler one may succeed.
    /// Stores answer an unknown header with 501, or with 400 and a code of their own.
    pub(crate) fn is_rejection(&self) -> bool {
        self.kind == ErrorKind::Unsupported
            || (self.kind == ErrorKind::Other && matches!(self.status, 400 | 405))
    }

    /// Whether the service responded with one of these error codes.
    pub(crate) fn has_code(&self, codes: &[&str]) -> bool {
        codes.contains(&&*self.code)
    }

    /// Appends a sentence to the cause.
    pub(crate) fn with_note(mut self, note: &str) -> Self {
        self.why = format!("{}. {note}", self.why.trim_end_matches('.'));
        self
    }

    /// Whether a concurrent request for the same object prevented this one. Cloudflare R2 answers
    /// that with 429.
    pub(crate) fn is_conflict(&self) -> bool {
        matches!(self.status, 409 | 429)
    }

    /// What the user can do next, as a sentence; empty if there is no specific advice.
    pub fn hint(&self) -> &'static str {
        match self.kind {
            ErrorKind::Denied
                if self.has_code(&["AccessDenied"]) && self.doing.starts_with("writing s3:") =>
            {
                "Check the credentials, their IAM policy, and the bucket's policy. If the bucket \
                 requires an encryption header, set s3.server_side_encryption. With SSE-KMS, \
                 uploads need kms:GenerateDataKey and kms:Decrypt on the bucket's key."
            }
            ErrorKind::Denied => {
                "Check the credentials, their IAM policy, and the policy of the bucket or key."
            }
            ErrorKind::Expired => "Provide new credentials.",
            ErrorKind::NoCredentials => {
                "Configure credentials, or attach an instance role to the machine. systemd \
                 services do not see the credentials in a user's shell."
            }
            ErrorKind::Clock => {
                "Synchronize the clock of this machine, for example with chrony or \
                 systemd-timesyncd."
            }
            ErrorKind::Missing => {
                "Check the name, and that the credentials belong to the account that owns it."
            }
            ErrorKind::Region => "Set the region to that of the bucket.",
            ErrorKind::Locked => "The object can be deleted after its lock expires.",
            ErrorKind::Archived => {
                "The object is archived. Make it readable with `aws s3api restore-object`, which \
                 can take hours, or choose a newer backup."
            }
            ErrorKind::Unreachable => {
                "Check the address, DNS and the firewall between this machine and the service. If \
                 the service uses a private CA, set ca_certificate. Behind a proxy, set \
                 HTTPS_PROXY on the controller, or the proxy block of a schedule."
            }
            ErrorKind::Full => "Free some space, or raise the quota.",
            ErrorKind::WrongKey => "Use the private key of one of the backup's recipients.",
            ErrorKind::Exists
            | ErrorKind::Busy
            | ErrorKind::Damaged
            | ErrorKind::Unsupported
            | ErrorKind::Other => "",
        }
    }

    /// Whether a retry may succeed.
    pub fn is_transient(&self) -> bool {
        matches!(self.kind, ErrorKind::Unreachable | ErrorKind::Busy | ErrorKind::Damaged)
    }
}

/// The HTTP status of a response, independent of the SDK's type for it.
pub(crate) trait HttpStatus {
    fn status(&self) -> u16;
}

impl HttpStatus for aws_smithy_runtime_api::http::Response {
    fn status(&self) -> u16 {
        self.status().as_u16()
    }
}

fn mentions_credentials(error: &dyn StdError) -> bool {
    let text = chain(error).to_lowercase();
    text.contains("credential") || text.contains("identity")
}

/// Classifies the error codes of S3 and KMS (see "Error responses" in their API references).
pub(crate) fn kind(code: &str, message: &str, status: u16) -> ErrorKind {
    match code {
        // Amazon S3 has no code of its own for this.
        "AccessDenied" if message.to_lowercase().contains("object lock") => ErrorKind::Locked,
        "RequestTimeTooSkewed" | "RequestExpired" => ErrorKind::Clock,
        "ExpiredToken" | "ExpiredTokenException" | "TokenRefreshRequired" => ErrorKind::Expired,
        "AccessDenied"
        | "AccessDeniedException"
        | "InvalidAccessKeyId"
        | "SignatureDoesNotMatch"
        | "UnrecognizedClientException"
        | "InvalidSignatureException"
        | "InvalidClientTokenId" => ErrorKind::Denied,
        "NoSuchBucket" | "NoSuchKey" | "NotFound" | "NotFoundException" | "NoSuchUpload" => {
            ErrorKind::Missing
        }
        "PreconditionFailed" => ErrorKind::Exists,
        "PermanentRedirect"
        | "AuthorizationHeaderMalformed"
        | "IllegalLocationConstraintException" => ErrorKind::Region,
        "ObjectLocked" | "InvalidRetentionPeriod" => ErrorKind::Locked,
        "InvalidObjectState" => ErrorKind::Archived,
        "BadDigest" | "XAmzContentSHA256Mismatch" | "InvalidDigest" | "IncompleteBody" => {
            ErrorKind::Damaged
        }
        "EntityTooLarge" | "QuotaExceeded" | "XMinioStorageFull" => ErrorKind::Full,
        "SlowDown"
        | "ServiceUnavailable"
        | "InternalError"
        | "RequestTimeout"
        | "ThrottlingException" => ErrorKind::Busy,
        "NotImplemented" => ErrorKind::Unsupported,
        _ => match status {
            501 => ErrorKind::Unsupported,
            401 | 403 => ErrorKind::Denied,
            301 | 307 => ErrorKind::Region,
            404 => ErrorKind::Missing,
            412 => ErrorKind::Exists,
            507 => ErrorKind::Full,
            409 | 429 | 500.. => ErrorKind::Busy,
            _ => ErrorKind::Other,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_locked_object_is_not_a_denial() {
        let locked = "Access Denied because object protected by object lock.";
        assert_eq!(kind("AccessDenied", locked, 403), ErrorKind::Locked);
        assert_eq!(kind("AccessDenied", "Access Denied", 403), ErrorKind::Denied);
    }

    #[test]
    fn an_archived_object_is_not_a_denial() {
        let archived = Error::new(kind("InvalidObjectState", "", 403), "reading", "it is archived");
        assert!(archived.hint().contains("aws s3api restore-object"));
    }
}
