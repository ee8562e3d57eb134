//! Rotates the CA without downtime.
//!
//! A member reads its trusted roots at startup, and its certificates at each handshake. All members therefore first
//! trust both CAs, then get certificates from the new one, and finally trust only the new one. The old CA is never
//! contacted, because it may be lost.
//!
//! With `trusted_roots`, the user performs the first and last stage in separate applies, and migrates clients in
//! between.

use std::collections::BTreeSet;

use formats::{quorum::Quorum, role::Role};

use crate::{
    etcd_cluster::{
        blocker::Blocker,
        change::{
            Desired,
            ca_rotation::{BOTH, Overlap, QuorumExceptions},
        },
        findings::has_intact_certificate,
        names,
        phases::transitions::{
            change_version,
            stage::{Halt, Progress, Stage, Task, Transition},
        },
        refusal::Refusal,
        render::install::prepared,
        state::{
            membership::{Standing, standing},
            safety::is_unavailable,
        },
    },
    host::item::Item,
    name::NodeKey,
    observation::{
        facts::{Fact, HostFacts},
        observed::Observed,
    },
    pki::trusted_roots,
};

pub(crate) const TRANSITION: Transition = Transition {
    applies: |desired| desired.change.former_issuer.is_some(),
    stages,
};

#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
fn stages(progress: &Progress<'_>, desired: &Desired) -> Result<Vec<Stage>, Halt> {
    let first = configurations(desired, progress.observed).swap_remove(0);
    let mut stages = Vec::new();
    if let Some(overlap) = &first.change.overlap {
        // A client that trusts both CAs can query every member, and the remaining stages depend on the answers.
        stages.extend([
            Stage::Perform(Task::InstallRoots(Box::new(overlap.clone()))),
            Stage::Perform(Task::Observe(Box::new(first.clone()))),
            Stage::decide(refuse_cutting_off, &first),
        ]);
    }
    stages.extend([
        Stage::decide(rotate, desired),
        Stage::decide(clean_up, desired),
    ]);
    Ok(stages)
}

fn refuse_cutting_off(progress: &Progress<'_>, desired: &Desired) -> Result<Vec<Stage>, Halt> {
    check_unreachable_members(desired, progress.observed)
        .map_or_else(|| Ok(Vec::new()), |refusal| Err(Halt::Refused(refusal)))
}

#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
fn rotate(progress: &Progress<'_>, desired: &Desired) -> Result<Vec<Stage>, Halt> {
    let (observed, issuer) = (progress.observed, &desired.issuer.name);
    let skip = |key| {
        let called = desired.called(key);
        Stage::Note(format!(
            "skip node {called}, which is unreachable: it gets certificates from {issuer} when it is back"
        ))
    };
    let mut stages: Vec<Stage> = unreachable_nodes(desired, observed).map(skip).collect();
    for (index, next) in configurations(desired, observed).into_iter().enumerate() {
        if let Some(overlap) = next.change.overlap.as_ref().filter(|_| index > 0) {
            stages.push(Stage::decide(require_both_roots, desired));
            // A host may have become reachable since the previous stage.
            stages.push(Stage::Perform(Task::InstallRoots(Box::new(
                overlap.clone(),
            ))));
        }
        stages.extend(purpose(&next, observed).map(Stage::Note));
        stages.push(Stage::decide(change_version::stages, &next));
        if next.issuer == desired.issuer {
            // Before any member stops trusting the former CA.
            stages.push(Stage::Perform(Task::VerifyCertificates(Box::new(next))));
        }
    }
    Ok(stages)
}

/// What a stage achieves. The step that restarts all members at once explains itself.
fn purpose(stage: &Desired, observed: &Observed) -> Option<String> {
    let issuer = &stage.issuer.name;
    Some(match &stage.change.overlap {
        Some(Overlap { former, next }) if stage.is_leaving_its_ca() => {
            format!(
                "configure all members to trust both {} and {}",
                next.name, former.name
            )
        }
        Some(_) => format!("reissue all certificates from {issuer}, without a restart"),
        None if stage.trusted_roots.is_set() => {
            format!("reissue all certificates from {issuer}, which the members already trust")
        }
        None if stage.restarts_together() && !trusts_only_next(stage, observed) => return None,
        None => format!("configure all members to trust only {issuer}"),
    })
}

/// Whether members may be serving although the refresh could not query them: it uses the root of the former CA, and they
/// may present certificates from the next one already.
pub(crate) fn may_hide_members(stage: &Desired, observed: &Observed) -> bool {
    stage.change.exceptions.is_some()
        && !stage.is_leaving_its_ca()
        && (!stage.restarts_together() || trusts_only_next(stage, observed))
}

/// No member gets a certificate from the next CA while another one would reject it.
fn require_both_roots(progress: &Progress<'_>, desired: &Desired) -> Result<Vec<Stage>, Halt> {
    if configurations(desired, progress.observed)[0].is_leaving_its_ca() {
        return Err(Halt::Blocked(Box::new(Blocker::BothRootsNotTrusted)));
    }
    Ok(Vec::new())
}

/// Points the links to the roots that members trust now, and removes the files of a former CA.
#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
pub(crate) fn clean_up(progress: &Progress<'_>, desired: &Desired) -> Result<Vec<Stage>, Halt> {
    let items = |key: &NodeKey| {
        // Links do not need the text of the root.
        let mut items = prepared(desired, key, "");
        items.retain(|item| matches!(item, Item::Link { .. }));
        items.extend(left_behind(desired));
        (key.clone(), items)
    };
    let answering = desired
        .nodes
        .keys()
        .filter(|key| progress.observed.host(key).is_some());
    Ok(vec![Stage::Perform(Task::CleanUp(
        answering.map(items).collect(),
    ))])
}

/// The configuration of each remaining stage, based on the roots that members are configured to trust. The last one is
/// the desired configuration.
///
/// Unreachable or rejected members are skipped. A later plan repairs each one when it responds.
pub(crate) fn configurations(desired: &Desired, observed: &Observed) -> Vec<Desired> {
    let configured = desired.with(|next| next.change.former_issuer = None);
    let Some(overlap) = overlap(desired).filter(|_| !desired.trusted_roots.is_set()) else {
        return vec![configured];
    };
    let silent: BTreeSet<NodeKey> = unreachable_nodes(desired, observed).cloned().collect();
    let is_together = needs_full_restart(desired, observed);
    let configured = configured.with(|next| {
        next.change.exceptions = Some(QuorumExceptions {
            without: silent.clone(),
            is_together,
        });
    });
    if is_together || trusts_only_next(desired, observed) {
        return vec![configured];
    }
    let issued = configured.with(|next| next.change.overlap = Some(overlap.clone()));
    let mut without = silent;
    without.extend(stranded_nodes(desired, observed).cloned());
    let trusts_both = |key: &NodeKey| runs_with_both_roots(desired, observed, key);
    let mut others = desired.nodes.keys().filter(|key| !without.contains(*key));
    // The first stage cannot restart a stranded member, and a single one has no peer that could reject it.
    let is_stranded_alone =
        desired.nodes.len() == 1 && stranded_nodes(desired, observed).next().is_some();
    if is_stranded_alone || (desired.nodes.keys().any(trusts_both) && others.all(trusts_both)) {
        return vec![issued, configured];
    }
    let prepared = issued.with(|next| {
        next.issuer = overlap.former;
        next.change.exceptions = Some(QuorumExceptions {
            without,
            is_together: false,
        });
    });
    vec![prepared, issued, configured]
}

/// Both CAs, if the issuer changes.
fn overlap(desired: &Desired) -> Option<Overlap> {
    Some(Overlap {
        former: desired.change.former_issuer.clone()?,
        next: desired.issuer.clone(),
    })
}

/// Nodes whose hosts are unreachable.
fn unreachable_nodes<'a>(
    desired: &'a Desired,
    observed: &Observed,
) -> impl Iterator<Item = &'a NodeKey> {
    let is_silent = |key: &&NodeKey| matches!(observed.hosts.get(*key), Some(Fact::Unknown(_)));
    desired.nodes.keys().filter(is_silent)
}

/// The text of the configuration of a member, which names the file with the roots that it trusts.
pub(crate) fn trusted<'a>(desired: &Desired, observed: &'a Observed, key: &NodeKey) -> &'a str {
    let text = observed.configuration(&desired.name, key);
    text.unwrap_or_default()
}

/// Whether any member is configured to trust only the new CA.
fn trusts_only_next(desired: &Desired, observed: &Observed) -> bool {
    let next = desired.issuer.root_path();
    let mut keys = desired.nodes.keys();
    keys.any(|key| trusted(desired, observed, key).contains(&next))
}

/// Whether a member trusts both CAs. Its configuration file alone is no proof, because etcd reads it only when it starts.
fn runs_with_both_roots(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    let text = trusted(desired, observed, key);
    overlap(desired).is_some_and(|overlap| text.contains(&overlap.path()))
        && !owes_restart(observed, key)
}

/// Whether a certificate of a member is missing, damaged or expired.
fn lacks_certificate(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    !Role::ALL
        .into_iter()
        .all(|role| has_intact_certificate(desired, observed, key, role))
}

/// Reachable nodes that the first stage cannot restart, because it issues no certificates. The second stage repairs them.
fn stranded_nodes<'a>(
    desired: &'a Desired,
    observed: &'a Observed,
) -> impl Iterator<Item = &'a NodeKey> {
    desired.nodes.keys().filter(move |key| {
        observed.host(key).is_some_and(|host| {
            // An apply was interrupted while it repaired this member.
            let is_half_repaired = !runs_with_both_roots(desired, observed, key)
                && Role::ALL
                    .into_iter()
                    .any(|role| is_from_next(desired, key, host, role));
            is_half_repaired || lacks_certificate(desired, observed, key)
        })
    })
}

/// Whether quorum is impossible with the members' current certificates and trusted roots.
fn needs_full_restart(desired: &Desired, observed: &Observed) -> bool {
    let next = desired.issuer.root_path();
    let (mut of_former, mut of_next, mut facts) = (0, 0, 0);
    for key in desired.nodes.keys() {
        let Some(host) = observed.host(key) else {
            continue;
        };
        facts += 1;
        let text = trusted(desired, observed, key);
        if lacks_certificate(desired, observed, key) {
            continue;
        }
        if text.contains(BOTH) && !text.contains(trusted_roots::FILE_END) {
            of_former += 1;
            of_next += 1;
        } else if !text.contains(&next) {
            of_former += usize::from(!is_from_next(desired, key, host, Role::Peer));
        } else if !owes_restart(observed, key) {
            of_next += 1;
        }
    }
    let needed = Quorum::of(desired.nodes.len()).size();
    facts > 0 && is_unavailable(desired, observed) && of_former.max(of_next) < needed
}

/// Whether a member still runs with an earlier version of its files.
pub(crate) fn owes_restart(observed: &Observed, key: &NodeKey) -> bool {
    let manifest = observed.manifest(key);
    manifest.is_some_and(|manifest| manifest.started_with.is_empty())
}

/// Whether a member has a certificate from the next CA.
fn is_from_next(desired: &Desired, key: &NodeKey, host: &HostFacts, role: Role) -> bool {
    let stem = names::certificate_stem(&desired.name, key, role.as_str());
    let certificate = host.certificates.get(&format!("{stem}.crt"));
    let chain_error = certificate.map_or("", |fact| &fact.chain_error);
    // The chain was verified against the root named in the query, which at plan time is the old CA's.
    match host.certificates.get(&desired.issuer.root_path()) {
        Some(root) => root.present && chain_error.is_empty(),
        None => !chain_error.is_empty(),
    }
}

/// Refuses to skip an unreachable host whose member is still serving, because the other members would reject it.
fn check_unreachable_members(desired: &Desired, observed: &Observed) -> Option<Refusal> {
    let hosts = observed.hosts.values().filter_map(Fact::known);
    let heard: BTreeSet<u64> = hosts.flat_map(|host| host.heard.iter().copied()).collect();
    let mut silent = unreachable_nodes(desired, observed);
    let key = silent.find(|key| match standing(desired, observed, key) {
        Standing::Voter(member) | Standing::Learner(member) => heard.contains(&member.id),
        Standing::Absent | Standing::Unknown => false,
    })?;
    Some(Refusal {
        why: format!(
            "the member on node {} is serving, but its host is unreachable from this machine: the \
             other members would reject it",
            desired.called(key)
        ),
        hint:
            "restore SSH access to that host, or remove the node from `nodes` in a separate apply."
                .to_owned(),
    })
}

/// Whether a cluster in a CA's register no longer needs that CA, because all its certificates are from another one. An
/// issuer change that was interrupted and then reverted leaves such an entry.
pub fn has_left(registered: &Desired, observed: &Observed) -> bool {
    let (name, issuer) = (&registered.name, &registered.issuer);
    registered.nodes.keys().all(|key| {
        let Some((host, manifest)) = observed.host(key).zip(observed.manifest(key)) else {
            return false;
        };
        let is_from_another = |role: &Role| {
            let stem = names::certificate_stem(name, key, role.as_str());
            let certificate = host.certificates.get(&format!("{stem}.crt"));
            certificate.is_some_and(|fact| !fact.chain_error.is_empty())
        };
        manifest.id == registered.id
            && manifest.issuer != issuer.name.as_str()
            && Role::ALL.iter().all(is_from_another)
    })
}

/// The files that hosts no longer need after the rotation.
fn left_behind(desired: &Desired) -> Vec<Item> {
    let Some(overlap) = overlap(desired) else {
        // Former `trusted_roots` stay: backups and clients name that file until they are applied too.
        return Vec::new();
    };
    let former = &overlap.former;
    let paths = [overlap.path(), former.root_path(), former.file_path()];
    paths.into_iter().map(Item::Absent).collect()
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
