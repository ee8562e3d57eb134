//! Injectable faults.

use std::collections::{BTreeMap, BTreeSet};

/// A fault that affects matching calls.
#[derive(Clone, Debug)]
pub struct Fault {
    /// `GET`, `POST`, `DELETE`; any for `None`.
    pub method: Option<String>,
    /// A substring of the path below `/api2/json`, such as `/upload`.
    pub path: String,
    /// The node that receives the call; any node for `None`.
    pub node: Option<String>,
    /// The number of calls to affect.
    pub times: u32,
    pub effect: Effect,
}

/// What happens to a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The request is rejected with this status and reason.
    Answer(u16, String),
    /// The connection closes after this many bytes of the body, and the request has no effect.
    CutAfter(u64),
    /// The request takes effect, but the connection closes before the response.
    CutAnswer,
    /// The request has no effect and gets no response.
    Silence,
}

impl Fault {
    /// A fault of the next call whose path contains this.
    pub fn once(path: &str, effect: Effect) -> Self {
        Self { method: None, path: path.to_owned(), node: None, times: 1, effect }
    }

    /// Applies the fault to this many calls.
    #[must_use]
    pub fn times(mut self, times: u32) -> Self {
        self.times = times;
        self
    }

    /// Restricts the fault to calls with this method.
    #[must_use]
    pub fn method(mut self, method: &str) -> Self {
        self.method = Some(method.to_owned());
        self
    }

    /// Restricts the fault to calls to this node.
    #[must_use]
    pub fn node(mut self, node: &str) -> Self {
        self.node = Some(node.to_owned());
        self
    }
}

/// A fault of a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TaskEnd {
    /// The task fails with this error before it changes anything.
    Early(String),
    /// The task fails with this error after it has written half of the file.
    Halfway(String),
    /// The task completes with this status, such as `WARNINGS: 1`.
    Late(String),
}

/// The active faults.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    /// Each with whether it has affected a call.
    pub(crate) calls: Vec<(Fault, bool)>,
    /// The outcomes of the next tasks, by kind.
    pub(crate) task_ends: Vec<(String, TaskEnd)>,
    /// The number of polls for which a new task is unknown.
    pub(crate) unknown_task_polls: u32,
    /// The minimum number of polls for which a task is running.
    pub(crate) running_task_polls: u32,
    /// The number of listings that omit a new file.
    pub(crate) listing_lag: u32,
    /// Offline storages, with the affected nodes. An empty set means all nodes.
    pub(crate) offline: BTreeMap<String, BTreeSet<String>>,
    /// Free bytes by storage.
    pub(crate) available: BTreeMap<String, u64>,
    /// Free bytes for incoming uploads, by node.
    pub(crate) upload_space: BTreeMap<String, u64>,
    /// Nodes whose uploads are held.
    pub(crate) held_uploads: BTreeSet<String>,
    /// Revoked API tokens.
    pub(crate) expired_tokens: BTreeSet<String>,
    /// Nodes that are down.
    pub(crate) down: BTreeSet<String>,
}

impl Faults {
    /// The fault that matches a call, if any. Decrements its count.
    pub(crate) fn of_call(&mut self, method: &str, path: &str, node: &str) -> Option<Effect> {
        let index = self.calls.iter().position(|(fault, _)| {
            path.contains(&fault.path)
                && fault.method.as_deref().is_none_or(|expected| expected == method)
                && fault.node.as_deref().is_none_or(|expected| expected == node)
        })?;
        let (fault, was_triggered) = &mut self.calls[index];
        *was_triggered = true;
        let effect = fault.effect.clone();
        fault.times = fault.times.saturating_sub(1);
        if fault.times == 0 {
            self.calls.remove(index);
        }
        Some(effect)
    }

    pub(crate) fn of_task(&mut self, kind: &str) -> Option<TaskEnd> {
        let index = self.task_ends.iter().position(|(expected, _)| expected == kind)?;
        Some(self.task_ends.remove(index).1)
    }

    /// Removes the faults of calls and tasks.
    ///
    /// # Panics
    /// One was never triggered, so its test has shown nothing.
    pub(crate) fn clear(&mut self) {
        let mut calls = std::mem::take(&mut self.calls);
        calls.retain(|(_, was_triggered)| !was_triggered);
        let tasks = std::mem::take(&mut self.task_ends);
        assert!(
            std::thread::panicking() || (calls.is_empty() && tasks.is_empty()),
            "faults were never triggered: {calls:?} {tasks:?}"
        );
    }

    pub(crate) fn is_offline(&self, storage: &str, node: &str) -> bool {
        self.offline.get(storage).is_some_and(|nodes| nodes.is_empty() || nodes.contains(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Server, Spec};

    #[test]
    #[should_panic(expected = "never triggered")]
    fn a_fault_that_no_call_meets_fails_its_test() {
        let server = Server::start(Spec::default()).expect("a server");
        server.fault(Fault::once("/misspelt", Effect::Silence));
    }
}
