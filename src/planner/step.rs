//! What every step says of itself, whatever it is done to.

use crate::name::NodeKey;

/// What a step asks of what runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    /// No client notices it: such steps run side by side.
    Quiet,
    /// What comes next needs facts from after it.
    Waits,
    /// A voting member stops answering for a while, or membership changes: alone, and only as announced.
    Disrupts,
    /// The same, but a part of a step that was announced.
    Follows,
}

/// A step as seen by code that does not carry it out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct About<'a> {
    /// The node whose steps it waits for; `None` for steps about several.
    pub(crate) node: Option<&'a NodeKey>,
    /// What it asks of what runs.
    pub(crate) class: Class,
    /// What a plan says.
    pub(crate) sentence: String,
}
