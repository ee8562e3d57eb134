//! Checks that a node's host is still the machine with the CA's keys. If no other copy exists, a
//! different machine cannot serve the CA.

use model::Diagnostics;

use super::{
    copies,
    desired::{Desired, View},
    observed::Observed,
};
use crate::config::{common::Common, node::NodeConfig};

/// Refuses a run that may destroy the machines of `nodes`, if they have every known copy of the
/// keys.
pub(super) fn check_loss(before: &Desired, nodes: &[String], known: &Observed) -> Diagnostics {
    let holders = before
        .nodes
        .keys()
        .filter(|key| known.host(key).and_then(|host| copies::ca(before, host)).is_some());
    let holders = holders.map(ToString::to_string).collect::<Vec<_>>();
    let mut diagnostics = Diagnostics::default();
    if !holders.is_empty() && holders.iter().all(|key| nodes.contains(key)) {
        let detail = format!(
            "This run may replace or destroy the machines of nodes {}, and no other host is known \
             to have the keys. Nothing was changed.",
            holders.join(", ")
        );
        let hint = "Add a standby on another machine to nodes, and apply that first. If the \
                    machines keep their disks, or you will restore the CA from a backup, unset \
                    machine on those nodes, and apply the machines first with -target=MACHINES.";
        diagnostics
            .error(
                Common::NODES,
                format!("CA {} could lose its keys in this run", before.name),
                detail,
            )
            .hint(hint);
    }
    diagnostics
}

/// Reports each node whose host is now a different machine.
pub(super) fn check_machines(view: &View, diagnostics: &mut Diagnostics) {
    let View { desired, observed, known: before, .. } = view;
    for (key, node) in &desired.nodes {
        // The keys are available: they were copied, or they come from a backup.
        if copies::source(desired, observed).is_some() || desired.restore.is_some() {
            continue;
        }
        let (Some(now), Some(known)) = (observed.host(key), before.host(key)) else {
            continue;
        };
        let is_known = !now.machine_id.is_empty() && !known.machine_id.is_empty();
        if is_known && now.machine_id != known.machine_id {
            diagnostics.error(
                NodeConfig::path(key, NodeConfig::HOST),
                format!("Host {} is not the machine of node \"{key}\"", node.host),
                format!(
                    "Its machine ID is {}, but the keys of CA {} are on machine {}. Set the \
                     node's host back to its previous value. Nothing was changed.",
                    now.machine_id, desired.name, known.machine_id
                ),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{
        bare, config, host, lost, observation_of, pair, pair_hosts, read, two,
    };

    #[test]
    fn the_keys_stay_on_their_machine() {
        let desired = read(&config());
        let before = observation_of(host(&desired));
        let mut other = bare();
        other.machine_id = "machine-9".to_owned();
        for (now, errors) in [(before.clone(), 0), (lost(), 0), (observation_of(other), 1)] {
            let mut diagnostics = Diagnostics::default();
            let view = View { known: before.clone(), ..View::of(desired.clone(), now.clone()) };
            check_machines(&view, &mut diagnostics);
            assert_eq!(diagnostics.0.len(), errors, "{now:?}");
        }
    }

    #[test]
    fn a_run_may_replace_all_machines_but_one_with_the_keys() {
        let (desired, [first, second]) = (read(&two()), pair_hosts());
        let keys: Vec<String> = desired.nodes.keys().map(ToString::to_string).collect();
        let refuses =
            |count, known: &Observed| check_loss(&desired, &keys[..count], known).has_errors();
        let both = pair(first.clone(), second);
        assert!(!refuses(1, &both) && refuses(2, &both));
        assert!(refuses(1, &pair(first, bare())));
        assert!(!refuses(2, &lost()), "the replacement of lost hosts loses nothing");
    }
}
