//! Reads the raw observation. `ClusterState` is derived from these modules.

pub(crate) mod configuration_file;
pub(crate) mod election;
pub(crate) mod healthy_peer;
pub(crate) mod manifest;
pub(crate) mod membership;
pub(crate) mod observed;
pub(crate) mod origin;
pub(crate) mod versions;
pub(crate) mod voters;
