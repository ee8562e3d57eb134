//! The users, roles and authentication of a cluster (ADR 20).

mod checks;
mod config;
mod desired;
#[cfg(test)]
mod fixture;
mod import;
mod losses;
mod maps;
mod passwords;
mod plan;
mod rules;
mod step;

pub use checks::{
    check_administrator, check_announced, check_cluster_version, check_member, check_password_only,
    needs_all_members,
};
pub use config::{Config, PermissionConfig, RoleConfig, RoleNames, UserConfig};
pub use desired::{Desired, Versions};
pub use losses::{CLOSE_CONNECTIONS, ends_reading, warn};
pub use plan::{drift, plan, unobservable_steps};
pub use rules::{Access, Keys, Permission, Rules};
pub use step::{Step, batches};
