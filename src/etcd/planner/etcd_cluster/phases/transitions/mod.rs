//! Changes that take a cluster through several intermediate configurations.

pub(crate) mod change_version;
pub(crate) mod migrate_certificates;
pub(crate) mod move_nodes;
pub(crate) mod reconfigure;
pub(crate) mod renew_certificates;
pub(crate) mod roll_back;
pub(crate) mod rotate_ca;
pub(crate) mod stage;
