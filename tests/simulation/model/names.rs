//! Names and paths on the hosts. They are spelled out here because every release has to keep them.

use formats::{name::NodeKey, role::Role};

pub(crate) const CLUSTER: &str = "k8s";
/// The cluster's name in the ledger.
pub(crate) const OWNER: &str = "etcd_cluster/k8s";
/// The default user of the members.
pub(crate) const USER: &str = "etcd-k8s";
pub(crate) const GROUP: &str = "etcd";

pub(crate) fn member(key: &NodeKey) -> String {
    format!("etcd-{CLUSTER}-{key}")
}

pub(crate) fn unit(key: &NodeKey) -> String {
    format!("{}.service", member(key))
}

pub(crate) fn unit_file(unit: &str) -> String {
    format!("/etc/systemd/system/{unit}")
}

pub(crate) fn configuration(key: &NodeKey) -> String {
    format!("/etc/etcd/{}-conf.yaml", member(key))
}

/// The marker file that lets a learner start without data.
pub(crate) fn joining(key: &NodeKey) -> String {
    format!("/etc/etcd/{}-joins", member(key))
}

pub(crate) fn certificate(key: &NodeKey, role: Role) -> String {
    format!("/etc/etcd/ssl/{}-{role}.crt", member(key))
}

/// The provider's copy of a certificate of the previous tool.
pub(crate) fn kept_certificate(key: &NodeKey, role: Role) -> String {
    format!("/etc/etcd/ssl/{}-kept-{role}.crt", member(key))
}
