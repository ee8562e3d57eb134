//! The steps that are running, whose first attempt an action reports.

use std::sync::Mutex;

use formats::mutex::held;
use planner::etcd_cluster::Step;
use runtime::diagnostics::sentence;
use tf_plugin::provider::Progress;

#[derive(Default)]
pub(super) struct StepLog<'a> {
    /// Only an action can report progress.
    pub(super) progress: Option<&'a Progress>,
    running: Mutex<Vec<Step>>,
}

impl StepLog<'_> {
    /// Reports the first attempt of a step.
    pub(super) fn start(&self, step: &Step) {
        let mut running = held(&self.running);
        if !running.contains(step) {
            running.push(step.clone());
            if let Some(progress) = self.progress {
                progress.report(sentence(&step.to_string()));
            }
        }
    }

    pub(super) fn complete(&self, step: &Step) {
        held(&self.running).retain(|other| other != step);
    }
}
