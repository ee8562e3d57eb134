//! Tasks, through which Proxmox reports the result of most changes.

pub(crate) mod follow;
pub(crate) mod upid;
