//! Problems of the members' data.

use formats::etcd::{
    alarm::Alarm,
    divergence::{Position, Verdict},
};

use crate::{
    etcd_cluster::state::{
        cluster::ClusterState,
        inputs::manifest::discard_command,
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

/// An apply discards a member's data only after etcd's own alarm, so this is not drift.
pub(super) fn divergence(state: &ClusterState<'_>, key: &NodeKey) -> Option<Problem> {
    let member = state.member(key).filter(|etcd| !etcd.has_alarm(&Alarm::Corrupt))?;
    let peers = state.statuses().filter(|etcd| etcd.cluster_id == member.cluster_id);
    let all: Vec<Position> = peers.filter_map(|etcd| etcd.position).collect();
    let voters = member.members.iter().filter(|entry| !entry.is_learner).count();
    let desired = state.desired;
    let own = member.position?;
    let (others, hint) = match own.verdict(&all, voters) {
        Verdict::Consistent => return None,
        Verdict::Behind => (
            "another member",
            "No majority shows which data is right. Delete none of it, and check again when all \
             members respond."
                .to_owned(),
        ),
        Verdict::Outvoted => (
            "the majority",
            format!(
                "Run this as root on {}, then apply. The member rejoins with the data of the \
                 others:\n  {}",
                desired.nodes[key].host,
                discard_command(&desired.name, key, &state.located(key).disks, state.host(key))
            ),
        ),
    };
    let text = format!("the data of {} has diverged from that of {others}", desired.label(key));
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
