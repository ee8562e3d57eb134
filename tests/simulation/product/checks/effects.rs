//! An apply does what its plan has said, and nothing else that a client notices.

use std::cmp::Ordering;

use super::Check;
use crate::{
    cli::Plan,
    model::{etcd::database::Point, world::Effect},
    product::{blueprint::CLUSTER, run::Run},
};

/// The words with which a plan announces that members stop serving.
const DISRUPTIONS: [&str; 7] =
    ["restart", "stop", "restore", "defragment", "upgrade", "force", "downgrade"];

/// The words with which a plan says that a restore returns less than the store has.
const OMISSIONS: [&str; 2] = ["No deltas are replayed", "no unbroken chain leads to them"];

impl Run {
    pub(in crate::product) fn check_effects(&mut self, plan: &Plan) {
        let (steps, effects) = (plan.steps(CLUSTER), self.world().effects.clone());
        let mut disrupted = Vec::new();
        for effect in effects {
            let is_announced = match &effect {
                Effect::Disruption(key) => {
                    disrupted.push(key.to_string());
                    let mut own = steps.iter().filter(|step| {
                        let lists = step
                            .split("nodes ")
                            .skip(1)
                            .filter_map(|rest| rest.split_once(" one at a time"));
                        lists
                            .flat_map(|(keys, _)| keys.split(", "))
                            .any(|listed| listed == key.as_str())
                            || step.contains(&format!("node {key}"))
                            || step.contains("all members")
                    });
                    own.any(|step| DISRUPTIONS.iter().any(|word| step.contains(word)))
                }
                Effect::Compaction => steps.iter().any(|step| step.contains("compact")),
                Effect::Restore(point) => {
                    self.check_restore(*point, &plan.text(CLUSTER));
                    plan.text(CLUSTER).contains("will be restored")
                }
            };
            if !is_announced {
                self.findings
                    .push(Check::Promise.finding(format!("the plan did not announce {effect:?}")));
            }
        }
        let restarts = steps
            .iter()
            .filter_map(|step| step.split_once("restart node ")?.1.split([' ', ';', ',']).next());
        let announced: Vec<String> = restarts.map(str::to_owned).collect();
        let sorted = |keys: &[String]| {
            let mut keys = keys.to_vec();
            keys.sort();
            keys
        };
        if sorted(&announced) == sorted(&disrupted) && announced != disrupted {
            self.findings.push(Check::Promise.finding(format!(
                "the order of the restarts was {disrupted:?}, but the plan said {announced:?}"
            )));
        }
    }

    fn check_restore(&mut self, point: Point, plan: &str) {
        let Some(target) = self.user.restore_target.take() else {
            return;
        };
        let (lost, restored) = self.world().last_restore.clone().expect("a restore");
        if lost.rules.is_enabled && restored.rules != lost.rules {
            self.findings.push(Check::Access.finding(format!(
                "the restore returned the users {:?}, not {:?}",
                restored.rules, lost.rules
            )));
        }
        let is_right = match point.cmp(&target) {
            Ordering::Equal => true,
            Ordering::Less => OMISSIONS.iter().any(|words| plan.contains(words)),
            // A timer may have saved more since the request.
            Ordering::Greater => self.user.blueprint.to_revision.is_none() && point <= lost.point,
        };
        if !is_right {
            let from = self.world().desired.restore.clone().expect("a restore").from;
            self.findings
                .push(Check::Restore.finding(format!(
                    "the restore from {from} returned {point:?}, not {target:?}"
                )));
        }
    }
}
