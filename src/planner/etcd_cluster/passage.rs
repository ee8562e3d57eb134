//! What a cluster puts up with on its way to another CA.
//!
//! The former CA may be lost, and members refuse a certificate of another one. So no member can join before the end of the
//! way, and those that are left have to do.

use std::collections::BTreeSet;

use crate::name::NodeKey;

/// What a cluster puts up with on its way to another CA.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Passage {
    /// Nodes that the others do not wait for. If these are no quorum without one more, service stops while it restarts.
    pub without: BTreeSet<NodeKey>,
    /// No quorum can come about with the certificates that the members have: those that answer restart together.
    pub is_together: bool,
}
