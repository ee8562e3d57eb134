//! Observed values. A value that could not be observed is unknown, and never counts as absent.

use serde::{Deserialize, Serialize};

/// An observed value, or the reason why it could not be observed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub enum Fact<T> {
    Known(T),
    /// Must never be treated as absent or as healthy.
    Unknown(String),
}

impl<T> Fact<T> {
    /// The value, if it was observed.
    pub fn known(&self) -> Option<&T> {
        match self {
            Self::Known(value) => Some(value),
            Self::Unknown(_) => None,
        }
    }
}
