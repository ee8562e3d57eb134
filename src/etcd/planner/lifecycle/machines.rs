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

/// Refuses `corrected` nodes of which a readdressed one has the host that another still has. For
/// example, two machines swap their addresses, and one of them is down.
pub fn shared_host(stored: &Nodes, corrected: &Nodes) -> Option<Diagnostic> {
    let mut routes = BTreeMap::new();
    corrected.entries.iter().find_map(|(key, node)| {
        let other = routes.insert(node.ssh_route(), key)?;
        let has_kept_host = stored.entries.get(key).is_some_and(|was| was.host == node.host);
        let (moved, missing) = if has_kept_host { (other, key) } else { (key, other) };
        let summary = format!("Nodes \"{other}\" and \"{key}\" would both be at {}", node.host);
        let cause = format!(
            "Node \"{moved}\" has taken that address, and the machine of node \"{missing}\" was \
             not found at a new one. Nothing was changed."
        );
        let hint = format!(
            "Make the machine of node \"{missing}\" reachable, and apply again. If it is lost or \
             is to be replaced, give node \"{moved}\" a `host` that no node in the state has, \
             such as a DNS name."
        );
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
                prior.readdress(key.as_str(), now, &before.nodes()[key]);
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

    /// Notes that an apply whose result was not saved has already used the planned machine of a
    /// node.
    pub fn mark_replaced(&mut self, key: &NodeKey) {
        self.pending.retain(|pending| pending != key);
    }

    /// The nodes whose previous machine still answers, so that Core has yet to replace it.
    pub(crate) fn to_be_replaced(&self) -> impl Iterator<Item = String> {
        self.pending.iter().filter(|key| self.probed.host(key).is_some()).map(ToString::to_string)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        config::node::NodeConfig,
        etcd_cluster::fixture::{config, desired, key},
    };

    /// The refusal after these nodes of two were found at these hosts and ports.
    fn refusal(found: &[(&str, &str, Option<i64>)]) -> Option<Diagnostic> {
        let stored = config(2).common.nodes;
        let mut corrected = stored.clone();
        for &(name, host, port) in found {
            let now = NodeConfig { host: host.to_owned(), port, ..NodeConfig::default() };
            corrected.readdress(name, &now, &desired(3).nodes[&key(name)]);
        }
        shared_host(&stored, &corrected)
    }

    #[test]
    fn the_refusal_names_the_node_that_has_taken_the_address() {
        for (moved, host) in [("1", "10.0.1.12"), ("2", "10.0.1.11")] {
            let refusal = refusal(&[(moved, host, None)]).expect("a refusal");
            assert!(refusal.hint.contains(&format!("give node \"{moved}\"")), "{}", refusal.hint);
        }
    }

    #[test]
    fn nodes_can_move_behind_one_address_with_different_ports() {
        assert_eq!(refusal(&[("1", "gateway", Some(2201)), ("2", "gateway", Some(2202))]), None);
    }
}
