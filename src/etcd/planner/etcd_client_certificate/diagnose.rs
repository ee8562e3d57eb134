//! The diagnosis of a client certificate (see [`crate::lifecycle::diagnosis`]).

use super::{
    desired::Desired,
    findings::{findings, is_valid},
    withdrawal::withdrawn,
};
use crate::{
    lifecycle::{
        diagnosis::{Diagnosis, READY},
        finding,
        on_hosts::OnHostsExt as _,
    },
    name::NodeKey,
    observation::{facts::HostFacts, observed::Observed},
    pki::renewal::{outdated_timer, renewal_failure_drift},
    problem::{Action, Problem, ProblemKind},
};

pub(super) fn diagnose(desired: &Desired, observed: &Observed) -> Diagnosis {
    let mut problems = Vec::new();
    let mut invalid = Vec::new();
    let mut unobserved = Vec::new();
    for (key, node) in &desired.nodes {
        let label = desired.label(key);
        let Some(host) = observed.host(key) else {
            let problem = Problem::new(ProblemKind::ClientUnchecked, not_checked_on(&label));
            problems.push(problem.action(Action::CheckSsh(node.host.clone())));
            unobserved.push(label);
            continue;
        };
        let kind = match host.certificates.get(&desired.certificate_file) {
            Some(fact) if fact.is_outside_validity(host.now_ms) => ProblemKind::InvalidCertificate,
            _ => ProblemKind::Drift,
        };
        let drift = drift(desired, key, host);
        if !is_valid(desired, host) {
            if drift.is_empty() {
                problems.push(Problem::repairable(kind, not_found_on(&label)));
            }
            invalid.push(label);
        }
        problems.extend(drift.into_iter().map(|sentence| Problem::drift(kind, sentence)));
    }
    if !withdrawn(desired, observed).is_empty() {
        let sentence = "a certificate that no node has any more is not revoked".to_owned();
        problems.push(Problem::drift(ProblemKind::Drift, sentence));
    }
    problems.extend(outdated_timer(&desired.issuer, desired.has_timers));
    Diagnosis::new(problems, status(&invalid, &unobserved))
}

fn drift(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Vec<String> {
    let found = finding::drift(desired, key, findings(desired, key, host));
    let mut sentences: Vec<String> = found.map(|(_, sentence)| sentence).collect();
    let path = &desired.certificate_file;
    if let Some(certificate) = host.certificates.get(path)
        && let Some(why) = renewal_failure_drift(path, certificate, host.now_ms)
    {
        sentences.push(format!("{}: {why}", desired.label(key)));
    }
    sentences
}

/// The `status` attribute. Both arguments are lists of node labels.
fn status(invalid: &[String], unobserved: &[String]) -> String {
    let mut parts = Vec::new();
    if !invalid.is_empty() {
        parts.push(not_found_on(&invalid.join(", ")));
    }
    if !unobserved.is_empty() {
        parts.push(not_checked_on(&unobserved.join(", ")));
    }
    if parts.is_empty() { READY.to_owned() } else { parts.join("; ") }
}

fn not_found_on(nodes: &str) -> String {
    format!("no valid certificate was found on {nodes}")
}

fn not_checked_on(nodes: &str) -> String {
    format!("the certificate could not be checked on {nodes}")
}
