//! Finds the steps whose effects the forecast does not model correctly.
//!
//! Such an error shows only if it hides a disruptive step, and then much later, as a refused apply.
//! So an apply with debug logging compares each wave with the one that it would have taken on the
//! [expected](super::expect) facts. The simulation fails on every difference.

use crate::{
    etcd_cluster::{
        apply::run::Run,
        blocker::sentences,
        change::Desired,
        forecast::{
            expect::{expect, without_member_id},
            stages::with_its_wait,
        },
        plan::Plan,
        step::Step,
    },
    observation::observed::Observed,
};

/// Follows the waves of one stage of an apply.
#[derive(Default)]
pub struct Audit {
    /// The last wave that was more than a wait, and the facts that are expected after it.
    last: Option<(Vec<Step>, Observed)>,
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
        let wave = with_its_wait(plan);
        let next = wave.iter().fold(facts.clone(), |facts, step| expect(desired, step, facts));
        let (after, mut expected) = self.last.replace((plan.wave(), next))?;
        let mut waited = Vec::new();
        let (expected, blocked) = loop {
            adopt_leader(&mut expected, facts);
            let plan = match run.next(desired, &expected) {
                Ok(plan) => plan,
                Err(refusal) => break (Vec::new(), vec![refusal.cause]),
            };
            let wave = plan.wave();
            if !is_wait(&wave) || wave == waited {
                break (wave, sentences(&plan.blocked));
            }
            expected = wave.iter().fold(expected, |facts, step| expect(desired, step, facts));
            waited = wave;
        };
        let comparable = |wave: Vec<Step>| wave.into_iter().map(without_member_id).collect();
        let (expected, observed) = (comparable(expected), comparable(plan.wave()));
        (expected != observed).then_some(Surprise { after, expected, blocked, observed })
    }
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
