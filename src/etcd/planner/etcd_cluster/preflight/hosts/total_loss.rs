//! Recognizes a change that restores a cluster on new machines after the loss of all previous ones
//! (ADR 36).

use model::Diagnostics;

use crate::{
    backup::RestoreConfig,
    config::node::NODES,
    etcd_cluster::{
        change::Desired,
        copies::Advice,
        spec::config::Config,
        state::{cluster::ClusterState, inputs::manifest::Manifest, lineage::import_hint},
    },
    lifecycle::on_hosts::{OnHosts as _, OnHostsExt as _, refuse_survivors, survivors},
    observation::observed::Observed,
};

/// Whether every host answers, and none has the cluster.
fn is_wiped(before: &Desired, known: &Observed) -> bool {
    before.nodes.keys().all(|key| known.host(key).is_some_and(|host| !before.is_on(host)))
}

/// Whether a backup is to replace all nodes of `before`.
fn is_total_loss_declared(before: &Desired, desired: &Desired, known: &Observed) -> bool {
    let Some(restore) = desired.restore.as_ref().filter(|restore| restore.selects_backup()) else {
        return false;
    };
    let leaving = before.leaving(desired);
    let is_empty = |key| known.host(key).is_some_and(|host| !before.is_on(host));
    let is_lost = |key| restore.is_lost(key) && (leaving.contains(key) || is_empty(key));
    before.name == desired.name && (is_wiped(before, known) || before.nodes.keys().all(is_lost))
}

/// Refuses to repeat a recovery that has reached quorum on both previous and new hosts, and returns
/// whether it did. The previous hosts then list the configured nodes, which the state lacks.
pub(crate) fn refuses_unsaved_recovery(
    before: &Desired,
    desired: &Desired,
    known: &Observed,
    diagnostics: &mut Diagnostics,
) -> bool {
    let restore = desired.restore.as_ref().filter(|restore| restore.selects_backup());
    let loses_all =
        restore.is_some_and(|restore| before.nodes.keys().all(|key| restore.is_lost(key)));
    let hosts: Vec<&str> = desired.nodes.values().map(|node| node.host.as_str()).collect();
    let has_recovered = |manifest: Manifest| {
        manifest.id == before.id
            && manifest.bootstrapped
            && manifest.restored.is_some()
            && manifest.hosts() == hosts
    };
    let is_unsaved = loses_all
        && !is_restore_block_stale(before, desired)
        && !before.leaving(desired).is_empty()
        && before.nodes.keys().filter_map(|key| known.manifest(key)).any(has_recovered);
    if is_unsaved {
        let name = &before.name;
        diagnostics
            .error(
                Config::RESTORE,
                format!("Cluster {name} has been recovered, but the state lacks that recovery"),
                "An apply was interrupted after the restore, or its state was not saved. Nothing \
                 was changed.",
            )
            .hint(import_hint(name, &hosts));
    }
    is_unsaved
}

/// Whether the `restore` block is unchanged. A block that remains from an earlier recovery does not
/// authorize another one.
fn is_restore_block_stale(before: &Desired, desired: &Desired) -> bool {
    let blocks = before.restore.as_ref().zip(desired.restore.as_ref());
    blocks.is_some_and(|(before, desired)| before.is_same_request(desired))
}

pub(crate) fn is_accepted(before: &Desired, desired: &Desired, known: &Observed) -> bool {
    is_total_loss_declared(before, desired, known)
        && !is_restore_block_stale(before, desired)
        && survivors(before, known).is_empty()
}

/// Refuses a recovery that is not accepted, and a change that would create the cluster without its
/// data. A remaining block does not prevent a move away from machines that answer.
pub(crate) fn check(
    before: &Desired,
    desired: &Desired,
    known: &Observed,
    diagnostics: &mut Diagnostics,
) {
    let name = &before.name;
    let is_total_loss_declared = is_total_loss_declared(before, desired, known);
    let state = ClusterState::new(before, known);
    if is_total_loss_declared && !is_restore_block_stale(before, desired) {
        for mut refusal in refuse_survivors(before, known).0 {
            if state.is_unavailable() {
                let (list, steps) = Advice::of(&state, &[]).texts();
                refusal.cause = format!("{} {list}", refusal.cause);
                refusal.hint = format!(
                    "{steps}\n\nTo restore the configured backup in any case, power those hosts \
                     off permanently."
                );
            }
            diagnostics.push(refusal);
        }
    } else if is_total_loss_declared && survivors(before, known).is_empty() {
        diagnostics
            .error(
                Config::RESTORE.member(RestoreConfig::FROM),
                format!("The restore block of cluster {name} is left from an earlier recovery"),
                "No previous host answers with the cluster, so this change would restore that \
                 backup or time again. Nothing was changed.",
            )
            .hint(
                "If the hosts are only unreachable, make them reachable first. If they are lost, \
                 check from and to_time, and set restore.confirm_recovery to a new value.",
            );
    } else if is_wiped(before, known) {
        let advice = Advice::of(&state, &[]);
        let (list, steps) = advice.texts();
        let (list, recovery) = match &advice.copies.all[..] {
            [] => (
                String::new(),
                "To recover the data, add a restore block with from = \"latest\". ".to_owned(),
            ),
            _ => (format!(" Its data is still there. {list}"), format!("{steps}\n\n")),
        };
        diagnostics
            .error(
                NODES,
                format!("Cluster {name} is no longer on any of its hosts"),
                format!(
                    "They were probably reinstalled. It is not created again without its data. \
                     Nothing was changed.{list}"
                ),
            )
            .hint(format!(
                "{recovery}To start with an empty cluster, or to give it up, remove it from the \
                 state with `tofu state rm`. If an apply that this state lacks has moved it, put \
                 its current hosts into nodes instead."
            ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::{
        fixture::{desired, host_mut, key, lose, observed},
        spec::restore::{Restore, Restored},
        state::inputs::manifest::NotedFields,
    };
    use crate::observation::facts::Fact;

    #[test]
    fn every_node_must_be_listed_replaced_and_unreachable() {
        let before = desired(3);
        let mut known = observed(&before);
        let mut after = before.clone();
        for (key, node) in &mut after.nodes {
            node.host = format!("10.0.2.{key}");
            node.address = node.host.parse().expect("an address");
        }
        let restore = |keys: &str| {
            Some(Restore {
                from: "latest".to_owned(),
                lost_nodes: keys.chars().map(String::from).collect(),
                ..Restore::default()
            })
        };
        after.restore = restore("123");
        lose(&mut known, "1");
        lose(&mut known, "2");
        let mut diagnostics = Diagnostics::default();
        check(&before, &after, &known, &mut diagnostics);
        assert!(diagnostics.has_errors() && !is_accepted(&before, &after, &known));

        lose(&mut known, "3");
        assert!(is_accepted(&before, &after, &known));
        assert!(!is_accepted(&before, &after.with(|next| next.restore = restore("12")), &known));
        after.nodes.insert(key("3"), before.nodes[&key("3")].clone());
        assert!(!is_accepted(&before, &after, &known));
    }

    fn refusal(before: &Desired, desired: &Desired, known: &Observed) -> String {
        let mut diagnostics = Diagnostics::default();
        check(before, desired, known, &mut diagnostics);
        assert_eq!(diagnostics.has_errors(), !is_accepted(before, desired, known));
        diagnostics.iter().map(|diagnostic| diagnostic.summary.clone()).collect()
    }

    #[test]
    fn a_block_from_an_earlier_recovery_is_no_consent() {
        let restore = Restore { lost_nodes: vec!["1".to_owned()], ..Restore::default() };
        let before = desired(1).with(|next| next.restore = Some(restore.clone()));
        let mut known = observed(&before);
        lose(&mut known, "1");
        let moved = before
            .with(|next| next.nodes = [(key("1"), desired(2).nodes[&key("2")].clone())].into());
        assert!(refusal(&before, &moved, &known).ends_with("left from an earlier recovery"));
        let confirmed = Restore { confirmation: Some("again".to_owned()), ..restore.clone() };
        assert_eq!(
            refusal(&before, &moved.with(|next| next.restore = Some(confirmed)), &known),
            ""
        );
        let earlier = Restore { selection: vec!["an earlier time".to_owned()], ..restore };
        assert_eq!(refusal(&before, &moved.with(|next| next.restore = Some(earlier)), &known), "");
    }

    #[test]
    fn a_cluster_on_reinstalled_hosts_is_restored_or_refused() {
        let cluster = desired(1);
        let known = Observed::of([(key("1"), Fact::Known(crate::fixture::bare()))].into());
        assert!(refusal(&cluster, &cluster, &known).ends_with("no longer on any of its hosts"));
        let restored = cluster.with(|next| next.restore = Some(Restore::default()));
        assert_eq!(refusal(&cluster, &restored, &known), "");
    }

    #[test]
    fn a_recovery_that_the_state_lacks_is_not_repeated() {
        let before = desired(3);
        let after = before.with(|next| {
            next.nodes.insert(key("3"), desired(4).nodes[&key("4")].clone());
            let lost_nodes = ["1", "2", "3"].map(str::to_owned).to_vec();
            next.restore = Some(Restore { lost_nodes, ..Restore::default() });
        });
        let mut known = observed(&before);
        let mut diagnostics = Diagnostics::default();
        assert!(!refuses_unsaved_recovery(&before, &after, &known, &mut diagnostics));

        let restored = Restored { is_done: true, ..Restored::begin(None, "backup".to_owned(), 0) };
        let noted =
            NotedFields { bootstrapped: true, restored: Some(restored), ..NotedFields::default() };
        let owner = host_mut(&mut known, "1").owner.as_mut().expect("an owner");
        owner.manifest = Manifest::new(&after, &key("1"), &noted).to_json();
        assert!(refuses_unsaved_recovery(&before, &after, &known, &mut diagnostics));
        let [diagnostic] = diagnostics.0.as_slice() else {
            panic!("{diagnostics:?}");
        };
        assert!(diagnostic.is_error());
        assert!(diagnostic.summary.ends_with("the state lacks that recovery"), "{diagnostic:?}");
        assert!(diagnostic.hint.contains("k8s@10.0.1.11,10.0.1.12,10.0.1.14"), "{diagnostic:?}");
    }
}
