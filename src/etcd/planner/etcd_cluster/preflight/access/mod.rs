//! Checks of who can access a cluster.

pub(crate) mod admin_user;
pub(crate) mod announcement;
pub(crate) mod former_members;
pub(crate) mod password_only;
pub(crate) mod restored_access;
