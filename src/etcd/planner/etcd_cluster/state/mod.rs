//! What an observation means: membership, health, quorum and the conditions that forbid a change.

pub(crate) mod cluster;
pub(crate) mod corruption;
pub(crate) mod departure;
mod facts;
pub(crate) mod hosts;
pub(crate) mod inputs;
pub(crate) mod interrupted_join;
pub(crate) mod lineage;
pub(crate) mod network;
pub(crate) mod old_cluster;
pub(crate) mod permission;
pub(crate) mod quota;
pub(crate) mod revocation;
pub(crate) mod safety;
pub(crate) mod split_brain;
pub(crate) mod status;
mod unfinished_restore;
