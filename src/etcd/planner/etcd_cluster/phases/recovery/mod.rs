//! Phases that bring back a cluster that rejects writes or has lost its data.

pub(crate) mod compact;
pub(crate) mod disarm_alarm;
pub(crate) mod force_new_cluster;
pub(crate) mod repair_corruption;
pub(crate) mod restore;
