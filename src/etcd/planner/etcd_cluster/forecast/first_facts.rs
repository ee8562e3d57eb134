//! The facts that an apply is expected to observe before its first step.
//!
//! The refresh has observed the previous nodes, as a client of the previous CA. The apply observes
//! the configured nodes, as a client of the configured one.

use formats::pki::role::Role;

use crate::{
    etcd_cluster::{
        change::{
            Desired,
            nodes::{joining, moves},
        },
        expect::expect,
        phases::transitions::rotate_ca::may_have_unobserved_members,
        state::cluster::ClusterState,
        step::Step,
    },
    lifecycle::on_hosts::View,
    name::NodeKey,
    observation::{
        facts::{CertificateFact, CheckResult, Fact, HostFacts},
        observed::Observed,
    },
};

/// The facts before the first stage of an update.
pub(super) fn of_update(view: &View<Desired>, desired: &Desired) -> Observed {
    let change = &view.desired.change;
    let mut facts = if change.former_issuer.is_some() || change.ends_takeover {
        view.observed.with_members_in_rotation()
    } else {
        view.observed.clone()
    };
    if let Some(before) = &view.before {
        // A host that is created in the same apply has nothing yet.
        for key in joining(before, &view.desired).nodes.keys() {
            if !view.joining.contains(key) {
                facts.hosts.insert(key.clone(), Fact::Known(HostFacts::default()));
            }
        }
        // The same apply may change the records of nodes that move. The plan has a warning.
        for key in moves(before, &view.desired) {
            for (_, host) in facts.hosts_mut() {
                host.resolved
                    .retain(|name, _| !view.desired.nodes[&key].advertised().contains(&**name));
            }
        }
    }
    with_live_former_members(desired, facts)
}

/// The apply queries a former member through the other hosts.
pub(super) fn with_live_former_members(desired: &Desired, mut facts: Observed) -> Observed {
    let listed = ClusterState::new(desired, &facts);
    let live = listed.listed_former().into_iter().filter(|(former, _)| former.is_live);
    let live: Vec<u64> = live.map(|(_, member)| member.id).collect();
    for (_, host) in facts.hosts_mut() {
        host.healthy_remote_voters.extend(&live);
    }
    facts
}

/// The facts for the first stage of a CA rotation that uses the next CA.
pub(super) fn with_next_ca(desired: &Desired, mut facts: Observed) -> Observed {
    for (key, host) in facts.hosts_mut() {
        if desired.restarts_together() {
            // The members reject a client of that CA.
            host.etcd = None;
        }
        if desired.nodes.contains_key(key)
            && !host.certificates.contains_key(&desired.issuer.root_path())
        {
            verify_against_other_ca(desired, key, host);
        }
    }
    let state = ClusterState::new(desired, &facts);
    let is_hidden =
        |key: &&NodeKey| state.is_up(key) && state.has_data(key) && state.member(key).is_none();
    let nodes: Vec<NodeKey> = state.nodes().filter(is_hidden).cloned().collect();
    if may_have_unobserved_members(&state) && !nodes.is_empty() {
        return expect(desired, &[Step::AwaitHealthy { nodes }], facts);
    }
    facts
}

fn verify_against_other_ca(desired: &Desired, key: &NodeKey, host: &mut HostFacts) {
    host.certificates.insert(desired.issuer.root_path(), CertificateFact::default());
    for role in Role::ALL {
        let path = desired.certificate_stem(key, role.as_str()) + ".crt";
        if let Some(fact) = host.certificates.get_mut(&path) {
            fact.chain = if fact.chain.has_failed() {
                CheckResult::Passed
            } else {
                CheckResult::Failed("issued by the former CA".to_owned())
            };
        }
    }
}
