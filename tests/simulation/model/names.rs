//! Names and paths on the hosts. They are spelled out here because every release has to keep them.

use formats::{name::NodeKey, pki::role::Role};

pub(crate) const CLUSTER: &str = "k8s";
/// The cluster's name in the ledger.
pub(crate) const OWNER: &str = "etcd_cluster/k8s";
/// The default user of the members.
pub(crate) const USER: &str = "etcd-k8s";
pub(crate) const GROUP: &str = "etcd";
/// The start of the paths of the files that record completed applies.
pub(crate) const GENERATIONS: &str = "/etc/etcd-node/generation-";
pub(crate) const CA_UNIT: &str = "step-ca.service";
pub(crate) const CA_PORT: &str = "9000";
pub(crate) const REVOKED: &str = "/etc/etcd/etcd-k8s-revoked-serials";

pub(crate) fn member(key: &NodeKey) -> String {
    format!("etcd-{CLUSTER}-{key}")
}

pub(crate) fn unit(key: &NodeKey) -> String {
    format!("{}.service", member(key))
}

pub(crate) fn unit_file(unit: &str) -> String {
    format!("/etc/systemd/system/{unit}")
}

pub(crate) fn proxy_unit_file(key: &NodeKey) -> String {
    unit_file(&format!("peer-proxy-{}", unit(key)))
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

/// The DNS name of an address.
pub(crate) fn dns_name(address: &str) -> String {
    format!("ip-{}.test", address.replace('.', "-"))
}

/// Replaces the DNS name in a URL or an endpoint with its address.
pub(crate) fn resolve(text: &str) -> String {
    let parts =
        text.split_once("ip-").and_then(|(start, rest)| Some((start, rest.split_once(".test")?)));
    match parts {
        Some((start, (name, end))) => format!("{start}{}{end}", name.replace('-', ".")),
        None => text.to_owned(),
    }
}
