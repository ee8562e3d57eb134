//! Refuses a `restore` block that an earlier restore has used.
//!
//! For example, a cluster is restored on Monday, and again on Tuesday. A colleague's checkout still
//! has Monday's block. Its trigger differs from the last one, so it would discard all writes since.

use model::Diagnostics;

use crate::{
    backup::RestoreConfig,
    etcd_cluster::{
        change::nodes::forces_new_cluster, preflight::View, spec::config::Config,
        state::cluster::ClusterState,
    },
    name::NodeKey,
};

pub(crate) fn check(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let Some(trigger) = desired.restore_trigger().filter(|_| desired.has_new_restore()) else {
        return;
    };
    // The steps finish or skip a restore that a host still records as its last.
    if state.is_latest_trigger(Some(trigger)) {
        return refuse_removals(view, trigger, diagnostics);
    }
    if !state.is_used_trigger(trigger) && !view.known.used_triggers().contains(trigger) {
        return;
    }
    diagnostics
        .error(
            Config::RESTORE.member(RestoreConfig::TRIGGER),
            format!("Cluster {} has already been restored with this trigger", desired.name),
            format!(
                "Another restore has followed the one with {trigger:?}, so this configuration may \
                 be outdated. Nothing was changed."
            ),
        )
        .hint(
            "Update the configuration, or remove the `restore` block. To restore again, set a \
             trigger that has not been used.",
        );
}

/// A `member:` block lifts the limits on changes of `nodes`. Once its recovery is done, the members
/// that it would give up are those of the recovered cluster.
fn refuse_removals(view: &View, trigger: &str, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let Some(before) = view.before.as_ref().filter(|before| forces_new_cluster(before, desired))
    else {
        return;
    };
    let known = ClusterState::new(before, &view.known);
    let is_recovered = |key: &&NodeKey| {
        let mark = known.manifest(key).and_then(|manifest| manifest.restored);
        mark.is_some_and(|mark| mark.has_completed(Some(trigger)))
    };
    let serving = known.healthy_leaving(desired);
    let serving: Vec<String> =
        serving.iter().filter(is_recovered).map(|key| before.label(key)).collect();
    if serving.is_empty() {
        return;
    }
    diagnostics
        .error(
            Config::RESTORE.member(RestoreConfig::TRIGGER),
            format!("Cluster {} has already been recovered with this trigger", desired.name),
            format!(
                "This configuration may be outdated: it removes healthy members of the recovered \
                 cluster: {}. Nothing was changed.",
                serving.join(", ")
            ),
        )
        .hint("Update the configuration, or remove the `restore` block.");
}

#[cfg(test)]
mod tests {
    use crate::{
        etcd_cluster::{
            change::Desired,
            fixture::{desired, host_mut, key, lose, observed},
            preflight::{
                View, {self},
            },
            render::{Note, Notes},
            spec::{Restored, restore::Restore},
        },
        lifecycle::{check::CheckStage, on_hosts::OnHosts as _},
        observation::observed::Observed,
    };

    fn configured(trigger: &str) -> Desired {
        let restore = Restore {
            from: "latest".to_owned(),
            trigger: Some(trigger.to_owned()),
            ..Restore::default()
        };
        desired(3).with(|next| next.restore = Some(restore))
    }

    fn write(facts: &mut Observed, cluster: &Desired, node: &str, written: Note) {
        let mut notes = Notes::default();
        notes.take(facts);
        let manifest = notes.manifest(cluster, &key(node), written);
        host_mut(facts, node).owner.as_mut().expect("an owner").manifest = manifest.to_json();
    }

    /// The hosts of `nodes` record the start of a restore, and its end if it `is_done`.
    fn restore(facts: &mut Observed, nodes: &[&str], trigger: &str, is_done: bool) {
        let cluster = configured(trigger);
        let started = Restored::begin(cluster.restore.as_ref(), "a.db".to_owned(), 0);
        for node in nodes {
            write(facts, &cluster, node, Note::Restored(started.clone()));
            write(facts, &cluster, node, Note::Restored(Restored { is_done, ..started.clone() }));
        }
    }

    fn is_refused(facts: &Observed, before: &Desired, trigger: &str) -> bool {
        is_change_refused(facts, before, configured(trigger))
    }

    fn is_change_refused(facts: &Observed, before: &Desired, cluster: Desired) -> bool {
        let view = View {
            before: Some(before.clone()),
            known: facts.clone(),
            ..View::of(cluster.with_previous(before), facts.clone())
        };
        let diagnostics = preflight::check(CheckStage::PlanChange, &view).0;
        diagnostics.iter().any(|found| found.is_error() && found.summary.ends_with("this trigger"))
    }

    const ALL: [&str; 3] = ["1", "2", "3"];

    #[test]
    fn only_the_triggers_before_the_last_are_refused() {
        let mut facts = observed(&desired(3));
        for trigger in ["monday", "tuesday", "wednesday"] {
            restore(&mut facts, &ALL, trigger, true);
        }
        for before in [configured("wednesday"), desired(3)] {
            let triggers = ["monday", "tuesday", "wednesday", "thursday"];
            let refused = triggers.map(|trigger| is_refused(&facts, &before, trigger));
            assert_eq!(refused, [true, true, false, false]);
        }
    }

    #[test]
    fn the_triggers_that_0_7_0_has_stored_are_read() {
        let mut facts = observed(&desired(3));
        let owner = host_mut(&mut facts, "1").owner.as_mut().expect("an owner");
        owner.manifest = owner.manifest.replacen('{', r#"{"earlier_triggers":["monday"],"#, 1);
        assert!(is_refused(&facts, &desired(3), "monday"));
        let private = r#"{"hosts":{},"used_triggers":["monday"]}"#;
        let known: Observed = serde_json::from_str(private).expect("facts");
        assert!(known.used_triggers().contains("monday"));
    }

    #[test]
    fn a_restore_that_never_finished_can_be_tried_again() {
        let mut facts = observed(&desired(3));
        restore(&mut facts, &ALL, "monday", false);
        restore(&mut facts, &ALL, "tuesday", true);
        assert!(!is_refused(&facts, &configured("tuesday"), "monday"));
    }

    #[test]
    fn a_host_that_joined_later_knows_the_earlier_triggers() {
        let mut facts = observed(&desired(3));
        for trigger in ["monday", "tuesday"] {
            restore(&mut facts, &["1", "2"], trigger, true);
        }
        write(&mut facts, &desired(3), "3", Note::Started);
        for node in ["1", "2"] {
            lose(&mut facts, node);
        }
        assert!(is_refused(&facts, &desired(3), "monday"));
    }

    #[test]
    fn a_recovery_on_reinstalled_hosts_keeps_the_used_triggers() {
        let mut lost = observed(&desired(3));
        for trigger in ["monday", "tuesday"] {
            restore(&mut lost, &ALL, trigger, true);
        }
        let mut reinstalled = observed(&desired(3));
        for node in ALL {
            host_mut(&mut reinstalled, node).owner = None;
        }
        let known = Observed::stored(&reinstalled.with_last_known_machines(&lost).store());
        let recovery = desired(3).recreated(&configured("fire"), &known, CheckStage::Change);
        let recovery = recovery.expect("a recovery");
        // These facts are those of an import, which has no private state.
        let mut recovered = observed(&desired(3));
        let mark = Restored::begin(recovery.restore.as_ref(), "a.db".to_owned(), 0);
        write(&mut recovered, &recovery, "1", Note::Restored(Restored { is_done: true, ..mark }));
        let triggers = ["monday", "tuesday", "fire", "new"];
        let refused = triggers.map(|trigger| is_refused(&recovered, &desired(3), trigger));
        assert_eq!(refused, [true, true, false, false]);
    }

    #[test]
    fn a_used_member_block_cannot_remove_members_of_the_recovered_cluster() {
        let mut old_checkout = configured("fire");
        old_checkout.restore.as_mut().expect("a block").from = "member:1".to_owned();
        let mut facts = observed(&desired(3));
        restore(&mut facts, &["1"], "fire", true);
        let alone = old_checkout.with(|next| next.nodes.retain(|node, _| *node == key("1")));
        // An interrupted recovery gives up members that were never part of it.
        assert!(!is_change_refused(&facts, &desired(3), alone.clone()));
        restore(&mut facts, &ALL, "fire", true);
        assert!(is_change_refused(&facts, &desired(3), alone));
        assert!(!is_change_refused(&facts, &desired(3), old_checkout));
    }
}
