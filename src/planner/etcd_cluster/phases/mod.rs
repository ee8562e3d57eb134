//! The operations on a cluster.

pub(crate) mod bootstrap;
pub(crate) mod check_ports;
pub(crate) mod compact;
pub(crate) mod detect_split_brain;
pub(crate) mod disarm_alarm;
pub(crate) mod draft;
pub(crate) mod force_new_cluster;
pub(crate) mod join_members;
pub(crate) mod migrate;
pub(crate) mod move_data;
pub(crate) mod move_leader;
pub(crate) mod plan;
pub(crate) mod prepare_hosts;
pub(crate) mod prepare_upgrade;
pub(crate) mod remove_members;
pub(crate) mod repair_corruption;
pub(crate) mod restart_all;
pub(crate) mod restart_on_request;
pub(crate) mod restore;
pub(crate) mod rolling_restart;
pub(crate) mod start_members;
pub(crate) mod table;
pub(crate) mod take_over;
pub(crate) mod transitions;
pub(crate) mod update_peer_urls;
pub(crate) mod verify_hosts;
