//! What is wrong with a resource on hosts, derived once from one observation.
//!
//! Every report filters this result, so the reports cannot disagree. For a cluster with an edited
//! unit on node 1 and a nearly full disk on node 2:
//!
//! | Report | Filter | Shows |
//! |---|---|---|
//! | The `drift` attribute | [`Diagnosis::drift`] | The unit |
//! | The `problems` attribute | [`Diagnosis::problems_attribute`] | The disk |
//! | The warnings of a plan | The problems that have a detail | The disk |
//! | `status`, `doctor`, `etcd_status` | None | Both |

use std::collections::BTreeMap;

use crate::{
    lifecycle::dead_host::Impact,
    name::NodeKey,
    problem::{Place, Problem, sorted},
};

/// The `status` attribute of a resource that works.
pub const READY: &str = "ready";

#[derive(Clone, Debug)]
pub struct Diagnosis {
    pub(crate) problems: Vec<Problem>,
    /// The `status` attribute: [`READY`], or what is wrong.
    pub status: String,
    /// The consequence of each unreachable host, if the resource has one to report.
    pub impacts: BTreeMap<NodeKey, Impact>,
    /// Whether its data has survived on a host that no longer has the resource. It then stays in
    /// the state, so that a recovery keeps its ID.
    pub has_surviving_data: bool,
}

impl Diagnosis {
    /// Sorts the drift, and keeps the order of the other problems.
    pub(crate) fn new(mut problems: Vec<Problem>, status: impl Into<String>) -> Self {
        problems.sort_by(|one, other| one.drift_sentence().cmp(&other.drift_sentence()));
        Self {
            problems,
            status: status.into(),
            impacts: BTreeMap::new(),
            has_surviving_data: false,
        }
    }

    /// The differences that an apply repairs, one sentence each.
    pub fn drift(&self) -> Vec<String> {
        let sentences = self.problems.iter().filter_map(Problem::drift_sentence);
        let mut sentences: Vec<String> = sentences.map(str::to_owned).collect();
        sentences.dedup();
        sentences
    }

    /// The problems that appear in neither `drift` nor `status`, most severe first.
    pub fn problems_attribute(&self) -> Vec<String> {
        let mut problems = sorted(self.problems.clone());
        problems.retain(|problem| problem.kind.definition().place == Place::Problems);
        problems.into_iter().map(|problem| problem.sentence).collect()
    }
}
