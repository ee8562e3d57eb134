//! Reports changes that are pending on hosts that could not be observed.

use formats::pki::role::Role;
use std::collections::BTreeSet;

use model::Diagnostics;

use crate::{
    config::node::NODES,
    etcd_cluster::{
        blocker::sentences,
        change::Desired,
        render::{
            certificate::subject,
            files::{InitialState, files},
        },
        state::{cluster::ClusterState, hosts::unobserved::unobserved_hosts},
    },
    lifecycle::machine_change::MachineChange,
    name::NodeKey,
};

/// One sentence for each unobserved host that has pending changes. Without them, an apply would
/// appear to have completed work that it never attempted.
pub(crate) fn not_applied(before: &Desired, state: &ClusterState<'_>) -> Vec<String> {
    pending(state, |key| {
        has_changes(before, state.desired, key) || is_machine_replaced(before, state.desired, key)
    })
}

/// The same for a plan. The apply waits for new machines, and may create the `excepted` hosts.
pub(crate) fn not_applied_except(
    before: &Desired,
    state: &ClusterState<'_>,
    excepted: &BTreeSet<NodeKey>,
) -> Vec<String> {
    pending(state, |key| !excepted.contains(key) && has_changes(before, state.desired, key))
}

fn has_changes(before: &Desired, configured: &Desired, key: &NodeKey) -> bool {
    !before.nodes.contains_key(key) || affects_host(before, configured, key)
}

/// Until its member is replaced, the certificates of the previous machine stay valid.
fn is_machine_replaced(before: &Desired, configured: &Desired, key: &NodeKey) -> bool {
    let nodes = before.nodes.get(key).zip(configured.nodes.get(key));
    nodes.is_some_and(|(was, now)| MachineChange::between_nodes(was, now).is_replaced)
}

fn pending(state: &ClusterState<'_>, is_changed: impl Fn(&NodeKey) -> bool) -> Vec<String> {
    let desired = state.desired;
    // A CA rotation proceeds without these hosts, and every later plan reports what they are
    // missing.
    if desired.change.former_issuer.is_some() {
        return Vec::new();
    }
    state
        .nodes()
        .filter(|key| state.host(key).is_none() && is_changed(key))
        .map(|key| {
            format!(
                "{} could not be observed, so its changes are still pending",
                desired.label(key)
            )
        })
        .collect()
}

/// Refuses to plan if no host could be observed, because an empty plan would suggest that the
/// cluster is healthy.
pub(crate) fn check_any_host_observed(state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    if state.observed_nodes().next().is_none() || state.hosts().next().is_some() {
        return;
    }
    diagnostics
        .error(
            NODES,
            format!("No host of cluster {} could be observed", state.desired.name),
            format!(
                "{}. The provider cannot determine whether changes are needed. Nothing was \
                 changed.",
                sentences(&unobserved_hosts(state)).join(". ")
            ),
        )
        .hint(
            "Check that the hosts are running and reachable from this machine, and plan again. If \
             this configuration creates or starts them, apply those resources first with -target. \
             If the hosts are permanently lost, see \"All hosts are lost\" in the guide \
             \"Disaster recovery\". To delete the cluster instead, set forget_unreachable = true \
             and deletion_protection = false, apply, and then destroy.",
        );
}

/// Whether the change affects the host of a node.
fn affects_host(before: &Desired, configured: &Desired, key: &NodeKey) -> bool {
    let of = |desired: &Desired| {
        // The member list in the configuration file is only read on first start, so changes to it
        // are ignored.
        let listed = desired.with(|next| next.nodes.clone_from(&configured.nodes));
        (
            files(&listed, key, &desired.nodes[key], InitialState::Existing),
            Role::ALL.map(|role| subject(desired, key, role, &[])),
            desired.certificate_lifetime_s,
            (desired.has_timers, desired.renew_trigger.clone()),
            desired.version.clone(),
            desired.restart_trigger.clone(),
        )
    };
    of(before) != of(configured)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::fixture::{desired, key, lose, observed},
        observation::observed::Observed,
    };

    #[test]
    fn refuses_to_plan_when_no_host_was_observed() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        let check = |facts: &Observed| {
            let mut diagnostics = Diagnostics::default();
            check_any_host_observed(&ClusterState::new(&desired, facts), &mut diagnostics);
            let mut diagnostics = diagnostics.0.into_iter();
            diagnostics.next().map(|diagnostic| diagnostic.detail())
        };
        lose(&mut facts, "1");
        lose(&mut facts, "2");
        assert_eq!(check(&facts), None);
        lose(&mut facts, "3");
        let reported = check(&facts).expect("an error");
        assert!(
            reported
                .starts_with("node 1 (10.0.1.11) is unreachable: connection timed out. node 2 (")
        );
        // A state without observations, as after an interrupted import.
        assert_eq!(check(&Observed::default()), None);
    }

    #[test]
    fn reports_only_changes_pending_on_unobserved_hosts() {
        let before = desired(3);
        let mut facts = observed(&before);
        let mut configured = before.clone();
        let node = configured.nodes.get_mut(&key("3")).expect("a node");
        node.server_sans = vec!["etcd.example".to_owned()];
        assert_eq!(
            not_applied(&before, &ClusterState::new(&configured, &facts)),
            Vec::<String>::new()
        );
        lose(&mut facts, "2");
        assert_eq!(
            not_applied(&before, &ClusterState::new(&configured, &facts)),
            Vec::<String>::new()
        );
        lose(&mut facts, "3");
        assert_eq!(
            not_applied(&before, &ClusterState::new(&configured, &facts)),
            ["node 3 (10.0.1.13) could not be observed, so its changes are still pending"]
        );
        assert_eq!(not_applied(&before, &ClusterState::new(&before, &facts)), Vec::<String>::new());
        configured.certificate_lifetime_s += 3600;
        assert_eq!(not_applied(&before, &ClusterState::new(&configured, &facts)).len(), 2);
    }

    #[test]
    fn a_new_machine_that_never_answers_fails_the_apply() {
        let on = |machine: &str| {
            desired(3).with(|next| {
                next.nodes.get_mut(&key("2")).expect("a node").machine = Some(machine.to_owned());
            })
        };
        let (configured, mut facts) = (on("vm-2"), observed(&desired(3)));
        lose(&mut facts, "2");
        let state = ClusterState::new(&configured, &facts);
        let pending = "node 2 (10.0.1.12) could not be observed, so its changes are still pending";
        assert_eq!(not_applied(&on("vm-1"), &state), [pending]);
        assert_eq!(
            not_applied(&desired(3), &state),
            [""; 0],
            "a first value may name the same one"
        );
        let planned = not_applied_except(&on("vm-1"), &state, &BTreeSet::new());
        assert_eq!(planned, [""; 0], "it may still be booting");
    }

    #[test]
    fn an_added_node_that_was_not_observed_fails_the_apply() {
        let before = desired(3);
        let found = not_applied(&before, &ClusterState::new(&desired(4), &observed(&before)));
        let pending = "node 4 (10.0.1.14) could not be observed, so its changes are still pending";
        assert_eq!(found, [pending]);
    }
}
