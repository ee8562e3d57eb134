//! Problems of the members' data.

use formats::etcd::{alarm::Alarm, divergence::Verdict};

use crate::{
    etcd_cluster::state::{
        cluster::ClusterState,
        corruption,
        quota::{is_nearly_full, mebibytes},
        status::{alarm_source, raised},
    },
    name::NodeKey,
    options::attribute_of,
    problem::{Problem, ProblemKind},
};

/// etcd keeps an alarm until it is disarmed, even after its cause is fixed.
pub(super) fn alarms(state: &ClusterState<'_>) -> Vec<Problem> {
    let problem = |(id, alarm): (u64, Alarm)| {
        let (kind, detail) = match alarm {
            Alarm::NoSpace => (
                ProblemKind::NoSpaceAlarm,
                "The database has reached its quota, and the cluster rejects all writes except \
                 deletions.",
            ),
            Alarm::Corrupt => (
                ProblemKind::CorruptAlarm,
                "The members' data is inconsistent, and the cluster rejects writes.",
            ),
            Alarm::Other(_) => (ProblemKind::OtherAlarm, "This provider does not know that alarm."),
        };
        let source = alarm_source(state, id);
        Problem::new(kind, format!("{source} raised the alarm {alarm}")).detail(detail)
    };
    raised(state).into_iter().map(problem).collect()
}

/// A divergence that no apply can repair yet. Any other is drift.
pub(super) fn divergence(state: &ClusterState<'_>, key: &NodeKey) -> Option<Problem> {
    let is_drift = corruption::verdict(state).is_some_and(|verdict| verdict.drift(key).is_some());
    if is_drift || state.member(key)?.has_alarm(&Alarm::Corrupt) {
        return None;
    }
    let (others, hint) = match corruption::divergence(state, key)? {
        Verdict::Consistent => return None,
        Verdict::Behind => (
            "another member",
            "No majority shows which data is right. Delete none of it, and check again when all \
             members respond.",
        ),
        Verdict::Outvoted => (
            "the majority",
            "An apply rebuilds it once this provider runs all members of the cluster.",
        ),
    };
    let label = state.desired.label(key);
    let text = format!("the data of {label} has diverged from that of {others}");
    let all = corruption::positions(state, key);
    let revisions: Vec<String> = all.iter().map(|one| one.revision.to_string()).collect();
    Some(Problem::new(ProblemKind::Divergence, text).hint(hint).detail(format!(
        "The members have the revisions {}, which their raft indexes do not explain. Clients of \
         this member read other data, and backups are taken from another one.",
        revisions.join(", ")
    )))
}

pub(super) fn full_database(state: &ClusterState<'_>, key: &NodeKey) -> Option<Problem> {
    let desired = state.desired;
    let bytes = state.response(key)?.database_size_bytes;
    is_nearly_full(desired, bytes).then(|| {
        let used = mebibytes(bytes);
        let quota = mebibytes(desired.quota_bytes());
        let host = &desired.nodes[key].host;
        let text = format!("the database on {host} uses {used} of its {quota} quota");
        let problem = Problem::new(ProblemKind::DatabaseNearlyFull, text);
        problem.at(attribute_of("quota-backend-bytes")).detail(
            "When the database reaches the quota, etcd rejects writes and raises a NOSPACE alarm.",
        )
    })
}
