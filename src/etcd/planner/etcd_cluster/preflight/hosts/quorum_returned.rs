//! Refuses to force a new cluster while the members that it gives up are serving again.
//!
//! For example, nodes 2 and 3 are declared gone and get new hosts, but their old hosts come back
//! before the apply, while member 1 is stopped. The steps are planned from the new hosts, and see
//! no quorum. The plan therefore asks the refresh, and the apply observes the old hosts again.

use model::Diagnostics;

use crate::{
    etcd_cluster::{
        change::{Desired, nodes::forces_new_cluster},
        preflight::View,
        spec::config::Config,
        state::cluster::ClusterState,
    },
    observation::observed::Observed,
};

pub(crate) fn check(view: &View, _: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    if let Some(before) = &view.before {
        refuse(before, &view.desired, &view.known, diagnostics);
    }
}

/// `known` has the facts of the hosts of `before`.
pub(crate) fn refuse(
    before: &Desired,
    desired: &Desired,
    known: &Observed,
    diagnostics: &mut Diagnostics,
) {
    if !forces_new_cluster(before, desired) {
        return;
    }
    let known = ClusterState::new(before, known);
    // Clients may already write to the forced cluster, so a recovery that has started is finished.
    if known.is_latest_trigger(desired.restore_trigger()) {
        return;
    }
    let serving = known.healthy_leaving(desired);
    let serving: Vec<String> = serving.iter().map(|key| before.label(key)).collect();
    if serving.is_empty() {
        return;
    }
    diagnostics
        .error(
            Config::RESTORE,
            format!("Cluster {} has quorum again", desired.name),
            format!(
                "The recovery would give up members that serve clients, and lose their writes: \
                 {}. Nothing was changed.",
                serving.join(", ")
            ),
        )
        .hint("Remove the `restore` block, set `nodes` back, and apply.");
}

#[cfg(test)]
mod tests {
    use crate::{
        etcd_cluster::{
            change::Desired,
            fixture::{bare, desired, host_mut, key, lose, observed, stop, without_quorum},
            preflight::{self, View},
            spec::restore::{Restore, Restored},
        },
        lifecycle::{check::CheckStage, on_hosts::OnHosts as _},
        observation::{facts::Fact, observed::Observed},
    };

    /// A recovery from member 1 that replaces nodes 2 and 3 with nodes 4 and 5.
    fn recovery() -> Desired {
        let restore = Restore {
            from: "member:1".to_owned(),
            trigger: Some("fire".to_owned()),
            lost_nodes: vec!["2".to_owned(), "3".to_owned()],
            ..Restore::default()
        };
        let mut configured = desired(5).with(|next| next.restore = Some(restore));
        configured.nodes.retain(|node, _| !["2", "3"].contains(&node.as_str()));
        configured.with_previous(&desired(3))
    }

    fn is_refused(refreshed: &Observed) -> bool {
        let configured = recovery();
        let mut facts = refreshed.clone();
        facts.hosts.retain(|node, _| *node == key("1"));
        for node in ["4", "5"].map(key) {
            let host = bare(&configured, &node);
            facts.hosts.insert(node, Fact::Known(host));
        }
        let view = View {
            before: Some(desired(3)),
            known: refreshed.clone(),
            ..View::of(configured, facts)
        };
        let diagnostics = preflight::check(CheckStage::PlanChange, &view).0;
        diagnostics.iter().any(|found| found.is_error() && found.summary.ends_with("quorum again"))
    }

    #[test]
    fn replaced_members_that_serve_again_stop_the_recovery() {
        let mut refreshed = observed(&desired(3));
        stop(&mut refreshed, "1");
        assert!(is_refused(&refreshed));
    }

    #[test]
    fn members_without_quorum_do_not_stop_it() {
        let mut refreshed = observed(&desired(3));
        without_quorum(&mut refreshed);
        lose(&mut refreshed, "3");
        assert!(!is_refused(&refreshed));
    }

    #[test]
    fn a_recovery_that_has_started_is_finished() {
        let mut refreshed = observed(&desired(3));
        stop(&mut refreshed, "1");
        let mut manifest = refreshed.manifest(&key("1")).expect("a manifest");
        manifest.restored = Some(Restored {
            trigger: Some("fire".to_owned()),
            backup: "member:1".to_owned(),
            ..Restored::default()
        });
        let owner = host_mut(&mut refreshed, "1").owner.as_mut().expect("an owner");
        owner.manifest = manifest.to_json();
        assert!(!is_refused(&refreshed));
    }
}
