//! Decisions during an apply: which nodes to skip, and what each step records.

use std::collections::BTreeSet;

use super::{Desired, Manifest, Observed, Step};
use crate::name::NodeKey;

/// The standbys that were unreachable when the change began. The change skips them.
pub fn unreachable_standbys(desired: &Desired, observed: &Observed) -> BTreeSet<NodeKey> {
    let standbys = desired.nodes.keys().filter(|key| **key != desired.active);
    standbys.filter(|key| observed.host(key).is_none()).cloned().collect()
}

/// The manifest that a step writes on its host. Only `Activate` and `StandBy` change the node's
/// role.
pub fn manifest(desired: &Desired, observed: &Observed, step: &Step) -> Manifest {
    let key = step.node();
    let owner = observed.host(key).and_then(|host| host.owner.as_ref());
    let known = owner.and_then(|owner| Manifest::parse(&owner.manifest));
    Manifest {
        format: 1,
        id: desired.id.clone(),
        node: key.clone(),
        instance: desired.instance.as_ref().map(ToString::to_string),
        port: desired.port,
        started_with: match step {
            Step::PrepareHost { .. } => String::new(),
            _ => desired.configuration_hash(),
        },
        signs: match step {
            Step::Activate { .. } => true,
            Step::StandBy { .. } => false,
            _ => known.map_or(*key == desired.active, |known| known.signs),
        },
        record: desired.record.clone(),
    }
}

/// Whether the step stops and disables step-ca.
pub fn stops(desired: &Desired, step: &Step) -> bool {
    matches!(step, Step::StandBy { .. }) && !desired.standbys_renew
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{config, host, observation_of, read};

    #[test]
    fn a_restart_does_not_change_which_node_signs() {
        let before = read(&config());
        let (observed, node) = (observation_of(host(&before)), || before.active.clone());
        let desired = Desired { active: NodeKey::parse("9").expect("a key"), ..before.clone() };
        assert!(manifest(&desired, &observed, &Step::RestartUnit { node: node() }).signs);
        assert!(!manifest(&desired, &observed, &Step::StandBy { node: node() }).signs);
    }
}
