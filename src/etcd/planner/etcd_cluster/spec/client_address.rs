//! Where a member serves its clients over TLS.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use model::Diagnostics;

use super::config::Config;
use crate::config::{address, node::Node};

/// The addresses that the client port listens on. They do not change what is advertised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClientAddress {
    /// The node's address for clients, and the loopback address.
    #[default]
    Node,
    /// All addresses of the host, of both families, including those that it gets later.
    All,
}

impl ClientAddress {
    pub(crate) fn read(text: Option<&str>, diagnostics: &mut Diagnostics) -> Self {
        match text {
            None | Some("node") => Self::Node,
            Some("all") => Self::All,
            Some(other) => {
                let detail = format!(
                    "\"{other}\" is not valid. Use \"node\" (the address of each node) or \"all\" \
                     (0.0.0.0 and ::). A further address also belongs in server_sans."
                );
                diagnostics.error(Config::CLIENT_ADDRESS, "Invalid client address", detail);
                Self::Node
            }
        }
    }

    /// The addresses to bind. The helper connects to the last one. Go binds both families for
    /// either wildcard, and no other address of the port can be bound beside it.
    pub fn of(self, node: &Node) -> Vec<IpAddr> {
        match self {
            Self::Node => vec![node.address_for_clients(), address::loopback(node.address)],
            Self::All if node.address.is_ipv4() => vec![Ipv4Addr::UNSPECIFIED.into()],
            Self::All => vec![Ipv6Addr::UNSPECIFIED.into()],
        }
    }
}
