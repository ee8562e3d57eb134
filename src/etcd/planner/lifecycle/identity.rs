//! Node identity: which machine is behind a node.
//!
//! A node's key identifies its member for life, but `host` is only a route. A new `host` may lead
//! to the same machine, an empty one, or a copy. If we took a new address for a new machine, the
//! clean-up of the "previous" host would remove the only data. If we took a copy for the original,
//! two members would share an ID and a key.
//!
//! So a plan and its apply both probe each node whose route or `machine` changes. They compare the
//! node key in the machine's manifest, and its `/etc/machine-id`, with what the last refresh has
//! stored. For example, the `host` of node 2 changes from 10.0.1.12 to 10.0.2.12:
//!
//! | Found at 10.0.2.12 | Identity | Result |
//! |---|---|---|
//! | Node 2 with the known machine ID | `Readdressed` | Same member and data, new URLs |
//! | The same, and another machine with it at 10.0.1.12 | `Cloned` | Refused |
//! | No manifest | `New` | The member is replaced |
//! | The manifest of node 3 | `Foreign` | Refused |
//! | No answer | `Unknown` | A warning; the apply probes again |
//!
//! An empty machine under an unchanged `host` is `Rebuilt` if the configuration announces it with
//! another `machine` or `host_key`. Its member is removed, and rejoins with a new ID. Without that
//! announcement, its new SSH host key fails the plan. [`MachineChange`] has the table for the
//! settings.
//!
//! Core replaces machines before it updates the resources on them. So if `host` or `machine` is
//! known only after apply, the plan assumes that the machine will be destroyed. It is refused if a
//! cluster would lose its quorum that way, or a CA the last copy of its keys.

use model::Diagnostics;

use crate::{
    config::node::NodeConfig,
    lifecycle::{
        leave,
        machine_change::MachineChange,
        on_hosts::{OnHosts, OnHostsExt as _, View},
    },
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts},
        observed::Observed,
    },
};

/// What a machine is to the node whose settings lead to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeIdentity {
    /// It has the node's manifest.
    Same,
    /// The node's machine under another `host`.
    Readdressed,
    /// An empty machine under the same `host`, as a changed `machine` or `host_key` has announced.
    Rebuilt,
    /// A copy of the machine of this node, which still answers.
    Cloned(NodeKey),
    /// It has the manifest of this other node.
    Foreign(NodeKey),
    /// The node has not been on it, or has not finished its move there.
    New,
    /// It could not be observed.
    Unknown,
}

impl NodeIdentity {
    /// What one observation shows. [`NodeChange::identify`] also compares it with the one before.
    pub fn of(key: &NodeKey, observed: &Observed) -> Self {
        let Some(host) = observed.host(key) else {
            return Self::Unknown;
        };
        match host.node() {
            None => Self::New,
            Some(node) if node == *key => Self::Same,
            Some(node) if is_copy(host, observed.host(&node)) => Self::Cloned(node),
            Some(node) => Self::Foreign(node),
        }
    }
}

fn is_copy(host: &HostFacts, original: Option<&HostFacts>) -> bool {
    original.is_some_and(|original| {
        original.node() == host.node()
            && original.machine_id == host.machine_id
            && original.is_separate_from(host)
    })
}

/// The settings of a node in the state and in the plan.
#[derive(Clone, Copy, Debug)]
pub struct NodeChange<'a> {
    /// The node key.
    pub key: &'a NodeKey,
    /// In the state.
    pub was: &'a NodeConfig,
    /// In the plan.
    pub now: &'a NodeConfig,
}

impl NodeChange<'_> {
    /// What the change means, before any machine has been observed.
    pub fn machine(self) -> MachineChange {
        MachineChange::between(self.was, self.now)
    }

    /// Whether the facts of the refresh, `known`, may not be those of the node's machine.
    pub fn needs_probe(self, known: &Observed) -> bool {
        let was = self.was;
        let now = self.now;
        (&was.host, was.port, &was.ssh_profile) != (&now.host, now.port, &now.ssh_profile)
            || self.machine().is_replaced
            || (self.machine().is_announced && known.host(self.key).is_none())
    }

    /// Whether the node was found under both hosts. Only a fresh observation of the previous one
    /// can tell a clone from a new address.
    pub fn is_found_twice(self, known: &Observed, probed: &Observed) -> bool {
        self.was.host != self.now.host
            && [known, probed]
                .iter()
                .all(|facts| NodeIdentity::of(self.key, facts) == NodeIdentity::Same)
    }

    /// Identifies the machine in `probed`, which the new settings lead to. `previous` is what the
    /// previous settings lead to now.
    pub fn identify(
        self,
        known: &Observed,
        probed: &Observed,
        previous: Option<&HostFacts>,
    ) -> NodeIdentity {
        let key = self.key;
        let keeps_host = self.was.host == self.now.host;
        match (NodeIdentity::of(key, probed), probed.host(key)) {
            (NodeIdentity::New, _) if keeps_host && self.machine().is_announced => {
                NodeIdentity::Rebuilt
            }
            (NodeIdentity::Same, Some(host)) if !keeps_host => {
                if known.last_known_machine_id(key) != Some(&host.machine_id) {
                    NodeIdentity::New
                } else if is_copy(host, previous) {
                    NodeIdentity::Cloned(key.clone())
                } else {
                    NodeIdentity::Readdressed
                }
            }
            (identity, _) => identity,
        }
    }
}

/// Extends the refusal of a run that may replace machines with the `unknown` values that have
/// caused it.
pub fn add_unknown_values_to_cause(
    mut diagnostics: Diagnostics,
    unknown: &[String],
) -> Diagnostics {
    if unknown.is_empty() {
        return diagnostics;
    }
    let verb = if unknown.len() == 1 { "is" } else { "are" };
    for diagnostic in &mut diagnostics.0 {
        diagnostic.cause =
            format!("{} {verb} known only after apply. {}", unknown.join(", "), diagnostic.cause);
        diagnostic.hint = format!(
            "If no machine changes, a data source was probably deferred, as by depends_on in a \
             module block: apply that dependency with -target first, or remove depends_on.\n{}",
            diagnostic.hint
        );
    }
    diagnostics
}

/// What an apply observes if it finds these machines empty. The last plan can run while they are
/// still booting.
pub(crate) fn as_if_rebuilt<D: OnHosts>(view: &View<D>, keys: &[NodeKey]) -> View<D> {
    let mut view = view.clone();
    for key in keys {
        view.known.replace_machine(key, Fact::Known(HostFacts::default()));
        view.observed.replace_machine(key, Fact::Known(HostFacts::default()));
    }
    view
}

/// Refuses to move a node to what turns out to be its own machine, after the probe of `keys` has
/// failed. The move would remove the node from that machine.
pub fn refuse_unidentified<D: OnHosts>(
    view: &View<D>,
    keys: &[NodeKey],
    diagnostics: &mut Diagnostics,
) {
    let Some(before) = &view.before else { return };
    for key in keys {
        let host = &view.desired.nodes()[key].host;
        let is_own =
            |facts: &HostFacts| view.known.last_known_machine_id(key) == Some(&facts.machine_id);
        if before.nodes()[key].host != *host
            && NodeIdentity::of(key, &view.observed) == NodeIdentity::Same
            && view.observed.host(key).is_some_and(is_own)
        {
            diagnostics
                .error(
                    NodeConfig::path(key.as_str(), NodeConfig::HOST),
                    format!("Host {host} answered too late to be identified"),
                    format!(
                        "It is the machine of node \"{key}\", or a copy of it. The node was not \
                         changed."
                    ),
                )
                .hint("Apply again.");
        }
    }
}

/// Refuses to put a node on the clone of another node's machine, because two machines must not
/// share a key.
pub fn refuse_clones<D: OnHosts>(view: &View<D>, new_hosts: &Observed) -> Diagnostics {
    let mut observed = view.observed.clone();
    let mut diagnostics = Diagnostics::default();
    observed.hosts.extend(new_hosts.hosts.clone());
    for key in new_hosts.hosts.keys() {
        if let NodeIdentity::Cloned(original) = NodeIdentity::of(key, &observed)
            && let Some(clone) = observed.host(key)
        {
            let desired = &view.desired;
            let what = D::WHAT;
            diagnostics
                .error(
                    NodeConfig::path(key.as_str(), NodeConfig::HOST),
                    format!(
                        "Host {} is a clone of the machine of node \"{original}\"",
                        desired.nodes()[key].host
                    ),
                    "It has a copy of that node's keys and files. Nothing was changed.",
                )
                .hint(format!(
                    "Create the machine from an image without the {what}. Or give the clone its \
                     own /etc/machine-id, and run this on it:\n  {}",
                    leave::command(&desired.owner(), desired.id(), leave::as_observed(clone))
                ));
        }
    }
    diagnostics
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::facts::OwnerFact;

    fn key(text: &str) -> NodeKey {
        NodeKey::parse(text).expect("a key")
    }

    /// Node 1 leads to a machine with this ID and address, and with the manifest of `node`.
    fn at(machine_id: &str, address: &str, node: Option<&str>) -> Observed {
        let host = HostFacts {
            machine_id: machine_id.to_owned(),
            addresses: vec![address.to_owned()],
            owner: node.map(|node| OwnerFact {
                id: String::new(),
                manifest: format!(r#"{{"node":"{node}"}}"#),
            }),
            ..HostFacts::default()
        };
        Observed::of([(key("1"), Fact::Known(host))].into())
    }

    #[test]
    fn identifies_a_machine_by_its_settings_its_id_and_its_manifest() {
        use NodeIdentity::{Cloned, Foreign, New, Readdressed, Rebuilt, Same, Unknown};
        let node = |host: &str, machine: &str| NodeConfig {
            host: host.to_owned(),
            machine: Some(machine.to_owned()),
            ..NodeConfig::default()
        };
        let (own, moved) = (&at("m", "a", Some("1")), &at("m", "b", Some("1")));
        let (empty, other) = (&at("n", "a", None), &at("n", "a", Some("2")));
        let down = &Observed::of([(key("1"), Fact::Unknown(String::new()))].into());
        for (now, refreshed, probed, expected) in [
            (node("a", "vm2"), own, own, Same),
            (node("a", "vm2"), own, empty, Rebuilt),
            (node("a", "vm2"), down, down, Unknown),
            (node("a", "vm1"), down, empty, New),
            (node("b", "vm1"), down, moved, Readdressed),
            // Its disk is attached to a new VM.
            (node("b", "vm2"), down, moved, Readdressed),
            // Another machine has taken its address.
            (node("b", "vm1"), empty, moved, Readdressed),
            (node("b", "vm1"), other, moved, Readdressed),
            // It answers under both hosts.
            (node("b", "vm1"), moved, moved, Readdressed),
            (node("b", "vm1"), own, moved, Cloned(key("1"))),
            (node("b", "vm1"), down, other, Foreign(key("2"))),
            // An interrupted move has written the manifest.
            (node("b", "vm1"), down, &at("n", "b", Some("1")), New),
        ] {
            let change = NodeChange { key: &key("1"), was: &node("a", "vm1"), now: &now };
            let known = refreshed.clone().with_last_known_machines(own);
            assert_eq!(
                change.identify(&known, probed, known.host(change.key)),
                expected,
                "{now:?}"
            );
        }
    }
}
