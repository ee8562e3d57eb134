//! The computed attributes that report drift, steps and health.
//!
//! Each element of `change_plan` starts with the number of its change. The CLI hides list elements
//! that are unchanged, so without the number a step that the previous change also took would not be
//! shown.

mod stored;

use model::{Attr, List, Model};

#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Reports {
    /// Differences between the configuration and what was observed, one sentence each. It is always
    /// planned as empty, so any drift appears in the plan and the apply repairs it.
    #[tf(computed)]
    pub drift: List<String>,
    /// In a plan, the steps that the apply will perform. After the apply, the record of the last
    /// change. Each step starts with the number of its change, which counts from the creation.
    #[tf(computed)]
    pub change_plan: List<String>,
    /// `ready`, or a short description of what is wrong.
    #[tf(computed)]
    pub status: Attr<String>,
}

impl Reports {
    pub fn has_drift(&self) -> bool {
        self.drift.elements().next().is_some()
    }

    pub fn clear_drift(&mut self) {
        self.drift = Attr::Known(Vec::new());
    }

    /// Plans the steps of an apply, numbered as the change after the one that `prior` records.
    pub fn announce(&mut self, prior: &Self, steps: Vec<String>) {
        self.set_steps(prior.number() + 1, steps);
    }

    /// Records the steps that the last change actually took.
    pub fn correct(&mut self, steps: &[String]) {
        self.set_steps(self.number(), steps.to_vec());
    }

    fn set_steps(&mut self, number: u64, steps: Vec<String>) {
        self.change_plan = steps.into_iter().map(|step| stored::encode(number, step)).collect();
    }

    /// The number of the change that a state records; 0 if there is none.
    fn number(&self) -> u64 {
        let first = self.change_plan.elements().next();
        first.map_or(0, |entry| stored::number(entry))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recorded(steps: &[&str]) -> Reports {
        Reports { change_plan: steps.iter().copied().collect(), ..Reports::default() }
    }

    #[test]
    fn repeated_steps_differ_from_those_of_the_previous_change() {
        // Written by a version that did not number its changes.
        let mut state = recorded(&["write files on 1", "restart 1"]);
        let restart = state.change_plan.to_vec();
        for number in 1..4 {
            let prior = state.clone();
            state.announce(&prior, restart.clone());
            let (shown, before) = (state.change_plan.to_vec(), prior.change_plan.to_vec());
            assert_eq!(shown[1], format!("change {number}: restart 1"));
            assert!(shown.iter().all(|sentence| !before.contains(sentence)));
        }
    }

    #[test]
    fn correcting_steps_keeps_the_number_and_is_idempotent() {
        for step in ["upload a", "change 7: upload a"] {
            let mut state = recorded(&[step]);
            for _ in 0..2 {
                state.correct(&["take over a".to_owned()]);
                assert_eq!(state, recorded(&[&step.replace("upload", "take over")]));
            }
        }
    }
}
