//! Clusters: from a configuration and facts to the next steps.

pub mod apply;
mod blocker;
pub mod change;
pub mod copies;
mod diagnose;
mod expect;
mod findings;
#[cfg(test)]
pub(crate) mod fixture;
pub mod forecast;
mod lint;
pub mod names;
pub mod phases;
mod plan;
pub mod preflight;
mod questions;
mod refusal;
pub mod render;
mod resource;
pub mod spec;
pub mod state;
mod steady;
mod step;
pub mod takeover;

pub use blocker::{Blocker, Discard, Location, Misplaced, Obstacle, Split, Unsafe};
pub use change::Desired;
pub use diagnose::warn_if_still_full;
pub(crate) use formats::pki::role::is_reserved;
pub use formats::pki::role::{Role, common_name, is_scope, may_have};
pub use plan::Plan;
pub use planning::private_state::TooNew;
pub use preflight::View;
pub use questions::{Answers, Question, questions};
pub use spec::{Spec, config::Config};
pub use state::cluster::ClusterState;
pub use step::{Removal, Step};

pub use crate::observation::observed::Observed;
