//! Decisions during an apply: whether the next steps may run, how to handle a failure, and what to
//! record on the hosts.

pub(crate) mod creation;
pub(crate) mod failed_start;
pub(crate) mod final_snapshot;
pub(crate) mod records;
pub(crate) mod restore;
pub(crate) mod rollout;
pub(crate) mod route;
pub(crate) mod run;
