//! The lines of `change_plan`. The leader goes last and may change before the apply, so a rolling
//! operation is one line that states this rule, and no order of nodes.

use std::collections::BTreeSet;

use super::{Removal, Step, text};
use crate::name::NodeKey;

const RULE: &str = "one at a time (the leader last)";

pub(crate) fn lines(steps: &[Step]) -> Vec<String> {
    let is_multi_step_change = |step: &&Step| {
        matches!(
            step,
            Step::TakeOver { .. } | Step::RemoveMember { why: Removal::Relocated(_), .. }
        )
    };
    let has_multi_step_changes = steps.iter().filter(is_multi_step_change).count() > 1;
    let mut lines = Vec::from_iter(
        has_multi_step_changes
            .then(|| format!("change the nodes {RULE}, in whatever order they are listed below")),
    );
    for run in steps.chunk_by(|one, next| is_rolling_step(one) && is_rolling_step(next)) {
        let nodes: BTreeSet<&NodeKey> =
            run.iter().filter(|step| outage(step, "").is_some()).filter_map(Step::node).collect();
        if nodes.len() > 1 {
            lines.extend(rolling(run, &nodes));
        } else {
            lines.extend(run.iter().map(Step::to_string));
        }
    }
    lines
}

fn is_rolling_step(step: &Step) -> bool {
    outage(step, "").is_some()
        || matches!(
            step,
            Step::IssueCertificate { .. }
                | Step::UpdateMember { .. }
                | Step::WriteFiles { .. }
                | Step::MoveLeader { .. }
                | Step::AwaitHealthy { .. }
        )
}

/// The sentence of a restart or a defragmentation, with `nodes` in place of the step's own node.
fn outage(step: &Step, nodes: &str) -> Option<String> {
    match step {
        Step::RestartMember { tolerance, user, version, data_dir, .. } => Some(text::restart(
            nodes,
            *tolerance,
            user.as_deref(),
            version.as_deref(),
            data_dir.as_deref(),
        )),
        Step::Defragment { tolerance, .. } => Some(text::defragmentation(nodes, *tolerance)),
        _ => None,
    }
}

fn rolling(run: &[Step], nodes: &BTreeSet<&NodeKey>) -> Vec<String> {
    let mut lines = Vec::new();
    let mut operations = Vec::new();
    let mut prefix = "";
    for step in run {
        if let Some(kind) = outage(step, "") {
            let alike = run.iter().filter(|other| outage(other, "").as_ref() == Some(&kind));
            let mut keys: Vec<NodeKey> = alike.filter_map(Step::node).cloned().collect();
            keys.sort();
            let operation = outage(step, &format!("{} {RULE}", text::list(&keys)))
                .filter(|line| !operations.contains(line));
            operations.extend(operation);
            continue;
        }
        match step {
            Step::AwaitHealthy { .. } if !operations.is_empty() => {}
            Step::MoveLeader { .. } => {}
            Step::WriteFiles { node, .. } if nodes.contains(node) => prefix = "reconfigure and ",
            _ if step.node().is_some_and(|node| nodes.contains(node)) => {
                lines.push(format!("{step}, before its turn"));
            }
            _ => lines.push(step.to_string()),
        }
    }
    lines.push(format!("{prefix}{}", operations.join("; and ")));
    lines
}
