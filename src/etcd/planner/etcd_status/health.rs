//! Health levels, and the problems that determine them.

use std::fmt;

use serde::Serialize;

use crate::name::{Name, NodeKey};

/// Ordered from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// No problem was found.
    #[default]
    Ready,
    /// Available, but needs attention.
    Warning,
    /// The health could not be observed.
    Unknown,
    /// Unavailable, about to become unavailable, or unprotected.
    Critical,
}

impl Health {
    /// Every level.
    pub const ALL: [Self; 4] = [Self::Ready, Self::Warning, Self::Unknown, Self::Critical];

    /// The name used in reports and in the `health` attributes.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Warning => "warning",
            Self::Unknown => "unknown",
            Self::Critical => "critical",
        }
    }

    /// The exit code by the Nagios plugin convention.
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Ready => 0,
            Self::Warning => 1,
            Self::Critical => 2,
            Self::Unknown => 3,
        }
    }
}

impl fmt::Display for Health {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.as_str())
    }
}

/// What a problem is about. Code decides by this, never by the sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// No member has quorum.
    QuorumLost,
    /// No member has data.
    DataLost,
    /// The nodes' data belongs to different clusters.
    SplitBrain,
    /// Too few hosts are reachable to determine the health.
    HostsUnreachable,
    /// The member or the host of one node.
    Node(NodeKey),
    /// The host of this node is drained.
    Drained(NodeKey),
    /// The backup schedule with this name, on this host.
    BackupSchedule(Name, String),
    /// No host can report the backups. Holds the command that lists them, if they are in a bucket.
    BackupsUnknown(Option<String>),
    /// The resource as a whole.
    Resource,
}

/// Something that needs attention.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Symptom {
    /// The severity.
    pub health: Health,
    /// Selects the actions that `doctor` suggests.
    #[serde(skip)]
    pub cause: Cause,
    /// The description: one line, without a final period.
    pub sentence: String,
}

impl Symptom {
    /// Replaces control characters, because the sentence may quote a host and is printed to a
    /// terminal.
    pub fn new(health: Health, cause: Cause, sentence: impl Into<String>) -> Self {
        Self { health, cause, sentence: sentence.into().replace(char::is_control, " ") }
    }

    /// The same problem, with its subject in front of the sentence.
    pub(super) fn prefixed(&self, subject: &str) -> Self {
        let sentence = format!("{subject}: {}", self.sentence);
        Self::new(self.health, self.cause.clone(), sentence)
    }
}

/// Sorts by descending severity and removes duplicates.
pub(super) fn sorted(mut problems: Vec<Symptom>) -> Vec<Symptom> {
    problems.sort_by(|one, other| {
        let worst = other.health.cmp(&one.health);
        worst.then_with(|| one.sentence.cmp(&other.sentence))
    });
    problems.dedup();
    problems
}

pub(super) fn worst(problems: &[Symptom]) -> Health {
    let levels = problems.iter().map(|problem| problem.health);
    levels.max().unwrap_or_default()
}
