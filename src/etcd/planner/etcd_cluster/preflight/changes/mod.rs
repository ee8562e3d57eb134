//! Checks of a change to an existing cluster.

pub(crate) mod ca_rotation;
pub(crate) mod client_address;
pub(crate) mod combinations;
pub(crate) mod kept_names;
pub(crate) mod membership;
pub(crate) mod migration;
pub(crate) mod readdress;
pub(crate) mod used_trigger;
