//! Previews an apply, using the same tables as the apply itself, and checks the steps.

use model::{Problem, Severity};

use crate::{
    etcd_cluster::{
        blocker::sentences,
        change::Desired,
        forecast::Forecast,
        phases::transitions::move_nodes,
        preflight::{changes::steps, hosts::unapplied::not_applied},
        spec::config::Config,
        state::{cluster::ClusterState, hosts::root_certificate::reissued},
        step::Step,
    },
    lifecycle::on_hosts::{Outlook, View},
};

pub(crate) fn outlook(view: &View<Desired>) -> Outlook {
    let mut outlook = Outlook::default();
    let before = view.before.as_ref();
    if let Some(problem) = before.and_then(|before| reissued(before, &view.desired)) {
        outlook.refusal = Some(Problem { severity: Severity::Warning, ..problem });
        return outlook;
    }
    let mut announced = Vec::new();
    for update in &move_nodes::views(view) {
        let forecast = Forecast::of(update);
        // Each update is forecast without the earlier ones. After one that replaces a member, the
        // checks would still count that member as down.
        let has_joined = announced.iter().any(|step| matches!(step, Step::AddLearner { .. }));
        if !has_joined && !outlook.problems.has_errors() {
            steps::refuse(update, &forecast, &mut outlook.problems);
        }
        if let Some(Problem { cause: why, hint, .. }) = forecast.no_version_path {
            let summary = format!("Cannot change to etcd {} now", view.desired.version);
            let detail = format!("{why}. Nothing is changed until then.");
            outlook.refusal =
                Some(Problem::warning(summary, detail).at(Config::VERSION).with_hint(hint));
            break;
        }
        outlook.steps.extend(forecast.lines);
        announced.extend(forecast.steps);
        outlook.blocked.extend(sentences(&forecast.blocked));
        if let Some(before) = before {
            outlook
                .blocked
                .extend(not_applied(before, &ClusterState::new(&update.desired, &update.observed)));
        }
    }
    outlook.consent = announced.iter().filter_map(Step::grant).collect();
    steps::warn(view, &announced, &mut outlook.problems);
    outlook
}
