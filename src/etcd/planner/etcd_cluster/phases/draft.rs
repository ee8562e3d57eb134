//! A plan while the phases write it.

use std::rc::Rc;

use crate::{
    etcd_cluster::{
        blocker::Blocker,
        findings::{Findings, Remedy},
        plan::Plan,
        state::cluster::ClusterState,
        step::Step,
    },
    name::NodeKey,
};

/// Whether the CA can sign certificates during this plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ca {
    Available,
    /// Only what needs no signature is planned.
    Unavailable,
}

/// Which phases are planned after a gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flow {
    Continue,
    /// Only the repairs that may unblock the gate.
    RepairsOnly,
    Stop,
}

/// The steps and blockers so far.
pub(crate) struct Draft<'a> {
    plan: Plan,
    state: ClusterState<'a>,
    findings: Rc<Findings<'a>>,
    ca: Ca,
}

impl<'a> Draft<'a> {
    pub(crate) fn new(state: ClusterState<'a>, ca: Ca) -> Self {
        Self { plan: Plan::default(), findings: find(&state, ca), state, ca }
    }

    /// Whether a step ends the wave. What follows depends on its effects.
    pub(crate) fn has_ended_wave(&self) -> bool {
        self.plan.steps.iter().any(Step::ends_wave)
    }

    /// Whether no phase has planned a step yet.
    pub(crate) fn is_empty(&self) -> bool {
        self.plan.steps.is_empty()
    }

    pub(crate) fn findings(&self) -> Rc<Findings<'a>> {
        Rc::clone(&self.findings)
    }

    pub(crate) fn ca(&self) -> Ca {
        self.ca
    }

    /// Appends a step, with the fault tolerance that the voters leave.
    pub(crate) fn push(&mut self, step: Step) {
        let step = self.state.voters().with_remaining_tolerance(step);
        self.plan.steps.push(step);
    }

    pub(crate) fn extend(&mut self, steps: impl IntoIterator<Item = Step>) {
        for step in steps {
            self.push(step);
        }
    }

    /// Appends a step unless an earlier phase has planned it.
    pub(crate) fn push_once(&mut self, step: Step) {
        if !self.plan.steps.contains(&step) {
            self.push(step);
        }
    }

    pub(crate) fn block(&mut self, blocker: Blocker) {
        if !self.plan.blocked.contains(&blocker) {
            self.plan.blocked.push(blocker);
        }
    }

    /// Records the blockers of a gate, which stops the plan if there are any.
    pub(crate) fn stop_if(&mut self, blockers: impl IntoIterator<Item = Blocker>) -> Flow {
        let before = self.plan.blocked.len();
        self.plan.blocked.extend(blockers);
        if self.plan.blocked.len() > before { Flow::Stop } else { Flow::Continue }
    }

    /// Hides findings from the later phases.
    pub(crate) fn retain_findings(&mut self, keep: impl Fn(&NodeKey, Remedy) -> bool) {
        Rc::make_mut(&mut self.findings).retain(keep);
    }

    /// Asks the later phases for a remedy.
    pub(crate) fn request(&mut self, key: &NodeKey, remedy: Remedy) {
        Rc::make_mut(&mut self.findings).request(key, remedy);
    }

    pub(crate) fn finish(self) -> Plan {
        self.plan
    }
}

fn find<'a>(state: &ClusterState<'a>, ca: Ca) -> Rc<Findings<'a>> {
    Rc::new(match ca {
        Ca::Available => Findings::all(state),
        Ca::Unavailable => Findings::without_ca(state),
    })
}

/// One operation: a pure function of the cluster's state that appends to a plan.
pub(crate) enum Phase {
    Steps(When, fn(&ClusterState<'_>, &mut Draft<'_>)),
    Gate(When, fn(&ClusterState<'_>, &mut Draft<'_>) -> Flow),
}

/// The clusters that a phase applies to.
#[derive(Clone, Copy)]
pub(crate) enum When {
    Always,
    /// Before the first quorum.
    Creation,
    Existing,
}
