//! The progress of a CA rotation.
//!
//! The former CA may be lost, and members refuse a certificate of another one. So no member can join before the rotation ends,
//! and those that are left have to do.

use std::collections::BTreeSet;

use crate::{
    etcd_cluster::names,
    host::{item::Item, rendered_file::RenderedFile},
    name::NodeKey,
    pki::issuer::Issuer,
};

/// What the name of a file with two roots ends with.
pub(crate) const BOTH: &str = "-roots.crt";

/// Two CAs that a cluster trusts while it goes from one to the other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overlap {
    /// The one that its certificates came from.
    pub former: Issuer,
    /// The one that they come from at the end.
    pub next: Issuer,
}

impl Overlap {
    /// The file with both roots.
    pub fn path(&self) -> String {
        let (former, next) = (&self.former.name, &self.next.name);
        format!("{}/{former}-{next}{BOTH}", names::TLS)
    }

    /// The same for a host, from the roots in PEM. Clusters on one host that go the same way share it.
    pub fn file(&self, former: &str, next: &str) -> Item {
        Item::File(RenderedFile {
            shared: true,
            ..RenderedFile::public(self.path(), format!("{former}{next}"))
        })
    }
}

/// What a cluster puts up with on its way to another CA.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumExceptions {
    /// Nodes that the others do not wait for. If these are no quorum without one more, service stops while it restarts.
    pub without: BTreeSet<NodeKey>,
    /// No quorum can come about with the certificates that the members have: those that answer restart together.
    pub is_together: bool,
}
