//! The `talos` block of a schedule or a snapshot.

use formats::{
    backup::talos::{Address, Talos, der},
    pki::pem,
};
use model::{Attr, Diagnostics, List, Model};

use crate::{
    config::secrets::{Missing, is_unset},
    name::Name,
};

/// A Talos cluster whose etcd to back up instead of `cluster`, through the Talos API. See [Back up
/// a Talos cluster](../guides/talos-backups.md).
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct TalosConfig {
    /// Name of the cluster, which is the folder of its backups: 1 to 40 lowercase letters, digits
    /// and hyphens.
    pub name: Attr<String>,
    /// The own address of every control plane, with a port unless that is 50000. Do not use a VIP
    /// or a load balancer.
    pub endpoints: List<String>,
    /// The CA certificate of the Talos API, in PEM with or without base64: `machine.ca.crt` of a
    /// machine configuration, or `machine_secrets.certs.os.cert` of `talos_machine_secrets`.
    pub ca_certificate: Attr<String>,
    /// The private key of that CA. The provider uses it to sign a certificate that has only the
    /// role `os:etcd:backup`, and never sends it to a host. A plan does not need it.
    #[tf(optional, write_only)]
    pub ca_key: Attr<String>,
}

impl TalosConfig {
    /// Validates what is known. The paths of the diagnostics are relative to the block.
    pub fn read(&self, diagnostics: &mut Diagnostics) -> Option<(Name, Talos)> {
        let name = self.name.as_deref().map(Name::parse);
        if let Some(Err(error)) = &name {
            diagnostics.error(Self::NAME, "Invalid name", format!("{error}."));
        }
        let is_invalid = |endpoint: &Attr<String>| {
            !endpoint.is_unknown() && endpoint.as_deref().and_then(Address::parse).is_none()
        };
        if self.endpoints.known().is_some_and(|all| all.is_empty() || all.iter().any(is_invalid)) {
            let detail = "List each control plane by its name or IP address, with an optional \
                          port, such as \"10.0.102.11\" or \"[fd00:102::11]:50000\".";
            diagnostics.error(Self::ENDPOINTS, "Invalid endpoints", detail);
        }
        let root = der(self.ca_certificate.known()?, pem::CERTIFICATE);
        if root.is_none() {
            let detail = "Set it to machine.ca.crt of a control plane's configuration.";
            diagnostics.error(Self::CA_CERTIFICATE, "Invalid certificate", detail);
        }
        let endpoints = self.endpoints.known()?.iter().map(|one| Address::parse(one.known()?));
        let endpoints = endpoints.collect::<Option<_>>()?;
        Some((name?.ok()?, Talos { endpoints, root_pem: pem::encode(pem::CERTIFICATE, &root?) }))
    }

    /// The secrets that signing a certificate needs and that are not set.
    pub fn missing_secrets(&self) -> Missing {
        Missing::default().and("talos.ca_key", is_unset(&self.ca_key))
    }
}
