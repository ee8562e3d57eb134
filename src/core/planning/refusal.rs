//! The reason for refusing an operation, and the way out.

/// Why a change must stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The cause, as a lowercase fragment.
    pub why: String,
    /// What to do next, as a sentence.
    pub hint: String,
}
