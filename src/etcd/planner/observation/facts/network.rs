//! Ports, connections and firewalls.

use serde::{Deserialize, Serialize};

/// The result of a TCP connection attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Dial {
    Accepted,
    /// Nothing listens, or a firewall rejects the connection.
    Refused,
    /// There was no answer, for this reason.
    Unreachable(String),
}

/// Another service that uses the addresses of a member, or will at boot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortConflict {
    /// Its unit, or the name of its process if it has no unit.
    pub service: String,
    /// The address on which it listens now; `None` if it is only enabled.
    pub held_address: Option<String>,
}

/// The firewall that filters a host's incoming connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Firewall {
    /// `zone` is that of the node's interface; empty for the default zone.
    Firewalld {
        zone: String,
    },
    Ufw,
    /// The base chains that discard packets, each as family, table and name. A packet must pass all
    /// of them.
    Nftables {
        chains: Vec<String>,
    },
    Iptables,
    Ip6tables,
}

/// A TCP port.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PortFact {
    /// Owner in the ledger that claims it.
    pub claimed_by: String,
    /// Whether a process listens on it.
    pub listening: bool,
    /// The listening process.
    pub process: String,
    /// The unit of that process.
    pub unit: String,
}
