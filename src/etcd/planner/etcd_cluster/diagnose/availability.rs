//! Problems of the quorum and the member list.

use formats::etcd::quorum::Quorum;
use planning::text::{further_failures, sentence};

use crate::{
    etcd_cluster::{
        blocker::Blocker,
        names,
        state::{
            cluster::ClusterState,
            inputs::membership::label,
            interrupted_join::as_interrupted_join,
            lineage::{import_hint, recovery_on_other_hosts},
            network::failures::Failures,
            old_cluster,
            status::{Unavailable, unavailable, why_not_healthy},
        },
    },
    lifecycle::{
        dead_host::Impact,
        leave::{self, AsOf},
    },
    name::NodeKey,
    observation::facts::{MemberFact, UnitFact},
    problem::{Action, Problem, ProblemKind},
};

/// With no healthy member, the cluster has either lost quorum or cannot be observed.
pub(super) fn of_cluster(state: &ClusterState<'_>) -> Option<Problem> {
    let total = state.desired.nodes.len();
    Some(match unavailable(state)? {
        Unavailable::Denied => Problem::new(
            ProblemKind::HealthHidden,
            "the members deny access to their health status",
        ),
        // A member that starts without quorum answers no client.
        Unavailable::HostsUnreachable(_) if state.nodes().any(|key| is_starting(state, key)) => {
            lost_quorum(state).action(Action::RecoverQuorum)
        }
        Unavailable::HostsUnreachable(count) => {
            let hosts = if total == 1 { "host" } else { "hosts" };
            let text = format!("{count} of {total} {hosts} could not be reached");
            Problem::new(ProblemKind::HostsUnreachable, text).without_remedy()
        }
        Unavailable::QuorumLost if !state.is_bootstrapped() && !state.is_gone() => {
            Problem::repairable(
                ProblemKind::QuorumLost,
                "there is no quorum, and no host records one",
            )
        }
        Unavailable::QuorumLost if state.unfinished_restore().is_some() => {
            Problem::new(ProblemKind::QuorumLost, "there is no quorum, and a restore is unfinished")
                .summary(format!("Cluster {} has an unfinished restore", state.desired.name))
                .detail(
                    "An apply was interrupted during a restore, and the cluster rejects writes.",
                )
                .action(Action::RecoverQuorum)
        }
        Unavailable::QuorumLost if state.has_lost_all_data() => {
            let text = "quorum is lost, and no member has data: restore a backup in place";
            Problem::new(ProblemKind::DataLost, text)
                .summary(format!("Cluster {} has lost quorum and its data", state.desired.name))
                .detail(sentence(&Blocker::AllDataLost.to_string()))
                .without_remedy()
                .action(Action::RestoreBackup)
        }
        Unavailable::QuorumLost if may_serve_unobserved(state) => Problem::new(
            ProblemKind::HealthHidden,
            "enough members may be running, but none can be queried",
        ),
        Unavailable::QuorumLost => lost_quorum(state).action(Action::RecoverQuorum),
    })
}

fn is_starting(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    state.unit(key).is_some_and(|unit| unit.is_up() && !unit.is_active())
}

pub(super) fn impact(state: &ClusterState<'_>) -> Impact {
    let name = &state.desired.name;
    let voters = state.voters();
    let healthy = voters.healthy();
    let total = voters.total();
    // A member that SSH does not reach may be part of the quorum.
    let tolerance = Failures::of(state).tolerance();
    if healthy == 0 {
        let text = format!("No member of cluster {name} was known to be healthy.");
        if state.desired.has_new_restore() {
            return Impact { text, ..Impact::default() };
        }
        let advice = format!(
            "If most or all of its hosts are lost, run `terraform-provider-etcd doctor {name}`, \
             or follow the guide \"Disaster recovery\"."
        );
        return Impact { text, advice: Some(advice), ..Impact::default() };
    }
    Impact {
        text: format!(
            "Cluster {name} served with {healthy} of {total} members, and tolerated {}.",
            further_failures(tolerance)
        ),
        advice: Some("If the host is lost, replace it in nodes, and apply.".to_owned()),
        ..Impact::default()
    }
}

/// Whether a quorum of members may be running although none can be queried, for example for lack of
/// a client certificate.
fn may_serve_unobserved(state: &ClusterState<'_>) -> bool {
    let may_run =
        |key: &&NodeKey| state.origin(key).is_some() || state.unit(key).is_none_or(UnitFact::is_up);
    !state.is_gone()
        && state.nodes().all(|key| state.member(key).is_none())
        && Quorum::of(state.desired.nodes.len()).is_met_by(state.nodes().filter(may_run).count())
}

fn lost_quorum(state: &ClusterState<'_>) -> Problem {
    let name = &state.desired.name;
    let total = state.desired.nodes.len();
    let reasons = state.nodes().map(|key| why_not_healthy(state, key));
    let reasons = reasons.chain(old_cluster::unhealthy(state)).collect::<Vec<_>>().join("; ");
    let unreachable = state.nodes().filter(|key| state.host(key).is_none()).count();
    if Quorum::of(total).is_met_by(unreachable) {
        return Problem::new(
            ProblemKind::QuorumLost,
            "quorum may be lost: no reachable member is healthy",
        )
        .summary(format!("Cluster {name} may have lost quorum"))
        .detail(format!("No reachable member is healthy: {reasons}."))
        .hint(
            "The unreachable members may still be serving behind a network partition. Confirm \
                 that they are down before you follow \"Quorum is lost\" in the guide \"Disaster \
                 recovery\".",
        );
    }
    let text =
        format!("quorum is lost and the cluster rejects writes: 0 of {total} members healthy");
    Problem::new(ProblemKind::QuorumLost, text)
        .summary(format!("Cluster {name} has lost quorum"))
        .detail(format!("At the time of the refresh, it rejected writes: {reasons}."))
        .repaired_if(starting_restores_quorum(state))
}

/// Whether the quorum lacks only members that are stopped and have their data. An apply starts
/// those.
fn starting_restores_quorum(state: &ClusterState<'_>) -> bool {
    let can_vote = |key: &&NodeKey| state.has_data(key) && !state.is_drained(key);
    let units: Vec<_> = state.nodes().filter(can_vote).filter_map(|key| state.unit(key)).collect();
    let running = units.iter().filter(|unit| unit.is_up()).count();
    let quorum = state.quorum();
    quorum.is_met_by(units.len()) && !quorum.is_met_by(running)
}

/// A member that runs but does not respond. An apply only waits for it, because a restart could
/// hurt one that is merely overloaded. Without a quorum, a starting member does not respond either.
pub(super) fn hung_member(state: &ClusterState<'_>, key: &NodeKey) -> Option<Problem> {
    let is_hung = state.response(key)?.timed_out.is(&true)
        && state.members().is_some()
        && state.origin(key).is_none();
    let host = &state.desired.nodes[key].host;
    let unit = names::unit(&state.desired.name, key);
    is_hung.then(|| {
        Problem::new(
            ProblemKind::MemberUnhealthy,
            format!("requests to the member on {host} time out"),
        )
        .detail(
            "The member is still starting, is hung, or its host is overloaded. It does not \
                 count as healthy, and an apply waits for it.",
        )
        .hint(format!(
            "Check the load and `journalctl -u {unit}` on {host}. If the member is hung, run \
                 `systemctl restart {unit}` there."
        ))
    })
}

/// Old members vote during a migration by joining. If quorum is lost, the problem that reports the
/// loss names them instead.
pub(super) fn unhealthy_old_members(state: &ClusterState<'_>) -> Vec<Problem> {
    if unavailable(state).is_some() {
        return Vec::new();
    }
    let problem = |sentence| {
        Problem::new(ProblemKind::MemberUnhealthy, sentence)
            .hint("It still counts toward quorum, and no apply starts it. Check it on its host.")
    };
    old_cluster::unhealthy(state).into_iter().map(problem).collect()
}

/// Entries of the member list that belong to no node.
pub(super) fn unmanaged_members(state: &ClusterState<'_>) -> Vec<Problem> {
    if let Some(recovery) = recovery_on_other_hosts(state).filter(|found| found.bootstrapped) {
        let hosts = recovery.hosts();
        let text = format!("the state lacks the cluster's recovery on {}", hosts.join(", "));
        let hint = import_hint(&state.desired.name, &hosts);
        return vec![Problem::new(ProblemKind::UnmanagedMember, text).hint(hint)];
    }
    state.unknown_members().into_iter().map(|member| unmanaged_member(state, member)).collect()
}

fn unmanaged_member(state: &ClusterState<'_>, member: &MemberFact) -> Problem {
    let name = label(member);
    if let Some(added) = as_interrupted_join(state, member) {
        // The added member's host is not observed, so the time comes from the other hosts.
        let now = AsOf(state.hosts().map(|host| host.now_ms).max().unwrap_or_default());
        return Problem::new(
            ProblemKind::UnmanagedMember,
            format!("a running or interrupted apply added {name}"),
        )
        .detail(
            "The next apply keeps the member if it is in nodes, and otherwise removes it from \
                 the member list.",
        )
        .hint(format!(
            "If it is removed, clean up {} by running this there:\n  {}",
            added.host,
            leave::command(&names::owner(&state.desired.name), &state.desired.id, now)
        ));
    }
    let effect = if member.is_learner {
        "It is a learner, and etcd allows only one learner at a time"
    } else {
        "It counts toward quorum"
    };
    Problem::new(
        ProblemKind::UnmanagedMember,
        format!("{name} is in the member list but not in nodes"),
    )
    .detail(format!("{effect}. The provider does not remove members that it did not add."))
    .hint(format!(
        "If you do not need it, run this on a member's host:\n  {} member remove {:x}",
        names::etcdctl(&state.desired.name),
        member.id
    ))
}
