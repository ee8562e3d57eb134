//! Hosts that were not seen: what waits for them, and where nothing can be said without them.

use formats::role::Role;

use crate::{
    etcd_cluster::{
        blocker::sentences,
        change::Desired,
        render::{
            certificate::subject,
            files::{InitialState, files},
        },
        state::unobserved::unobserved_hosts,
    },
    name::NodeKey,
    observation::{facts::Fact, observed::Observed},
    problem::Problems,
};

/// Nodes whose hosts were not seen and would be otherwise if they had been, in sentences. Without them
/// an apply would seem to have done what it did not even try.
pub(crate) fn not_applied(before: &Desired, wanted: &Desired, observed: &Observed) -> Vec<String> {
    // The others go to another CA without them, and every later plan says what they lack.
    if wanted.change.former_issuer.is_some() {
        return Vec::new();
    }
    let waits = |key: &&NodeKey| {
        observed.host(key).is_none()
            && (!before.nodes.contains_key(*key) || is_other_on(before, wanted, key))
    };
    wanted
        .nodes
        .keys()
        .filter(waits)
        .map(|key| {
            format!(
                "{} could not be observed, so its changes are still pending",
                wanted.called(key)
            )
        })
        .collect()
}

/// Refuses to plan for a cluster of which no host was seen: an empty plan would say that all is well.
pub(crate) fn check_seen(desired: &Desired, observed: &Observed, problems: &mut Problems) {
    let hosts = &observed.hosts;
    if hosts.is_empty() || hosts.values().any(|fact| matches!(fact, Fact::Known(_))) {
        return;
    }
    problems.error(
        &["nodes"],
        format!("No host of cluster {} could be observed", desired.name),
        format!(
            "{}. The provider cannot determine whether changes are needed. Nothing was \
             changed.\nHint: Check that the hosts are running and reachable from this machine, \
             and plan again. If this configuration creates or starts them, apply those resources \
             first with -target. To delete a cluster whose hosts are permanently lost, set \
             forget_unreachable = true and deletion_protection = false, apply, and then destroy.",
            sentences(&unobserved_hosts(desired, observed)).join(". ")
        ),
    );
}

/// Whether the host of a node would get something else.
fn is_other_on(before: &Desired, wanted: &Desired, key: &NodeKey) -> bool {
    let of = |desired: &Desired| {
        // Which members there are, only a first start reads from a file.
        let listed = desired.with(|next| next.nodes.clone_from(&wanted.nodes));
        (
            files(&listed, key, &desired.nodes[key], InitialState::Existing),
            Role::ALL.map(|role| subject(desired, key, role, &[])),
            desired.certificate_lifetime_s,
            (desired.has_timers, desired.renew_trigger.clone()),
            desired.version.clone(),
            desired.restart_trigger.clone(),
        )
    };
    of(before) != of(wanted)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, key, lose, observed};

    #[test]
    fn nothing_is_planned_for_a_cluster_of_which_no_host_was_seen() {
        let desired = desired(3);
        let mut seen = observed(&desired);
        let check = |seen: &Observed| {
            let mut problems = Problems::default();
            check_seen(&desired, seen, &mut problems);
            let mut problems = problems.0.into_iter();
            problems.next().map(|problem| problem.detail)
        };
        lose(&mut seen, "1");
        lose(&mut seen, "2");
        assert_eq!(check(&seen), None);
        lose(&mut seen, "3");
        let said = check(&seen).expect("an error");
        assert!(said.starts_with("1 (10.0.1.11) is unreachable: connection timed out. 2 ("));
        // A state without facts, as after an import that was cut off.
        assert_eq!(check(&Observed::default()), None);
    }

    #[test]
    fn only_what_changes_on_a_host_that_was_not_seen_waits() {
        let before = desired(3);
        let mut seen = observed(&before);
        let mut wanted = before.clone();
        let node = wanted.nodes.get_mut(&key("3")).expect("a node");
        node.server_sans = vec!["etcd.example".to_owned()];
        assert_eq!(not_applied(&before, &wanted, &seen), Vec::<String>::new());
        lose(&mut seen, "2");
        assert_eq!(not_applied(&before, &wanted, &seen), Vec::<String>::new());
        lose(&mut seen, "3");
        assert_eq!(
            not_applied(&before, &wanted, &seen),
            ["3 (10.0.1.13) could not be observed, so its changes are still pending"]
        );
        assert_eq!(not_applied(&before, &before, &seen), Vec::<String>::new());
        wanted.certificate_lifetime_s += 3600;
        assert_eq!(not_applied(&before, &wanted, &seen).len(), 2);
    }
}
