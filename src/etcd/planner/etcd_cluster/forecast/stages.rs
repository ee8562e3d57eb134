//! Follows the stages of one update as an apply would, on expected facts instead of observed ones.

use model::Diagnostic;

use crate::{
    etcd_cluster::{
        blocker::Blocker,
        change::Desired,
        forecast::projection::{
            converged, converging_nodes, forecast_facts, reconnected, rejected, serving,
        },
        phases::{
            draft::Ca,
            guards::detect_split_brain::before_full_restart,
            join_after_quorum,
            members::remove_members::growth,
            plan::{plan_with, stages},
            transitions::{
                rotate_ca::may_have_unobserved_members,
                stage::{Halt, Next, Progress, Task},
            },
        },
        plan::Plan,
        state::{
            cluster::ClusterState,
            inputs::membership::{Standing, standing},
        },
        step::{Step, summary},
    },
    lifecycle::on_hosts::View,
    name::NodeKey,
    observation::observed::Observed,
};

/// The walks of the phase table for all stages of one update.
#[derive(Default)]
pub(crate) struct StageWalks {
    /// The steps of all stages.
    pub(crate) steps: Vec<Step>,
    /// The lines of `change_plan`: the steps, and the notes between them.
    pub(crate) lines: Vec<String>,
    /// What blocks the first stage that is blocked.
    pub(crate) blocked: Vec<Blocker>,
    /// Each walk of the phase table, in order.
    pub(crate) walks: Vec<Walk>,
    /// Why the desired version cannot be reached.
    pub(crate) no_version_path: Option<Diagnostic>,
    /// The summary of a scale-up and its new nodes, until the first of them joins.
    scale_up: Option<(String, Vec<NodeKey>)>,
}

/// The plan for one stage, and the facts that it starts from.
pub(crate) struct Walk {
    stage: Desired,
    facts: Observed,
    pub(crate) plan: Plan,
}

impl Walk {
    pub(crate) fn state(&self) -> ClusterState<'_> {
        ClusterState::new(&self.stage, &self.facts)
    }
}

impl StageWalks {
    pub(crate) fn of(view: &View<Desired>) -> Self {
        let mut forecast = Self::default();
        let mut stages = stages(&view.desired);
        forecast.scale_up = view.before.as_ref().and_then(|before| {
            let keys = view.desired.nodes.keys();
            let new = keys.filter(|key| !before.nodes.contains_key(*key));
            let summary = growth(before, &ClusterState::new(&view.desired, &view.observed))?;
            Some((summary, new.cloned().collect()))
        });
        // The last configuration that the cluster was brought to, and the facts expected then.
        let mut reached: Option<(Desired, Observed)> = None;
        loop {
            let progress = Progress {
                view,
                observed: reached.as_ref().map_or(&view.observed, |(_, facts)| facts),
                is_creation: false,
                consent: None,
            };
            let stage = match stages.advance(&progress) {
                Some(Next::Task(Task::Converge(target))) => target.desired,
                Some(Next::Note(line)) => {
                    forecast.lines.push(line);
                    continue;
                }
                // Other tasks have no steps, and other halts depend on what only an apply can
                // observe.
                Some(Next::Task(_) | Next::Halt(Halt::Refused(_) | Halt::Blocked(_))) => continue,
                Some(Next::Halt(Halt::NoVersionPath(refusal))) => {
                    forecast.no_version_path = Some(refusal);
                    return forecast;
                }
                None => return forecast,
            };
            let facts = match reached.take() {
                // This stage only waits for the version to settle.
                Some((previous, expected)) if previous == stage => expected,
                Some((_, expected)) => {
                    forecast.walk(&stage, &expected);
                    expected
                }
                None => {
                    let refreshed = forecast_facts(view);
                    forecast.walk_first(&stage, &refreshed);
                    refreshed
                }
            };
            let expected = converged(&stage, &facts, &converging_nodes(&stage, &facts));
            reached = Some((stage, expected));
        }
    }

    /// Adds the steps that the phase table plans for a stage.
    fn walk(&mut self, stage: &Desired, facts: &Observed) {
        let mut plan = plan_with(stage, facts, Ca::of(stage));
        // The expected facts do not model what these steps install, so the table would plan them in
        // every stage.
        let is_repeated = |step: &Step| prepares_host(step) || matches!(step, Step::Revoke { .. });
        plan.steps.retain(|step| !(is_repeated(step) && self.steps.contains(step)));
        if self.blocked.is_empty() {
            self.blocked.clone_from(&plan.blocked);
        }
        self.add(plan.steps.clone());
        self.walks.push(Walk { stage: stage.clone(), facts: facts.clone(), plan });
    }

    /// Like [`Self::walk`], for the facts of the refresh. In a CA rotation the apply queries
    /// members with other credentials.
    fn walk_first(&mut self, stage: &Desired, facts: &Observed) {
        if stage.restarts_together() {
            if let Some(blocker) = before_full_restart(&ClusterState::new(stage, facts)) {
                self.blocked.push(blocker);
                return;
            }
            self.walk(stage, &rejected(stage, facts));
            // The table stops at that restart. Members without data rejoin after it.
            let is_restarted = |key: &&NodeKey| {
                facts.has_data(stage, key)
                    && matches!(standing(stage, facts, key), Standing::Voter(_) | Standing::Unknown)
            };
            let restarted: Vec<&NodeKey> = stage.nodes.keys().filter(is_restarted).collect();
            if !restarted.is_empty() && self.blocked.is_empty() {
                let expected = converged(stage, facts, &restarted);
                let removals = unlisted_removals(&ClusterState::new(stage, facts));
                if !removals.is_empty() {
                    self.add_missing(stage, &expected, |step| !step.ends_wave());
                    self.add(removals);
                }
                self.add_missing(stage, &expected, |_| true);
            }
        } else {
            self.walk(stage, facts);
            // The table stops at a removal while there is no member list. The member list is
            // available again after the reconnection.
            if let [Blocker::UnsafeRemoval { .. }] = self.blocked[..]
                && let Some(expected) = reconnected(stage, facts)
            {
                self.blocked.clear();
                self.walk(stage, &expected);
            }
        }
        if may_have_unobserved_members(&ClusterState::new(stage, facts)) {
            self.blocked.retain(applies_with_unobserved_members);
            let all = serving(stage, facts, &converging_nodes(stage, facts));
            self.add_missing(stage, &all, |step| matches!(step, Step::RestartMember { .. }));
        }
    }

    /// Adds the selected steps that the table plans for these facts, unless they are announced
    /// already.
    fn add_missing(&mut self, stage: &Desired, facts: &Observed, is_selected: fn(&Step) -> bool) {
        let mut steps = plan_with(stage, facts, Ca::Available).steps;
        steps.retain(|step| is_selected(step) && !self.covers(step));
        self.add(steps);
    }

    /// Whether a step was announced, with no more than its fault tolerance.
    fn covers(&self, step: &Step) -> bool {
        let Some(needed) = step.grant() else {
            return self.steps.contains(step);
        };
        let mut granted = self.steps.iter().filter_map(Step::grant);
        granted.any(|grant| {
            grant.disruption == needed.disruption && grant.tolerance <= needed.tolerance
        })
    }

    fn add(&mut self, steps: Vec<Step>) {
        let first_join = self.scale_up.as_ref().and_then(|(_, new)| {
            steps
                .iter()
                .position(|step| matches!(step, Step::AddLearner { node } if new.contains(node)))
        });
        let (before, after) = steps.split_at(first_join.unwrap_or(0));
        self.lines.extend(summary::lines(before));
        if first_join.is_some()
            && let Some((line, _)) = self.scale_up.take()
        {
            self.lines.push(line);
        }
        self.lines.extend(summary::lines(after));
        self.steps.extend(steps);
    }
}

/// The removals of members without data, if there is no member list with their IDs.
fn unlisted_removals(state: &ClusterState<'_>) -> Vec<Step> {
    if state.members().is_some() {
        return Vec::new();
    }
    let is_lost = |key: &&NodeKey| state.host(key).is_some() && !state.has_data(key);
    let lost: Vec<&NodeKey> = state.nodes().filter(is_lost).collect();
    join_after_quorum::removals(state, &lost)
}

/// Whether a blocker also stops an apply that finds more healthy members than the refresh did.
fn applies_with_unobserved_members(blocker: &Blocker) -> bool {
    matches!(
        blocker,
        Blocker::SplitBrain(_)
            | Blocker::CannotJoin { .. }
            | Blocker::PortConflict { .. }
            | Blocker::PeerPortRejected { .. }
            | Blocker::WrongMachine { .. }
    )
}

/// Whether a step only installs something on a host. Files are an exception, because each stage
/// renders its own.
fn prepares_host(step: &Step) -> bool {
    !step.ends_wave() && !matches!(step, Step::WriteFiles { .. })
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
