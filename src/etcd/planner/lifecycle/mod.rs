//! The checks, findings and steps that all resources on hosts share.

pub(crate) mod admission;
pub mod apply;
pub mod assessment;
pub mod check;
pub mod clock;
pub mod creation;
pub mod dead_host;
pub mod departure;
pub mod diagnosis;
pub(crate) mod finding;
pub mod identity;
mod kept_hosts;
pub mod leave;
pub mod machine_change;
pub mod machines;
pub mod on_hosts;
pub mod problems;
pub mod read_only;
pub mod resumption;
pub mod state_age;
pub(crate) mod step;
pub mod timer_helper;
pub mod unchecked;
pub(crate) mod volatile_facts;
