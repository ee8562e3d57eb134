//! Tables of checks. Each row lists the stages at which its check runs.

use model::Diagnostics;

/// A point in a resource's lifecycle at which checks run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckStage {
    /// Planning a creation. Hosts may be unreachable, because the same apply may create them.
    PlanCreation,
    /// Just before a creation. All hosts have been observed.
    Creation,
    /// Planning a change, mostly from the facts of the last refresh.
    PlanChange,
    /// Planning a change that adds hosts, with the facts of the new hosts only.
    PlanJoin,
    /// Just before a change.
    Change,
    /// Just before a change that removes hosts, with the facts of those hosts only.
    Departure,
    /// During a refresh.
    Read,
    /// Just before a removal.
    Removal,
}

/// The plan and the start of a creation.
pub(crate) const CREATIONS: &[CheckStage] = &[CheckStage::PlanCreation, CheckStage::Creation];

/// Something is about to be written to hosts that were just observed, or is planned for new hosts.
pub(crate) const ALL_WRITES: &[CheckStage] =
    &[CheckStage::PlanCreation, CheckStage::Creation, CheckStage::PlanJoin, CheckStage::Change];

/// A change that adds hosts is planned, or about to begin.
pub(crate) const JOINS: &[CheckStage] = &[CheckStage::PlanJoin, CheckStage::Change];

/// One check of a resource whose view has the type `V`.
pub(crate) type Check<V> = Row<fn(&V, &mut Diagnostics)>;

/// A function, and the stages at which it runs.
pub(crate) struct Row<F> {
    pub(crate) stages: &'static [CheckStage],
    pub(crate) find: F,
}

/// A check that runs at these stages.
pub(crate) const fn row<V>(
    stages: &'static [CheckStage],
    find: fn(&V, &mut Diagnostics),
) -> Check<V> {
    Check { stages, find }
}

/// Runs the checks of a stage.
pub(crate) fn run<V>(checks: &[Check<V>], stage: CheckStage, view: &V) -> Diagnostics {
    run_with(checks, stage, |find, diagnostics| find(view, diagnostics))
}

/// Like [`run`], for checks that take more than a view.
pub(crate) fn run_with<F>(
    checks: &[Row<F>],
    stage: CheckStage,
    call: impl Fn(&F, &mut Diagnostics),
) -> Diagnostics {
    // Plans and creations report every error at once. Other stages stop at the first error, because
    // on the wrong hosts every later check would fail too.
    let reports_all = matches!(
        stage,
        CheckStage::PlanCreation
            | CheckStage::PlanChange
            | CheckStage::PlanJoin
            | CheckStage::Creation
    );
    let mut diagnostics = Diagnostics::default();
    for check in checks {
        if check.stages.contains(&stage) && (reports_all || !diagnostics.has_errors()) {
            call(&check.find, &mut diagnostics);
        }
    }
    diagnostics
}
