//! The users, roles and authentication of a cluster (ADR 20).

mod checks;
mod desired;
#[cfg(test)]
mod fixture;
mod losses;
mod plan;
mod rules;
mod step;

pub use checks::{
    check_administrator, check_announced, check_cluster_version, check_member, check_password_only,
    needs_all_members,
};
pub use desired::{Config, Desired, PermissionConfig, UserConfig, Versions};
pub use losses::warn;
pub use plan::{drift, plan, unobservable};
pub use rules::{Access, Keys, Permission, Rules};
pub use step::Step;
