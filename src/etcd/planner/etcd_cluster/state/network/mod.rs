//! Peer URLs, ports, connections and name resolution between members.

pub(crate) mod peer_urls;
pub(crate) mod port_conflict;
pub(crate) mod reachability;
pub(crate) mod resolution;
