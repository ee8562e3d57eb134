//! Changes and repairs of a running cluster.

pub(crate) mod actions;
pub(crate) mod client_address;
pub(crate) mod data;
pub(crate) mod directories;
pub(crate) mod drift;
pub(crate) mod full;
pub(crate) mod machines;
pub(crate) mod maintenance;
pub(crate) mod members;
pub(crate) mod monitoring;
pub(crate) mod names;
pub(crate) mod networks;
pub(crate) mod nodes;
pub(crate) mod peers;
pub(crate) mod ports;
pub(crate) mod rejoin;
pub(crate) mod upgrades;
