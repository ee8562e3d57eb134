//! The problems of any resource on hosts, for each view (see [`crate::problem`]).

use model::Diagnostics;

use crate::{
    host::drop_in,
    lifecycle::{
        check::Stage,
        clock,
        on_hosts::{OnHosts, View},
        read_only, timer_helper,
    },
    observation::observed::Observed,
    problem::{Place, Problem, ProblemKind, sorted},
};

fn beyond_drift<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<Problem> {
    let mut found = desired.problems(observed);
    for (key, node) in desired.nodes() {
        found.extend(
            observed.host(key).into_iter().flat_map(|host| drop_in::problems(&node.host, host)),
        );
    }
    if let Some(period_ms) = &observed.period_ms {
        found.extend(clock::problems(desired, observed, period_ms));
    }
    found
}

/// The warnings of a refresh.
pub(crate) fn warn<D: OnHosts>(view: &View<D>, diagnostics: &mut Diagnostics) {
    let mut found = beyond_drift(&view.desired, &view.observed);
    found.retain(|problem| !(view.is_ca_reported && problem.kind == ProblemKind::CaUnreachable));
    diagnostics.extend(view.desired.warnings(found));
}

/// The `problems` attribute.
pub fn attribute<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<String> {
    let mut found = sorted(beyond_drift(desired, observed));
    found.retain(|problem| problem.kind.definition().place == Place::Problems);
    found.into_iter().map(|problem| problem.sentence).collect()
}

/// Everything that a refresh reports in any way, most severe first.
pub(crate) fn all<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<Problem> {
    let mut found = beyond_drift(desired, observed);
    found.extend(desired.rated_drift(observed));
    let of_helpers = timer_helper::drift(desired, observed).into_iter();
    found.extend(
        of_helpers.map(|sentence| Problem::repairable(ProblemKind::OutdatedHelper, sentence)),
    );
    let of_login = read_only::drift(desired, observed).into_iter();
    found.extend(of_login.map(|sentence| Problem::repairable(ProblemKind::Drift, sentence)));
    let errors = D::check(Stage::Read, &View::of(desired.clone(), observed.clone())).errors();
    found.extend(errors.0.into_iter().map(|error| {
        Problem::new(ProblemKind::Unmanageable, error.summary).detail(error.cause).hint(error.hint)
    }));
    sorted(found)
}
