//! Checks that a node's host is still the machine with the CA's keys. If no other copy exists, a
//! different machine cannot serve the CA.

use super::{copies, desired::Desired, observed::Observed};
use crate::problem::Problems;

/// Reports each node whose host is now a different machine.
pub(super) fn check_machines(
    desired: &Desired,
    observed: &Observed,
    before: &Observed,
    problems: &mut Problems,
) {
    for (key, node) in &desired.nodes {
        // The keys are available: they were copied, or an operator restored them.
        if copies::source(desired, observed).is_some() {
            continue;
        }
        let (Some(now), Some(known)) = (observed.host(key), before.host(key)) else {
            continue;
        };
        let is_known = !now.machine_id.is_empty() && !known.machine_id.is_empty();
        if is_known && now.machine_id != known.machine_id {
            problems.error(
                &["nodes", key.as_str(), "host"],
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
    use crate::etcd_step_ca::fixture::{bare, config, host, lost, observation_of, read};

    #[test]
    fn the_keys_stay_on_their_machine() {
        let desired = read(&config());
        let before = observation_of(host(&desired));
        let mut other = bare();
        other.machine_id = "machine-9".to_owned();
        for (now, errors) in [(before.clone(), 0), (lost(), 0), (observation_of(other), 1)] {
            let mut problems = Problems::default();
            check_machines(&desired, &now, &before, &mut problems);
            assert_eq!(problems.0.len(), errors, "{now:?}");
        }
    }
}
