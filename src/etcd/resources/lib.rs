//! The resources, data sources and CLI commands for etcd. They perform what the planner decides.

mod argument_errors;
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
#[allow(clippy::mutable_key_type, reason = "the pin in a `Target` hashes by address")]
mod etcd_discovery;
mod etcd_rbac;
mod etcd_secrets_backup;
mod etcd_signed_certificate;
mod etcd_snapshot;
#[allow(clippy::mutable_key_type, reason = "the pin in a `Target` hashes by address")]
mod etcd_status;
mod etcd_step_ca;
mod on_hosts;
mod pki;
mod product;
mod recorded;
mod remote;
mod restore;
mod secrets_hint;
mod state_index;
mod stored;
mod x509;

pub use clock::simulate_clock;
pub use download::settings::EtcdConfig;
pub use product::Etcd;
