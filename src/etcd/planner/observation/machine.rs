//! The facts that identify a machine.

use std::net::IpAddr;

use serde::Deserialize;

use crate::{name::NodeKey, observation::facts::HostFacts};

/// What the manifests of all resources have in common.
#[derive(Deserialize)]
struct Manifest {
    node: NodeKey,
}

impl HostFacts {
    /// The node of the resource that was installed here.
    pub(crate) fn node(&self) -> Option<NodeKey> {
        let manifest: Manifest = serde_json::from_str(&self.owner.as_ref()?.manifest).ok()?;
        Some(manifest.node)
    }

    /// Whether two hosts with the same machine ID are separate machines, judging by their
    /// addresses.
    pub(crate) fn is_separate_from(&self, other: &Self) -> bool {
        !self.addresses.is_empty()
            && !other.addresses.is_empty()
            && self.addresses != other.addresses
    }

    /// Whether it is known not to have an address.
    pub(crate) fn lacks_address(&self, address: IpAddr) -> bool {
        !self.addresses.is_empty() && !self.addresses.iter().any(|own| own.parse() == Ok(address))
    }
}
