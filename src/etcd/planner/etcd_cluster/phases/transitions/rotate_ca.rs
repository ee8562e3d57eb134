//! CA rotation: moves a cluster to another `issuer` while it keeps serving (ADR 16).
//!
//! A member reads its trusted roots only at startup, but its certificates at each handshake. A
//! certificate from the new CA would therefore take effect at once, and every peer would reject it.
//! So a change from the CA `main` to `next` has three stages:
//!
//! | Stage | `trusted-ca-file` | Certificates from | Restart |
//! |---|---|---|---|
//! | 1 | `main-next-roots.crt` | `main` | One member at a time |
//! | 2 | `main-next-roots.crt` | `next` | None |
//! | 3 | `next-root_ca.crt` | `next` | One member at a time |
//!
//! `main` may be lost, so it signs nothing, and its root is read from the members' hosts. No record
//! holds the stage: `progress` derives it from each member's configuration file, its pending
//! restart and its certificates. For example, an apply is killed in stage 1 after the restart of
//! node 1. The next one restarts the nodes 2 and 3, and only then issues a certificate.
//!
//! A dead host cannot be replaced first, because its successor could get no certificate before
//! stage 2. So the rotation proceeds with the members that it has:
//!
//! - An unreachable host is skipped, and the first apply after its return repairs it. If the others
//!   report that its member still serves, the apply is refused instead.
//! - If only a bare quorum remains, such as two of three, each restart is a short outage.
//! - If fewer than a quorum have intact, unexpired certificates, all get new ones and restart
//!   together. The plan announces either outage.
//!
//! From stage 2, clients that trust only `main` reject the members. With `trusted_roots`, the user
//! runs each stage as an apply of its own, and migrates the clients in between. Those are ordinary
//! rolling changes, which a bare quorum blocks.

mod progress;

use std::collections::BTreeSet;

use model::Diagnostic;
pub(crate) use progress::configurations;
pub use progress::has_left;
use progress::{overlap, trusts_only_next, unreachable_nodes};

use crate::{
    consent::Disruption,
    etcd_cluster::{
        blocker::Blocker,
        change::{Desired, ca_rotation::Overlap},
        phases::{
            guards::detect_split_brain::before_full_restart,
            transitions::{
                change_version,
                stage::{Halt, Progress, Stage, Task, Transition},
            },
        },
        render::install::prepared,
        state::{cluster::ClusterState, inputs::membership::Standing},
    },
    host::item::Item,
    name::NodeKey,
};

pub(crate) const TRANSITION: Transition =
    Transition { applies: |desired| desired.change.former_issuer.is_some(), stages };

#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
fn stages(_: &Progress<'_>, state: &ClusterState<'_>) -> Result<Vec<Stage>, Halt> {
    let desired = state.desired;
    let first = configurations(state).swap_remove(0);
    let mut stages = Vec::new();
    if let Some(overlap) = &first.change.overlap {
        // A client that trusts both CAs can query every member, and the remaining stages depend on
        // the answers.
        stages.extend([
            Stage::Perform(Task::InstallRoots(Box::new(overlap.clone()))),
            Stage::Perform(Task::Observe(Box::new(first.clone()))),
            Stage::decide(refuse_unreachable_members, &first),
        ]);
    } else if let Some(former) = &desired.change.former_issuer
        && first.restarts_together()
        && !trusts_only_next(state)
    {
        // The members may still be serving, which only a client of the former CA can find out.
        let as_before = first.with(|next| next.issuer = former.clone());
        stages.extend([
            Stage::Perform(Task::Observe(Box::new(as_before))),
            Stage::decide(refuse_split_brain, &first),
            Stage::decide(refuse_unreachable_members, &first),
        ]);
    }
    stages.extend([
        Stage::decide(require_announced_outage, desired),
        Stage::decide(rotate, desired),
        Stage::decide(clean_up, desired),
    ]);
    Ok(stages)
}

fn refuse_split_brain(_: &Progress<'_>, state: &ClusterState<'_>) -> Result<Vec<Stage>, Halt> {
    before_full_restart(state)
        .map_or_else(|| Ok(Vec::new()), |blocker| Err(Halt::Blocked(Box::new(blocker))))
}

fn refuse_unreachable_members(
    _: &Progress<'_>,
    state: &ClusterState<'_>,
) -> Result<Vec<Stage>, Halt> {
    check_unreachable_members(state)
        .map_or_else(|| Ok(Vec::new()), |refusal| Err(Halt::Refused(refusal)))
}

/// Running members reject the new certificates, so the outage begins with steps that need no
/// consent by themselves.
fn require_announced_outage(
    progress: &Progress<'_>,
    state: &ClusterState<'_>,
) -> Result<Vec<Stage>, Halt> {
    let runs = |key: &NodeKey| state.is_up(key) && state.has_data(key);
    let is_unannounced =
        progress.consent.is_some_and(|consent| consent.grant(&Disruption::RestartAll).is_none());
    if is_unannounced
        && configurations(state)[0].restarts_together()
        && !trusts_only_next(state)
        && state.nodes().any(runs)
    {
        return Err(Halt::Refused(Diagnostic::refusal(
            "the cluster changed since the plan, which announced no outage: too few members have \
             usable certificates to restart them one at a time",
            "run `tofu plan` again, review the new steps, and apply.",
        )));
    }
    Ok(Vec::new())
}

#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
fn rotate(_: &Progress<'_>, state: &ClusterState<'_>) -> Result<Vec<Stage>, Halt> {
    let desired = state.desired;
    let issuer = &state.desired.issuer.name;
    let skip = |key| {
        let label = desired.label(key);
        Stage::Note(format!(
            "skip {label}, which is unreachable: it gets certificates from {issuer} when it is \
             back"
        ))
    };
    let mut stages: Vec<Stage> = unreachable_nodes(state).map(skip).collect();
    for (index, next) in configurations(state).into_iter().enumerate() {
        if index > 0
            && let Some(overlap) = &next.change.overlap
        {
            stages.push(Stage::decide(require_both_roots, desired));
            // A host may have become reachable since the previous stage.
            stages.push(Stage::Perform(Task::InstallRoots(Box::new(overlap.clone()))));
        }
        stages.extend(purpose(&state.towards(&next)).map(Stage::Note));
        stages.push(Stage::decide(change_version::stages, &next));
        if next.issuer == desired.issuer {
            // The certificates are verified before any member stops trusting the former CA.
            stages.push(Stage::Perform(Task::VerifyCertificates(Box::new(next))));
        }
    }
    Ok(stages)
}

/// What a stage achieves. The step that restarts all members at once explains itself.
fn purpose(state: &ClusterState<'_>) -> Option<String> {
    let desired = state.desired;
    let issuer = &desired.issuer.name;
    Some(match &desired.change.overlap {
        Some(Overlap { former, next }) if desired.has_outgoing_issuer() => {
            format!("configure all members to trust both {} and {}", next.name, former.name)
        }
        Some(_) => format!("reissue all certificates from {issuer}, without a restart"),
        None if desired.trusted_roots.is_set() => {
            format!("reissue all certificates from {issuer}, which the members already trust")
        }
        None if desired.restarts_together() && !trusts_only_next(state) => return None,
        None => format!("configure all members to trust only {issuer}"),
    })
}

/// Whether members may be serving although the refresh could not query them: it uses the root of
/// the former CA, and they may present certificates from the next one already.
pub(crate) fn may_have_unobserved_members(state: &ClusterState<'_>) -> bool {
    let desired = state.desired;
    desired.change.exceptions.is_some()
        && !desired.has_outgoing_issuer()
        && !desired.restarts_together()
}

/// No member gets a certificate from the next CA while another one would reject it.
fn require_both_roots(_: &Progress<'_>, state: &ClusterState<'_>) -> Result<Vec<Stage>, Halt> {
    if configurations(state)[0].has_outgoing_issuer() {
        return Err(Halt::Blocked(Box::new(Blocker::BothRootsNotTrusted)));
    }
    Ok(Vec::new())
}

/// Points the links to the roots that members trust now, and removes the files of a former CA.
#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
pub(crate) fn clean_up(_: &Progress<'_>, state: &ClusterState<'_>) -> Result<Vec<Stage>, Halt> {
    let items = |key: &NodeKey| {
        // Links do not need the text of the root.
        let mut items = prepared(state.desired, key, "");
        items.retain(|item| matches!(item, Item::Link { .. }));
        items.extend(obsolete_files(state.desired));
        (key.clone(), items)
    };
    let answering = state.nodes().filter(|key| state.host(key).is_some());
    Ok(vec![Stage::Perform(Task::CleanUp(answering.map(items).collect()))])
}

/// Refuses to skip an unreachable host whose member is still serving, because the other members
/// would reject it.
fn check_unreachable_members(state: &ClusterState<'_>) -> Option<Diagnostic> {
    let remote: BTreeSet<u64> = state
        .hosts()
        .flat_map(|host| host.healthy_remote_voters.iter().copied().chain(host.electing_voters()))
        .collect();
    let mut unresponsive = unreachable_nodes(state);
    let key = unresponsive.find(|key| match state.standing(key) {
        Standing::Voter(member) | Standing::Learner(member) => remote.contains(&member.id),
        Standing::Absent | Standing::Unknown => false,
    })?;
    Some(Diagnostic::refusal(
        format!(
            "the member on {} is serving, but its host is unreachable from this machine: the \
             other members would reject it",
            state.desired.label(key)
        ),
        "restore SSH access to that host, or remove the node from `nodes` in a separate apply.",
    ))
}

/// The files that hosts no longer need after the rotation.
fn obsolete_files(desired: &Desired) -> Vec<Item> {
    let Some(overlap) = overlap(desired) else {
        // Former `trusted_roots` stay: backups and clients name that file until they are applied
        // too.
        return Vec::new();
    };
    let former = &overlap.former;
    let paths = [overlap.path(), former.root_path(), former.file_path()];
    paths.into_iter().map(Item::Absent).collect()
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
