//! A resource's configuration together with its hosts.

use std::sync::Arc;

use host::Patience;
use model::{AttributeName, Diagnostics};
use planner::{
    config::{node::NodeConfig, nodes::Nodes},
    lifecycle::on_hosts::OnHosts,
};

use super::ResourceType;
use crate::{config::issuer_handle::Handle, context::Context, remote::hosts::Hosts};

/// A parsed configuration.
pub(crate) struct Read<D> {
    pub(crate) nodes: Nodes,
    /// The issuing CA; `None` if there is none, or if it is unknown or invalid.
    pub(crate) issuer: Option<Handle>,
    /// `None` if a value is invalid or unknown.
    pub(crate) desired: Option<D>,
    /// The attributes that determine the steps, and are known only after apply.
    pub(crate) unknown: Vec<AttributeName>,
}

/// A valid configuration with access to its hosts.
pub(crate) struct Target<D> {
    pub(crate) hosts: Hosts,
    /// The hosts of the issuing CA; empty if it needs none.
    pub(crate) ca: Hosts,
    pub(crate) desired: D,
}

impl<D: OnHosts> Target<D> {
    /// Builds the target of a fully known configuration.
    ///
    /// # Errors
    /// The SSH settings of a host are invalid.
    pub(crate) fn new(
        context: &Arc<Context>,
        nodes: &Nodes,
        issuer: Option<&Handle>,
        desired: D,
    ) -> Result<Self, Diagnostics> {
        let none = std::collections::BTreeMap::<String, NodeConfig>::new();
        let mut hosts = Hosts::new(context, &nodes.entries)?;
        hosts.set_patience(Patience::Brief, |_| D::FAILS_OVER && desired.nodes().len() > 1);
        // Only the CA stores the keys of its hosts, and passes them on in `issuer`.
        let mut ca = Hosts::known(context, issuer.map_or(&none, |handle| &handle.nodes))?;
        ca.set_patience(Patience::FullUnlessRecentlyFailed, |_| true);
        Ok(Self { hosts, ca, desired })
    }

    /// For a refresh or the plan after it, which change nothing: a dead host costs them one brief
    /// attempt in all.
    pub(crate) fn with_brief_attempts(mut self) -> Self {
        self.hosts.set_patience(Patience::BriefUnlessRecentlyFailed, |_| true);
        self.ca.set_patience(Patience::BriefUnlessRecentlyFailed, |_| true);
        self
    }

    /// Builds the target of a plan or a state.
    ///
    /// # Errors
    /// A value is invalid or unknown.
    pub(crate) fn read<K: ResourceType<Desired = D>>(
        context: &Arc<Context>,
        values: &K::Config,
    ) -> Result<Self, Diagnostics> {
        let mut diagnostics = Diagnostics::new();
        let read = K::read(values, &context.archives, &mut diagnostics);
        let desired = read.desired.ok_or_else(|| diagnostics.errors())?;
        Self::new(context, &read.nodes, read.issuer.as_ref(), desired)
    }
}
