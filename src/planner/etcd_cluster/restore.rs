//! Data out of a backup: for a cluster that is being made, or in place of what a cluster has.

use semver::Version;

use super::{
    desired::Desired,
    leave::leave,
    names,
    observed::Observed,
    refusal::Refusal,
    restored::Restored,
    role::is_scope,
    safety::quorum,
    step::{Plan, Step},
    survivor::go_on_alone,
    unseen::why_unseen,
};
use crate::{
    backup::{self, REVISION_BUMP as BUMP},
    name::NodeKey,
    rendered::sha256,
    version,
};

/// Largest request in bytes that etcd takes unless it is told otherwise (`max-request-bytes`).
const REQUEST: u64 = 3 << 19;

/// The first version whose `etcdutl` has [`backup::revision_flags`].
const FIRST_WITH_BUMP: Version = Version::new(3, 5, 10);

/// More revisions than a cluster ever has. A host that lies cannot make the revision overflow.
const MOST_BEHIND: i64 = 1 << 48;

/// What the member of a node is restored with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restoration {
    /// Where the snapshot lies meanwhile.
    pub snapshot: String,
    /// The program that makes a data directory of it.
    pub program: String,
    /// Name of the member.
    pub member: String,
    /// All members, as `initial-cluster` has them.
    pub initial_cluster: String,
    /// Another token than the cluster had: what is left of that one cannot join.
    pub token: String,
    /// Peer URL of the member.
    pub peer_url: String,
}

impl Restoration {
    /// Of a backup, for a node.
    pub fn new(desired: &Desired, key: &NodeKey, backup: &str) -> Self {
        let name = &desired.name;
        let trigger = desired
            .restore
            .as_ref()
            .and_then(|restore| restore.trigger.as_deref());
        let generation = sha256(format!("{} {backup}", trigger.unwrap_or_default()).as_bytes());
        Self {
            snapshot: names::restored(name, key),
            program: format!("{}/etcdutl", names::programs(&desired.version)),
            member: names::member(name, key),
            initial_cluster: desired.initial_cluster(),
            token: format!("{}-{}", desired.token(), &generation[..8]),
            peer_url: desired.peer_url(&desired.nodes[key]),
        }
    }
}

/// The backup that a restore which was cut off has begun with: all members get the same data.
pub fn begun_with(desired: &Desired, observed: &Observed) -> Option<String> {
    begun(desired, observed).map(|restored| restored.backup)
}

/// What all members add to the revision of a backup. Clients must meet a higher revision than any that they have seen,
/// also after an earlier restore has raised it.
pub fn revision_bump(
    desired: &Desired,
    observed: &Observed,
    backup: Option<&backup::Manifest>,
) -> i64 {
    if let Some(begun) = begun(desired, observed) {
        return begun.revision_bump.max(BUMP);
    }
    let reached = desired.nodes.keys().flat_map(|key| {
        // A member that is down has at least what its last restore added.
        let restored = observed
            .manifest(key)
            .and_then(|manifest| manifest.restored);
        [
            observed.member(key).map(|etcd| etcd.revision),
            restored.map(|restored| restored.revision_bump),
        ]
    });
    let reached = reached.flatten().max().unwrap_or_default();
    let behind = reached.saturating_sub(backup.map_or(0, |backup| backup.revision_at_least));
    BUMP + behind.clamp(0, MOST_BEHIND)
}

fn begun(desired: &Desired, observed: &Observed) -> Option<Restored> {
    let trigger = desired.restore.as_ref()?.trigger.clone();
    let restored = desired
        .nodes
        .keys()
        .filter_map(|key| observed.manifest(key)?.restored);
    // The data of a member that went on alone is no backup that could be found again.
    let mut of_trigger =
        restored.filter(|restored| restored.trigger == trigger && !restored.is_of_survivor());
    of_trigger.next()
}

/// Nodes of a new cluster that have no data yet.
pub(super) fn at_creation(desired: &Desired, observed: &Observed) -> Option<Step> {
    let restore = desired.restore.as_ref()?;
    let is_empty = |key: &&NodeKey| !observed.has_data(desired, key);
    let nodes: Vec<NodeKey> = desired.nodes.keys().filter(is_empty).cloned().collect();
    (!nodes.is_empty()).then(|| Step::RestoreMembers {
        nodes,
        from: restore.from.clone(),
        stops: false,
    })
}

/// The plan that replaces the data of a cluster that exists, if the user asked for it and it was not done. `quiet` is what
/// hosts lack for it.
pub(super) fn in_place(desired: &Desired, observed: &Observed, quiet: Vec<Step>) -> Option<Plan> {
    let marks = |key: &NodeKey| observed.manifest(key)?.restored;
    let blocked = |blocked| {
        Some(Plan {
            steps: Vec::new(),
            blocked,
        })
    };
    // A member that was to go on alone and never did is one of them as before, as long as others serve.
    let others_serve = observed.members().is_some_and(|members| members.len() > 1);
    let is_as_before = |mark: &Restored| others_serve && mark.is_of_survivor();
    // A restore touches no data before a majority has its mark. One that a majority does not know was replaced while this
    // host was away, or never began.
    let is_stale = |mark: &Restored| {
        let others = desired
            .nodes
            .keys()
            .filter_map(marks)
            .filter(|other| other.is_done && other.trigger != mark.trigger);
        !mark.is_of_survivor() && others.count() >= quorum(desired.nodes.len())
    };
    let is_unfinished = |mark: &Restored| !mark.is_done && !is_as_before(mark) && !is_stale(mark);
    let unfinished = desired.nodes.keys().filter_map(marks).find(is_unfinished);
    let restore = desired
        .restore
        .as_ref()
        .filter(|restore| restore.trigger.is_some());
    let trigger = restore.and_then(|restore| restore.trigger.as_ref());
    // A backup that turns out to be unusable must not keep the cluster down: a new restore gives all members other data.
    if let Some(mark) = unfinished
        .as_ref()
        .filter(|mark| mark.trigger.as_ref() != trigger && !desired.gets_backup())
    {
        let begun = mark.trigger.as_deref().unwrap_or_default();
        return blocked(vec![format!(
            "a restore of {} is unfinished, so members may have data from different times. Give the \
             cluster the block restore with trigger = \"{begun}\" again, or a backup with a new trigger, and apply",
            mark.backup
        )]);
    }
    let (restore, trigger) = restore.zip(trigger)?;
    let done = |key: &&NodeKey| {
        marks(key).is_some_and(|mark| mark.trigger.as_ref() == Some(trigger) && mark.is_done)
    };
    // One that joined since has no mark, and got its data from the others.
    if unfinished.is_none() && desired.nodes.keys().any(|key| done(&key)) {
        return None;
    }
    if restore.is_over && unfinished.is_none() {
        return None;
    }
    if unfinished.is_none() && restore.survivor().is_none() {
        // One that leaves would go on with the old data, alone: it leaves while the others are a quorum.
        match leave(desired, observed) {
            Ok(steps) if steps.is_empty() => {}
            Ok(_) => return None,
            Err(reason) => {
                return blocked(vec![format!(
                    "{reason}. The backup waits for that, or that member would keep its old data. Give nodes as \
                     they were, restore, and change them by another apply"
                )]);
            }
        }
    }
    if restore.survivor().is_some() {
        let is_own =
            |mark: &Restored| mark.backup == restore.from && mark.trigger.as_ref() == Some(trigger);
        let mut own = desired.nodes.keys().filter_map(marks).filter(is_own);
        if own.any(|mark| mark.is_done) {
            return None;
        }
        let is_begun = unfinished.as_ref().is_some_and(is_own);
        return Some(go_on_alone(desired, observed, restore, is_begun, quiet));
    }
    let is_gone = |key: &&NodeKey| observed.host(key).is_none() && restore.is_gone(key);
    let (gone, all): (Vec<&NodeKey>, Vec<&NodeKey>) = desired.nodes.keys().partition(is_gone);
    if all.len() < quorum(desired.nodes.len()) {
        let gone: Vec<String> = gone.into_iter().map(|key| desired.called(key)).collect();
        return blocked(vec![format!(
            "without {} there is no quorum, whatever data the others have. Make a new cluster from the backup on hosts \
             that work",
            gone.join(", ")
        )]);
    }
    let all: Vec<NodeKey> = all.into_iter().cloned().collect();
    let unseen: Vec<String> = all
        .iter()
        .filter_map(|key| why_unseen(desired, observed, key))
        .collect();
    if !unseen.is_empty() {
        let why = "all members must be stopped before one gets other data, or two clusters could serve. A host that is lost \
             for good is named in restore.gone_nodes";
        return blocked(
            unseen
                .into_iter()
                .map(|unseen| format!("{unseen}; {why}"))
                .collect(),
        );
    }
    let restore = Step::RestoreMembers {
        nodes: all.iter().filter(|key| !done(key)).cloned().collect(),
        from: restore.from.clone(),
        stops: true,
    };
    let start = [
        Step::StartMembers { nodes: all.clone() },
        Step::AwaitHealthy { nodes: all },
    ];
    Some(Plan {
        steps: quiet.into_iter().chain([restore]).chain(start).collect(),
        blocked: Vec::new(),
    })
}

/// Why the version of this cluster cannot do the in-place restore that is pending, whatever the backup is.
pub(super) fn too_old(desired: &Desired) -> Option<Refusal> {
    (desired.gets_backup() && desired.version < FIRST_WITH_BUMP).then(|| Refusal {
        why: format!(
            "etcdutl {} does not have --bump-revision, which a restore needs (added in {FIRST_WITH_BUMP})",
            desired.version
        ),
        hint: format!("set version = \"{}\".", version::default_version()),
    })
}

/// Why a backup cannot become the data of this cluster.
pub fn unfit(desired: &Desired, backup: &backup::Manifest) -> Option<Refusal> {
    let refuse = |why: String, hint: String| Some(Refusal { why, hint });
    if let Some(refusal) = too_new(desired, &backup.etcd_version) {
        return Some(refusal);
    }
    let request = "max-request-bytes";
    let has = match desired.options.number(request) {
        0 => REQUEST,
        chosen => chosen,
    };
    let had = backup.limits.get(request);
    if let Some(had) = had.filter(|had| **had > has) {
        return refuse(
            format!(
                "the cluster of the backup took requests of {had} bytes, and this one takes {has}"
            ),
            format!("set extra_options = {{ {request} = \"{had}\" }}."),
        );
    }
    too_large(desired, backup.size)
}

/// The same of the version that wrote it alone.
pub fn too_new(desired: &Desired, written_by: &str) -> Option<Refusal> {
    let (taken, runs) = (version::plain(written_by)?, &desired.version);
    ((taken.major, taken.minor) > (runs.major, runs.minor)).then(|| Refusal {
        why: format!("the backup is of etcd {taken}, and etcd {runs} does not read it"),
        hint: format!(
            "set version to one of {}.{}, or a later one.",
            taken.major, taken.minor
        ),
    })
}

/// The same of its size in bytes alone.
pub fn too_large(desired: &Desired, size: u64) -> Option<Refusal> {
    let quota = desired.quota_bytes();
    (quota != 0 && size >= quota).then(|| Refusal {
        why: format!("the backup has {size} bytes, and quota_backend_bytes is {quota}: every write would be refused"),
        hint: format!("set quota_backend_bytes to more than {size}."),
    })
}

/// What a cluster had in the names that let certificates in, if it had the name of this one.
pub fn scope(desired: &Desired, backup: &backup::Manifest) -> Option<String> {
    let scope = backup.client_name.split('.').next()?;
    (backup.cluster == desired.name.as_str() && is_scope(scope)).then(|| scope.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{desired, etcd_mut, host_mut, key, lose, observed, unlist},
            manifest::Manifest,
            plan::plan,
            restored::{Restore, Restored},
        },
        facts::OwnerFact,
        on_hosts::OnHosts as _,
    };

    fn wanted(trigger: Option<&str>) -> Desired {
        let restore = Restore {
            from: "latest".to_owned(),
            trigger: trigger.map(str::to_owned),
            ..Restore::default()
        };
        Desired {
            restore: Some(restore),
            ..desired(3)
        }
    }

    fn mark(seen: &mut Observed, node: &str, trigger: &str, is_done: bool) {
        let manifest = seen.manifest(&key(node)).expect("a manifest");
        let restored = Restored {
            trigger: Some(trigger.to_owned()),
            backup: "a".to_owned(),
            revision_bump: BUMP,
            is_done,
        };
        let manifest = Manifest {
            restored: Some(restored),
            ..manifest
        };
        let id = manifest.id.clone();
        host_mut(seen, node).owner = Some(OwnerFact {
            id,
            manifest: manifest.to_json(),
        });
    }

    fn unmark(seen: &mut Observed, node: &str) {
        let manifest = seen.manifest(&key(node)).expect("a manifest");
        let manifest = Manifest {
            restored: None,
            ..manifest
        };
        host_mut(seen, node).owner.as_mut().expect("it").manifest = manifest.to_json();
    }

    fn steps(desired: &Desired, seen: &Observed) -> Vec<String> {
        plan(desired, seen)
            .steps
            .iter()
            .map(ToString::to_string)
            .collect()
    }

    #[test]
    fn a_cluster_that_exists_keeps_its_data_until_somebody_asks() {
        let seen = observed(&desired(3));
        assert_eq!(steps(&wanted(None), &seen), [""; 0]);
        let asked = steps(&wanted(Some("now")), &seen);
        assert_eq!(
            asked,
            [
                "stop all members and give 1, 2, 3 the data of backup latest: what was written since is lost, and no \
                 client is served meanwhile",
                "start 1, 2, 3",
                "wait until 1, 2, 3 are healthy"
            ]
        );
    }

    #[test]
    fn the_title_of_a_failed_restore_does_not_claim_data_loss() {
        let steps = plan(&wanted(Some("now")), &observed(&desired(3))).steps;
        assert_eq!(
            format!("{:#}", steps[0]),
            "restore backup latest on 1, 2, 3"
        );
    }

    #[test]
    fn no_member_is_stopped_for_a_restore_while_a_port_is_taken() {
        let desired = wanted(Some("now"));
        let mut seen = observed(&desired);
        assert!(!plan(&desired, &seen).steps.is_empty());
        host_mut(&mut seen, "2").port_conflicts = vec![crate::facts::PortConflict {
            service: "etcd.service".to_owned(),
            held_address: Some("10.0.1.12:2379".to_owned()),
        }];
        let blocked = plan(&desired, &seen);
        assert_eq!((blocked.steps.len(), blocked.blocked.len()), (0, 1));
    }

    #[test]
    fn a_restore_that_was_cut_off_goes_on_with_the_same_backup() {
        let wanted = wanted(Some("now"));
        let mut seen = observed(&desired(3));
        for (node, is_done) in [("1", true), ("2", false), ("3", false)] {
            mark(&mut seen, node, "now", is_done);
        }
        assert!(steps(&wanted, &seen)[0].contains("give 2, 3 the data"));
        // It was cut off while it wrote the marks.
        let mut torn = seen.clone();
        unmark(&mut torn, "3");
        assert!(steps(&wanted, &torn)[0].contains("give 2, 3 the data"));
        assert_eq!(begun_with(&wanted, &seen).as_deref(), Some("a"));
        for node in ["2", "3"] {
            mark(&mut seen, node, "now", true);
        }
        assert_eq!(steps(&wanted, &seen), [""; 0]);
        // A member that joined later knows nothing of it.
        unmark(&mut seen, "3");
        assert_eq!(steps(&wanted, &seen), [""; 0]);
        mark(&mut seen, "3", "before", true);
        assert_eq!(steps(&wanted, &seen), [""; 0]);
    }

    #[test]
    fn a_restore_that_stands_in_the_state_is_over_whoever_came_since() {
        let mut wanted = wanted(Some("now"));
        let restore = wanted.restore.as_mut().expect("it");
        restore.from = "member:3".to_owned();
        let seen = observed(&wanted);
        assert!(!plan(&wanted, &seen).blocked.is_empty());
        let wanted = wanted.clone().succeeding(&wanted);
        assert_eq!(plan(&wanted, &seen), Plan::default());
    }

    #[test]
    fn a_restore_that_was_begun_cannot_be_forgotten() {
        let mut seen = observed(&desired(3));
        mark(&mut seen, "1", "now", false);
        let of_state = wanted(Some("before"));
        for other in [
            desired(3),
            wanted(None),
            of_state.clone().succeeding(&of_state),
        ] {
            let plan = plan(&other, &seen);
            assert_eq!(plan.steps, []);
            assert!(
                plan.blocked[0].contains("trigger = \"now\""),
                "{:?}",
                plan.blocked
            );
        }
    }

    #[test]
    fn a_host_that_was_installed_anew_is_prepared_first() {
        let mut seen = observed(&desired(3));
        host_mut(&mut seen, "2").files.clear();
        let steps = steps(&wanted(Some("now")), &seen);
        assert_eq!(steps[0], "prepare the host of 2");
        assert!(
            steps
                .iter()
                .any(|step| step.starts_with("stop all members")),
            "{steps:?}"
        );
    }

    #[test]
    fn nothing_is_restored_while_a_member_may_run_unseen() {
        let mut seen = observed(&desired(3));
        lose(&mut seen, "2");
        let plan = plan(&wanted(Some("now")), &seen);
        assert_eq!(plan.steps, []);
        assert!(
            plan.blocked[0].contains("all members must be stopped"),
            "{:?}",
            plan.blocked
        );
    }

    #[test]
    fn who_leaves_is_out_before_a_backup_is_put_back() {
        let before = desired(3);
        let mut wanted = wanted(Some("now"));
        wanted.nodes.remove(&key("3"));
        wanted.former = super::super::leave::former(&before, &wanted);
        let mut seen = observed(&before);
        seen.hosts.remove(&key("3"));
        let leaving = steps(&wanted, &seen);
        assert!(leaving[0].starts_with("remove 3 (10.0.1.13) from the cluster"));
        assert!(
            !leaving.iter().any(|step| step.contains("data of")),
            "{leaving:?}"
        );
        lose(&mut seen, "2");
        let plan = plan(&wanted, &seen);
        assert_eq!(plan.steps, []);
        assert!(plan.blocked[0].contains("3 (10.0.1.13) cannot leave"));
        assert!(plan.blocked[0].contains("Give nodes as they were"));
        seen = observed(&before);
        seen.hosts.remove(&key("3"));
        unlist(&mut seen, "3");
        let steps = steps(&wanted, &seen);
        assert!(
            steps.iter().any(|step| step.contains("give 1, 2 the data")),
            "{steps:?}"
        );
    }

    #[test]
    fn a_host_that_is_lost_for_good_is_not_waited_for() {
        let mut wanted = wanted(Some("now"));
        let mut seen = observed(&desired(3));
        lose(&mut seen, "2");
        wanted.restore.as_mut().expect("it").gone = vec!["1".to_owned(), "2".to_owned()];
        let steps = steps(&wanted, &seen);
        assert!(
            steps[0].contains("give 1, 3 the data"),
            "1 answers: {steps:?}"
        );
        lose(&mut seen, "1");
        let plan = plan(&wanted, &seen);
        assert_eq!(plan.steps, []);
        assert!(plan.blocked[0].contains("no quorum"), "{:?}", plan.blocked);
    }

    #[test]
    fn a_member_that_missed_the_restore_joins_anew() {
        let wanted = wanted(Some("now"));
        let mut seen = observed(&desired(3));
        for node in ["1", "2"] {
            mark(&mut seen, node, "now", true);
        }
        let former = etcd_mut(&mut seen, "3");
        (former.cluster_id, former.linearizable) = (8, false);
        let steps = steps(&wanted, &seen);
        assert!(steps[0].starts_with("remove member"), "{steps:?}");
        assert!(steps.contains(&"move the data directory of 3 aside".to_owned()));
        assert!(steps.contains(&"add 3 as a learner".to_owned()));
    }

    #[test]
    fn a_restore_is_refused_at_plan_if_etcdutl_lacks_its_flags() {
        use crate::{check::Stage, on_hosts::View};
        let is_refused = |patch, from: &str, trigger| {
            let mut wanted = wanted(trigger);
            wanted.version = Version::new(3, 5, patch);
            from.clone_into(&mut wanted.restore.as_mut().expect("it").from);
            let before = Desired {
                restore: None,
                ..wanted.clone()
            };
            let view = View {
                before: Some(before.clone()),
                ..View::of(wanted.succeeding(&before), observed(&before))
            };
            let mut problems = Desired::check(Stage::PlanChange, &view).0.into_iter();
            problems.any(|problem| problem.is_error && problem.detail.contains("--bump-revision"))
        };
        assert!(is_refused(9, "./snapshot.db", Some("now")));
        assert!(!is_refused(10, "./snapshot.db", Some("now")));
        assert!(!is_refused(9, "member:1", Some("now")));
        assert!(!is_refused(9, "./snapshot.db", None));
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
            keys: None,
            size: 1000,
            sha256: String::new(),
            snapshot_sha256: String::new(),
            object_sha256: String::new(),
            object_size: 1000,
            sealed: backup::Sealed::Recipients(Vec::new()),
            limits: [].into(),
        };
        let desired = desired(3);
        assert_eq!(unfit(&desired, &backup), None);
        assert_eq!(
            scope(&desired, &backup).as_deref(),
            Some("0123456789abcdef")
        );
        let newer = backup::Manifest {
            etcd_version: "3.6.16".to_owned(),
            ..backup.clone()
        };
        assert!(unfit(&desired, &newer).is_some_and(|refusal| refusal.why.contains("3.6.16")));
        let large = backup::Manifest {
            size: 1 << 40,
            ..backup
        };
        assert!(
            unfit(&desired, &large)
                .is_some_and(|refusal| refusal.hint.contains("quota_backend_bytes"))
        );
    }

    #[test]
    fn a_new_restore_takes_the_place_of_one_that_cannot_be_finished() {
        let mut seen = observed(&desired(3));
        for (node, is_done) in [("1", true), ("2", false), ("3", false)] {
            mark(&mut seen, node, "now", is_done);
        }
        let later = wanted(Some("later"));
        assert_eq!(begun_with(&later, &seen), None);
        assert!(steps(&later, &seen)[0].contains("give 1, 2, 3 the data"));
        // It was done without 3, which comes back with the mark of the first: nothing is restored again, or blocked.
        for node in ["1", "2"] {
            mark(&mut seen, node, "later", true);
        }
        assert_eq!(
            plan(&later.clone().succeeding(&later), &seen),
            Plan::default()
        );
    }

    #[test]
    fn a_second_restore_never_lowers_the_revision() {
        let (second, mut seen) = (wanted(Some("second")), observed(&desired(3)));
        mark(&mut seen, "1", "first", true);
        assert_eq!(
            revision_bump(&second, &seen, None),
            2 * BUMP,
            "no member tells its revision"
        );
        etcd_mut(&mut seen, "2").revision = BUMP + 70;
        assert_eq!(revision_bump(&second, &seen, None), 2 * BUMP + 70);
        mark(&mut seen, "3", "second", false);
        assert_eq!(
            revision_bump(&second, &seen, None),
            BUMP,
            "all members get what the first one got"
        );
    }
}
