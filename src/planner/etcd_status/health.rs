//! How something is, in one word, and why.

use std::fmt;

use serde::Serialize;

/// From well to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// All is as it should be.
    #[default]
    Ready,
    /// It serves, and a person should look at it.
    Warning,
    /// No host answered: it may be well.
    Unknown,
    /// It does not serve, or will soon stop to.
    Critical,
}

impl Health {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Ready, Self::Warning, Self::Unknown, Self::Critical];

    /// As people read it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Warning => "warning",
            Self::Unknown => "unknown",
            Self::Critical => "critical",
        }
    }

    /// What monitoring systems expect of a program that checks something: 0 is well, 1 a warning, 2 critical, and 3 not
    /// known.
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

/// Something that is not well.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Problem {
    /// How bad it is.
    pub health: Health,
    /// What it is, without a full stop.
    pub sentence: String,
}

impl Problem {
    pub(super) fn new(health: Health, sentence: impl Into<String>) -> Self {
        Self {
            health,
            // Hosts have a part in it, and people read it in terminals.
            sentence: sentence.into().replace(char::is_control, " "),
        }
    }
}

/// The worst first, each once.
pub(super) fn ordered(mut problems: Vec<Problem>) -> Vec<Problem> {
    problems.sort_by(|one, other| {
        let worst = other.health.cmp(&one.health);
        worst.then_with(|| one.sentence.cmp(&other.sentence))
    });
    problems.dedup();
    problems
}

/// The worst of them.
pub(super) fn worst<'a>(problems: impl IntoIterator<Item = &'a Problem>) -> Health {
    let all = problems.into_iter().map(|problem| problem.health);
    all.max().unwrap_or_default()
}
