//! Operations on the local etcd member and its data.

pub(crate) mod compact;
mod connections;
pub(crate) mod copies;
pub(crate) mod database;
pub(crate) mod defragment;
pub(crate) mod drain;
pub(crate) mod etcdctl;
pub(crate) mod keep_snapshot;
pub(crate) mod keys;
mod local;
pub(crate) mod maintenance;
pub(crate) mod membership;
pub(crate) mod rbac;
pub(crate) mod restore;
mod spare;
pub(crate) mod stop;
pub(crate) mod v2_store;
