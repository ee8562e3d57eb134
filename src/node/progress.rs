//! The progress of this process's long calls, which an observation can ask for while they run.

use std::collections::BTreeMap;

use parking_lot::{Mutex, MutexGuard};

use crate::proto::ProgressFact;

static RUNNING: Mutex<BTreeMap<String, ProgressFact>> = Mutex::new(BTreeMap::new());

fn running() -> MutexGuard<'static, BTreeMap<String, ProgressFact>> {
    RUNNING.lock()
}

pub(crate) fn of(subject: &str) -> Option<ProgressFact> {
    running().get(subject).copied()
}

/// Records the progress of some work until it is dropped.
pub(crate) struct Tracker<'a> {
    subject: &'a str,
    total: u64,
}

impl<'a> Tracker<'a> {
    /// `total` is 0 if it is unknown.
    pub(crate) fn new(subject: &'a str, total: u64) -> Self {
        Self { subject, total }
    }

    pub(crate) fn set(&self, done: u64) {
        let total = self.total;
        running().insert(self.subject.to_owned(), ProgressFact { done, total });
    }

    pub(crate) fn add(&self, bytes: usize) {
        self.set(of(self.subject).map_or(0, |fact| fact.done) + bytes as u64);
    }
}

impl Drop for Tracker<'_> {
    fn drop(&mut self) {
        running().remove(self.subject);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_known_only_while_the_work_runs() {
        let tracker = Tracker::new("tracked", 10);
        tracker.add(3);
        tracker.add(4);
        assert_eq!(of("tracked"), Some(ProgressFact { done: 7, total: 10 }));
        assert_eq!(of("other"), None);
        drop(tracker);
        assert_eq!(of("tracked"), None);
    }
}
