//! Slow scenarios of a Talos cluster. `cargo lab soak` runs them.

mod bgp;
mod interruptions;
mod rollout;
