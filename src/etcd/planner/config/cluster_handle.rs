//! The `cluster` object, through which other resources refer to a cluster.

use model::{Attr, AttributeName, List, Map, Model, Omit};
use planning::config::descriptions::ISSUER_REFERENCE;

use super::issuer_handle::IssuerHandle;

/// A value may come from an older state, so the attributes that later releases added are optional.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct ClusterHandle {
    /// Name of the cluster.
    pub name: Attr<String>,
    /// The `id` of this resource.
    pub id: Attr<String>,
    /// DNS name that the members require in client certificates.
    pub client_name: Attr<String>,
    /// The `admin_user` of this resource, unless `take_over` is set.
    #[tf(optional)]
    pub admin_user: Attr<String>,
    /// Whether the members reject revoked certificates.
    #[tf(optional)]
    pub certificate_revocation: Attr<bool>,
    /// `true` if the HTTP gateway is enabled, otherwise null.
    #[tf(optional)]
    pub http_gateway: Attr<bool>,
    /// `true` if clients need no certificate, otherwise null.
    #[tf(optional)]
    pub password_only_clients: Attr<bool>,
    /// The `trusted_roots` of this resource, which client certificates inherit.
    #[tf(optional)]
    pub trusted_roots: List<String>,
    /// Port on which the members serve clients.
    pub client_port: Attr<i64>,
    /// Port on which the members serve their peers.
    pub peer_port: Attr<i64>,
    /// The members, with the same attributes as the top-level `members`.
    pub members: Map<MemberHandle>,
    #[tf(description = format!("The cluster's CA. {ISSUER_REFERENCE}"))]
    pub issuer: Attr<IssuerHandle>,
    /// SSH settings of the nodes by node key, which dependent resources inherit.
    #[tf(optional, nested)]
    pub ssh: Map<MemberLogin>,
}

/// An ephemeral certificate contacts only the CA's hosts, so unknown SSH settings of the members
/// must not defer it.
impl Omit for ClusterHandle {
    const OMITTED: AttributeName = Self::SSH;
}

impl ClusterHandle {
    /// The PEM-encoded roots that a client must trust. `issuer_root` is that of the cluster's CA.
    pub fn roots_or(&self, issuer_root: String) -> String {
        let roots = self.trusted_roots.elements().map(|pem| pem.trim_end().to_owned() + "\n");
        Some(roots.collect::<String>()).filter(|roots| !roots.is_empty()).unwrap_or(issuer_root)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct MemberHandle {
    /// Name of the member in etcd's member list.
    pub name: Attr<String>,
    /// The `host` of the member's node.
    pub host: Attr<String>,
    /// IP address that the member listens on.
    pub address: Attr<String>,
    /// URL that the member advertises to clients.
    pub client_url: Attr<String>,
    /// URL that the member advertises to its peers.
    pub peer_url: Attr<String>,
    /// Name of the member's systemd unit.
    pub unit: Attr<String>,
    /// Path of the member's data directory.
    pub data_directory: Attr<String>,
    /// Path of the member's etcd configuration file.
    pub configuration_file: Attr<String>,
    /// Paths of the client certificate on the member's host. It has the same attributes as the
    /// top-level `client_certificate`.
    pub client_certificate: Attr<CertificateFiles>,
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct CertificateFiles {
    /// Path of the trusted root certificates, for `etcdctl --cacert`.
    pub ca_file: Attr<String>,
    /// Path of the certificate, for `etcdctl --cert`.
    pub certificate_file: Attr<String>,
    /// Path of the private key, for `etcdctl --key`.
    pub key_file: Attr<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct MemberLogin {
    /// SSH port, if set.
    pub port: Attr<i64>,
    /// SSH user, if set.
    pub user: Attr<String>,
    /// Name of the `ssh_profile` block, if set.
    pub ssh_profile: Attr<String>,
    /// The node's `host_key`, if set.
    pub host_key: Attr<String>,
    /// The host key that `trust_on_first_use` pinned, if any.
    pub pinned_host_key: Attr<String>,
    /// The node's `machine`, if its host key is pinned.
    pub machine: Attr<String>,
}

impl ClusterHandle {
    /// The attribute that holds it, in every resource.
    pub const ATTRIBUTE: AttributeName = AttributeName::new("cluster");
}
