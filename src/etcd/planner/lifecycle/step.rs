//! Properties that the steps of all resources have.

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
