//! The progress of a CA rotation.
//!
//! The old CA may be lost, and members reject certificates from any other. No member can therefore
//! join until the rotation ends, and it must complete with the members that remain.

use std::collections::BTreeSet;

use crate::{
    etcd_cluster::names,
    host::{item::Item, rendered_file::RenderedFile},
    name::NodeKey,
    pki::issuer::Issuer,
};

/// File name suffix of a bundle with two root certificates.
pub(crate) const OVERLAP_BUNDLE_SUFFIX: &str = "-roots.crt";

/// The two CAs that a cluster trusts during a rotation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overlap {
    /// The CA being rotated out.
    pub former: Issuer,
    /// The CA being rotated in.
    pub next: Issuer,
}

impl Overlap {
    /// Path of the bundle with both roots.
    pub fn path(&self) -> String {
        let former = &self.former.name;
        let next = &self.next.name;
        format!("{}/{former}-{next}{OVERLAP_BUNDLE_SUFFIX}", names::TLS)
    }

    /// The bundle, built from both roots in PEM. Clusters on one host that make the same rotation
    /// share it.
    pub fn file(&self, former: &str, next: &str) -> Item {
        Item::File(RenderedFile {
            shared: true,
            ..RenderedFile::public(self.path(), format!("{former}{next}"))
        })
    }
}

/// Quorum exceptions allowed during a CA rotation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QuorumExceptions {
    /// Nodes that the rotation does not wait for. If the rest is a bare quorum, each restart causes
    /// a short outage.
    pub without: BTreeSet<NodeKey>,
    /// The members cannot form a quorum with their current certificates, so all reachable members
    /// restart at once.
    pub is_full_restart: bool,
}
