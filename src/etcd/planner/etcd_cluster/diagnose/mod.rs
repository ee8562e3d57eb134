//! The problems of a cluster (see [`crate::problem`]).

mod availability;
mod data;
mod hosts;

use crate::{
    etcd_cluster::{
        findings::drift::drift_entries,
        preflight::{
            access::password_only,
            hosts::{drained, loopback},
        },
        state::{cluster::ClusterState, network::resolution, permission, status::why_not_healthy},
        takeover,
    },
    name::NodeKey,
    problem::{Action, Problem, ProblemKind},
};

pub(super) use availability::impact;

/// The problems other than drift.
pub(super) fn find(state: &ClusterState<'_>) -> Vec<Problem> {
    let mut found = password_only::problems(state);
    found.extend(availability::of_cluster(state));
    found.extend(data::alarms(state));
    found.extend(permission::problem(state));
    found.extend(loopback::problems(state));
    found.extend(resolution::problem(state));
    found.extend(hosts::unreachable_ca(state));
    found.extend(availability::unmanaged_members(state));
    found.extend(drained::problems(state));
    for key in state.nodes() {
        found.extend(availability::hung_member(state, key));
        found.extend(data::divergence(state, key));
        found.extend(data::full_database(state, key));
        found.extend(hosts::of_node(state, key));
    }
    found.extend(takeover::expiring_certificates(state));
    found
}

/// The drift, and unhealthy members that no drift explains.
pub(super) fn rated_drift(state: &ClusterState<'_>) -> Vec<Problem> {
    let rated = |kind, key: Option<&NodeKey>, sentence: &str| {
        let problem = Problem::repairable(kind, sentence);
        match key {
            _ if kind == ProblemKind::SplitBrain => problem.without_remedy(),
            // An apply would fail on the drain's lock.
            Some(key) if state.is_drained(key) => problem.without_remedy(),
            Some(key) if state.host(key).is_none() => {
                problem.action(Action::CheckSsh(state.desired.nodes[key].host.clone()))
            }
            _ => problem,
        }
    };
    let drift = drift_entries(state);
    let unexplained = state.nodes().filter(|key| {
        !state.is_healthy(key) && drift.iter().all(|entry| entry.node.as_ref() != Some(key))
    });
    let members = unexplained.map(|key| {
        let kind =
            state.port_holder(key).map_or(ProblemKind::MemberUnhealthy, |_| ProblemKind::PortTaken);
        rated(kind, Some(key), &why_not_healthy(state, key))
    });
    let entries = drift.iter().map(|entry| rated(entry.kind, entry.node.as_ref(), &entry.sentence));
    members.chain(entries).collect()
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
