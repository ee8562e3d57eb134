//! Phases that start, add, remove, move and reconnect members.

pub(crate) mod bootstrap;
pub(crate) mod join_members;
pub(crate) mod move_data;
pub(crate) mod move_leader;
pub(crate) mod reconnect;
pub(crate) mod remove_members;
pub(crate) mod restart_all;
pub(crate) mod revoke;
pub(crate) mod start_members;
pub(crate) mod update_peer_urls;
