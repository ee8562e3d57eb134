//! Members that the configuration removes, moves or readdresses.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

use crate::name::NodeKey;

/// A member as the previous configuration described it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Former {
    /// The node key in the previous configuration.
    pub key: NodeKey,
    /// The host that the member ran on.
    pub host: String,
    /// The known addresses of its host; empty if they are unknown.
    pub addresses: BTreeSet<IpAddr>,
    /// The peer URL, which identifies the member in the member list.
    pub peer_url: String,
    /// The advertised client URL.
    pub client_url: String,
    /// The member was healthy at plan time.
    pub is_live: bool,
    /// An interrupted apply added the member, so its node is not in the state.
    pub is_unfinished: bool,
}

/// The addresses of a member before a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormerPlace {
    /// The local endpoint that the helper used.
    pub endpoint: String,
    /// Where it listened for peers.
    pub(crate) listener: SocketAddr,
    /// The peer URL in the member list.
    pub(crate) peer_url: String,
    /// The address and advertised name, which stay in the member's certificates until it restarts.
    pub(crate) names: [String; 2],
    /// Like `names`, for those that only clients used.
    pub(crate) client_sans: Vec<String>,
}
