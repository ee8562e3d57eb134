//! Turns the planner's problems and failures on hosts into diagnostics that point at the user's
//! attributes.

use std::{
    error::Error as StdError,
    fmt::{Debug, Display},
};

use formats::{
    name::NodeKey,
    problem::{Place, Problems},
};
use host::{NodeError, proto::failure::Kind};
use planning::refusal::Refusal;
pub use store::chain;
use tf_plugin::{Diagnostic, Diagnostics, Path, Severity};

use crate::executor::{self, Retry};

/// A failure of an operation on a host.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// The helper could not be reached or started.
    #[error("cannot connect to the host of node \"{key}\"")]
    Connect {
        key: NodeKey,
        source: Box<host::Error>,
    },
    /// The helper failed.
    #[error("node \"{key}\"")]
    Call {
        key: NodeKey,
        source: Box<NodeError>,
    },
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
    Download {
        source: Box<dyn StdError + Send + Sync>,
        hint: String,
    },
    /// The awaited condition does not hold yet.
    #[error("{0}")]
    NotYet(String),
    /// The observed state does not allow the operation.
    #[error("{why}")]
    Refused {
        /// The reason, as a lowercase fragment.
        why: String,
        /// What to do next, as a sentence.
        hint: String,
    },
}

impl From<Refusal> for HostError {
    fn from(Refusal { why, hint }: Refusal) -> Self {
        Self::Refused { why, hint }
    }
}

impl From<store::Error> for HostError {
    fn from(error: store::Error) -> Self {
        Self::Refused {
            why: error.to_string(),
            hint: error.hint().to_owned(),
        }
    }
}

impl HostError {
    /// The state that things are in, as a sentence; may be empty.
    fn current_state(&self) -> String {
        match self {
            Self::Connect { source, .. } => source.holds(),
            Self::Call { source, .. } => source.holds().to_owned(),
            Self::Ca { source, .. } => source.current_state(),
            Self::Download { .. } => "Nothing was installed on the hosts.".to_owned(),
            Self::NotYet(_) | Self::Refused { .. } => String::new(),
        }
    }

    /// What to do next, as a sentence; may be empty.
    pub fn hint(&self) -> String {
        match self {
            Self::Connect { source, .. } => source.hint(),
            Self::Call { source, .. } => source.hint(),
            Self::Ca { source, .. } => source.hint(),
            Self::NotYet(_) => String::new(),
            Self::Download { hint, .. } | Self::Refused { hint, .. } => hint.clone(),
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
    fn place(&self) -> Option<Path> {
        match self {
            Self::Connect { key, .. } => Some(Path::attribute("nodes").key(key.as_str())),
            _ => None,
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

    /// Whether a managed file is corrupt, or too new for this version.
    pub fn is_broken(&self) -> bool {
        self.failed_with(Kind::BrokenFile) || self.failed_with(Kind::NewerFormat)
    }

    /// Whether the helper returned a failure of this kind.
    pub fn failed_with(&self, kind: Kind) -> bool {
        matches!(self, Self::Call { source, .. }
            if source.failure().is_some_and(|failure| failure.kind() == kind))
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
        matches!(self, Self::Refused { .. })
    }

    fn diagnostic(&self, summary: impl Into<String>) -> Diagnostic {
        let parts = [
            sentence(&self.line()),
            self.current_state(),
            hint(&self.hint()),
        ];
        error_at(summary, &parts, self.place())
    }
}

/// An error whose detail is made of sentences, attached to an attribute.
pub fn error_at(
    summary: impl Into<String>,
    sentences: &[String],
    place: Option<Path>,
) -> Diagnostic {
    at(Diagnostic::error(summary, paragraph(sentences)), place)
}

/// Attaches a diagnostic to an attribute, if there is one.
pub fn at(diagnostic: Diagnostic, place: Option<Path>) -> Diagnostic {
    match place {
        Some(place) => diagnostic.at(place),
        None => diagnostic,
    }
}

/// Capitalizes a fragment and ends it with a period.
pub fn sentence(fragment: &str) -> String {
    let mut letters = fragment.trim().chars();
    let mut text: String = match letters.next() {
        Some(first) if first.is_ascii_lowercase() && !starts_with_name(fragment) => {
            first.to_uppercase().chain(letters).collect()
        }
        Some(first) => std::iter::once(first).chain(letters).collect(),
        None => return String::new(),
    };
    if !text.ends_with(['.', '!', '?']) {
        text.push('.');
    }
    text
}

/// Whether the first word is a command, URL, file or attribute name, whose case matters.
fn starts_with_name(fragment: &str) -> bool {
    let word = fragment.split_whitespace().next().unwrap_or_default();
    let names = ["etcd", "http", "step-ca", "sudo", "systemctl", "systemd"];
    word.trim_end_matches('.').contains(['.', '_', '/'])
        || names.iter().any(|name| word.starts_with(name))
}

/// A hint on its own line; empty if `text` is.
pub fn hint(text: &str) -> String {
    if text.is_empty() {
        String::new()
    } else {
        format!("\nHint: {}", sentence(text))
    }
}

fn paragraph(parts: &[String]) -> String {
    let parts: Vec<&str> = parts
        .iter()
        .map(String::as_str)
        .filter(|part| !part.is_empty())
        .collect();
    parts.join(" ").replace(" \n", "\n")
}

/// Single nested blocks, each with one of its attributes. A diagnostic about the block points at
/// that attribute, because Core cannot find the line of a block.
const BLOCKS: [(&str, &str); 8] = [
    ("builder", "host"),
    ("final_snapshot", "recipients"),
    ("installer", "repository"),
    ("overlay", "image"),
    ("rehearsal", "node"),
    ("restore", "from"),
    ("retention", "days"),
    ("s3", "bucket"),
];
/// Lists and repeated blocks, which are followed by an index in a path.
const LISTS: [&str; 4] = ["extension_images", "extensions", "kernel_args", "proxmox"];

/// Converts the planner's problems to diagnostics.
pub fn problems(problems: Problems) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for problem in problems.0 {
        let diagnostic = if problem.is_error {
            Diagnostic::error(problem.summary, problem.detail)
        } else {
            Diagnostic::warning(problem.summary, problem.detail)
        };
        diagnostics.push(at(diagnostic, path(problem.place)));
    }
    diagnostics
}

/// Converts the planner's attribute path to Core's; `None` if it is empty.
pub fn path(place: Place) -> Option<Path> {
    let mut place = place.into_iter();
    let attribute = place.next()?;
    let block = BLOCKS.into_iter().find(|(name, _)| *name == attribute);
    let path = Path::attribute(attribute);
    // Core can find the line of an attribute, of a map entry, and of an attribute in a block. With
    // a deeper path it points at the whole resource.
    Some(match (place.next(), place.next()) {
        (Some(member), _) if block.is_some() => path.member(member),
        (Some(index), member)
            if index.parse::<i64>().is_ok() && LISTS.contains(&path.to_string().as_str()) =>
        {
            let path = path.index(index.parse().unwrap_or_default());
            match member {
                Some(member) => path.member(member),
                None => path,
            }
        }
        (Some(key), _) => path.key(key),
        (None, _) => match block {
            Some((_, named)) => path.member(named),
            None => path,
        },
    })
}

/// A warning at one of the planner's attribute paths.
pub fn warned(summary: impl Into<String>, detail: impl Into<String>, place: Place) -> Diagnostic {
    at(Diagnostic::warning(summary, detail), path(place))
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
                diagnostic.detail = format!(
                    "{}\nRemaining steps: {}.",
                    diagnostic.detail,
                    left.join("; ")
                );
            }
            diagnostic
        }
        Error::Blocked(reasons) => return blocked(what, reasons, next),
        Error::Cancelled(_) => {
            Diagnostic::error(format!("{what}: canceled"), sentence(&chain(error)))
        }
        Error::Deadline { log_hint, .. } => Diagnostic::error(
            format!("{what} was not completed"),
            format!(
                "{}{}",
                sentence(&chain(error)),
                hint(log_hint.as_deref().unwrap_or_default())
            ),
        ),
        Error::Stuck(_) => {
            Diagnostic::error(format!("{what} was not completed"), sentence(&chain(error)))
        }
    };
    diagnostic.detail = format!("{}\n{next}", diagnostic.detail);
    diagnostic
}

/// Keeps only the errors. Validation has already reported the warnings.
pub fn errors(diagnostics: &Diagnostics) -> Diagnostics {
    let mut errors = Diagnostics::new();
    for diagnostic in diagnostics
        .iter()
        .filter(|found| found.severity == Severity::Error)
    {
        errors.push(diagnostic.clone());
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capitalizes_fragments_unless_they_start_with_a_name() {
        assert_eq!(sentence("reading /etc/x failed"), "Reading /etc/x failed.");
        assert_eq!(sentence("etcd 3.5.1 is old."), "etcd 3.5.1 is old.");
        assert_eq!(
            sentence("restore.identity is invalid"),
            "restore.identity is invalid."
        );
        assert_eq!(sentence("wait."), "Wait.");
        assert_eq!(sentence(""), "");
    }

    #[test]
    fn finds_the_place_of_a_node() {
        let mut list = Problems::default();
        list.error(&["nodes", "1", "host"], "a", "b");
        let place = problems(list).iter().next().and_then(|d| d.path.clone());
        assert_eq!(
            place.map(|path| path.to_string()).as_deref(),
            Some("nodes[\"1\"]")
        );
    }
}
