//! A resource that can be worked on.

use std::sync::Arc;

use planner::{config::node::NodeConfig, lifecycle::on_hosts::OnHosts};
use tf_plugin::{Diagnostics, Value};

use super::Kind;
use crate::{
    config::{issuer_handle::Handle, nodes::Nodes},
    context::Context,
    lifecycle::diagnostics::errors,
    remote::hosts::Hosts,
};

/// A configuration that was read.
pub(crate) struct Read<D> {
    pub(crate) nodes: Nodes,
    /// The CA that signs for it; `None` if it has none, or if that is unknown or wrong.
    pub(crate) issuer: Option<Handle>,
    /// `None` if something is wrong or unknown.
    pub(crate) desired: Option<D>,
}

/// A resource that can be worked on.
pub(crate) struct Target<D> {
    pub(crate) hosts: Hosts,
    /// Hosts of the CA that signs for it; none if it needs none.
    pub(crate) ca: Hosts,
    pub(crate) desired: D,
}

impl<D: OnHosts> Target<D> {
    /// A configuration that is wholly known.
    ///
    /// # Errors
    /// Diagnostics about the logins to its hosts.
    pub(crate) fn new(
        context: &Arc<Context>,
        nodes: &Nodes,
        issuer: Option<&Handle>,
        desired: D,
    ) -> Result<Self, Diagnostics> {
        let none = std::collections::BTreeMap::<String, NodeConfig>::new();
        let mut hosts = Hosts::new(context, &nodes.entries)?;
        hosts.hurry(|key| desired.can_spare(key));
        Ok(Self {
            hosts,
            ca: Hosts::new(context, issuer.map_or(&none, |handle| &handle.nodes))?,
            desired,
        })
    }

    /// A plan or a state.
    ///
    /// # Errors
    /// Diagnostics: something is wrong or unknown.
    pub(crate) fn read<K: Kind<Desired = D>>(
        context: &Arc<Context>,
        values: &Value,
    ) -> Result<Self, Diagnostics> {
        let mut diagnostics = Diagnostics::new();
        let read = K::read(values, &context.archives, &mut diagnostics);
        let desired = read.desired.ok_or_else(|| errors(&diagnostics))?;
        Self::new(context, &read.nodes, read.issuer.as_ref(), desired)
    }
}
