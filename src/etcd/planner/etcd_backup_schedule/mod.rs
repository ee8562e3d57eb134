//! Scheduled backups, taken by systemd timers on the hosts of a cluster or CA.

mod checks;
mod config;
mod defaults;
mod desired;
mod diagnose;
mod findings;
#[cfg(test)]
pub(crate) mod fixture;
mod install;
mod manifest;
mod needs;
mod placement;
mod plan;
mod point_in_time;
#[cfg(test)]
mod properties;
mod required;
mod resource;
mod retention;
pub mod secrets;
mod shorter_retention;
mod step;
mod talos;
mod timing;

pub use checks::{View, needs_other_paths};
pub use config::DefaultsAttribute;
pub use config::{
    Config, PingConfig, PointInTimeConfig, ProxyConfig, RehearsalConfig, RetentionConfig,
};
pub use defaults::Defaults;
pub use desired::{Cluster, Desired, Member, ca_subject};
pub(crate) use diagnose::missing_backup;
pub(crate) use findings::newest_record;
pub use findings::{newest, recovery_point};
pub use install::{delta_service, installed, once, queries, service, timers};
pub use manifest::Manifest;
pub use needs::Needs;
pub use plan::plan;
pub use point_in_time::read_interval;
pub use required::{signs_certificate, updates};
pub use step::{Step, wave};
pub use talos::CREDENTIALS_MODE;
pub use timing::check as check_schedule;
