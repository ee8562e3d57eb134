//! How far a CA rotation has come, judging by the members' configuration files and certificates.

use std::collections::BTreeSet;

use formats::{etcd::quorum::Quorum, pki::role::Role};

use crate::etcd_cluster::state::inputs::manifest::Manifest;
use crate::{
    etcd_cluster::{
        change::{
            Desired,
            ca_rotation::{OVERLAP_BUNDLE_SUFFIX, Overlap, QuorumExceptions},
        },
        findings::{CertificateLevel, has_certificate},
        state::cluster::ClusterState,
    },
    name::NodeKey,
    observation::facts::{HostFacts, UnitFact},
    pki::trusted_roots,
};

/// The configuration of each remaining stage, based on the roots that members are configured to
/// trust. The last one is the desired configuration.
///
/// Unreachable or rejected members are skipped. A later plan repairs each one when it responds.
pub(crate) fn configurations(state: &ClusterState<'_>) -> Vec<Desired> {
    let desired = state.desired;
    let configured = desired.with(|next| next.change.former_issuer = None);
    if desired.trusted_roots.is_set() {
        return vec![configured];
    }
    let Some(overlap) = overlap(desired) else {
        return vec![configured];
    };
    let unresponsive: BTreeSet<NodeKey> = unreachable_nodes(state).cloned().collect();
    let is_full_restart = needs_full_restart(state);
    let configured = configured.with(|next| {
        next.change.exceptions =
            Some(QuorumExceptions { without: unresponsive.clone(), is_full_restart });
    });
    if is_full_restart || trusts_only_next(state) {
        return vec![configured];
    }
    let issued = configured.with(|next| next.change.overlap = Some(overlap.clone()));
    let mut without = unresponsive;
    without.extend(stranded_nodes(state).cloned());
    let trusts_both = |key: &NodeKey| runs_with_both_roots(state, key);
    let mut others = state.nodes().filter(|key| !without.contains(*key));
    // The first stage cannot restart a stranded member, and a single one has no peer that could
    // reject it.
    let is_stranded_alone = desired.nodes.len() == 1 && stranded_nodes(state).next().is_some();
    // The first stage needs a quorum that is not stranded. The second one needs a quorum that
    // trusts both CAs.
    let quorum = Quorum::of(desired.nodes.len());
    let only_second_has_quorum = !quorum.is_met_by(desired.nodes.len() - without.len())
        && quorum.is_met_by(state.nodes().filter(|key| trusts_both(key)).count());
    if is_stranded_alone
        || only_second_has_quorum
        || (state.nodes().any(trusts_both) && others.all(trusts_both))
    {
        return vec![issued, configured];
    }
    let prepared = issued.with(|next| {
        next.issuer = overlap.former;
        next.change.exceptions = Some(QuorumExceptions { without, is_full_restart: false });
    });
    vec![prepared, issued, configured]
}

/// Both CAs, if the issuer changes.
pub(super) fn overlap(desired: &Desired) -> Option<Overlap> {
    Some(Overlap { former: desired.change.former_issuer.clone()?, next: desired.issuer.clone() })
}

/// Nodes whose hosts are unreachable.
pub(super) fn unreachable_nodes<'a>(state: &ClusterState<'a>) -> impl Iterator<Item = &'a NodeKey> {
    state.nodes().filter(|key| state.is_unreachable(key))
}

/// Whether any member is configured to trust only the new CA.
pub(super) fn trusts_only_next(state: &ClusterState<'_>) -> bool {
    let next = state.desired.issuer.root_path();
    state.nodes().any(|key| state.roots(key) == Some(&next))
}

/// Whether a member trusts both CAs. Its configuration file alone is no proof, because etcd reads
/// it only when it starts.
fn runs_with_both_roots(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    overlap(state.desired).is_some_and(|overlap| state.roots(key) == Some(&overlap.path()))
        && !state.requires_restart(key)
}

/// Whether a certificate of a member is missing, damaged or expired.
fn lacks_certificate(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    !Role::ALL.into_iter().all(|role| has_certificate(state, key, role, CertificateLevel::Intact))
}

/// Reachable nodes that the first stage cannot restart, because it issues no certificates. The
/// second stage repairs them.
fn stranded_nodes<'a>(state: &'a ClusterState<'_>) -> impl Iterator<Item = &'a NodeKey> {
    state.nodes().filter(move |key| {
        state.host(key).is_some_and(|host| {
            // An apply was interrupted while it repaired this member.
            let is_half_repaired = !runs_with_both_roots(state, key)
                && Role::ALL.into_iter().any(|role| is_from_next(state.desired, key, host, role));
            is_half_repaired || lacks_certificate(state, key)
        })
    })
}

/// Whether the members could not form a quorum after a restart, with their current certificates and
/// trusted roots. They may still be serving over connections from before their certificates were
/// damaged.
fn needs_full_restart(state: &ClusterState<'_>) -> bool {
    let desired = state.desired;
    let next = desired.issuer.root_path();
    let mut of_former = 0;
    let mut of_next = 0;
    let mut facts = 0;
    let is_rejoin_blocked = is_rejoin_blocked(state);
    for key in state.nodes() {
        let Some(host) = state.host(key) else {
            continue;
        };
        facts += 1;
        if is_rejoin_blocked && !state.has_data(key) {
            continue;
        }
        let roots = state.roots(key).unwrap_or_default();
        if lacks_certificate(state, key) {
            // It accepts new certificates without a restart.
            of_next += usize::from(runs_with_both_roots(state, key));
            continue;
        }
        if roots.ends_with(OVERLAP_BUNDLE_SUFFIX) && !roots.ends_with(trusted_roots::FILE_END) {
            of_former += 1;
            of_next += 1;
        } else if roots != next {
            of_former += usize::from(!is_from_next(desired, key, host, Role::Peer));
        } else if !state.requires_restart(key) {
            of_next += 1;
        }
    }
    let quorum = Quorum::of(desired.nodes.len());
    // A single member has no peer to reject it, and an outage helps only if a quorum is reachable
    // to end it.
    let is_only_way = quorum.voters() > 1 && quorum.is_met_by(facts);
    facts > 0
        && !quorum.is_met_by(of_former.max(of_next))
        && (is_only_way || state.is_unavailable())
}

/// Whether the members that have their data are a quorum only with one that is stranded and down. A
/// member without data then cannot rejoin, however intact its certificates are.
///
/// This relies on units and not on health, which depends on the CA whose client observes it.
fn is_rejoin_blocked(state: &ClusterState<'_>) -> bool {
    let has_data = |key: &&NodeKey| state.has_data(key);
    let is_down = |key: &&NodeKey| !state.unit(key).is_some_and(UnitFact::is_active);
    let with_data = state.nodes().filter(has_data).count();
    let stranded = stranded_nodes(state);
    let down = stranded.filter(has_data).filter(is_down).count();
    let quorum = Quorum::of(state.desired.nodes.len());
    quorum.is_met_by(with_data) && !quorum.is_met_by(with_data - down)
}

/// Whether a member has a certificate from the next CA.
fn is_from_next(desired: &Desired, key: &NodeKey, host: &HostFacts, role: Role) -> bool {
    let stem = desired.certificate_stem(key, role.as_str());
    let certificate = host.certificates.get(&format!("{stem}.crt"));
    let is_present = certificate.is_some_and(|fact| fact.present);
    let is_rejected = certificate.is_some_and(|fact| fact.chain.has_failed());
    // The chain was verified against the root named in the query, which at plan time is the old
    // CA's.
    match host.certificates.get(&desired.issuer.root_path()) {
        Some(root) => root.present && !is_rejected,
        None => is_rejected || (is_present && has_only_next_root(desired, host)),
    }
}

/// Whether a host was reinstalled during the rotation. No chain can be verified against the former
/// root there.
fn has_only_next_root(desired: &Desired, host: &HostFacts) -> bool {
    let former = desired.change.former_issuer.as_ref();
    let root = former.and_then(|former| host.certificates.get(&former.root_path()));
    root.is_some_and(|root| !root.present)
        && Manifest::on(host)
            .is_some_and(|manifest| manifest.issuer == desired.issuer.name.as_str())
}

/// Whether a cluster in a CA's register no longer needs that CA, because all its certificates are
/// from another one. An issuer change that was interrupted and then reverted leaves such an entry.
pub fn has_left(state: &ClusterState<'_>) -> bool {
    let registered = state.desired;
    let issuer = &registered.issuer;
    state.nodes().all(|key| {
        let Some((host, manifest)) = state.host(key).zip(state.manifest(key)) else {
            return false;
        };
        let is_from_another = |role: &Role| {
            let stem = registered.certificate_stem(key, role.as_str());
            let certificate = host.certificates.get(&format!("{stem}.crt"));
            certificate.is_some_and(|fact| fact.chain.has_failed())
        };
        manifest.id == registered.id
            && manifest.issuer != issuer.name.as_str()
            && Role::ALL.iter().all(is_from_another)
    })
}
