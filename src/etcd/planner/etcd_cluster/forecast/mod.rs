//! Forecasts an apply, using the same tables as the apply itself, and checks the steps.

mod checks;
pub(crate) mod projection;
mod stages;

use model::{Diagnostic, Severity};

use crate::{
    etcd_cluster::{
        blocker::sentences,
        change::Desired,
        forecast::stages::StageWalks,
        phases::transitions::move_nodes,
        preflight::hosts::unapplied::not_applied,
        spec::config::Config,
        state::{cluster::ClusterState, hosts::root_certificate::reissued},
        step::Step,
    },
    lifecycle::on_hosts::{Forecast, View},
};

pub(crate) fn forecast(view: &View<Desired>) -> Forecast {
    let mut forecast = Forecast::default();
    let before = view.before.as_ref();
    if let Some(diagnostic) = before.and_then(|before| reissued(before, &view.desired)) {
        forecast.refusal = Some(Diagnostic { severity: Severity::Warning, ..diagnostic });
        return forecast;
    }
    let mut announced = Vec::new();
    for update in &move_nodes::views(view) {
        let stages = StageWalks::of(update);
        // Each update is forecast without the earlier ones. After one that replaces a member, the
        // checks would still count that member as down.
        let has_joined = announced.iter().any(|step| matches!(step, Step::AddLearner { .. }));
        if !has_joined && !forecast.diagnostics.has_errors() {
            checks::refuse(update, &stages, &mut forecast.diagnostics);
        }
        if let Some(Diagnostic { cause: why, hint, .. }) = stages.no_version_path {
            let summary = format!("Cannot change to etcd {} now", view.desired.version);
            let detail = format!("{why}. Nothing is changed until then.");
            forecast.refusal =
                Some(Diagnostic::warning(summary, detail).at(Config::VERSION).with_hint(hint));
            break;
        }
        forecast.steps.extend(stages.lines);
        announced.extend(stages.steps);
        forecast.blocked.extend(sentences(&stages.blocked));
        if let Some(before) = before {
            forecast
                .blocked
                .extend(not_applied(before, &ClusterState::new(&update.desired, &update.observed)));
        }
    }
    forecast.consent = announced.iter().filter_map(Step::grant).collect();
    checks::warn(view, &announced, &mut forecast.diagnostics);
    forecast
}
