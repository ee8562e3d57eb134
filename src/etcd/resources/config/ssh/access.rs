//! The attributes that say how to reach a resource's hosts.

use model::{Attr, Map, Model};
use planner::config::{
    cluster_handle::ClusterHandle, issuer_handle::IssuerHandle, nodes::Nodes, timeouts::Timeouts,
};

/// A part of any resource's model. An attribute that the resource does not have is null.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub(super) struct Access {
    pub(super) nodes: Nodes,
    pub(super) host_keys: Map<String>,
    pub(super) cluster: Attr<ClusterHandle>,
    pub(super) issuer: Attr<IssuerHandle>,
    #[tf(flatten)]
    pub(super) timeouts: Timeouts,
}

impl Access {
    /// Replaces a mocked issuer or cluster with an unknown value.
    pub(super) fn forget_mocks(&mut self) {
        let is_mock =
            |issuer: &Attr<IssuerHandle>| issuer.known().is_some_and(IssuerHandle::is_mock);
        if is_mock(&self.issuer) {
            self.issuer = Attr::unknown();
        }
        if is_mock(&self.cluster.member(|cluster| &cluster.issuer)) {
            self.cluster = Attr::unknown();
        }
    }
}
