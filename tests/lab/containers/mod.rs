//! Labs of Debian containers: their roots, mounts, networks and logins.

pub mod base;
pub mod bridge;
pub mod build_host;
pub mod cgroup;
pub mod clients;
pub mod credentials;
pub(crate) mod enter;
mod firewall;
pub mod host;
pub mod lab;
pub mod link;
pub mod machine;
pub mod overlay;
pub(crate) mod package;
pub mod record;
pub mod root;
pub mod spec;
pub mod workstation;
