//! Which machine is behind a node whose settings have changed.

use crate::{
    config::node::NodeConfig,
    name::NodeKey,
    observation::{facts::HostFacts, observed::Observed},
};

/// A machine, compared with the one that its node had at the last refresh.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeIdentity {
    /// The same machine under the same `host`.
    Same,
    /// The same machine under another `host`. It no longer answers under the previous one.
    Readdressed,
    /// An empty machine under the same `host`, as a changed `machine` or `host_key` has announced.
    Rebuilt,
    /// Any other machine. The resource decides whether the node can move there.
    Other,
    /// It could not be observed.
    Unknown,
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
    /// Whether `machine` changes from one ID to another.
    pub fn has_other_machine(self) -> bool {
        self.was.machine.is_some()
            && self.now.machine.is_some()
            && self.was.machine != self.now.machine
    }

    /// Whether the user expects another machine or host key than the refresh did.
    fn announces_machine(self) -> bool {
        self.was.host_key != self.now.host_key
            || (self.now.machine.is_some() && self.was.machine != self.now.machine)
    }

    /// Whether the facts of the refresh, `known`, may not be those of the node's machine.
    pub fn needs_probe(self, known: &Observed) -> bool {
        let (was, now) = (self.was, self.now);
        (&was.host, was.port, &was.ssh_profile) != (&now.host, now.port, &now.ssh_profile)
            || self.has_other_machine()
            || (self.announces_machine() && known.host(self.key).is_none())
    }

    /// Identifies `host`, which the new settings lead to. `id` is the resource's ID.
    pub fn identify(self, id: &str, known: &Observed, host: Option<&HostFacts>) -> NodeIdentity {
        let Some(host) = host else {
            return NodeIdentity::Unknown;
        };
        // An ID that several nodes had identifies none of them.
        let had_machine = known
            .hosts
            .keys()
            .filter(|key| known.machine(key) == Some(&host.machine_id));
        let is_own =
            had_machine.eq([self.key]) && host.owner.as_ref().is_some_and(|owner| owner.id == id);
        match (self.was.host == self.now.host, is_own) {
            (true, true) => NodeIdentity::Same,
            (true, false) if host.owner.is_none() && self.announces_machine() => {
                NodeIdentity::Rebuilt
            }
            // Otherwise it may be a clone.
            (false, true) if known.host(self.key).is_none() && !self.has_other_machine() => {
                NodeIdentity::Readdressed
            }
            _ => NodeIdentity::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::facts::{Fact, OwnerFact};

    #[test]
    fn identifies_a_machine_by_its_settings_its_id_and_its_ledger() {
        use NodeIdentity::{Other, Readdressed, Rebuilt, Same, Unknown};
        let key = &NodeKey::parse("1").expect("a key");
        let node = |host: &str, machine: &str| NodeConfig {
            host: host.to_owned(),
            machine: Some(machine.to_owned()),
            ..NodeConfig::default()
        };
        let host = |machine_id: &str, owner: Option<&str>| HostFacts {
            machine_id: machine_id.to_owned(),
            owner: owner.map(|id| OwnerFact {
                id: id.to_owned(),
                ..OwnerFact::default()
            }),
            ..HostFacts::default()
        };
        let (own, empty, foreign) = (
            host("m", Some("id")),
            host("n", None),
            host("m", Some("another")),
        );
        let answers = Observed::of([(key.clone(), Fact::Known(own.clone()))].into());
        let down = Observed::of([(key.clone(), Fact::Unknown(String::new()))].into())
            .remembering(&answers);
        for (now, known, found, expected) in [
            (node("a", "vm2"), &answers, Some(&own), Same),
            (node("a", "vm2"), &answers, Some(&empty), Rebuilt),
            (node("a", "vm2"), &down, None, Unknown),
            (node("a", "vm1"), &down, Some(&empty), Other),
            (node("b", "vm1"), &down, Some(&own), Readdressed),
            (node("b", "vm1"), &down, Some(&foreign), Other),
            (node("b", "vm1"), &answers, Some(&own), Other),
            (node("b", "vm2"), &down, Some(&own), Other),
        ] {
            let change = NodeChange {
                key,
                was: &node("a", "vm1"),
                now: &now,
            };
            assert_eq!(change.identify("id", known, found), expected, "{now:?}");
        }
    }
}
