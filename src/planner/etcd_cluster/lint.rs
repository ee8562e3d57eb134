//! The plan linter: what no plan may ever say, whatever made it.

use super::{
    corruption::verdict,
    desired::Desired,
    leave::may_leave,
    membership::{Standing, standing},
    observed::Observed,
    safety::{may_disrupt, nobody_serves},
    step::Removal,
    step::{Plan, Step},
};
use crate::name::NodeKey;

/// A rule that a plan breaks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Violation(pub String);

/// Checks the next wave of a plan.
pub(super) fn lint(desired: &Desired, observed: &Observed, plan: &Plan) -> Vec<Violation> {
    let mut violations = Vec::new();
    let wave = plan.wave();
    let disruptive = wave.iter().filter(|step| step.disrupts()).count();
    if disruptive > 0 && wave.len() > 1 {
        violations.push(Violation(
            "a disruptive step is not alone in its wave".to_owned(),
        ));
    }
    for step in &wave {
        // A cluster of another tool has one, and no host has written it down.
        let is_new = !observed.bootstrapped() && !matches!(step, Step::TakeOver { .. });
        if is_new && step.disrupts() {
            violations.push(Violation(format!(
                "{step}: the cluster has had no quorum yet"
            )));
        }
        if let Some(why) = broken(desired, observed, step) {
            violations.push(Violation(format!("{step}: {why}")));
        }
    }
    violations
}

fn broken(desired: &Desired, observed: &Observed, step: &Step) -> Option<String> {
    let votes = |node: &NodeKey| matches!(standing(desired, observed, node), Standing::Voter(_));
    let learns = |node: &NodeKey| matches!(standing(desired, observed, node), Standing::Learner(_));
    let absent = |node: &NodeKey| standing(desired, observed, node) == Standing::Absent;
    let listed = |id: u64| {
        let mut members = observed.members().into_iter().flatten();
        members.any(|member| member.id == id)
    };
    match step {
        Step::RestartMember { node, .. } if learns(node) => None,
        Step::RestartMember { node, .. }
        | Step::Defragment { node, .. }
        | Step::TakeOver { node, .. } => may_disrupt(desired, observed, node)
            .err()
            .map(|reason| reason.to_string()),
        Step::RestartTogether { .. } => {
            (!nobody_serves(desired, observed)).then(|| "a member serves".to_owned())
        }
        Step::RemoveMember {
            why: Removal::Corrupt,
            ..
        }
        | Step::DisarmCorrupt { .. } => {
            let next =
                verdict(desired, observed).map(|verdict| verdict.steps(observed).swap_remove(0));
            (next.as_ref() != Some(step))
                .then(|| "the hashes of the members do not ask for it".to_owned())
        }
        Step::RemoveMember {
            node, member_id, ..
        }
        | Step::RetireMember {
            node, member_id, ..
        } => match may_leave(desired, observed, node, *member_id) {
            Err(reason) => Some(reason.to_string()),
            Ok(()) => (!listed(*member_id)).then(|| "its member is not in the list".to_owned()),
        },
        Step::UpdateMember { node, .. } => {
            (!votes(node)).then(|| "its member does not vote".to_owned())
        }
        Step::MoveLeader { to, .. } => {
            (!observed.is_healthy(to)).then(|| format!("{to} is not known to be healthy"))
        }
        // No member may vote if its data goes or its state is unknown.
        Step::StopMember { node }
        | Step::SetDataAside { node }
        | Step::ChangeDisks { node, .. } => {
            (!absent(node)).then(|| "its member may be in the list".to_owned())
        }
        Step::AddLearner { node } => {
            let mut members = observed.members().into_iter().flatten();
            if !absent(node) {
                Some("its member may be in the list".to_owned())
            } else if members.any(|member| member.is_learner) {
                Some("there is a learner already".to_owned())
            } else {
                None
            }
        }
        Step::PromoteLearner { node, member_id } => {
            (!listed(*member_id)).then(|| format!("{node} is not in the list"))
        }
        Step::StartMembers { nodes } => nodes
            .iter()
            .find(|node| {
                let lacks_data = observed.host(node).is_some() && !observed.has_data(desired, node);
                observed.bootstrapped() && votes(node) && lacks_data
            })
            .map(|node| format!("{node} votes and has no data")),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
