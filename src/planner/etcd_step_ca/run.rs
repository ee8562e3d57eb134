//! What a change of a CA does without, and what its steps write down.

use std::collections::BTreeSet;

use super::{Desired, Manifest, Observed, Step};
use crate::name::NodeKey;

/// Standbys that were not seen when a change began. It does without them.
pub fn away(desired: &Desired, seen: &Observed) -> BTreeSet<NodeKey> {
    let standbys = desired.nodes.keys().filter(|key| **key != desired.active);
    standbys
        .filter(|key| seen.host(key).is_none())
        .cloned()
        .collect()
}

/// What the host of a step writes down with it. Whether it signs stays as it is until a step of its own changes that.
pub fn manifest(desired: &Desired, seen: &Observed, step: &Step) -> Manifest {
    let key = step.node();
    let owner = seen.host(key).and_then(|host| host.owner.as_ref());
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

/// Whether step-ca is stopped and disabled by a step.
pub fn stops(desired: &Desired, step: &Step) -> bool {
    matches!(step, Step::StandBy { .. }) && !desired.standbys_renew
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{config, host, read, seen};

    #[test]
    fn a_restart_does_not_change_which_node_signs() {
        let before = read(&config());
        let (seen, node) = (seen(host(&before)), || before.active.clone());
        let wanted = Desired {
            active: NodeKey::parse("9").expect("a key"),
            ..before.clone()
        };
        assert!(manifest(&wanted, &seen, &Step::RestartUnit { node: node() }).signs);
        assert!(!manifest(&wanted, &seen, &Step::StandBy { node: node() }).signs);
    }
}
