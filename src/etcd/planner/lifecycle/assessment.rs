//! The plan of an update, from what has been observed: its steps, consent, problems and unknown
//! values.

use model::{Path, Problems};
use planning::text::sentence;

use crate::{
    consent::Consent,
    lifecycle::{
        check::Stage,
        identity::consent_if_rebuilt,
        on_hosts::{OnHosts, View, check_departures, departures, titled},
        timer_helper,
    },
    name::NodeKey,
};

/// What the plan of an update depends on.
#[derive(Clone, Debug)]
pub struct Update<D: OnHosts> {
    /// The configurations and the observations.
    pub view: View<D>,
    /// The nodes whose new `machine` is not there yet, so that the steps can change until the
    /// apply.
    pub pending: Vec<NodeKey>,
    /// Whether the refresh has reported drift.
    pub has_drift: bool,
    /// Whether any argument differs from the state, even one that affects no host.
    pub changes_state: bool,
    /// `forget_unreachable`.
    pub forgets_unreachable: bool,
    /// What the validation and the observations have reported.
    pub problems: Problems,
}

/// The plan of an update.
#[derive(Clone, Debug, Default)]
pub struct Assessment {
    /// The new `change_plan`; `None` if there is nothing to do.
    pub steps: Option<Vec<String>>,
    /// The disruptions that the apply may cause.
    pub consent: Consent,
    /// The errors and warnings.
    pub problems: Problems,
    /// Whether the apply may take more steps, so that `change_plan` is known only after it.
    pub are_steps_open: bool,
    /// Whether `status` is known only after the apply.
    pub is_status_unknown: bool,
}

impl<D: OnHosts> Update<D> {
    /// Checks the update. Its steps, their checks and the consent come from one forecast.
    pub fn assess(self) -> Assessment {
        let (view, mut problems) = (&self.view, self.problems);
        problems.extend(D::check(Stage::PlanChange, view));
        let mut forecast = D::forecast(view);
        problems.extend(forecast.problems);
        if !self.forgets_unreachable {
            problems.extend(check_departures(view));
        }
        if let Some(warning) = forecast.refusal {
            problems.push(warning);
            return Assessment { problems, is_status_unknown: true, ..Assessment::default() };
        }
        let place = if view.leaves_first() { 0 } else { forecast.steps.len() };
        forecast.steps.splice(place..place, departures(view));
        forecast.steps.splice(0..0, timer_helper::step(&view.observed));

        let what = titled::<D>(view.desired.name().as_str());
        let are_steps_open = !self.pending.is_empty();
        if are_steps_open {
            forecast.consent.extend(consent_if_rebuilt(view, &self.pending));
            list_steps(&what, &forecast.steps, &mut problems);
            problems.warning(
                Path::NONE,
                format!("{what}: a machine may be replaced"),
                "A node has a new machine, which has not been observed yet. If the apply finds an \
                 empty machine, it installs the node there again. The plan cannot list those \
                 steps.",
            );
        }
        let has_steps = !forecast.steps.is_empty() || self.has_drift;
        // The refreshed status describes the prior configuration, even if an interrupted apply
        // left no steps. An apply that reaches a host by a new route reports what it finds there.
        let is_status_unknown = has_steps
            || view.connection_changed
            || view.has_new_machine()
            || view.before.as_ref().is_some_and(|before| before.is_other(&view.desired));
        if is_status_unknown || are_steps_open || self.changes_state {
            for reason in forecast.blocked {
                let summary = format!("{what}: part of the change is blocked");
                problems.warning(Path::NONE, summary, sentence(&reason));
            }
        }
        let steps = has_steps.then_some(forecast.steps);
        Assessment { steps, consent: forecast.consent, problems, are_steps_open, is_status_unknown }
    }
}

/// Lists the steps that are already known while `change_plan` is not, unless there are none or the
/// plan has failed.
///
/// A warning is the only other output that a provider can add to a plan. `what` names the resource,
/// because the CLI merges warnings with the same summary.
pub fn list_steps(what: &str, steps: &[String], diagnostics: &mut Problems) {
    if steps.is_empty() || diagnostics.has_errors() {
        return;
    }
    // The CLI does not wrap indented lines.
    let width = steps.len().to_string().len() + 2;
    let lines: Vec<String> =
        (1_usize..).zip(steps).map(|(number, step)| format!("{number:>width$}. {step}")).collect();
    diagnostics.warning(Path::NONE, format!("{what}: steps of this change"), lines.join("\n"));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::{
        Desired,
        fixture::{desired, key, observed},
    };

    fn unchanged() -> Update<Desired> {
        let (before, facts) = (desired(3), observed(&desired(3)));
        let view = View::of(before.clone().succeeding(&before), facts.clone());
        Update::of(View { before: Some(before), known: facts, ..view })
    }

    #[test]
    fn an_unchanged_resource_has_no_unknown_value() {
        let found = Update { changes_state: true, ..unchanged() }.assess();
        assert_eq!((found.steps, found.problems), (None, Problems::new()));
        assert!(!found.is_status_unknown && !found.are_steps_open);
    }

    #[test]
    fn drift_and_a_new_route_make_the_status_unknown() {
        let drifted = Update { has_drift: true, ..unchanged() }.assess();
        assert_eq!((drifted.steps, drifted.is_status_unknown), (Some(Vec::new()), true));
        let mut rerouted = unchanged();
        rerouted.view.connection_changed = true;
        let rerouted = rerouted.assess();
        assert_eq!((rerouted.steps, rerouted.is_status_unknown), (None, true));
    }

    #[test]
    fn a_machine_that_is_not_there_yet_leaves_the_steps_open_and_gets_consent() {
        let found = Update { pending: vec![key("2")], ..unchanged() }.assess();
        assert!(found.are_steps_open);
        assert_ne!(found.consent, unchanged().assess().consent);
        let summaries: Vec<_> = found.problems.iter().map(|problem| &problem.summary).collect();
        assert_eq!(summaries, ["Cluster k8s: a machine may be replaced"]);
    }

    fn steps(steps: &[&str]) -> Vec<String> {
        steps.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn lists_the_steps_in_one_warning() {
        let mut diagnostics = Problems::new();
        list_steps("Cluster k8s", &steps(&["write", "restart"]), &mut diagnostics);
        let listed: Vec<_> = diagnostics.iter().collect();
        assert_eq!(listed.len(), 1);
        assert_eq!(listed[0].severity, model::Severity::Warning);
        assert_eq!(listed[0].summary, "Cluster k8s: steps of this change");
        assert_eq!(listed[0].detail(), "  1. write\n  2. restart");
    }

    #[test]
    fn lists_nothing_for_an_empty_or_failed_plan() {
        let mut diagnostics = Problems::new();
        list_steps("Cluster k8s", &[], &mut diagnostics);
        assert_eq!(diagnostics.iter().count(), 0);
        diagnostics.error(Path::NONE, "Refused", "");
        list_steps("Cluster k8s", &steps(&["restart"]), &mut diagnostics);
        assert_eq!(diagnostics.iter().count(), 1);
    }
}
