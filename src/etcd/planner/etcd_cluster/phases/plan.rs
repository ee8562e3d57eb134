//! Walks the phase table.

use crate::{
    etcd_cluster::{
        change::Desired,
        phases::{
            draft::{Ca, Draft, Flow, Phase, When},
            table::{OPERATION, PHASES, REPAIRS, TRANSITIONS},
            transitions::stage::{Stage, Stages},
        },
        plan::Plan,
        state::cluster::ClusterState,
    },
    observation::observed::Observed,
};

/// The next steps from `observed` to `desired`, in order; empty when nothing is left to do.
pub fn plan(desired: &Desired, observed: &Observed) -> Plan {
    plan_with(desired, observed, Ca::Available)
}

/// Plans what is possible for an existing cluster while its CA cannot sign.
pub(crate) fn plan_without_ca(desired: &Desired, observed: &Observed) -> Plan {
    plan_with(desired, observed, Ca::Unavailable)
}

pub(crate) fn plan_with(desired: &Desired, observed: &Observed, ca: Ca) -> Plan {
    let state = ClusterState::new(desired, observed);
    if ca == Ca::Unavailable && !state.is_bootstrapped() {
        return Plan::default();
    }
    let mut draft = Draft::new(state.clone(), ca);
    let phases = match desired.change.operation {
        Some(_) => OPERATION,
        None => PHASES,
    };
    if walk(phases, &state, &mut draft) == Flow::RepairsOnly {
        walk(REPAIRS, &state, &mut draft);
    }
    draft.finish()
}

/// The stages of the first transition in the table that applies to a change.
pub(crate) fn stages(desired: &Desired) -> Stages {
    let transition = TRANSITIONS.iter().find(|transition| (transition.applies)(desired));
    let first = transition.map(|transition| Stage::decide(transition.stages, desired));
    first.into_iter().collect()
}

fn walk(phases: &[Phase], state: &ClusterState<'_>, draft: &mut Draft<'_>) -> Flow {
    for phase in phases {
        if draft.has_ended_wave() {
            return Flow::Stop;
        }
        let applies = |when: &When| match when {
            When::Always => true,
            When::Creation => !state.is_bootstrapped(),
            When::Existing => state.is_bootstrapped(),
        };
        match phase {
            Phase::Steps(when, append) if applies(when) => append(state, draft),
            Phase::Gate(when, decide) if applies(when) => match decide(state, draft) {
                Flow::Continue => {}
                flow => return flow,
            },
            Phase::Steps(..) | Phase::Gate(..) => {}
        }
    }
    Flow::Continue
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
