//! Turns failures on hosts and of the executor into diagnostics for the user.

use std::{
    error::Error as StdError,
    fmt::{Debug, Display},
};

use formats::name::NodeKey;
use host::{NodeError, proto::failure::Kind};
use model::{Diagnostic, Path};
use planning::config::node::NODES;
pub use planning::text::{by_cause, sentence};
pub use store::chain;

use crate::executor::{self, Retry};

/// A failure of an operation on a host.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// The helper could not be reached or started.
    #[error("cannot connect to the host of node \"{key}\"")]
    Connect { key: NodeKey, source: Box<host::Error> },
    /// The helper failed.
    #[error("node \"{key}\"")]
    Call { key: NodeKey, source: Box<NodeError> },
    /// A request to the cluster's CA failed.
    #[error("{place}")]
    Ca {
        /// The CA's name and host.
        place: String,
        source: Box<Self>,
        /// Whether to retry. It is decided by the CA's hosts, because the CA's node keys may
        /// coincide with the cluster's.
        retry: Retry,
    },
    /// A release archive could not be obtained.
    #[error("fetching the binaries failed")]
    Download { source: Box<dyn StdError + Send + Sync>, hint: String },
    /// The awaited condition does not hold yet.
    #[error("{0}")]
    NotYet(String),
    /// The observed state does not allow the operation.
    #[error("{}", .0.cause)]
    Refused(Box<Diagnostic>),
}

impl From<Diagnostic> for HostError {
    fn from(refusal: Diagnostic) -> Self {
        Self::Refused(Box::new(refusal))
    }
}

impl From<store::Error> for HostError {
    fn from(error: store::Error) -> Self {
        Self::refused(error.to_string(), error.hint())
    }
}

impl HostError {
    /// See [`Diagnostic::refusal`].
    pub fn refused(cause: impl Into<String>, hint: impl Into<String>) -> Self {
        Diagnostic::refusal(cause, hint).into()
    }

    /// The state of the hosts after this error, as a sentence; may be empty.
    fn current_state(&self) -> String {
        match self {
            Self::Connect { source, .. } => source.current_state(),
            Self::Call { source, .. } => source.current_state().to_owned(),
            Self::Ca { source, .. } => source.current_state(),
            Self::Download { .. } => "Nothing was installed on the hosts.".to_owned(),
            Self::NotYet(_) | Self::Refused(_) => String::new(),
        }
    }

    /// What to do next, as a sentence; may be empty.
    pub fn hint(&self) -> String {
        match self {
            Self::Connect { source, .. } => source.hint(),
            Self::Call { source, .. } => source.hint(),
            Self::Ca { source, .. } => source.hint(),
            Self::NotYet(_) => String::new(),
            Self::Download { hint, .. } => hint.clone(),
            Self::Refused(refusal) => refusal.hint.clone(),
        }
    }

    /// The node that the error concerns, if any.
    pub fn key(&self) -> Option<&NodeKey> {
        match self {
            Self::Connect { key, .. } | Self::Call { key, .. } => Some(key),
            _ => None,
        }
    }

    /// The node's entry in `nodes`, if the error concerns one.
    fn path(&self) -> Path {
        match self {
            Self::Connect { key, .. } => NODES.key(key.as_str()),
            _ => Path::NONE,
        }
    }

    /// Whether the host was unreachable, which is an observation rather than a failure.
    pub fn is_unreachable(&self) -> bool {
        match self {
            Self::Connect { source, .. } => source.is_unreachable(),
            Self::Call { source, .. } => source.is_lost(),
            _ => false,
        }
    }

    /// Whether a CA node refused because it is a standby.
    pub fn is_standby(&self) -> bool {
        self.failed_with(Kind::Standby)
    }

    /// Whether the host key did not match.
    pub fn is_wrong_key(&self) -> bool {
        matches!(self, Self::Connect { source, .. } if source.is_wrong_key())
    }

    /// Whether the key of the read-only login was used as a full login.
    pub fn is_read_only_key(&self) -> bool {
        let Self::Connect { source, .. } = self else { return false };
        matches!(**source, host::Error::Start { refusal: host::Refusal::ReadOnlyLogin, .. })
    }

    /// Whether a managed file is corrupt, or too new for this version.
    pub fn is_broken(&self) -> bool {
        self.failed_with(Kind::BrokenFile) || self.failed_with(Kind::NewerFormat)
    }

    /// Whether the helper returned a failure of this kind.
    pub fn failed_with(&self, kind: Kind) -> bool {
        self.failure().is_some_and(|failure| failure.kind() == kind)
    }

    /// The failure that the helper returned.
    pub fn failure(&self) -> Option<&host::proto::Failure> {
        let Self::Call { source, .. } = self else { return None };
        source.failure()
    }

    /// The error in one line, without the hint.
    pub fn line(&self) -> String {
        match self {
            Self::Connect { source, .. } => chain(&**source),
            Self::Call { source, .. } => source.to_string(),
            Self::Ca { place, source, .. } => format!("{place}: {}", source.line()),
            other => chain(other),
        }
    }
}

/// An error that can be shown to the user.
pub trait ToDiagnostic: StdError + 'static {
    /// An error diagnostic with the caller's summary.
    fn diagnostic(&self, summary: impl Into<String>) -> Diagnostic;

    /// Whether the provider refused to continue, as opposed to an operation failing.
    fn is_refusal(&self) -> bool {
        false
    }
}

impl ToDiagnostic for HostError {
    fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused(_))
    }

    fn diagnostic(&self, summary: impl Into<String>) -> Diagnostic {
        let cause = format!("{} {}", sentence(&self.line()), self.current_state());
        Diagnostic::error(summary, cause.trim()).at(self.path()).with_hint(sentence(&self.hint()))
    }
}

/// The error for a run that is blocked before it is complete.
pub fn blocked(what: &str, reasons: &[String], next: &str) -> Diagnostic {
    let sentences: Vec<String> = reasons.iter().map(|reason| sentence(reason)).collect();
    Diagnostic::error(
        format!("{what}: cannot continue"),
        format!("{}\n{next}", sentences.join("\n")),
    )
}

/// The error for a run that did not complete, including the steps that remain.
pub fn run<S: Debug + Display, E: ToDiagnostic>(
    what: &str,
    error: &executor::Error<S, E>,
    next: &str,
) -> Diagnostic {
    use executor::Error;
    let mut diagnostic = match error {
        // The observation succeeded, and its result is the reason for stopping.
        Error::Observe(error) if error.is_refusal() => {
            error.diagnostic(format!("{what}: stopped before the next step"))
        }
        Error::Observe(error) => {
            error.diagnostic(format!("{what}: observing the current state failed"))
        }
        Error::Step { step, source, left } => {
            let mut diagnostic = source.diagnostic(format!("{what}: could not {step}"));
            if !left.is_empty() {
                let left: Vec<String> = left.iter().map(ToString::to_string).collect();
                diagnostic.add_line(&format!("Later steps that did not run: {}.", left.join("; ")));
            }
            diagnostic
        }
        Error::Blocked(reasons) => return blocked(what, reasons, next),
        Error::Cancelled(_) => {
            Diagnostic::error(format!("{what}: canceled"), sentence(&chain(error)))
        }
        Error::Deadline { log_hint, .. } => {
            Diagnostic::error(format!("{what} was not completed"), sentence(&chain(error)))
                .with_hint(sentence(log_hint.as_deref().unwrap_or_default()))
        }
        Error::Stuck(_) => {
            Diagnostic::error(format!("{what} was not completed"), sentence(&chain(error)))
        }
    };
    diagnostic.add_line(next);
    diagnostic
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capitalizes_fragments_unless_they_start_with_a_name() {
        assert_eq!(sentence("reading /etc/x failed"), "Reading /etc/x failed.");
        assert_eq!(sentence("etcd 3.5.1 is old."), "etcd 3.5.1 is old.");
        assert_eq!(sentence("restore.identity is invalid"), "restore.identity is invalid.");
        assert_eq!(sentence("wait."), "Wait.");
        assert_eq!(sentence(""), "");
    }
}
