//! Checks: each is a row that names the moments at which it runs.

use crate::problem::Problems;

/// A moment in the life of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// A creation is planned. Hosts may be away: perhaps they are made in the same apply.
    PlanCreation,
    /// A creation is about to begin, on hosts that were all seen.
    Creation,
    /// A change is planned, mostly by the facts of the last refresh.
    PlanChange,
    /// A change that adds hosts is planned. The facts are those of the new hosts only.
    PlanJoin,
    /// A change is about to begin.
    Change,
    /// The object is refreshed.
    Read,
    /// The object is about to be removed.
    Removal,
}

/// A creation is planned, or about to begin.
pub(crate) const CREATIONS: &[Stage] = &[Stage::PlanCreation, Stage::Creation];

/// Something is about to be written to hosts that were just observed, or is planned for new hosts.
pub(crate) const ALL_WRITES: &[Stage] = &[
    Stage::PlanCreation,
    Stage::Creation,
    Stage::PlanJoin,
    Stage::Change,
];

/// A change that adds hosts is planned, or about to begin.
pub(crate) const JOINS: &[Stage] = &[Stage::PlanJoin, Stage::Change];

/// One check of a resource whose facts are a `V`.
pub(crate) struct Check<V: 'static> {
    pub(crate) stages: &'static [Stage],
    pub(crate) find: fn(&V, &mut Problems),
}

/// A check that runs at these moments.
pub(crate) const fn row<V>(stages: &'static [Stage], find: fn(&V, &mut Problems)) -> Check<V> {
    Check { stages, find }
}

/// What the checks of a stage find.
pub(crate) fn run<V>(checks: &[Check<V>], stage: Stage, view: &V) -> Problems {
    // Plans name all that is wrong at once. On hosts that are not those of this object, everything else is wrong too.
    let is_patient = matches!(
        stage,
        Stage::PlanCreation | Stage::PlanChange | Stage::PlanJoin | Stage::Creation
    );
    let mut problems = Problems::default();
    for check in checks {
        if check.stages.contains(&stage) && (is_patient || !problems.has_errors()) {
            (check.find)(view, &mut problems);
        }
    }
    problems
}
