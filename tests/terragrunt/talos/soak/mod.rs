//! Slow scenarios of a Talos cluster. `cargo lab soak` runs them.

mod backups;
mod bgp;
mod drift;
mod interruptions;
mod lockout;
mod membership;
mod rollout;
