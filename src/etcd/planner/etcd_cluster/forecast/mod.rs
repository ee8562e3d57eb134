//! Forecasts an apply, by running its loop on expected facts, and checks the steps.

pub(crate) mod audit;
mod checks;
mod first_facts;
pub(crate) mod stages;

use model::{Diagnostic, Severity};

pub use self::audit::{Audit, Surprise};
use crate::{
    etcd_cluster::{
        blocker::{Blocker, sentences},
        change::Desired,
        forecast::stages::UpdateForecast,
        phases::transitions::move_nodes,
        preflight::hosts::unapplied::not_applied_except,
        spec::config::Config,
        state::{cluster::ClusterState, hosts::root_certificate::reissued},
        step::Step,
    },
    lifecycle::on_hosts::{Forecast, OnHostsExt as _, View},
};

pub(crate) fn forecast(view: &View<Desired>) -> Forecast {
    let mut forecast = Forecast::default();
    let before = view.before.as_ref();
    if let Some(diagnostic) = before.and_then(|before| reissued(before, &view.desired)) {
        forecast.refusal = Some(Diagnostic { severity: Severity::Warning, ..diagnostic });
        return forecast;
    }
    let mut announced = Vec::new();
    // Any member may lead by the time of the apply.
    let (observed, known) = (view.observed.without_leader(), view.known.without_leader());
    let configured = View { observed, known, ..view.clone() };
    let mut updates = move_nodes::Updates::of(&configured);
    let mut reached = None;
    while let Some(update) = &updates.next(reached.take()) {
        let mut stages = UpdateForecast::of_part(update, &configured.observed);
        if !forecast.diagnostics.has_errors() {
            checks::refuse(update, &stages, &mut forecast.diagnostics);
        }
        reached = stages.facts.take();
        if let Some(Diagnostic { cause: why, hint, .. }) = stages.no_version_path {
            let summary = format!("Cannot change to etcd {} now", view.desired.version);
            let detail = format!("{why}. Nothing is changed until then.");
            forecast.refusal =
                Some(Diagnostic::warning(summary, detail).at(Config::VERSION).with_hint(hint));
            break;
        }
        forecast.steps.extend(stages.lines);
        announced.extend(stages.steps);
        // The plan has its own warning about a new host that it cannot check yet.
        stages.blocked.retain(|blocker| !is_about_new_host(view, blocker));
        forecast.blocked.extend(sentences(&stages.blocked));
        if let Some(before) = before {
            let state = ClusterState::new(&update.desired, &update.observed);
            let joining = view.desired.joining(before);
            forecast.blocked.extend(not_applied_except(before, &state, &joining));
        }
        if !stages.blocked.is_empty() {
            break;
        }
    }
    forecast.consent = announced.iter().filter_map(Step::grant).collect();
    checks::warn(view, &announced, &mut forecast.diagnostics);
    forecast
}

/// Whether a blocker only says that a host which the change adds has not been observed.
fn is_about_new_host(view: &View<Desired>, blocker: &Blocker) -> bool {
    let (Blocker::Unreachable { node, .. }
    | Blocker::NotObserved { node }
    | Blocker::RemovalAwaitsJoin { successor: node, .. }) = blocker
    else {
        return false;
    };
    let is_new = |before| view.desired.joining(before).contains(&node.key);
    view.observed.host(&node.key).is_none() && view.before.as_ref().is_some_and(is_new)
}
