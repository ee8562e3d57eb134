//! The result of planning: steps in order, and what is blocked.

use crate::{
    consent::Consent,
    etcd_cluster::{blocker::Blocker, step::Step},
};

/// What to do, in order, and what cannot be done now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Steps; empty when nothing is left to do.
    pub steps: Vec<Step>,
    /// What cannot be done now.
    pub blocked: Vec<Blocker>,
}

impl Plan {
    /// The steps that may run before the next observation. Steps of one node run in order, and nodes run concurrently.
    /// A disruptive step runs alone.
    pub fn wave(&self) -> Vec<Step> {
        let Some(first) = self.steps.first() else {
            return Vec::new();
        };
        if first.ends_wave() {
            return vec![first.clone()];
        }
        self.steps
            .iter()
            .take_while(|step| !step.ends_wave())
            .cloned()
            .collect()
    }

    /// Consent to the disruptions among these steps.
    pub fn consent(&self) -> Consent {
        self.steps.iter().filter_map(Step::grant).collect()
    }

    /// The lines of `change_plan`. The leader may change before the apply, so a rolling restart begins with a line that
    /// states the rule for the order.
    pub fn sentences(&self) -> Vec<String> {
        let restarted = self.steps.iter().filter_map(|step| match step {
            Step::RestartMember { node, .. } => Some(node.as_str()),
            _ => None,
        });
        let restarted: Vec<&str> = restarted.collect();
        let rule = (restarted.len() > 1).then(|| {
            format!(
                "restart nodes {} one at a time, the leader last",
                restarted.join(", ")
            )
        });
        let steps = self.steps.iter().map(Step::to_string);
        rule.into_iter().chain(steps).collect()
    }
}
