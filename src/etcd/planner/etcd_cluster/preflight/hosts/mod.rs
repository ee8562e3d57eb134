//! Checks of the hosts of a cluster, including lost and unobserved ones.

pub(crate) mod data_directories;
pub(crate) mod drained;
pub(crate) mod loopback;
pub(crate) mod lost_ledger;
pub(crate) mod machine_loss;
pub(crate) mod older_copy;
pub(crate) mod quorum_returned;
pub(crate) mod registration;
pub(crate) mod superseded;
pub(crate) mod total_loss;
pub(crate) mod unapplied;
pub(crate) mod unsaved_move;
pub(crate) mod user;
