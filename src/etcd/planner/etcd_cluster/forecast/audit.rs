//! Finds the steps whose effects the forecast does not model correctly.
//!
//! Such an error shows only if it hides a disruptive step, and then much later, as a refused apply.
//! So an apply with debug logging compares each wave with the one that it would have taken on the
//! [expected](crate::etcd_cluster::expect) facts. The simulation fails on every difference.

use crate::{
    etcd_cluster::{
        apply::run::Run,
        blocker::{Blocker, sentences},
        change::Desired,
        expect::{expect, without_member_id},
        forecast::stages::with_its_wait,
        plan::Plan,
        state::cluster::ClusterState,
        step::Step,
    },
    name::NodeKey,
    observation::observed::Observed,
};

/// Follows the waves of one stage of an apply.
#[derive(Default)]
pub struct Audit {
    /// The last plan whose wave was more than a wait, and the facts that it was based on.
    last: Option<(Plan, Observed)>,
}

/// A wave that differs from the expected one.
#[derive(Debug, PartialEq, Eq)]
pub struct Surprise {
    pub after: Vec<Step>,
    pub expected: Vec<Step>,
    /// Why no more steps were expected.
    pub blocked: Vec<String>,
    pub observed: Vec<Step>,
}

impl Audit {
    /// Takes the next `plan` of `run`, with the facts that it is based on.
    pub fn compare(
        &mut self,
        run: &Run,
        desired: &Desired,
        facts: &Observed,
        plan: &Plan,
    ) -> Option<Surprise> {
        // Whether the apply has to wait depends on timing.
        if is_wait(&plan.wave()) {
            return None;
        }
        let (last, before) = self.last.replace((plan.clone(), facts.clone()))?;
        let after = last.wave();
        if !after.iter().all(|step| run.has_completed(step)) {
            return None;
        }
        let observed = comparable(plan);
        let mut expected = Vec::new();
        let returned = [after.clone(), returned_by_themselves(desired, &before, facts)].concat();
        for steps in [returned, after.clone(), with_its_wait(&last)] {
            expected.extend(possible_plans(run, desired, steps, before.clone(), facts));
        }
        // While only some members are back, the steps that wait for the others are missing.
        let is_partial = !next_wait(plan).is_empty();
        let agrees = |expected: &Plan| {
            let expected = comparable(expected);
            expected == observed
                || is_partial && observed.iter().all(|step| expected.contains(step))
        };
        if expected.iter().any(agrees) {
            return None;
        }
        let expected = expected.pop()?;
        let blocked = sentences(&expected.blocked);
        Some(Surprise { after, expected: comparable(&expected), blocked, observed })
    }
}

/// The plan that is expected after `steps`, and the one after each of its waits, which may have
/// been over when the hosts were observed. The leader is that of `now`.
fn possible_plans(
    run: &Run,
    desired: &Desired,
    mut steps: Vec<Step>,
    mut facts: Observed,
    now: &Observed,
) -> Vec<Plan> {
    let mut plans = Vec::new();
    loop {
        facts = expect(desired, &steps, facts);
        adopt_leader(&mut facts, now);
        let plan = run.next(desired, &facts).unwrap_or_else(|refusal| Plan {
            steps: Vec::new(),
            blocked: vec![Blocker::Unpredictable { why: refusal.cause }],
        });
        let wait = next_wait(&plan);
        plans.push(plan);
        if wait.is_empty() || wait == steps {
            return plans;
        }
        steps = wait;
    }
}

/// The wait for members that systemd kept restarting, and that have come back. A repair of their
/// files may or may not be in time for the next attempt.
fn returned_by_themselves(desired: &Desired, before: &Observed, now: &Observed) -> Vec<Step> {
    let state = ClusterState::new(desired, before);
    let has_returned = |key: &&NodeKey| {
        state.unit(key).is_some_and(|unit| unit.is_up() && !unit.is_active()) && now.is_healthy(key)
    };
    let nodes: Vec<NodeKey> = state.nodes().filter(has_returned).cloned().collect();
    if nodes.is_empty() { Vec::new() } else { vec![Step::AwaitHealthy { nodes }] }
}

/// The first step that ends a wave, if it is a wait.
fn next_wait(plan: &Plan) -> Vec<Step> {
    let step = plan.steps.iter().find(|step| step.ends_wave());
    step.filter(|step| matches!(step, Step::AwaitHealthy { .. })).cloned().into_iter().collect()
}

fn comparable(plan: &Plan) -> Vec<Step> {
    plan.wave().into_iter().map(without_member_id).collect()
}

fn is_wait(wave: &[Step]) -> bool {
    matches!(wave, [Step::AwaitHealthy { .. }])
}

/// No forecast knows who wins an election.
fn adopt_leader(expected: &mut Observed, facts: &Observed) {
    let leader = facts.hosts.keys().find(|key| facts.leads(key));
    let id = leader.and_then(|key| expected.member(key)).map_or(u64::MAX, |etcd| etcd.member_id);
    for etcd in expected.responses_mut().filter(|etcd| etcd.leader_id != 0) {
        etcd.leader_id = id;
    }
}
