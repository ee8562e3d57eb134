//! Problems of the members' data.

use formats::etcd::{alarm::Alarm, divergence::Verdict};
use model::Diagnostics;

use crate::{
    etcd_cluster::{
        change::Desired,
        findings::space::space_remedy,
        render::compaction,
        state::{
            cluster::ClusterState,
            corruption,
            quota::{is_nearly_full, mebibytes},
            status::{alarm_source, raised},
        },
    },
    lifecycle::on_hosts::OnHostsExt as _,
    name::NodeKey,
    observation::observed::Observed,
    options::attribute_of,
    pki::renewal::TIMER_HELPER,
    problem::{Action, Problem, ProblemKind},
};

/// etcd keeps an alarm until it is disarmed, even after its cause is fixed.
pub(super) fn alarms(state: &ClusterState<'_>) -> Vec<Problem> {
    let problem = |(id, alarm): (u64, Alarm)| {
        let (kind, detail, is_repaired) = match alarm {
            Alarm::NoSpace => (
                ProblemKind::NoSpaceAlarm,
                format!(
                    "The database has reached its quota, and the cluster rejects all writes except \
                     deletions. {}",
                    usage_hint(state)
                ),
                state.nodes().any(|key| space_remedy(state, key).is_some()),
            ),
            Alarm::Corrupt => (
                ProblemKind::CorruptAlarm,
                "The members' data is inconsistent, and the cluster rejects writes.".to_owned(),
                corruption::verdict(state)
                    .is_some_and(|verdict| state.nodes().any(|key| verdict.drift(key).is_some())),
            ),
            Alarm::Other(_) => (
                ProblemKind::OtherAlarm,
                "This provider does not know that alarm.".to_owned(),
                false,
            ),
        };
        let source = alarm_source(state, id);
        let problem = Problem::new(kind, format!("{source} raised the alarm {alarm}"));
        problem.detail(detail).repaired_if(is_repaired)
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
    let etcd = state.response(key)?;
    if !is_nearly_full(desired, etcd.database_size_bytes) {
        return None;
    }
    let (size, quota) = (mebibytes(etcd.database_size_bytes), mebibytes(desired.quota_bytes()));
    let host = &desired.nodes[key].host;
    let mut text = format!("the database on {host} uses {size} of its {quota} quota");
    let command = if is_nearly_full(desired, etcd.database_used_bytes) {
        let is_compacted = etcd.has_alarm(&Alarm::NoSpace) && !etcd.has_history;
        let cause =
            if is_compacted { "live keys fill it" } else { "if it stays full after a compaction" };
        let larger = desired.quota_bytes().saturating_mul(2);
        text = format!("{text}; {cause}: delete keys, or set quota_backend_bytes = {larger}");
        let [_, service] = compaction::units(&desired.name);
        let can_compact = !is_compacted && compaction::timer(desired).is_some();
        can_compact.then(|| format!("systemctl start {service}"))
    } else {
        Some(format!("{TIMER_HELPER} defragment --force {}", desired.configuration_path(key)))
    };
    let mut problem = Problem::new(ProblemKind::DatabaseNearlyFull, text);
    problem.action = command.map(|command| Action::OnHost { host: host.clone(), command });
    let detail = format!(
        "When the database reaches the quota, etcd rejects writes and raises a NOSPACE alarm. {}",
        usage_hint(state)
    );
    let problem = problem.at(attribute_of("quota-backend-bytes")).detail(detail);
    Some(problem.repaired_if(space_remedy(state, key).is_some()))
}

fn usage_hint(state: &ClusterState<'_>) -> String {
    format!("`terraform-provider-etcd usage {}` shows what fills it.", state.desired.name)
}

/// The warnings of an apply after which the cluster still rejects writes, because the compaction
/// has not made enough room.
pub fn warn_if_still_full(desired: &Desired, observed: &Observed) -> Diagnostics {
    let state = &ClusterState::new(desired, observed);
    let mut problems = alarms(state);
    problems.retain(|problem| problem.kind == ProblemKind::NoSpaceAlarm);
    if !problems.is_empty() {
        problems.extend(state.nodes().filter_map(|key| full_database(state, key)));
    }
    desired.warnings(problems.into_iter().map(|problem| problem.repaired_if(false)))
}
