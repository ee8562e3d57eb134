//! What an apply needs besides the plan: guards for each wave, and the records on hosts.

pub(crate) mod creation;
pub(crate) mod failed_start;
pub(crate) mod final_snapshot;
pub(crate) mod notes;
pub(crate) mod records;
pub(crate) mod restore;
pub(crate) mod rollout;
pub(crate) mod route;
pub(crate) mod run;
