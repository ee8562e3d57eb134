//! Runs the stages and the waves of one update as an apply would, on expected facts instead of
//! observed ones.

use model::Diagnostic;

use crate::{
    consent::Consent,
    etcd_cluster::{
        apply::run::Run,
        blocker::{Blocker, Location, Obstacle},
        change::Desired,
        expect::{expect, without_assumed_id},
        forecast::first_facts,
        phases::{
            guards::detect_split_brain::before_full_restart,
            members::remove_members::growth,
            plan::stages,
            transitions::stage::{DueStage, Halt, Progress, Task},
        },
        plan::Plan,
        state::{
            cluster::ClusterState, inputs::voters::needs_all_voters, revocation::deferral,
            status::why_not_healthy,
        },
        step::{Step, summary},
    },
    lifecycle::on_hosts::View,
    name::NodeKey,
    observation::observed::Observed,
};

/// No stage has this many waves for each node, unless its steps undo each other.
const MAX_WAVES_PER_NODE: usize = 50;

/// What an update is expected to do.
#[derive(Default)]
pub(crate) struct UpdateForecast {
    pub(crate) steps: Vec<Step>,
    /// The lines of `change_plan`: the steps, and the notes between them.
    pub(crate) lines: Vec<String>,
    /// What keeps the update from going on after its steps.
    pub(crate) blocked: Vec<Blocker>,
    /// The first learner that etcd would not add.
    pub(crate) refused_join: Option<RefusedJoin>,
    /// Why the desired version cannot be reached.
    pub(crate) no_version_path: Option<Diagnostic>,
    /// The facts after the last step; `None` before the first stage.
    pub(crate) facts: Option<Observed>,
    /// The summary of a scale-up and its new nodes, until the first of them joins.
    scale_up: Option<(String, Vec<NodeKey>)>,
    /// Whether the refresh has observed a quorum.
    had_quorum: bool,
}

pub(crate) struct RefusedJoin {
    pub(crate) node: NodeKey,
    pub(crate) why: String,
}

impl UpdateForecast {
    pub(crate) fn of(view: &View<Desired>) -> Self {
        Self::of_part(view, &view.observed)
    }

    /// One of the updates of a change that started with the facts `first`.
    pub(super) fn of_part(view: &View<Desired>, first: &Observed) -> Self {
        let had_quorum = first.with_members_in_rotation().members().is_some();
        let mut forecast = Self { scale_up: scale_up(view), had_quorum, ..Self::default() };
        let mut stages = stages(&view.desired);
        let mut run = Run::new(Observed::default(), Some(Consent::default()));
        let mut awaits_next_ca = view.desired.change.former_issuer.is_some();
        // The apply does not reconsider this once it has repaired a member.
        let restarts = deferral(&ClusterState::new(&view.desired, &view.observed)).is_none();
        while forecast.blocked.is_empty() {
            let observed = forecast.facts.as_ref().unwrap_or(&view.observed);
            let progress = Progress { view, observed, is_creation: false, consent: None };
            let mut stage = match stages.advance(&progress) {
                Some(DueStage::Task(Task::Converge(target))) => target.desired,
                Some(DueStage::Note(line)) => {
                    forecast.lines.push(line);
                    continue;
                }
                // Other tasks have no steps, and other halts depend on what only an apply can
                // observe.
                Some(DueStage::Task(_) | DueStage::Halt(Halt::Refused(_) | Halt::Blocked(_))) => {
                    continue;
                }
                Some(DueStage::Halt(Halt::NoVersionPath(refusal))) => {
                    forecast.no_version_path = Some(refusal);
                    break;
                }
                None => break,
            };
            stage.change.restarts_for_revocation = Some(restarts);
            let facts = forecast.facts.take();
            let mut facts = facts.unwrap_or_else(|| first_facts::of_update(view, &stage));
            if awaits_next_ca && !stage.has_outgoing_issuer() {
                awaits_next_ca = false;
                if stage.restarts_together()
                    && let Some(blocker) = before_full_restart(&ClusterState::new(&stage, &facts))
                {
                    forecast.blocked.push(blocker);
                    break;
                }
                facts = first_facts::with_next_ca(&stage, facts);
            }
            run = Run::new(Observed::default(), Some(Consent::default())).after(&run);
            let plan = forecast.converge(&stage, facts, &mut run);
            forecast.add(plan);
        }
        forecast
    }

    /// All steps that bring a cluster to one configuration, without the stages of a transition.
    pub(crate) fn single_stage(desired: &Desired, observed: &Observed) -> Plan {
        let mut run = Run::new(Observed::default(), Some(Consent::default()));
        let restarts = deferral(&ClusterState::new(desired, observed)).is_none();
        let stage = desired.with(|next| next.change.restarts_for_revocation = Some(restarts));
        let facts = first_facts::with_live_former_members(&stage, observed.clone());
        let mut forecast = Self { had_quorum: facts.members().is_some(), ..Self::default() };
        forecast.converge(&stage, facts, &mut run)
    }

    /// Takes the waves of one stage, until no step is left.
    fn converge(&mut self, stage: &Desired, mut facts: Observed, run: &mut Run) -> Plan {
        let mut steps = Vec::new();
        let mut previous = Vec::new();
        let mut waves_left = MAX_WAVES_PER_NODE * (stage.nodes.len() + stage.change.former.len());
        let blocked = loop {
            let plan = match run.forecast(stage, &facts) {
                Ok(plan) => plan,
                Err(refusal) => break vec![Blocker::Unpredictable { why: refusal.cause }],
            };
            let wave = with_its_wait(&plan);
            let Some(first) = wave.first() else { break plan.blocked };
            if wave == previous || waves_left == 0 {
                let first = without_assumed_id(first.clone());
                let why = format!("\"{first}\" is not expected to have its effect");
                break vec![Blocker::Unpredictable { why }];
            }
            if let Step::AddLearner { node } = first
                && let Some(why) = too_few_to_add(&ClusterState::new(stage, &facts))
            {
                if self.had_quorum {
                    let node = node.clone();
                    self.refused_join.get_or_insert(RefusedJoin { node, why });
                } else {
                    // A refusal would keep the apply from restoring the quorum.
                    let is_removal = |step: &Step| match step {
                        Step::RemoveMember { node: own, .. }
                        | Step::RetireMember { node: own, .. } => own == node,
                        _ => false,
                    };
                    steps.truncate(steps.iter().position(is_removal).unwrap_or(steps.len()));
                    let (node, why) = (Location::of(stage, node), Obstacle::Diagnosed(why));
                    break vec![Blocker::CannotJoin { node, why }];
                }
            }
            facts = expect(stage, &wave, facts);
            for step in &wave {
                run.complete(step);
                steps.push(without_assumed_id(step.clone()));
            }
            previous = wave;
            waves_left -= 1;
        };
        self.facts = Some(facts);
        Plan { steps, blocked }
    }

    fn add(&mut self, Plan { steps, blocked }: Plan) {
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
        self.blocked = blocked;
    }
}

/// The first wave, and the wait that follows its step. The apply usually finds that it is over.
pub(super) fn with_its_wait(plan: &Plan) -> Vec<Step> {
    match &plan.steps[..] {
        [step, wait @ Step::AwaitHealthy { .. }, ..] if step.ends_wave() => {
            vec![step.clone(), wait.clone()]
        }
        _ => plan.wave(),
    }
}

/// Why etcd would answer "unhealthy cluster" to a new member (`mayAddMember` in
/// `etcdserver/server.go`).
fn too_few_to_add(state: &ClusterState<'_>) -> Option<String> {
    let newest = state.healthy_nodes().filter_map(|key| state.version(key)).max();
    let strict = newest.filter(needs_all_voters);
    let voters = state.voters();
    let (healthy, total) = (voters.healthy(), voters.total());
    let needed = voters.needed_to_add(strict.as_ref());
    if healthy >= needed {
        return None;
    }
    let rule = match strict {
        Some(version) => format!("etcd {version} adds a member only while all are healthy"),
        None => format!(
            "etcd adds a member only while {needed} are healthy, which is a quorum of the larger \
             cluster"
        ),
    };
    let reasons = voters.unhealthy().map(|key| why_not_healthy(state, key));
    let reasons: Vec<String> = std::iter::once(rule).chain(reasons).collect();
    Some(format!(
        "{healthy} of {total} voting members are known to be healthy, and {}",
        reasons.join("; ")
    ))
}

fn scale_up(view: &View<Desired>) -> Option<(String, Vec<NodeKey>)> {
    let before = view.before.as_ref()?;
    let summary = growth(before, &ClusterState::new(&view.desired, &view.observed))?;
    let new = view.desired.nodes.keys().filter(|key| !before.nodes.contains_key(*key));
    Some((summary, new.cloned().collect()))
}

#[cfg(test)]
mod tests;
