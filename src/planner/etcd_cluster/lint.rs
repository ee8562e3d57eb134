//! The plan linter: safety rules that every plan must satisfy, checked independently of the planner.

use formats::quorum::Quorum;

use crate::{
    etcd_cluster::{
        change::Desired,
        plan::Plan,
        refusal::Refusal,
        spec::restore::Restored,
        state::{
            cluster::ClusterState,
            corruption::verdict,
            membership::Standing,
            safety::{is_unavailable, may_disrupt, may_leave},
        },
        step::{Removal, Step},
    },
    name::NodeKey,
    observation::observed::Observed,
};

/// A rule that a plan violates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation(pub String);

/// Checks the next wave of a plan.
pub(crate) fn lint(desired: &Desired, observed: &Observed, plan: &Plan) -> Vec<Violation> {
    let mut violations = Vec::new();
    let (state, wave) = (ClusterState::new(desired, observed), plan.wave());
    let disruptive = wave.iter().filter(|step| step.disrupts()).count();
    if disruptive > 0 && wave.len() > 1 {
        violations.push(Violation(
            "a disruptive step is not alone in its wave".to_owned(),
        ));
    }
    for step in &wave {
        // A cluster that another tool runs has had quorum, although no host has recorded that.
        let is_new = !observed.bootstrapped() && !matches!(step, Step::TakeOver { .. });
        if is_new && step.disrupts() {
            violations.push(Violation(format!(
                "{step}: the cluster has never had quorum"
            )));
        }
        if let Some(why) = broken(&state, step) {
            violations.push(Violation(format!("{step}: {why}")));
        }
    }
    violations
}

fn broken(state: &ClusterState<'_>, step: &Step) -> Option<String> {
    let votes = |node: &NodeKey| matches!(state.standing(node), Standing::Voter(_));
    let learns = |node: &NodeKey| matches!(state.standing(node), Standing::Learner(_));
    let absent = |node: &NodeKey| state.standing(node) == Standing::Absent;
    let listed = |id: u64| {
        let mut members = state.observed.members().into_iter().flatten();
        members.any(|member| member.id == id)
    };
    match step {
        Step::RestartMember { node, .. } if learns(node) => None,
        Step::RestartMember { node, .. }
        | Step::Defragment { node, .. }
        | Step::TakeOver { node, .. } => may_disrupt(state, node)
            .err()
            .map(|reason| reason.to_string()),
        Step::RestartTogether { .. } => (!is_unavailable(state.desired, &state.observed))
            .then(|| "a member is serving clients".to_owned()),
        Step::RemoveMember {
            why: Removal::Corrupt,
            ..
        }
        | Step::DisarmCorrupt { .. } => {
            let next = verdict(state).map(|verdict| verdict.steps(&state.observed).swap_remove(0));
            (next.as_ref() != Some(step))
                .then(|| "the members' hashes do not justify it".to_owned())
        }
        Step::RemoveMember {
            node, member_id, ..
        }
        | Step::RetireMember {
            node, member_id, ..
        } => match may_leave(state, node, *member_id) {
            Err(reason) => Some(reason.to_string()),
            Ok(()) => (!listed(*member_id)).then(|| "its member is not in the list".to_owned()),
        },
        Step::UpdateMember { node, .. } => {
            (!votes(node)).then(|| "its member is not a voter".to_owned())
        }
        Step::MoveLeader { to, .. } => {
            (!state.is_healthy(to)).then(|| format!("node {to} is not known to be healthy"))
        }
        // The member must be known to be out of the member list before it is stopped or its data is moved.
        Step::StopMember { node }
        | Step::SetDataAside { node }
        | Step::ChangeDisks { node, .. } => {
            (!absent(node)).then(|| "its member may be in the list".to_owned())
        }
        Step::AddLearner { node } => add_learner(state, node).map(str::to_owned),
        Step::PromoteLearner { node, member_id } => {
            (!listed(*member_id)).then(|| format!("node {node} is not in the list"))
        }
        Step::StartMembers { nodes } => start(state, nodes),
        Step::RestoreMembers {
            nodes,
            stops: true,
            from,
        } => restore_in_place(state.desired, &state.observed, nodes, from).map(str::to_owned),
        Step::RestoreMembers { nodes, .. } => {
            let has_data = nodes.iter().any(|node| state.has_data(node));
            (state.observed.bootstrapped() || has_data)
                .then(|| "it would replace data without stopping the members".to_owned())
        }
        Step::ForceNewCluster { node } => {
            force_new_cluster(state.desired, &state.observed, node).map(str::to_owned)
        }
        Step::KeepSnapshot { node, .. } | Step::ChangeFormat { node, .. } => {
            (!state.is_healthy(node)).then(|| format!("node {node} is not known to be healthy"))
        }
        Step::Compact { node } => {
            let alarms = state.observed.member(node).map(|etcd| &etcd.alarms);
            let is_full = alarms
                .into_iter()
                .flatten()
                .any(|(_, kind)| kind == "NOSPACE");
            (!is_full).then(|| "history is discarded only to clear a NOSPACE alarm".to_owned())
        }
        Step::Disarm { node } => {
            let is_silent = state.observed.member(node).is_none();
            is_silent.then(|| format!("node {node} does not respond"))
        }
        // These stop no member and change neither data nor membership.
        Step::PrepareHost { .. }
        | Step::InstallTmpfilesRule { .. }
        | Step::InstallPrograms { .. }
        | Step::IssueCertificate { .. }
        | Step::WriteFiles { .. }
        | Step::EnableUnits { .. }
        | Step::KeepCertificates { .. }
        | Step::Adopt { .. }
        | Step::RetireJob { .. }
        | Step::AwaitHealthy { .. }
        | Step::FinishBootstrap { .. }
        | Step::ClaimCreation { .. } => None,
    }
}

/// The rule that adding a learner for `node` would break.
fn add_learner(state: &ClusterState<'_>, node: &NodeKey) -> Option<&'static str> {
    let mut members = state.observed.members().into_iter().flatten();
    if state.standing(node) == Standing::Absent {
        members
            .any(|member| member.is_learner)
            .then_some("there is a learner already")
    } else {
        Some("its member may be in the list")
    }
}

/// The rule that starting the members of `nodes` would break.
fn start(state: &ClusterState<'_>, nodes: &[NodeKey]) -> Option<String> {
    let is_empty_voter = |node: &&NodeKey| {
        let lacks_data = state.observed.host(node).is_some() && !state.has_data(node);
        state.is_bootstrapped() && matches!(state.standing(node), Standing::Voter(_)) && lacks_data
    };
    nodes
        .iter()
        .find(is_empty_voter)
        .map(|node| format!("node {node} is a voter and has no data"))
}

/// The restore marks on all hosts.
fn marks(desired: &Desired, observed: &Observed) -> Vec<Restored> {
    let keys = desired.nodes.keys();
    keys.filter_map(|key| observed.manifest(key)?.restored)
        .collect()
}

/// The rule that replacing the data of `nodes` would break.
fn restore_in_place(
    desired: &Desired,
    observed: &Observed,
    nodes: &[NodeKey],
    from: &str,
) -> Option<&'static str> {
    let requested = desired.restore.as_ref().filter(|restore| {
        restore.trigger.is_some() && restore.survivor().is_none() && restore.from == from
    });
    let Some(restore) = requested else {
        return Some("the configuration does not request this restore");
    };
    let marks = marks(desired, observed);
    let is_applied = |mark: &Restored| mark.is_done && mark.trigger == restore.trigger;
    let is_restored = |key: &NodeKey| {
        let mark = observed
            .manifest(key)
            .and_then(|manifest| manifest.restored);
        mark.is_some_and(|mark| is_applied(&mark))
    };
    let is_finished = (desired.change.is_restore_applied || marks.iter().any(is_applied))
        && marks.iter().all(|mark| mark.is_done);
    let (reachable, unreachable): (Vec<&NodeKey>, Vec<&NodeKey>) = desired
        .nodes
        .keys()
        .partition(|key| observed.host(key).is_some());
    if is_finished || nodes.iter().any(is_restored) {
        Some("this trigger was applied already")
    } else if !unreachable.iter().all(|key| restore.is_gone(key)) {
        Some("a member that cannot be stopped may keep serving its old data")
    } else if reachable.len() < Quorum::of(desired.nodes.len()).size() {
        Some("the restored members would have no quorum")
    } else if !reachable
        .iter()
        .all(|key| nodes.contains(key) || is_restored(key))
    {
        Some("a member would keep its old data")
    } else {
        None
    }
}

/// The rule that starting the member of `node` with `force-new-cluster` would break.
fn force_new_cluster(
    desired: &Desired,
    observed: &Observed,
    node: &NodeKey,
) -> Option<&'static str> {
    let requested = desired
        .restore
        .as_ref()
        .filter(|restore| restore.trigger.is_some() && restore.survivor() == Some(node.as_str()));
    let Some(restore) = requested else {
        return Some("the configuration does not name it as the surviving member");
    };
    let mut marks = marks(desired, observed);
    marks.retain(|mark| mark.trigger == restore.trigger && mark.backup == restore.from);
    let is_resumed = !marks.is_empty();
    let may_return = |key: &&NodeKey| {
        let is_unreachable = observed.host(key).is_none() && !restore.is_gone(key);
        *key != node && (is_unreachable || observed.has_data(desired, key))
    };
    let others = desired.nodes.keys().filter(may_return).count();
    let largest = desired.nodes.len() + desired.change.former.len();
    // After an interrupted attempt the member may be a quorum by itself.
    let has_quorum = observed
        .members()
        .is_some_and(|members| members.len() > 1 || !is_resumed);
    if !observed.has_data(desired, node) {
        Some("it is not known to have data")
    } else if marks.iter().any(|mark| mark.is_done) {
        Some("this trigger was applied already")
    } else if has_quorum {
        Some("the cluster has quorum")
    } else if !is_resumed && others > 0 && others + 1 >= Quorum::of(largest).size() {
        Some("members that may still have their data could form a quorum")
    } else {
        None
    }
}

/// Refuses a plan whose next wave the linter rejects.
pub(crate) fn check_safety(
    desired: &Desired,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), Refusal> {
    match lint(desired, observed, plan).into_iter().next() {
        Some(violation) => Err(Refusal {
            why: format!("the plan violates a safety rule: {}", violation.0),
            hint: "this is a bug in the provider; please report it. Nothing was changed."
                .to_owned(),
        }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
