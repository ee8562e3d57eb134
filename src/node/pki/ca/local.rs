//! The URL of a CA that runs on this host.
//!
//! Behind NAT without hairpinning, a host cannot reach its own public address. The CA's certificate
//! and the audience of its tokens also have the node's `address`.

use std::net::{IpAddr, SocketAddr};

use formats::{
    name::Name,
    pki::ca::{self, Manifest},
};

use super::Configuration;
use crate::{files::root::Root, state::ledger::Ledger, system::route};

/// `None` unless the ledger has a CA of this name.
pub(crate) fn url(root: &Root, name: &str) -> Option<String> {
    let ledger = Ledger::current(root).ok()?;
    let manifest =
        Manifest::parse(&ledger.owners.get(&ca::owner(&Name::parse(name).ok()?))?.manifest)?;
    let instance = manifest.instance.as_deref().map(Name::parse).transpose().ok()?;
    let place = root.checked_path(&ca::directory(instance.as_ref())).ok()?;
    let address =
        Configuration::load(&place).ok()?.addresses().find(|address| is_local(*address))?;
    Some(format!("https://{}", SocketAddr::new(address, manifest.port)))
}

/// The kernel reaches a local address from that address.
fn is_local(address: IpAddr) -> bool {
    !address.is_loopback() && route::source(address) == Some(address)
}
