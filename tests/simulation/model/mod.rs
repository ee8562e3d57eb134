//! The model of hosts, etcd and the backup store, behind the helper's interface.

pub(crate) mod change;
pub(crate) mod config;
pub(crate) mod effects;
pub(crate) mod etcd;
pub(crate) mod event;
pub(crate) mod fault;
pub(crate) mod helper;
pub(crate) mod latency;
pub(crate) mod names;
pub(crate) mod network;
pub(crate) mod observe;
pub(crate) mod pki;
pub(crate) mod restore;
pub(crate) mod takeover;
pub(crate) mod world;
