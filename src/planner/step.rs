//! Properties that the steps of all resources have.

use crate::name::NodeKey;

/// How a step affects the running service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    /// Invisible to clients. Such steps run concurrently.
    Quiet,
    /// Later steps need facts that are observed after it.
    Waits,
    /// Interrupts a voter or changes the membership. It runs alone, and only if the plan announced
    /// it.
    Disrupts,
    /// Like `Disrupts`, but part of another step that was announced.
    Follows,
}

/// The description of a step for code that does not perform it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct About<'a> {
    /// The node with whose steps it runs in sequence; `None` if it involves several nodes.
    pub(crate) node: Option<&'a NodeKey>,
    pub(crate) class: Class,
    /// Its sentence in the plan.
    pub(crate) sentence: String,
}
