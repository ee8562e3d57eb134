//! The helper's error type.
//!
//! The whole helper uses one type, which wraps the `Failure` of `node.proto`: errors are handled by
//! the provider, which needs only the kind, the subject and the message.

use std::{fmt::Display, io, path::Path};

use prost::Message;
pub(crate) use store::chain;
use tonic::{Code, Status};

use crate::proto::{Failure, failure::Kind};

/// The maximum number of output lines attached to a failure.
const OUTPUT_LINES: usize = 20;

/// An error that is sent in the details of a gRPC status.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{}", .0.message)]
pub(crate) struct Failed(pub(crate) Box<Failure>);

impl Failed {
    pub(crate) fn new(kind: Kind, subject: impl Into<String>, message: impl Into<String>) -> Self {
        Self(Box::new(Failure {
            kind: kind.into(),
            subject: subject.into(),
            message: message.into(),
            ..Failure::default()
        }))
    }

    /// Adds what the user can do next.
    #[must_use]
    pub(crate) fn hint(mut self, hint: impl Into<String>) -> Self {
        self.0.hint = hint.into();
        self
    }

    /// Records how many changes of the same call had succeeded.
    #[must_use]
    pub(crate) fn after(mut self, completed: u32) -> Self {
        self.0.completed = completed;
        self
    }

    /// The message followed by the hint, for output that does not pass through the provider.
    pub(crate) fn with_hint(&self) -> String {
        format!("{self}. {}", self.0.hint).trim().to_owned()
    }

    /// Attaches the last lines of a command's output or a unit's journal.
    #[must_use]
    pub(crate) fn output(mut self, text: &str) -> Self {
        let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
        let last = &lines[lines.len().saturating_sub(OUTPUT_LINES)..];
        self.0.output = last.iter().map(|line| (*line).to_owned()).collect();
        self
    }

    /// An I/O error at `path`. `doing` names the operation, such as `writing`.
    pub(crate) fn io(doing: &str, path: &Path, error: &io::Error) -> Self {
        let kind = match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Kind::DiskFull,
            io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
                Kind::PermissionDenied
            }
            io::ErrorKind::NotFound => Kind::NotFound,
            _ => Kind::Internal,
        };
        let shown = path.display();
        let failed = Self::new(kind, shown.to_string(), format!("{doing} {shown} failed: {error}"));
        if kind == Kind::DiskFull {
            let free_mib = crate::disk_space::free_bytes(path) >> 20;
            return failed.hint(format!(
                "Free up space on the file system of {shown}, which has {free_mib} MiB left."
            ));
        }
        failed
    }

    /// A request that violates `node.proto`.
    pub(crate) fn invalid(subject: impl Into<String>, message: impl Into<String>) -> Self {
        Self::new(Kind::InvalidRequest, subject, message)
    }

    /// An unmanaged path is in the way.
    pub(crate) fn unmanaged(path: &str) -> Self {
        Self::new(
            Kind::Unmanaged,
            path,
            format!("{path} already exists and is not managed by this provider"),
        )
        .hint("Move it out of the way, or choose another name.")
    }

    /// The path belongs to another owner.
    pub(crate) fn conflict(path: &str, owner: &str) -> Self {
        let hint = if owner.starts_with("etcd_client_certificate/") {
            "Give each certificate on a host its own ca_file, certificate_file and key_file."
        } else {
            "Give one of the two resources another name, path or host."
        };
        let message = format!("{path} belongs to {owner} on this host");
        Self::new(Kind::Conflict, path, message).hint(hint)
    }

    /// A shared file cannot change, because another owner depends on its content.
    pub(crate) fn in_use(path: &str, owner: &str) -> Self {
        Self::new(
            Kind::Conflict,
            path,
            format!("{path} cannot be changed because {owner} depends on its current content"),
        )
        .hint(
            "Clusters on one host cannot use two different CAs with the same name. Rename one CA, \
             or use the same CA for both clusters.",
        )
    }

    /// A bug in the helper.
    pub(crate) fn internal(subject: impl Into<String>, message: impl Display) -> Self {
        Self::new(Kind::Internal, subject, message.to_string())
    }
}

impl From<Failed> for Status {
    fn from(failed: Failed) -> Self {
        let code = match failed.0.kind() {
            Kind::InvalidRequest => Code::InvalidArgument,
            Kind::NotFound => Code::NotFound,
            Kind::Locked | Kind::NotYet | Kind::CaUnavailable => Code::Unavailable,
            Kind::Deadline => Code::DeadlineExceeded,
            Kind::Internal => Code::Internal,
            _ => Code::FailedPrecondition,
        };
        let message = failed.0.message.clone();
        Self::with_details(code, message, failed.0.encode_to_vec().into())
    }
}

/// Runs work on a thread that may block.
pub(crate) async fn blocking<T: Send + 'static>(
    subject: &str,
    work: impl FnOnce() -> Result<T, Failed> + Send + 'static,
) -> Result<T, Failed> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| Failed::internal(subject, format!("the work was aborted: {error}")))?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips_through_the_details_of_a_status() {
        let failed = Failed::new(Kind::Locked, "host", "host is locked by ops").hint("Wait.");
        let status = Status::from(failed.clone());
        assert_eq!(status.code(), Code::Unavailable);
        let back = Failure::decode(status.details()).expect("a failure");
        assert_eq!(back, *failed.0);
    }

    #[test]
    fn keeps_the_last_lines_of_output() {
        let text: String =
            (0..40).flat_map(|line| [format!("line {line}"), "\n\n".to_owned()]).collect();
        let output = Failed::new(Kind::UnitFailed, "a.service", "x").output(&text).0.output;
        assert_eq!(output.len(), OUTPUT_LINES);
        assert_eq!(output.last().map(String::as_str), Some("line 39"));
    }
}
