//! The diagnosis of a cluster (see [`crate::lifecycle::diagnosis`]).

mod availability;
mod data;
mod hosts;

pub use self::data::warn_if_still_full;
use crate::{
    etcd_cluster::{
        findings::drift::drift_entries,
        preflight::{
            access::password_only,
            hosts::{drained, loopback},
        },
        state::{
            cluster::ClusterState,
            network, permission, revocation,
            status::{status, unavailable, why_not_healthy},
            upgrade,
        },
        takeover,
    },
    lifecycle::diagnosis::Diagnosis,
    name::NodeKey,
    pki::renewal::outdated_timer,
    problem::{Action, Problem, ProblemKind},
};

pub(super) fn diagnose(state: &ClusterState<'_>) -> Diagnosis {
    let mut problems = other_than_drift(state);
    problems.extend(drift_and_unhealthy_members(state));
    let unreachable = state.nodes().filter(|key| state.host(key).is_none());
    let impacts = unreachable.map(|key| (key.clone(), availability::impact(state))).collect();
    Diagnosis { impacts, ..Diagnosis::new(problems, status(state)) }
}

fn other_than_drift(state: &ClusterState<'_>) -> Vec<Problem> {
    let mut found = password_only::problems(state);
    found.extend(availability::of_cluster(state));
    found.extend(data::alarms(state));
    found.extend(permission::problem(state));
    found.extend(loopback::problems(state));
    found.extend(network::names::problem(state));
    found.extend(network::failures::broken_links(state));
    found.extend(hosts::unreachable_ca(state));
    found.extend(availability::unmanaged_members(state));
    found.extend(availability::unhealthy_old_members(state));
    found.extend(drained::problems(state));
    found.extend(revocation_problems(state));
    found.extend(upgrade::problems(state));
    found.extend(outdated_timer(&state.desired.issuer, state.desired.has_timers));
    for key in state.nodes() {
        found.extend(availability::hung_member(state, key));
        found.extend(data::divergence(state, key));
        found.extend(data::full_database(state, key));
        found.extend(hosts::of_node(state, key));
    }
    found.extend(takeover::expiring_certificates(state));
    found
}

fn revocation_problems(state: &ClusterState<'_>) -> Vec<Problem> {
    let mut found = Vec::new();
    if revocation::is_deferred(state)
        && let Some(why) = revocation::deferral(state)
    {
        let sentence = format!(
            "the members accept revoked certificates until their next restart, which waits because \
             {why}"
        );
        found.push(Problem::new(ProblemKind::RevocationDeferred, sentence));
    }
    if revocation::is_list_full(state) {
        let sentence = "the revocation list is full, so a former member keeps its access";
        found.push(Problem::new(ProblemKind::RevocationListFull, sentence));
    }
    found
}

/// The drift, and unhealthy members that no drift explains.
fn drift_and_unhealthy_members(state: &ClusterState<'_>) -> Vec<Problem> {
    let drift = drift_entries(state);
    let mut problems = Vec::new();
    for key in state.nodes() {
        let has_drift = drift.iter().any(|entry| entry.node.as_ref() == Some(key));
        if state.is_healthy(key) || has_drift {
            continue;
        }
        let is_port_taken = state.port_holder(key).is_some();
        let kind =
            if is_port_taken { ProblemKind::PortTaken } else { ProblemKind::MemberUnhealthy };
        let problem = Problem::repairable(kind, why_not_healthy(state, key));
        problems.push(with_remedy(state, Some(key), problem));
    }
    for entry in drift {
        let problem = Problem::drift(entry.kind, entry.sentence);
        problems.push(with_remedy(state, entry.node.as_ref(), problem));
    }
    problems
}

/// Withdraws the advice to apply where an apply cannot repair the problem yet.
fn with_remedy(state: &ClusterState<'_>, node: Option<&NodeKey>, problem: Problem) -> Problem {
    match node {
        _ if problem.kind == ProblemKind::SplitBrain => problem.without_remedy(),
        // An apply would fail on the drain's lock.
        Some(key) if state.is_drained(key) => problem.without_remedy(),
        Some(key) if state.host(key).is_none() => {
            let problem = problem.action(Action::CheckSsh(state.desired.nodes[key].host.clone()));
            if unavailable(state).is_some() {
                return problem;
            }
            problem
                .hint(format!("If the host is lost, change the host of node \"{key}\", and apply."))
        }
        _ => problem,
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
