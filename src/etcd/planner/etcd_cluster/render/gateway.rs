//! The files with which a member serves the HTTP gateway (ADR 21).
//!
//! The gateway cannot connect to a member that has `allowed-hostname` on its client port. That port
//! therefore checks the cluster's name through name constraints in its trust anchors.

use formats::pki::role::Role;

use crate::{
    etcd_cluster::{
        change::Desired, names, render::certificate::admitted, spec::access::Admission,
    },
    host::{item::Item, rendered_file::sha256},
    name::NodeKey,
};

/// The paths of a member's gateway files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewayFiles {
    /// The `trusted-ca-file` of the client port.
    pub anchors: String,
    /// The key and certificate with which the gateway connects to its member.
    pub identity: String,
}

impl GatewayFiles {
    /// The paths, whether or not the gateway is enabled. Each set of roots has its own anchors, so
    /// that a configuration file never refers to those of another stage of a CA rotation.
    pub fn paths(desired: &Desired, key: &NodeKey) -> Self {
        let stem = desired.certificate_stem(key, "gateway");
        let kind = if required_name(desired).is_some() { "" } else { " unconstrained" };
        let roots = sha256((desired.trusted_path() + kind).as_bytes());
        Self {
            anchors: format!("{stem}-{}-anchors.crt", &roots[..8]),
            identity: format!("{stem}.pem"),
        }
    }

    /// The paths, if the member uses the files. While it still accepts the certificates of a
    /// previous tool, it checks no names, and the gateway works without them. The same applies if
    /// clients need no certificate.
    pub(crate) fn in_use(desired: &Desired, key: &NodeKey) -> Option<Self> {
        desired.access().has_gateway_identity().then(|| Self::paths(desired, key))
    }
}

fn required_name(desired: &Desired) -> Option<String> {
    (desired.access().admission != Admission::WholeCa).then(|| admitted(desired, Role::Client))
}

/// The item that must precede the configuration file.
pub(crate) fn prerequisites(desired: &Desired, key: &NodeKey) -> Option<Item> {
    let files = GatewayFiles::in_use(desired, key)?;
    let trust = Item::GatewayTrust {
        roots_path: desired.trusted_path(),
        client_name: required_name(desired).unwrap_or_default(),
        anchors_path: files.anchors,
        identity_path: files.identity,
        user: desired.user.clone(),
        group: names::GROUP,
    };
    Some(trust)
}
