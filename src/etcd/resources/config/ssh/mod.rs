//! What resources add to SSH logins: pinned host keys, inherited settings, and the wait for new
//! machines.

mod access;
mod boot;
mod cluster_handle;
mod host_keys;
mod preview;
mod printed;
mod resource;
mod stored_login;

pub(crate) use runtime::ssh::{Logins, Settings};

pub(crate) use self::{
    cluster_handle::member_nodes,
    host_keys::{apply_stored as apply_stored_host_keys, enforce_all as enforce_pinned_host_keys},
    printed::ssh_command,
    resource::{Role, WithSsh},
    stored_login::StoredLogin,
};
