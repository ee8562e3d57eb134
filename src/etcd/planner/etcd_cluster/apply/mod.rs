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

pub use self::{
    creation::{is_abandoned, may_hold_data},
    failed_start::{discard_data, start_hints},
    final_snapshot::{earlier_final_snapshot, needs_new_final_snapshot},
    records::updated_records,
    restore::{
        NodeRestore, Previous, directories_with_rules, diverged_members, kept_rules_in_use,
        nodes_to_back_up, restored_rules,
    },
    rollout::Rollout,
    route::{Handover, Route},
    run::{Run, awaits_rejoin, transient_fault},
};
