//! What is undone after a failed apply.

use std::collections::BTreeSet;

use model::Diagnostic;
use semver::Version;

use crate::{
    etcd_cluster::{
        change::Desired,
        expect::expect,
        lint::check_safety,
        phases::{
            members::join_members::remove_learner,
            transitions::{
                change_version::at_version,
                stage::{Convergence, Decision, Failure, Halt, Progress, Stage, Task},
            },
        },
        plan::Plan,
        state::{cluster::ClusterState, inputs::voters::tolerance},
        step::Step,
    },
    name::NodeKey,
    observation::observed::Observed,
};

/// Removes the learner of a new node, after a step failed or the time ran out.
pub(crate) fn join(progress: &Progress<'_>, target: &Convergence, failure: Failure) -> Vec<Stage> {
    if failure == Failure::Other || progress.view.joining.is_empty() {
        return Vec::new();
    }
    observe_then(remove_new_learner, &target.desired, &target.desired)
}

/// Returns the first member that did not start with another version to the one that all others
/// still run.
pub(crate) fn version(_: &Progress<'_>, target: &Convergence, failure: Failure) -> Vec<Stage> {
    match &target.hop_of {
        Some(desired) if failure == Failure::Step => {
            // The decision needs the failed hop and the configuration that it was a hop of.
            let mut hop = desired.clone();
            hop.change.final_version = Some(desired.version.clone());
            hop.version = target.desired.version.clone();
            observe_then(restore_version, &target.desired, &hop)
        }
        _ => Vec::new(),
    }
}

/// Observes the hosts before the decision, because the last observation predates the failed step.
fn observe_then(decision: Decision, observed_as: &Desired, desired: &Desired) -> Vec<Stage> {
    vec![
        Stage::Perform(Task::Observe(Box::new(observed_as.clone()))),
        Stage::decide(decision, desired),
    ]
}

fn remove_new_learner(
    progress: &Progress<'_>,
    state: &ClusterState<'_>,
) -> Result<Vec<Stage>, Halt> {
    let steps = roll_back_join(state.desired, progress.observed, &progress.view.joining)
        .map_err(Halt::Refused)?;
    Ok(vec![Stage::Perform(Task::Run(Box::new(state.desired.clone()), steps))])
}

#[expect(clippy::unnecessary_wraps, reason = "it is a `Decision`")]
fn restore_version(progress: &Progress<'_>, state: &ClusterState<'_>) -> Result<Vec<Stage>, Halt> {
    let Some(former) = rollback_version(state) else {
        return Ok(Vec::new());
    };
    // Options that were added with the version are reverted with it.
    let before = progress
        .view
        .before
        .as_ref()
        .filter(|before| before.version == former && before.nodes == state.desired.nodes);
    let configured = state.desired.with(|next| {
        next.version = next.change.final_version.take().unwrap_or_else(|| former.clone());
    });
    let desired = at_version(before.unwrap_or(&configured), &former);
    // Consent to the upgrade of a member covers its rollback.
    let failed = desired.nodes.keys().filter(|key| !state.is_healthy(key));
    let restarts = failed.flat_map(|key| {
        [Some(former.to_string()), None].map(|version| Step::RestartMember {
            node: key.clone(),
            tolerance: tolerance(&desired),
            user: None,
            version,
            data_dir: None,
        })
    });
    let rollback = Some(restarts.filter_map(|step| step.grant()).collect());
    Ok(vec![Stage::Perform(Task::Converge(Box::new(Convergence {
        desired,
        awaits: None,
        hop_of: None,
        rollback,
    })))])
}

/// The version to roll a member back to if it failed to start with a new one, while all others
/// still run the old one.
pub(crate) fn rollback_version(state: &ClusterState<'_>) -> Option<Version> {
    let (healthy, unhealthy): (Vec<&NodeKey>, Vec<&NodeKey>) =
        state.nodes().partition(|key| state.is_healthy(key));
    let [unhealthy] = unhealthy.as_slice() else { return None };
    let others: BTreeSet<Version> = healthy.iter().filter_map(|key| state.version(key)).collect();
    let former = others.first()?.clone();
    let is_canary = others.len() == 1 && former != state.desired.version;
    (is_canary && !state.runs_other_version(unhealthy)).then_some(former)
}

/// The steps that roll back the join of one of the `joining` nodes after a failed change; empty if
/// none is a learner.
///
/// # Errors
/// The linter rejects one of the steps, given the member list that the steps before it leave.
pub(crate) fn roll_back_join(
    desired: &Desired,
    observed: &Observed,
    joining: &BTreeSet<NodeKey>,
) -> Result<Vec<Step>, Diagnostic> {
    let mut keys = joining.iter();
    let state = ClusterState::new(desired, observed);
    let steps = keys.find_map(|key| remove_learner(&state, key));
    let steps: Vec<Step> = steps.into_iter().flatten().collect();
    let mut observed = observed.clone();
    for step in &steps {
        let wave = Plan { steps: vec![step.clone()], blocked: Vec::new() };
        check_safety(desired, &observed, &wave)?;
        observed = expect(desired, &wave.steps, observed);
    }
    Ok(steps)
}
