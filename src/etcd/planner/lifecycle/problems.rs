//! Completes the diagnosis of a resource on hosts (see [`crate::lifecycle::diagnosis`]).

use model::Diagnostics;

use crate::{
    host::drop_in,
    lifecycle::{
        check::CheckStage,
        clock,
        diagnosis::Diagnosis,
        on_hosts::{OnHosts, OnHostsExt as _, View},
        read_only, timer_helper,
    },
    observation::observed::Observed,
    problem::{Problem, ProblemKind, sorted},
};

/// The resource's own diagnosis, with the problems that any resource on hosts can have.
pub fn diagnose<D: OnHosts>(desired: &D, observed: &Observed) -> Diagnosis {
    let mut diagnosis = desired.diagnose(observed);
    let problems = &mut diagnosis.problems;
    for (key, node) in desired.nodes() {
        if let Some(host) = observed.host(key) {
            problems.extend(drop_in::problems(&node.host, host));
        }
    }
    if let Some(period_ms) = observed.period_ms.observed() {
        problems.extend(clock::problems(desired, observed, period_ms));
    }
    problems.extend(timer_helper::drift(desired, observed));
    problems.extend(read_only::drift(desired, observed));
    diagnosis
}

/// The warnings of a refresh.
pub(crate) fn warn<D: OnHosts>(view: &View<D>, diagnostics: &mut Diagnostics) {
    let mut problems = diagnose(&view.desired, &view.observed).problems;
    if view.is_ca_reported {
        problems.retain(|problem| problem.kind != ProblemKind::CaUnreachable);
    }
    diagnostics.extend(view.desired.warnings(problems));
}

/// Like [`diagnose`], with the errors that would fail a refresh. The commands report those as
/// problems.
pub(crate) fn diagnose_with_errors<D: OnHosts>(desired: &D, observed: &Observed) -> Diagnosis {
    let mut diagnosis = diagnose(desired, observed);
    let errors = D::check(CheckStage::Read, &View::of(desired.clone(), observed.clone())).errors();
    diagnosis.problems.extend(errors.0.into_iter().map(|error| {
        Problem::new(ProblemKind::Unmanageable, error.summary).detail(error.cause).hint(error.hint)
    }));
    diagnosis
}

/// Everything that a refresh reports in any way, most severe first.
pub(crate) fn all<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<Problem> {
    sorted(diagnose_with_errors(desired, observed).problems)
}
