//! Restores a backup, into a new cluster or in place.

use formats::etcd::quorum::Quorum;

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location},
        copies::old_directories,
        phases::{
            draft::{Draft, Flow},
            members::remove_members::due_removals,
            prepare_hosts::for_restore,
            recovery::force_new_cluster::force_new_cluster,
        },
        spec::restore::{Restore, Restored},
        state::{cluster::ClusterState, hosts::unobserved::why_unobserved},
        step::Step,
    },
    name::NodeKey,
};

/// Moves data directories that have survived their hosts out of the way of a new cluster. The step
/// verifies the new data first.
pub(crate) fn replace_old_directories(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    let old = old_directories(state);
    if old.is_empty() {
        return Flow::Continue;
    }
    let needs_data = |key: &&NodeKey| {
        !state.is_bootstrapped() && (!state.has_data(key) || old.iter().any(|(own, _)| own == *key))
    };
    plan.push(Step::SetOldDataAside { nodes: state.nodes().filter(needs_data).cloned().collect() });
    Flow::Stop
}

/// Restores the backup on the nodes of a new cluster that have no data yet.
pub(crate) fn at_creation(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    // A cluster that has formed without a backup is restored in place, on all members.
    if state.members().is_some() && state.restore_marks().is_empty() {
        return;
    }
    let nodes: Vec<NodeKey> = state
        .nodes()
        .filter(|key| !state.has_data(key) && !state.is_late_for_bootstrap(key))
        .cloned()
        .collect();
    if let Some(restore) = &state.desired.restore
        && !nodes.is_empty()
    {
        plan.push(Step::RestoreMembers { nodes, from: restore.from.clone(), stops: false });
    }
}

/// A recovery that is requested or unfinished.
enum Recovery<'a> {
    Blocked(Blocker),
    FromBackup(&'a Restore),
    ForceNewCluster { restore: &'a Restore, is_resumed: bool },
}

/// Replaces the data of an existing cluster, if a restore is requested and not yet done.
pub(crate) fn in_place(state: &ClusterState<'_>, plan: &mut Draft<'_>) -> Flow {
    match pending(state) {
        None => return Flow::Continue,
        Some(Recovery::Blocked(blocker)) => plan.block(blocker),
        Some(Recovery::FromBackup(restore)) => from_backup(state, restore, plan),
        Some(Recovery::ForceNewCluster { restore, is_resumed }) => {
            force_new_cluster(state, restore, is_resumed, plan);
        }
    }
    Flow::Stop
}

/// Whether [`in_place`] has something to do or to report.
pub fn is_pending(state: &ClusterState<'_>) -> bool {
    pending(state).is_some()
}

/// Whether the next steps stop all members and replace their data.
pub(crate) fn replaces_all_data(state: &ClusterState<'_>) -> bool {
    matches!(pending(state), Some(Recovery::FromBackup(_)))
}

fn pending<'a>(state: &ClusterState<'a>) -> Option<Recovery<'a>> {
    let desired = state.desired;
    let marks = state.restore_marks();
    let unfinished = state.unfinished_restore();
    let restore = desired.restore.as_ref().filter(|restore| restore.trigger.is_some());
    // An unusable backup must not keep the cluster down, so a new restore supersedes the unfinished
    // one.
    if let Some(mark) = &unfinished
        && mark.trigger.as_deref() != desired.restore_trigger()
        && !desired.restores_backup()
    {
        return Some(Recovery::Blocked(Blocker::UnfinishedRestore {
            backup: mark.backup.clone(),
            trigger: mark.trigger.clone().unwrap_or_default(),
        }));
    }
    let restore = restore?;
    // A member that joined later has no mark, and got its data from the others.
    let is_applied = desired.change.is_restore_applied
        || marks.iter().any(|mark| mark.has_completed(restore.trigger.as_deref()));
    if unfinished.is_none() && is_applied {
        return None;
    }
    if restore.source_member().is_some() {
        let is_own =
            |mark: &Restored| mark.backup == restore.from && mark.trigger == restore.trigger;
        let is_finished = marks.iter().any(|mark| is_own(mark) && mark.is_done);
        let is_resumed = unfinished.as_ref().is_some_and(is_own);
        return (!is_finished).then_some(Recovery::ForceNewCluster { restore, is_resumed });
    }
    if unfinished.is_some() {
        return Some(Recovery::FromBackup(restore));
    }
    // A leaving member would keep running with the old data, so it is removed first, while the
    // others are a quorum.
    match due_removals(state) {
        Ok(removals) => removals.is_empty().then_some(Recovery::FromBackup(restore)),
        Err(removal) => {
            Some(Recovery::Blocked(Blocker::RestoreAwaitsRemoval { removal: Box::new(removal) }))
        }
    }
}

fn from_backup(state: &ClusterState<'_>, restore: &Restore, plan: &mut Draft<'_>) {
    let is_gone = |key: &NodeKey| state.host(key).is_none() && restore.is_lost(key);
    let (lost_nodes, all): (Vec<NodeKey>, Vec<NodeKey>) = state.nodes().cloned().partition(is_gone);
    if !Quorum::of(state.desired.nodes.len()).is_met_by(all.len()) {
        let lost_nodes = lost_nodes.iter().map(|key| Location::of(state.desired, key)).collect();
        return plan.block(Blocker::RestoreWithoutQuorum { lost_nodes });
    }
    let unobserved = all.iter().filter_map(|key| why_unobserved(state, key));
    if plan.stop_if(unobserved.map(|host| Blocker::RestoreAwaitsHost { host: Box::new(host) }))
        == Flow::Stop
    {
        return;
    }
    let is_restored = |key: &NodeKey| {
        let mark = state.manifest(key).and_then(|manifest| manifest.restored);
        mark.is_some_and(|mark| mark.has_completed(restore.trigger.as_deref()))
    };
    for_restore(state, |_| true, plan);
    plan.push(Step::RestoreMembers {
        nodes: all.iter().filter(|key| !is_restored(key)).cloned().collect(),
        from: restore.from.clone(),
        stops: true,
    });
    plan.push(Step::StartMembers { nodes: all.clone() });
    plan.push(Step::AwaitHealthy { nodes: all });
}

#[cfg(test)]
mod tests {
    use semver::Version;

    use crate::{
        backup::{self, REVISION_BUMP as BUMP},
        etcd_cluster::{
            change::{Desired, nodes::former_members},
            diagnose::diagnose,
            fixture::{
                desired, etcd_mut, host_mut, key, lose, lose_data, observed, plan, stop, unlist,
            },
            plan::Plan,
            preflight::backup::{check_backup, check_on_version_path, scope},
            render::restoration::{backup_in_progress, max_lease_ttl_s, revision_bump},
            spec::restore::{Restore, Restored},
            state::{cluster::ClusterState, inputs::manifest::Manifest},
            step::Step,
        },
        lifecycle::on_hosts::OnHosts as _,
        observation::{facts::OwnerFact, observed::Observed},
    };

    fn configuration(trigger: Option<&str>) -> Desired {
        let restore = Restore {
            from: "latest".to_owned(),
            trigger: trigger.map(str::to_owned),
            ..Restore::default()
        };
        desired(3).with(|next| next.restore = Some(restore))
    }

    #[test]
    fn a_stopped_member_keeps_its_version_until_its_data_is_replaced() {
        let upgraded = configuration(Some("a")).with(|next| next.version = Version::new(3, 7, 5));
        let mut facts = observed(&desired(3).with(|next| next.version = Version::new(3, 6, 18)));
        stop(&mut facts, "2");
        let steps = plan(&upgraded, &facts).steps;
        let has = |is_it: fn(&Step) -> bool| steps.iter().any(is_it);
        assert!(has(|step| matches!(step, Step::RestoreMembers { .. })));
        assert!(!has(|step| matches!(step, Step::WriteFiles { .. })), "{steps:?}");
    }

    fn mark(observed: &mut Observed, node: &str, trigger: &str, is_done: bool) {
        let manifest = observed.manifest(&key(node)).expect("a manifest");
        let restored = Restored {
            trigger: Some(trigger.to_owned()),
            backup: "a".to_owned(),
            revision_bump: BUMP,
            is_done,
            ..Restored::default()
        };
        let manifest = Manifest { restored: Some(restored), ..manifest };
        let id = manifest.id.clone();
        host_mut(observed, node).owner = Some(OwnerFact { id, manifest: manifest.to_json() });
    }

    fn unmark(observed: &mut Observed, node: &str) {
        let manifest = observed.manifest(&key(node)).expect("a manifest");
        let manifest = Manifest { restored: None, ..manifest };
        host_mut(observed, node).owner.as_mut().expect("it").manifest = manifest.to_json();
    }

    fn steps(desired: &Desired, observed: &Observed) -> Vec<String> {
        plan(desired, observed).steps.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_host_that_has_missed_a_restore_rejoins_although_its_member_does_not_answer() {
        let rejoins = |has_served, own_trigger| {
            let mut facts = observed(&desired(3));
            stop(&mut facts, "3");
            mark(&mut facts, "3", own_trigger, true);
            for node in ["1", "2"] {
                mark(&mut facts, node, "second", true);
                etcd_mut(&mut facts, node).members[2].has_served = has_served;
            }
            plan(&desired(3), &facts).steps.contains(&Step::SetDataAside { node: key("3") })
        };
        assert!(rejoins(false, "first"));
        assert!(!rejoins(false, "second"), "it was restored, and not started yet");
        assert!(!rejoins(true, "first"), "it has rejoined since");
    }

    #[test]
    fn an_existing_cluster_keeps_its_data_until_a_restore_is_triggered() {
        let facts = observed(&desired(3));
        assert_eq!(steps(&configuration(None), &facts), [""; 0]);
        let requested = steps(&configuration(Some("now")), &facts);
        assert_eq!(
            requested,
            [
                "stop all members and restore backup latest on nodes 1, 2, 3: all later writes \
                 are lost, and the cluster is unavailable meanwhile",
                "start nodes 1, 2, 3",
                "wait until nodes 1, 2, 3 are healthy"
            ]
        );
    }

    #[test]
    fn the_title_of_a_failed_restore_does_not_claim_data_loss() {
        let steps = plan(&configuration(Some("now")), &observed(&desired(3))).steps;
        assert_eq!(format!("{:#}", steps[0]), "restore backup latest on nodes 1, 2, 3");
    }

    #[test]
    fn no_member_is_stopped_for_a_restore_while_a_port_is_taken() {
        let desired = configuration(Some("now"));
        let mut facts = observed(&desired);
        assert_ne!(plan(&desired, &facts).steps.len(), 0);
        host_mut(&mut facts, "2").port_conflicts = vec![crate::observation::facts::PortConflict {
            service: "etcd.service".to_owned(),
            held_address: Some("10.0.1.12:2379".to_owned()),
        }];
        let blocked = plan(&desired, &facts);
        assert_eq!((blocked.steps.len(), blocked.blocked.len()), (0, 1));
    }

    #[test]
    fn an_interrupted_restore_resumes_with_the_same_backup() {
        let configured = configuration(Some("now"));
        let mut facts = observed(&desired(3));
        for (node, is_done) in [("1", true), ("2", false), ("3", false)] {
            mark(&mut facts, node, "now", is_done);
        }
        assert!(steps(&configured, &facts)[0].contains("restore backup latest on nodes 2, 3"));
        // The apply was interrupted while writing the marks.
        let mut torn = facts.clone();
        unmark(&mut torn, "3");
        assert!(steps(&configured, &torn)[0].contains("restore backup latest on nodes 2, 3"));
        assert_eq!(backup_in_progress(&configured, &facts).as_deref(), Some("a"));
        for node in ["2", "3"] {
            mark(&mut facts, node, "now", true);
        }
        assert_eq!(steps(&configured, &facts), [""; 0]);
        // A member that joined later has no mark.
        unmark(&mut facts, "3");
        assert_eq!(steps(&configured, &facts), [""; 0]);
        mark(&mut facts, "3", "before", true);
        assert_eq!(steps(&configured, &facts), [""; 0]);
    }

    #[test]
    fn a_restore_recorded_in_the_state_is_not_repeated_for_new_members() {
        let mut desired = configuration(Some("now"));
        let restore = desired.restore.as_mut().expect("it");
        restore.from = "member:3".to_owned();
        let facts = observed(&desired);
        assert_ne!(plan(&desired, &facts).blocked.len(), 0);
        let desired = desired.clone().with_previous(&desired);
        assert_eq!(plan(&desired, &facts), Plan::default());
    }

    #[test]
    fn an_unfinished_restore_is_not_reported_as_lost_data() {
        let (configured, mut facts) = (configuration(Some("now")), observed(&desired(3)));
        for node in ["1", "2", "3"] {
            mark(&mut facts, node, "now", false);
            lose_data(&configured, &mut facts, node);
        }
        let problems = format!("{:?}", diagnose(&ClusterState::new(&configured, &facts)).problems);
        assert!(problems.contains("a restore is unfinished"), "{problems}");
        assert!(!problems.contains("no member has data"), "{problems}");
    }

    #[test]
    fn an_unfinished_restore_cannot_be_abandoned() {
        let mut facts = observed(&desired(3));
        mark(&mut facts, "1", "now", false);
        let of_state = configuration(Some("before"));
        for other in [desired(3), configuration(None), of_state.clone().with_previous(&of_state)] {
            let plan = plan(&other, &facts);
            assert_eq!(plan.steps, []);
            assert!(
                plan.blocked[0].to_string().contains("trigger = \"now\""),
                "{:?}",
                plan.blocked
            );
        }
    }

    #[test]
    fn a_reinstalled_host_is_prepared_first() {
        let mut facts = observed(&desired(3));
        host_mut(&mut facts, "2").files.clear();
        let steps = steps(&configuration(Some("now")), &facts);
        assert_eq!(steps[0], "prepare the host of node 2");
        assert!(steps.iter().any(|step| step.starts_with("stop all members")), "{steps:?}");
    }

    #[test]
    fn nothing_is_restored_while_an_unreachable_member_may_be_running() {
        let mut facts = observed(&desired(3));
        lose(&mut facts, "2");
        let plan = plan(&configuration(Some("now")), &facts);
        assert_eq!(plan.steps, []);
        assert!(
            plan.blocked[0].to_string().contains("all members must be stopped"),
            "{:?}",
            plan.blocked
        );
    }

    #[test]
    fn a_leaving_member_is_removed_before_a_restore() {
        let before = desired(3);
        let mut configured = configuration(Some("now"));
        configured.nodes.remove(&key("3"));
        configured.change.former = former_members(&before, &configured);
        let mut facts = observed(&before);
        facts.hosts.remove(&key("3"));
        let leaving = steps(&configured, &facts);
        assert!(leaving[0].starts_with("remove node 3 (10.0.1.13) from the cluster"));
        assert!(leaving[1].contains("restore backup") && leaving.len() == 4, "{leaving:?}");
        lose(&mut facts, "2");
        let plan = plan(&configured, &facts);
        assert_eq!(plan.steps, []);
        assert!(plan.blocked[0].to_string().contains("node 3 (10.0.1.13) cannot be removed"));
        assert!(plan.blocked[0].to_string().contains("Revert the change to `nodes`"));
        facts = observed(&before);
        facts.hosts.remove(&key("3"));
        unlist(&mut facts, "3");
        let steps = steps(&configured, &facts);
        assert!(
            steps.iter().any(|step| step.contains("restore backup latest on nodes 1, 2")),
            "{steps:?}"
        );
    }

    #[test]
    fn a_restore_does_not_wait_for_a_permanently_lost_host() {
        let mut configured = configuration(Some("now"));
        let mut facts = observed(&desired(3));
        lose(&mut facts, "2");
        configured.restore.as_mut().expect("it").lost_nodes = vec!["1".to_owned(), "2".to_owned()];
        let steps = steps(&configured, &facts);
        assert!(steps[0].contains("restore backup latest on nodes 1, 3"), "1 answers: {steps:?}");
        lose(&mut facts, "1");
        let plan = plan(&configured, &facts);
        assert_eq!(plan.steps, []);
        assert!(plan.blocked[0].to_string().contains("no quorum"), "{:?}", plan.blocked);
    }

    #[test]
    fn a_member_that_missed_the_restore_rejoins() {
        let configured = configuration(Some("now"));
        let mut facts = observed(&desired(3));
        for node in ["1", "2"] {
            mark(&mut facts, node, "now", true);
        }
        let former = etcd_mut(&mut facts, "3");
        (former.cluster_id, former.linearizable) = (8, false);
        let steps = steps(&configured, &facts);
        assert!(steps[0].starts_with("remove member"), "{steps:?}");
        assert!(steps.contains(&"move the data directory of node 3 aside".to_owned()));
        assert!(steps.contains(&"add node 3 as a learner".to_owned()));
    }

    #[test]
    fn a_backup_that_does_not_fit_is_refused() {
        let backup = backup::Manifest {
            format: 1,
            written_by: String::new(),
            cluster: "k8s".to_owned(),
            cluster_id: String::new(),
            client_name: "0123456789abcdef.k8s.client.etcd.internal".to_owned(),
            member: "1".to_owned(),
            taken_ms: 0,
            etcd_version: "3.5.21".to_owned(),
            revision_at_least: 1,
            has_quorum: None,
            keys: None,
            size: 1000,
            sha256: String::new(),
            snapshot_sha256: String::new(),
            object_sha256: String::new(),
            object_size: 1000,
            compression: backup::Compression::None,
            compressed_size: None,
            sealed: backup::Sealed::Recipients(Vec::new()),
            limits: [].into(),
            revoked: None,
        };
        let desired = desired(3);
        assert_eq!(check_backup(&desired, &backup), None);
        assert_eq!(scope(&desired, &backup).as_deref(), Some("0123456789abcdef"));
        let newer = backup::Manifest { etcd_version: "3.6.18".to_owned(), ..backup.clone() };
        assert!(
            check_backup(&desired, &newer).is_some_and(|refusal| refusal.cause.contains("3.6.18"))
        );
        let newest = backup::Manifest { etcd_version: "3.7.5".to_owned(), ..backup.clone() };
        let upgraded = configuration(Some("a")).with(|next| next.version = Version::new(3, 7, 5));
        let hint_from = |running| {
            let facts = observed(&desired.with(|next| next.version = running));
            check_on_version_path(&ClusterState::new(&upgraded, &facts), &newest)
                .map(|refusal| refusal.hint)
        };
        assert_eq!(hint_from(Version::new(3, 6, 18)), None);
        assert!(
            hint_from(Version::new(3, 5, 37))
                .is_some_and(|hint| hint.contains("Upgrade in one apply"))
        );
        let large = backup::Manifest { size: 1 << 40, ..backup };
        assert!(
            check_backup(&desired, &large)
                .is_some_and(|refusal| refusal.hint.contains("quota_backend_bytes"))
        );
    }

    #[test]
    fn a_new_restore_supersedes_an_unfinished_one() {
        let mut facts = observed(&desired(3));
        for (node, is_done) in [("1", true), ("2", false), ("3", false)] {
            mark(&mut facts, node, "now", is_done);
        }
        let later = configuration(Some("later"));
        assert_eq!(backup_in_progress(&later, &facts), None);
        assert!(steps(&later, &facts)[0].contains("restore backup latest on nodes 1, 2, 3"));
        // The restore finished without node 3, which returns with the first mark. Nothing is
        // restored again or blocked.
        for node in ["1", "2"] {
            mark(&mut facts, node, "later", true);
        }
        assert_eq!(plan(&later.clone().with_previous(&later), &facts), Plan::default());
    }

    #[test]
    fn a_second_restore_never_lowers_the_revision() {
        let (second, mut facts) = (configuration(Some("second")), observed(&desired(3)));
        mark(&mut facts, "1", "first", true);
        assert_eq!(
            revision_bump(&second, &facts, 0, 0),
            2 * BUMP,
            "no member reports its revision"
        );
        etcd_mut(&mut facts, "2").revision = (BUMP + 70).into();
        assert_eq!(revision_bump(&second, &facts, 0, 0), 2 * BUMP + 70);
        mark(&mut facts, "3", "second", false);
        assert_eq!(
            revision_bump(&second, &facts, 0, 0),
            BUMP,
            "all members get what the first one got"
        );
    }

    #[test]
    fn the_bump_covers_the_distance_to_a_newer_copy() {
        let (restore, facts) = (configuration(Some("now")), observed(&desired(3)));
        assert_eq!(revision_bump(&restore, &facts, 5000, 1000), BUMP + 4000);
        assert_eq!(revision_bump(&restore, &facts, 1000, 5000), BUMP);
    }

    #[test]
    fn leases_are_dropped_by_the_age_of_the_data() {
        let (restore, facts) = (configuration(Some("now")), observed(&desired(3)));
        let now_ms = facts.host(&key("1")).expect("a host").now_ms;
        let points = [None, Some(now_ms - 3_600_000), Some(now_ms + 3_600_000)];
        let limits = points.map(|point_ms| max_lease_ttl_s(&restore, &facts, point_ms));
        assert_eq!(limits, [600, 4200, 600].map(Some));
    }

    #[test]
    fn a_resumed_restore_keeps_the_leases_that_its_first_members_have_kept() {
        let (restore, mut facts) = (configuration(Some("now")), observed(&desired(3)));
        for node in ["1", "2", "3"] {
            mark(&mut facts, node, "now", false);
        }
        assert_eq!(max_lease_ttl_s(&restore, &facts, None), Some(600));
        mark(&mut facts, "1", "now", true);
        assert_eq!(max_lease_ttl_s(&restore, &facts, None), None);
    }

    #[test]
    fn a_resumed_restore_also_drops_the_leases_that_have_expired_since() {
        let (restore, mut facts) = (configuration(Some("now")), observed(&desired(3)));
        for node in ["1", "2", "3"] {
            mark(&mut facts, node, "now", false);
            let mut manifest = facts.manifest(&key(node)).expect("a manifest");
            manifest.restored.as_mut().expect("a mark").max_lease_ttl_s = Some(700);
            host_mut(&mut facts, node).owner.as_mut().expect("it").manifest = manifest.to_json();
        }
        let point_ms = Some(facts.host(&key("1")).expect("a host").now_ms - 3_600_000);
        assert_eq!(max_lease_ttl_s(&restore, &facts, point_ms), Some(4200));
        lose(&mut facts, "3");
        assert_eq!(max_lease_ttl_s(&restore, &facts, point_ms), Some(700), "it may be restored");
    }
}
