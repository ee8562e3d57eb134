//! Why a store or a key service did not do what it was asked, in words that help.

use std::error::Error as StdError;

use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};

/// What kind of failure it is, as far as the user can do something about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// These credentials may not do this, or are none.
    Denied,
    /// The credentials were good once.
    Expired,
    /// There are no credentials at all.
    NoCredentials,
    /// The clock here is too far from that of the service.
    Clock,
    /// No such bucket, key or object.
    Missing,
    /// Something is there already, and is never overwritten.
    Exists,
    /// The bucket is in another region.
    Region,
    /// An object lock or a legal hold keeps it.
    Locked,
    /// No answer.
    Unreachable,
    /// It answers that it cannot answer now.
    Busy,
    /// What arrived is not what was sent.
    Damaged,
    /// It does not know what was asked for.
    Unsupported,
    /// There is no room.
    Full,
    /// An identity that does not open the file.
    WrongKey,
    /// Anything else.
    Other,
}

/// A failure: what was being done, and why it did not work.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{doing} failed: {why}")]
pub struct Error {
    /// What kind it is.
    pub kind: Kind,
    doing: String,
    why: String,
}

impl Error {
    /// A failure while doing something: `writing a into bucket b`.
    pub fn new(kind: Kind, doing: impl Into<String>, why: impl Into<String>) -> Self {
        Self {
            kind,
            doing: doing.into(),
            why: why.into(),
        }
    }

    /// What an AWS SDK says.
    pub(crate) fn of<E, R>(doing: impl Into<String>, error: &SdkError<E, R>) -> Self
    where
        E: StdError + ProvideErrorMetadata + 'static,
        R: std::fmt::Debug + Answer,
    {
        let (status, code) = match error {
            SdkError::ServiceError(context) => (context.raw().status(), context.err().code()),
            SdkError::ResponseError(context) => (context.raw().status(), None),
            _ => (0, None),
        };
        let kind = match error {
            SdkError::DispatchFailure(_) if names_credentials(error) => Kind::NoCredentials,
            SdkError::TimeoutError(_) | SdkError::DispatchFailure(_) => Kind::Unreachable,
            _ if names_credentials(error) && code.is_none() => Kind::NoCredentials,
            _ => kind(code.unwrap_or_default(), status),
        };
        let why = match (error, code) {
            (SdkError::ServiceError(context), Some(code)) => match context.err().message() {
                Some(message) => format!("{message} ({code})"),
                None => code.to_owned(),
            },
            (SdkError::ServiceError(_) | SdkError::ResponseError(_), None) => {
                format!("it answers with status {status}")
            }
            _ => chain(error),
        };
        Self::new(kind, doing, why)
    }

    /// What a person can do next, as a sentence; empty if there is nothing special.
    pub fn hint(&self) -> &'static str {
        match self.kind {
            Kind::Denied => {
                "Check the credentials, and the policy that they and the bucket or key have."
            }
            Kind::Expired => "Give new credentials.",
            Kind::NoCredentials => {
                "Give credentials, or a role to the machine. Those of a person's shell are not known to services."
            }
            Kind::Clock => "Set the clock of this machine, with chrony or systemd-timesyncd.",
            Kind::Missing => {
                "Check the name, and that the credentials belong to the account that has it."
            }
            Kind::Region => "Set the region in which the bucket is.",
            Kind::Locked => "It can go when its lock has ended.",
            Kind::Unreachable => {
                "Check address, name service and firewall between this machine and the service. One with a CA of \
                 its own needs ca_certificate."
            }
            Kind::Full => "Make room.",
            Kind::WrongKey => "Use the identity of a recipient that the backup was made for.",
            Kind::Exists | Kind::Busy | Kind::Damaged | Kind::Unsupported | Kind::Other => "",
        }
    }

    /// Whether the same may work in a while.
    pub fn is_transient(&self) -> bool {
        matches!(self.kind, Kind::Unreachable | Kind::Busy | Kind::Damaged)
    }
}

/// The status of an answer, whichever version of its types an SDK has.
pub(crate) trait Answer {
    fn status(&self) -> u16;
}

impl Answer for aws_smithy_runtime_api::http::Response {
    fn status(&self) -> u16 {
        self.status().as_u16()
    }
}

fn names_credentials(error: &dyn StdError) -> bool {
    let text = chain(error).to_lowercase();
    text.contains("credential") || text.contains("identity")
}

/// Codes of S3 and KMS (their API references, "Error responses").
pub(crate) fn kind(code: &str, status: u16) -> Kind {
    match code {
        "RequestTimeTooSkewed" | "RequestExpired" => Kind::Clock,
        "ExpiredToken" | "ExpiredTokenException" | "TokenRefreshRequired" => Kind::Expired,
        "AccessDenied"
        | "AccessDeniedException"
        | "InvalidAccessKeyId"
        | "SignatureDoesNotMatch"
        | "UnrecognizedClientException"
        | "InvalidSignatureException"
        | "InvalidClientTokenId" => Kind::Denied,
        "NoSuchBucket" | "NoSuchKey" | "NotFound" | "NotFoundException" | "NoSuchUpload" => {
            Kind::Missing
        }
        "PreconditionFailed" | "ConditionalRequestConflict" => Kind::Exists,
        "PermanentRedirect"
        | "AuthorizationHeaderMalformed"
        | "IllegalLocationConstraintException" => Kind::Region,
        "ObjectLocked" | "InvalidRetentionPeriod" => Kind::Locked,
        "BadDigest" | "XAmzContentSHA256Mismatch" | "InvalidDigest" | "IncompleteBody" => {
            Kind::Damaged
        }
        "EntityTooLarge" | "QuotaExceeded" | "XMinioStorageFull" => Kind::Full,
        "SlowDown"
        | "ServiceUnavailable"
        | "InternalError"
        | "RequestTimeout"
        | "ThrottlingException" => Kind::Busy,
        "NotImplemented" => Kind::Unsupported,
        _ => match status {
            501 => Kind::Unsupported,
            401 | 403 => Kind::Denied,
            301 | 307 => Kind::Region,
            404 => Kind::Missing,
            409 | 412 => Kind::Exists,
            507 => Kind::Full,
            429 | 500.. => Kind::Busy,
            _ => Kind::Other,
        },
    }
}

/// An error with all its causes, the outermost first, each once: libraries say little in their own text.
pub fn chain(error: &dyn StdError) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        source = cause.source();
    }
    text
}
