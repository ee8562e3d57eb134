//! Corrects the starting point of an update for the machines that its settings lead to.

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
