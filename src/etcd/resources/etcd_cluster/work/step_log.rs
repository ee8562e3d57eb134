//! The progress of a change, for an action and for `status --watch`.

use parking_lot::Mutex;
use planner::etcd_cluster::Step;
use runtime::{diagnostics::sentence, executor::Ensure};
use tf_plugin::provider::Progress;

use crate::remote::session::Locked;

#[derive(Default)]
pub(super) struct StepLog<'a> {
    /// Only an action can report progress.
    pub(super) progress: Option<&'a Progress>,
    running: Mutex<Vec<Step>>,
    /// The completed restarts, and their expected total.
    restarts: Mutex<(usize, usize)>,
}

impl StepLog<'_> {
    /// Reports the first attempt of a step.
    pub(super) fn start(&self, step: &Step) {
        let mut running = self.running.lock();
        if !running.contains(step) {
            running.push(step.clone());
            if let Some(progress) = self.progress {
                progress.report(sentence(&step.to_string()));
            }
        }
    }

    pub(super) fn update_restart_total(&self, left: &[Step]) {
        let (done, total) = &mut *self.restarts.lock();
        *total =
            *done + left.iter().filter(|step| matches!(step, Step::RestartMember { .. })).count();
    }

    pub(super) fn complete(&self, step: &Step, ensure: Ensure, locked: &Locked<'_>) {
        self.running.lock().retain(|other| other != step);
        let (done, total) = &mut *self.restarts.lock();
        match step.restarted(*done + 1, *total) {
            Some(sentence) => {
                *done += 1;
                locked.log(sentence);
            }
            None => locked.log_done(step, ensure),
        }
    }
}
