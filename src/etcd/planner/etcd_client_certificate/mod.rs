//! Client certificates for hosts that use a cluster, such as those of API servers.

mod checks;
mod config;
mod desired;
mod diagnose;
mod findings;
#[cfg(test)]
mod fixture;
mod install;
mod plan;
mod resource;
mod step;
pub mod withdrawal;

pub use checks::View;
pub use config::Config;
pub use desired::{Cluster, Desired};
pub use install::{installed, path_unit, queries, reload_stem, subject, units};
pub use plan::{plan, renewing, unannounced_reload};
pub use step::{Manifest, Step};
