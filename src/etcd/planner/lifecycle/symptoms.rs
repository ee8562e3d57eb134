//! The problems of any resource on hosts, for each view (see [`crate::symptom`]).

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
    symptom::{Kind, Place, Symptom, sorted},
};

fn beyond_drift<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<Symptom> {
    let mut found = desired.symptoms(observed);
    for (key, node) in desired.nodes() {
        found.extend(
            observed.host(key).into_iter().flat_map(|host| drop_in::symptoms(&node.host, host)),
        );
    }
    if let Some(period_ms) = &observed.period_ms {
        found.extend(clock::symptoms(desired, observed, period_ms));
    }
    found
}

/// The warnings of a refresh.
pub(crate) fn warn<D: OnHosts>(view: &View<D>, diagnostics: &mut Diagnostics) {
    let mut found = beyond_drift(&view.desired, &view.observed);
    found.retain(|symptom| !(view.is_ca_reported && symptom.kind == Kind::CaUnreachable));
    diagnostics.extend(view.desired.warnings(found));
}

/// The `problems` attribute.
pub fn attribute<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<String> {
    let mut found = sorted(beyond_drift(desired, observed));
    found.retain(|symptom| symptom.kind.definition().place == Place::Problems);
    found.into_iter().map(|symptom| symptom.sentence).collect()
}

/// Everything that a refresh reports in any way, most severe first.
pub(crate) fn all<D: OnHosts>(desired: &D, observed: &Observed) -> Vec<Symptom> {
    let mut found = beyond_drift(desired, observed);
    found.extend(desired.rated_drift(observed));
    let of_helpers = timer_helper::drift(desired, observed).into_iter();
    found.extend(of_helpers.map(|sentence| Symptom::repairable(Kind::OutdatedHelper, sentence)));
    let of_login = read_only::drift(desired, observed).into_iter();
    found.extend(of_login.map(|sentence| Symptom::repairable(Kind::Drift, sentence)));
    let errors = D::check(Stage::Read, &View::of(desired.clone(), observed.clone())).errors();
    found.extend(errors.0.into_iter().map(|error| {
        Symptom::new(Kind::Unmanageable, error.summary).detail(error.cause).hint(error.hint)
    }));
    sorted(found)
}
