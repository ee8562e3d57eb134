//! Health levels.

use std::fmt;

use serde::Serialize;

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
