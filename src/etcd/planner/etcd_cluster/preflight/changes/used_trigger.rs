//! Refuses a `restore` block that an earlier restore has used.
//!
//! For example, a cluster is restored on Monday, and again on Tuesday. A colleague's checkout still
//! has Monday's block. Its trigger differs from the last one, so it would discard all writes since.

use model::Diagnostics;

use crate::{
    backup::RestoreConfig,
    etcd_cluster::{preflight::View, spec::config::Config, state::cluster::ClusterState},
};

pub(crate) fn check(view: &View, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = &view.desired;
    let Some(trigger) = desired.restore_trigger().filter(|_| desired.has_new_restore()) else {
        return;
    };
    // The steps finish or skip a restore that a host still records as its last.
    let is_last = state.restore_marks().iter().any(|mark| mark.trigger.as_deref() == Some(trigger));
    if is_last || !state.is_earlier_trigger(trigger) {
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

#[cfg(test)]
mod tests {
    use crate::{
        etcd_cluster::{
            Note, Notes, Restored,
            change::Desired,
            fixture::{desired, host_mut, key, lose, observed},
            preflight::{self, View},
            spec::restore::Restore,
        },
        lifecycle::{check::Stage, on_hosts::OnHosts as _},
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
        let begun = Restored::begin(cluster.restore.as_ref(), "a.db".to_owned(), 0);
        for node in nodes {
            write(facts, &cluster, node, Note::Restored(begun.clone()));
            write(facts, &cluster, node, Note::Restored(Restored { is_done, ..begun.clone() }));
        }
    }

    fn is_refused(facts: &Observed, before: &Desired, trigger: &str) -> bool {
        let cluster = configured(trigger).with_previous(before);
        let view = View { before: Some(before.clone()), ..View::of(cluster, facts.clone()) };
        let diagnostics = preflight::check(Stage::PlanChange, &view).0;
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
}
