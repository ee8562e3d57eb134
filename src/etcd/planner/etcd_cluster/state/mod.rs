//! What an observation means: membership, health, quorum and the conditions that forbid a change.

pub(crate) mod cluster;
pub(crate) mod configuration_file;
pub(crate) mod corruption;
pub(crate) mod election;
mod facts;
pub(crate) mod healthy_peer;
pub(crate) mod interrupted_join;
pub(crate) mod machines;
pub(crate) mod manifest;
pub(crate) mod membership;
pub(crate) mod observed;
pub(crate) mod old_cluster;
pub(crate) mod origin;
pub(crate) mod peer_urls;
pub(crate) mod permission;
pub(crate) mod port_conflict;
pub(crate) mod quota;
pub(crate) mod reachability;
pub(crate) mod resolution;
pub(crate) mod root_certificate;
pub(crate) mod safety;
pub(crate) mod split_brain;
pub(crate) mod status;
pub(crate) mod unobserved;
pub(crate) mod versions;
pub(crate) mod voters;
