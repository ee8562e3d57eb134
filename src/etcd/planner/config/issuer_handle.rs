//! The `issuer` object, which tells a cluster how to get certificates from a CA. It names hosts and
//! SSH profiles. It never contains credentials or says which node is active.

use model::{Attr, AttributeName, List, Model, Omit};

#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct IssuerHandle {
    /// Name of the CA.
    pub name: Attr<String>,
    /// URLs of step-ca on all nodes.
    pub urls: List<String>,
    /// SHA-256 fingerprint of the root certificate. For a new CA, it is the only attribute that is
    /// unknown until apply.
    pub root_fingerprint: Attr<String>,
    /// Name of the step-ca provisioner.
    pub provisioner: Attr<String>,
    /// The CA's directory on its hosts.
    pub directory: Attr<String>,
    /// Port that step-ca listens on.
    pub port: Attr<i64>,
    /// `true` if renewals keep the serial number of a certificate, otherwise null.
    #[tf(optional)]
    pub stable_serial_numbers: Attr<bool>,
    /// SSH settings of the CA's nodes, through which certificates are requested.
    #[tf(nested)]
    pub nodes: List<IssuerNode>,
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct IssuerNode {
    /// The node key.
    pub key: Attr<String>,
    /// DNS name or IP address of the host.
    pub host: Attr<String>,
    /// SSH port, if set.
    pub port: Attr<i64>,
    /// SSH user, if set.
    pub user: Attr<String>,
    /// Name of the `ssh_profile` block, if set.
    pub ssh_profile: Attr<String>,
    /// Pinned SSH host key, if set.
    pub host_key: Attr<String>,
}

impl IssuerHandle {
    /// The attribute that holds it, in every resource.
    pub const ATTRIBUTE: AttributeName = AttributeName::new("issuer");

    /// Whether it comes from `mock_provider`, under which the CLIs generate objects without hosts
    /// but still ask the real provider to validate the configuration.
    pub fn is_mock(&self) -> bool {
        self.nodes.known().is_some_and(Vec::is_empty)
            && self.urls.known().is_some_and(Vec::is_empty)
    }
}

/// An optional attribute takes the handle without its flag. Under `mock_provider`, OpenTofu fails
/// the plan if such an attribute is unset and its type has an optional member.
impl Omit for IssuerHandle {
    const OMITTED: AttributeName = Self::STABLE_SERIAL_NUMBERS;
}
