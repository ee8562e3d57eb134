//! Restarts all members when `restart_trigger` changes.

use crate::etcd_cluster::{
    findings::Remedy,
    phases::{draft::Draft, members::join_members::needs_only_promotion},
    state::cluster::ClusterState,
};

/// Each host records the trigger when its member starts, so an interrupted apply continues with the
/// remaining members. A member that is stopped or has to rejoin is started anyway, unless it only
/// needs a promotion.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    if !state.desired.change.is_restart_requested {
        return;
    }
    let findings = plan.findings();
    for key in findings.nodes() {
        let manifest = state.manifest(key);
        let is_due = manifest
            .is_some_and(|manifest| manifest.restart_trigger != state.desired.restart_trigger);
        let will_be_started = findings.has(key, Remedy::Start)
            || (findings.has(key, Remedy::Rejoin) && !needs_only_promotion(state, key));
        if is_due && !will_be_started {
            plan.request(key, Remedy::Restart);
        }
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use expect_test::expect;

    use crate::{
        etcd_cluster::{
            change::Desired,
            fixture::{desired, host_mut, key, lose, observed, planned},
            render::notes::{Note, Notes},
        },
        lifecycle::on_hosts::OnHosts as _,
    };

    fn triggered() -> Desired {
        let configured =
            desired(3).with(|next| next.restart_trigger = Some("2026-12-26".to_owned()));
        configured.with_previous(&desired(3))
    }

    #[test]
    fn restarts_the_members_that_have_not_recorded_the_trigger() {
        let (configured, mut facts) = (triggered(), observed(&desired(3)));
        let mut notes = Notes::default();
        notes.take(&facts);
        let owner = host_mut(&mut facts, "2").owner.as_mut().expect("an owner");
        owner.manifest = notes.manifest(&configured, &key("2"), Note::Started).to_json();
        expect![[r#"
            restart node 3; the cluster keeps serving, unless another member fails
            wait until node 3 is healthy
            move leadership from node 1 to node 2
            restart node 1; the cluster keeps serving, unless another member fails
            wait until node 1 is healthy
        "#]]
        .assert_eq(&planned(&configured, &facts));
    }

    #[test]
    fn an_unchanged_or_removed_trigger_restarts_nothing() {
        let facts = observed(&desired(3));
        assert_eq!(planned(&triggered().with_previous(&triggered()), &facts), "");
        assert_eq!(planned(&desired(3).with_previous(&triggered()), &facts), "");
    }

    #[test]
    fn no_member_restarts_without_a_quorum_of_the_others() {
        let mut facts = observed(&desired(3));
        lose(&mut facts, "3");
        let plan = planned(&triggered(), &facts);
        assert_eq!(plan.lines().count(), 2, "{plan}");
        assert!(plan.lines().all(|line| line.starts_with("blocked: ")), "{plan}");
    }

    #[test]
    fn restarts_a_running_learner_but_not_a_stopped_one() {
        use crate::etcd_cluster::fixture::{relist, stop};

        let mut facts = observed(&desired(3));
        relist(&mut facts, |members| members[2].is_learner = true);
        let restarts = |facts: &_| {
            let steps = crate::etcd_cluster::phases::plan(&triggered(), facts).steps;
            steps.iter().any(|step| step.to_string().starts_with("restart node 3"))
        };
        assert!(restarts(&facts));
        stop(&mut facts, "3");
        assert!(!restarts(&facts));
    }
}
