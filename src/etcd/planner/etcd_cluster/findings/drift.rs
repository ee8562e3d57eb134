//! Drift: the differences between the configuration and the observed hosts.

use formats::pki::role::Role;

use crate::{
    etcd_cluster::{
        findings::{Findings, Remedy},
        state::{
            cluster::ClusterState, hosts::machines, network::port_conflict,
            split_brain::split_brain,
        },
        takeover,
    },
    name::NodeKey,
    observation::observed::Observed,
    pki::renewal::renewal_failure_drift,
    problem::ProblemKind,
};

/// One difference. Code decides by `node` and `kind`, never by the sentence.
pub(crate) struct Drift {
    /// `None` if it concerns the cluster as a whole.
    pub(crate) node: Option<NodeKey>,
    pub(crate) kind: ProblemKind,
    pub(crate) sentence: String,
}

/// The `drift` attribute: sorted, and free of values that change by themselves.
pub(crate) fn drift(state: &ClusterState<'_>) -> Vec<String> {
    let entries = drift_entries(state).into_iter();
    let mut sentences: Vec<String> = entries.map(|entry| entry.sentence).collect();
    sentences.sort();
    sentences.dedup();
    sentences
}

/// Empty until the cluster is bootstrapped.
pub(crate) fn drift_entries(state: &ClusterState<'_>) -> Vec<Drift> {
    let desired = state.desired;
    if !state.is_bootstrapped() {
        return Vec::new();
    }
    let of_cluster = |kind, sentence| Drift { node: None, kind, sentence };
    // On the wrong machine everything would appear to be missing.
    let machines = machines::wrong_machine(state, &Observed::default()).into_iter();
    let mut entries: Vec<Drift> =
        machines.map(|blocker| of_cluster(ProblemKind::Drift, blocker.to_string())).collect();
    // In a split brain, the member list of one side says nothing about the other.
    entries.extend(
        split_brain(state).map(|split| of_cluster(ProblemKind::SplitBrain, split.to_string())),
    );
    if !entries.is_empty() {
        return entries;
    }
    let mut add = |key: &NodeKey, kind, sentence: String| {
        entries.push(Drift {
            node: Some(key.clone()),
            kind,
            sentence: format!("{}: {sentence}", desired.label(key)),
        });
    };
    for (key, found) in Findings::all(state).by_node() {
        let Some(host) = state.host(key) else {
            continue;
        };
        let certificate = |role: Role| {
            let stem = desired.certificate_stem(key, role.as_str());
            host.certificates.get(&format!("{stem}.crt"))
        };
        let is_invalid =
            |role| certificate(role).is_some_and(|fact| fact.is_outside_validity(host.now_ms));
        for conflict in state.port_conflicts(key) {
            let kind = if conflict.held_address.is_some() {
                ProblemKind::PortTaken
            } else {
                ProblemKind::Drift
            };
            add(key, kind, port_conflict::describe(desired, key, conflict));
        }
        for finding in found {
            let Some(sentence) = finding.drift.clone() else {
                continue;
            };
            let kind = match finding.remedy {
                Remedy::Issue(role) if is_invalid(role) => ProblemKind::InvalidCertificate,
                Remedy::Rebuild => ProblemKind::Outvoted,
                _ => ProblemKind::Drift,
            };
            add(key, kind, sentence);
        }
        let renewals = Role::ALL.into_iter().filter_map(|role| {
            renewal_failure_drift(
                &format!("the {role} certificate"),
                certificate(role)?,
                host.now_ms,
            )
        });
        for sentence in renewals.chain(takeover::stale_copies(state, key)) {
            add(key, ProblemKind::Drift, sentence);
        }
    }
    entries
}
