//! Reissues certificates on request.

use std::collections::BTreeMap;

use crate::{
    etcd_cluster::{
        change::Desired,
        phases::transitions::stage::{Stage, Task},
        state::{cluster::ClusterState, network::reachability::Port},
    },
    name::NodeKey,
};

/// The check that ends the apply, as the plan announces it.
const VERIFICATION_STEP: &str = "verify that every member presents its new certificates";

/// The configuration that marks the current certificates for replacement, if this change reissues
/// them.
pub(crate) fn renewing(state: &ClusterState<'_>) -> Desired {
    let certificates = state.hosts().flat_map(|host| host.certificates.values());
    let fingerprints = certificates
        .filter(|fact| state.desired.change.is_renewed && !fact.fingerprint.is_empty())
        .map(|fact| fact.fingerprint.clone());
    state.desired.with(|next| next.change.replaced = fingerprints.collect())
}

/// The stages that end a change that has replaced certificates.
pub(crate) fn verification(desired: &Desired) -> Vec<Stage> {
    if desired.change.replaced.is_empty() {
        return Vec::new();
    }
    vec![
        Stage::Note(VERIFICATION_STEP.to_owned()),
        Stage::Perform(Task::VerifyCertificates(Box::new(desired.clone()))),
    ]
}

/// The ports on which the member of a node presents a certificate.
pub fn tls_ports(desired: &Desired, key: &NodeKey) -> [String; 2] {
    Port::ALL.map(|port| port.listener(desired, &desired.nodes[key]))
}

/// The first port at which the member of a node presents a replaced certificate, or none of those
/// in its files. `shown` has the fingerprints by port.
pub fn stale_port(
    state: &ClusterState<'_>,
    key: &NodeKey,
    shown: &BTreeMap<String, String>,
) -> Option<String> {
    let is_current = |fingerprint: &String| {
        let mut files = state.host(key).into_iter().flat_map(|host| host.certificates.values());
        !state.desired.change.replaced.contains(fingerprint)
            && files.any(|file| file.fingerprint == *fingerprint)
    };
    tls_ports(state.desired, key).into_iter().find(|port| !shown.get(port).is_some_and(is_current))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            fixture::{desired, host_mut, observed, planned},
            preflight::View,
        },
        lifecycle::on_hosts::OnHosts as _,
        observation::observed::Observed,
    };

    #[test]
    fn a_new_trigger_reissues_every_certificate_once_without_a_restart() {
        let before = desired(1);
        let mut configured = before.clone();
        configured.renew_trigger = Some("a key was seen".to_owned());
        let configured = configured.with_previous(&before);
        let mut facts = observed(&before);
        let leaves = |facts: &mut Observed, end: &str| {
            let certificates = host_mut(facts, "1").certificates.values_mut();
            for fact in certificates.filter(|fact| !fact.common_name.is_empty()) {
                fact.fingerprint = format!("{}{end}", fact.common_name);
            }
        };
        leaves(&mut facts, "");
        let view = View { before: Some(before), ..View::of(configured.clone(), facts.clone()) };
        assert_eq!(
            Desired::forecast(&view).steps,
            [
                "issue the peer certificate of node 1",
                "issue the server certificate of node 1",
                "issue the client certificate of node 1",
                VERIFICATION_STEP
            ]
        );
        let renewed = renewing(&ClusterState::new(&configured, &facts));
        leaves(&mut facts, " reissued");
        assert_eq!(planned(&renewed, &facts), "");
        // A trigger that is in the state has been applied.
        let same = configured.clone().with_previous(&configured);
        assert_eq!(renewing(&ClusterState::new(&same, &facts)).change.replaced.len(), 0);
    }
}
