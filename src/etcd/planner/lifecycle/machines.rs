//! Corrects the starting point of an update for the machines that its settings lead to.

use std::collections::BTreeMap;

use model::{Diagnostic, Diagnostics};
use planning::text::sentence;

use crate::{
    config::nodes::{NODES, Nodes},
    lifecycle::{
        identity::{NodeChange, NodeIdentity},
        on_hosts::OnHosts,
    },
    name::NodeKey,
    observation::{facts::Fact, observed::Observed},
};

/// The machines of an update.
#[derive(Clone, Debug, Default)]
pub struct Machines {
    /// The facts of the refresh, except that a rebuilt or readdressed node has those of its
    /// machine.
    pub known: Observed,
    /// What the new settings lead to, for the nodes whose settings change.
    pub probed: Observed,
    /// The nodes whose new `machine` is not there yet, so that the steps can change until the
    /// apply.
    pub pending: Vec<NodeKey>,
    /// Why the update cannot start, if its starting point is contradictory.
    pub refusal: Option<Diagnostic>,
}

/// Refuses a corrected `prior` in which a readdressed node has the host that another node still
/// has. For example, two machines swap their addresses, and one of them is down.
pub fn shared_host(prior: &Nodes) -> Option<Diagnostic> {
    let mut routes = BTreeMap::new();
    prior.entries.iter().find_map(|(key, node)| {
        let route = (&node.host, node.port.unwrap_or(22), &node.ssh_profile);
        let other = routes.insert(route, key)?;
        let summary = format!("Nodes \"{other}\" and \"{key}\" would both be at {}", node.host);
        let cause = "One of them has taken that address, and the machine of the other was not \
                     found at a new one. Nothing was changed.";
        let hint = "Make that machine reachable, and apply again. If it is lost or is to be \
                    replaced, first use an address that no node in the state has.";
        Some(Diagnostic::error(summary, cause).with_hint(hint).at(NODES))
    })
}

impl Machines {
    /// Identifies the probed machine of one node. `previous` is what its previous settings lead to
    /// now. A readdressed node gets its new `host` in `prior`, so that only its addresses change.
    pub fn identify(
        &mut self,
        change: NodeChange<'_>,
        previous: &Observed,
        before: &impl OnHosts,
        prior: &mut Nodes,
    ) -> Diagnostics {
        let NodeChange { key, was, now } = change;
        let Some(fact) = self.probed.hosts.get(key) else { return Diagnostics::new() };
        match change.identify(&self.known, &self.probed, previous.host(key)) {
            NodeIdentity::Readdressed => {
                prior.readdress(key.as_str(), &now.host, &before.nodes()[key]);
                self.known.replace_machine(key, fact.clone());
            }
            NodeIdentity::Rebuilt => self.known.replace_machine(key, fact.clone()),
            // It was rebuilt, and a recovery on it has failed.
            NodeIdentity::Same if fact.known().is_some_and(|host| !before.is_on(host)) => {
                self.known.replace_machine(key, fact.clone());
            }
            NodeIdentity::Same | NodeIdentity::Unknown
                if change.machine().is_replaced && was.host == now.host =>
            {
                self.pending.push(key.clone());
            }
            // The resource decides whether the node can move there.
            _ => {}
        }
        let Fact::Unknown(why) = fact else { return Diagnostics::new() };
        let summary = format!("Cannot verify that {} is the machine of node \"{key}\"", now.host);
        Diagnostic::warning(summary, sentence(why)).at(NODES.key(key.as_str())).into()
    }

    /// The nodes whose previous machine still answers, so that Core has yet to replace it.
    pub(crate) fn to_be_replaced(&self) -> impl Iterator<Item = String> {
        self.pending.iter().filter(|key| self.probed.host(key).is_some()).map(ToString::to_string)
    }
}
