//! The provider's resources, data sources and commands. It parses configurations, observes hosts,
//! asks the planner for the next steps, and has the helpers on the hosts perform them.
//!
//! It leaves safety and ordering to the planner, the wire protocols to `tf-plugin` and `host`, and
//! all writes on a host to `etcd-node`.

mod backup;
mod clock;
pub mod command;
mod config;
mod context;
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
mod etcd_rbac;
mod etcd_signed_certificate;
mod etcd_snapshot;
#[allow(
    clippy::mutable_key_type,
    reason = "the pin in a `Target` hashes by address"
)]
mod etcd_status;
mod etcd_step_ca;
mod lifecycle;
mod mutex;
mod on_hosts;
mod pki;
mod provider;
mod remote;
mod restore;
mod talos_artifact;

pub use clock::simulate_clock;
pub use provider::EtcdProvider;
