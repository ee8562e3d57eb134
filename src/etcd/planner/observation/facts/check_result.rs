//! The result of a check on a host.

use serde::{Deserialize, Serialize};

/// A check that was not made has neither passed nor failed.
///
/// Private state stores only the error, so a check that has passed is loaded as `NotRun`. A plan
/// must therefore depend on failures alone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum CheckResult {
    #[default]
    NotRun,
    Passed,
    Failed(String),
}

impl CheckResult {
    /// The helper reports an empty error for a pass, and none for a check that it did not make.
    pub fn reported(error: Option<String>) -> Self {
        match error {
            None => Self::NotRun,
            Some(error) if error.is_empty() => Self::Passed,
            Some(error) => Self::Failed(error),
        }
    }

    pub fn error(&self) -> Option<&str> {
        match self {
            Self::Failed(error) => Some(error),
            Self::NotRun | Self::Passed => None,
        }
    }

    pub fn has_failed(&self) -> bool {
        self.error().is_some()
    }

    pub(super) fn has_no_error(&self) -> bool {
        !self.has_failed()
    }
}

impl From<String> for CheckResult {
    fn from(stored: String) -> Self {
        Self::reported(Some(stored).filter(|error| !error.is_empty()))
    }
}

impl From<CheckResult> for String {
    fn from(result: CheckResult) -> Self {
        result.error().unwrap_or_default().to_owned()
    }
}
