//! Operations on the local etcd member and its data.

pub(crate) mod copies;
pub(crate) mod defragment;
pub(crate) mod download;
pub(crate) mod drain;
pub(crate) mod etcdctl;
pub(crate) mod keys;
mod local;
pub(crate) mod maintenance;
pub(crate) mod membership;
pub(crate) mod rbac;
pub(crate) mod replay;
pub(crate) mod restore;
pub(crate) mod restore_data;
mod spare;
pub(crate) mod stop;
pub(crate) mod v2_store;
