//! An apply does what its plan has said, and nothing else that a client notices.

use super::Check;
use crate::{
    cli::Plan,
    model::world::Effect,
    product::{blueprint::CLUSTER, run::Run},
};

/// The words with which a plan announces that members stop serving.
const DISRUPTIONS: [&str; 6] = [
    "restart",
    "stop",
    "restore",
    "defragment",
    "upgrade",
    "downgrade",
];

/// The words with which a plan says that a restore returns less than the store has.
const OMISSIONS: [&str; 3] = [
    "No deltas are replayed",
    "are not restored",
    "no unbroken chain",
];

impl Run {
    pub(in crate::product) fn check_effects(&mut self, plan: &Plan) {
        let (text, effects) = (plan.text(CLUSTER), self.world().effects.clone());
        let says = |words: &[&str]| words.iter().any(|word| text.contains(word));
        let mut disrupted = Vec::new();
        for effect in effects {
            let is_announced = match &effect {
                Effect::Disruption(key) => {
                    disrupted.push(key.to_string());
                    says(&DISRUPTIONS)
                }
                Effect::Compaction => says(&["compact"]),
                Effect::Restore(point) => {
                    let is_exact = self.user.blueprint.to_revision.is_some();
                    // A timer may have saved more since the request.
                    let is_reached = |target| *point == target || (!is_exact && *point > target);
                    if let Some(target) = self.user.restore_target.take()
                        && !is_reached(target)
                        && !says(&OMISSIONS)
                    {
                        self.findings.push(Check::Restore.finding(format!(
                            "the restore has left out writes: it returned {point:?}, not {target:?}"
                        )));
                    }
                    says(&["restore"])
                }
            };
            if !is_announced {
                self.findings
                    .push(Check::Promise.finding(format!("the plan did not announce {effect:?}")));
            }
        }
        let steps = plan.steps(CLUSTER).into_iter();
        let announced: Vec<&str> = steps
            .filter_map(|step| {
                step.split_once("restart node ")?
                    .1
                    .split([' ', ';', ','])
                    .next()
            })
            .collect();
        if announced.len() == disrupted.len() && announced != disrupted {
            self.findings.push(Check::Promise.finding(format!(
                "the order of the restarts was {disrupted:?}, but the plan said {announced:?}"
            )));
        }
    }
}
