//! The error that stops a change.

/// Why a change must stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The cause, as a lowercase fragment.
    pub why: String,
    /// What to do next, as a sentence.
    pub hint: String,
}

/// The route that works for any cluster, as the end of a sentence.
pub(crate) const BY_SNAPSHOT: &str = "restore a snapshot into a new cluster (see \"Migrate with a snapshot\" in the guide \"Take over an existing cluster\")";
