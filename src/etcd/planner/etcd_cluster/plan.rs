//! The result of planning: steps in order, and what is blocked.

use crate::{
    consent::Consent,
    etcd_cluster::{
        blocker::Blocker,
        step::{Step, summary},
    },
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
    /// The steps that may run before the next observation. Steps of one node run in order, and
    /// nodes run concurrently. A disruptive step runs alone.
    pub fn wave(&self) -> Vec<Step> {
        let Some(first) = self.steps.first() else {
            return Vec::new();
        };
        if first.ends_wave() {
            return vec![first.clone()];
        }
        self.steps.iter().take_while(|step| !step.ends_wave()).cloned().collect()
    }

    /// Consent to the disruptions among these steps.
    pub fn consent(&self) -> Consent {
        self.steps.iter().filter_map(Step::grant).collect()
    }

    /// The lines of `change_plan`.
    pub fn sentences(&self) -> Vec<String> {
        summary::lines(&self.steps)
    }
}
