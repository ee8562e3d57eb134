//! The provider's resources, data sources and commands. It parses configurations, observes hosts,
//! asks the planner for the next steps, and has the helpers on the hosts perform them.
//!
//! It leaves safety and ordering to the planner, the wire protocols to `tf-plugin` and `host`, and
//! all writes on a host to `etcd-node`.

mod attributes;
mod bucket;
mod certify;
mod change_plan;
mod cluster;
pub mod command;
mod common;
mod context;
mod creation;
mod download;
mod etcd_backup_key;
mod etcd_backup_schedule;
mod etcd_backups;
mod etcd_client_certificate;
mod etcd_cluster;
#[allow(
    clippy::mutable_key_type,
    reason = "the pin in a `Target` hashes by address"
)]
mod etcd_discovery;
mod etcd_snapshot;
#[allow(
    clippy::mutable_key_type,
    reason = "the pin in a `Target` hashes by address"
)]
mod etcd_status;
mod etcd_step_ca;
mod executor;
mod facts;
mod helper;
mod hosts;
mod import;
mod in_state;
mod issuer;
mod local_directory;
mod nodes;
mod on_hosts;
mod outcome;
mod programs;
mod provider;
mod recorded;
mod report;
mod root_certificate;
mod services;
mod session;
mod snapshot;
mod ssh;
mod talos_artifact;
mod timeouts;

pub use provider::EtcdProvider;
