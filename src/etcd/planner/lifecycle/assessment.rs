//! The plan of a creation or an update: its steps, consent, diagnostics and unknown values.
//!
//! A plan needs facts that no refresh has, but the planner does no I/O. So [`Update::mode`]
//! returns what to observe, the provider adds its observations to the view in it, and
//! [`Update::assess`] decides. For example, a change that adds node 4 takes
//! [`UpdateMode::InPlace`], the provider probes that host, and the assessment announces the steps
//! that join it.

use model::{Attr, AttributeName, Diagnostic, Diagnostics, Path};
use planning::text::sentence;

use crate::{
    config::{common::Common, reports::Reports},
    consent::Consent,
    lifecycle::{
        check::CheckStage,
        diagnosis::READY,
        identity::{add_unknown_values_to_cause, as_if_rebuilt},
        kept_hosts,
        machines::Machines,
        on_hosts::{OnHosts, OnHostsExt as _, View, check_departures, departures, titled},
        read_only, timer_helper,
    },
    observation::observed::Observed,
};

/// What the plan of an update starts from.
#[derive(Clone, Debug)]
pub struct Update<D: OnHosts> {
    /// The shared attributes in the state.
    pub prior: Common,
    /// The shared attributes in the configuration.
    pub configured: Common,
    /// The configuration of the last apply, corrected for `machines`.
    pub before: Option<D>,
    /// The new configuration, or its attributes that are known only after apply.
    pub desired: Result<D, Vec<AttributeName>>,
    /// The facts of the refresh.
    pub refreshed: Observed,
    /// Which machine each node reaches with its new connection settings.
    pub machines: Machines,
    /// Whether a setting changes that affects no host, such as `deletion_protection`.
    pub changes_settings: bool,
    /// Whether machines are pending, and this may be the plan that Core repeats during the apply.
    pub may_repeat_plan: bool,
}

/// How an update proceeds, which determines what its plan observes.
#[derive(Clone, Debug)]
pub enum UpdateMode<D: OnHosts> {
    /// Its steps depend on these unknown attributes, so nothing is observed.
    Unknown(Vec<AttributeName>),
    /// All machines are lost, and the resource is created again under its ID.
    Recreation(Box<Creation<D>>),
    /// The existing resource is changed.
    InPlace(Box<View<D>>),
}

/// What the plan of a creation depends on.
#[derive(Clone, Debug)]
pub struct Creation<D: OnHosts> {
    /// The configuration from which the steps are announced. Unlike the one in `view`, it does not
    /// depend on which backup the observations select.
    configured: D,
    /// The observations.
    pub view: View<D>,
}

/// A plan.
#[derive(Clone, Debug, Default)]
pub struct Assessment {
    /// The new `change_plan`; `None` if there is nothing to do.
    pub steps: Option<Vec<String>>,
    /// The reports in the prior state. They are empty for a creation.
    prior_reports: Reports,
    /// The disruptions that the apply may cause.
    pub consent: Consent,
    /// The errors and warnings.
    pub diagnostics: Diagnostics,
    /// Whether the apply may take more steps, so that `change_plan` is known only after it.
    pub are_steps_unknown: bool,
    /// Whether `status` is known only after the apply.
    pub is_status_unknown: bool,
}

impl Assessment {
    fn without_steps(diagnostics: Diagnostics) -> Self {
        Self { diagnostics, is_status_unknown: true, ..Self::default() }
    }

    /// Lists the steps in a warning, and leaves `change_plan` and `status` to the apply.
    pub fn defer<D: OnHosts>(&mut self, name: &str) {
        if !self.are_steps_unknown {
            let steps = self.steps.as_deref().unwrap_or_default();
            list_steps(&titled::<D>(name), steps, &mut self.diagnostics);
        }
        (self.are_steps_unknown, self.is_status_unknown) = (true, true);
    }

    /// Sets the planned `change_plan` and `status`.
    pub fn report(&self, planned: &mut Reports) {
        if self.are_steps_unknown {
            planned.change_plan = Attr::unknown();
        } else if let Some(steps) = &self.steps {
            planned.announce(&self.prior_reports, steps.clone());
        }
        if self.is_status_unknown {
            planned.status = Attr::unknown();
        }
    }
}

impl<D: OnHosts> Creation<D> {
    /// A creation of which nothing has been observed yet.
    pub fn of(desired: D) -> Self {
        Self { configured: desired.clone(), view: View::of(desired, Observed::default()) }
    }

    /// `diagnostics` are those of the validation and the observations.
    pub fn assess(&self, mut diagnostics: Diagnostics) -> Assessment {
        diagnostics.extend(D::check(CheckStage::PlanCreation, &self.view));
        let steps = Some(self.configured.announce_creation(&self.view.answers));
        Assessment { steps, ..Assessment::without_steps(diagnostics) }
    }
}

impl<D: OnHosts> Update<D> {
    /// What to observe.
    pub fn mode(&self) -> UpdateMode<D> {
        let (desired, known) = match &self.desired {
            Ok(desired) => (desired, &self.machines.known),
            Err(unknown) => return UpdateMode::Unknown(unknown.clone()),
        };
        let recreated = |before: &D| before.recreated(desired, known, CheckStage::PlanChange);
        if let Some(desired) = self.before.as_ref().and_then(recreated) {
            return UpdateMode::Recreation(Box::new(Creation::of(desired)));
        }
        let mut observed = self.refreshed.clone();
        observed.hosts.extend(self.machines.probed.hosts.clone());
        let forgets_unreachable = self.configured.forget_unreachable.is_true();
        UpdateMode::InPlace(Box::new(View {
            before: self.before.clone(),
            known: known.clone(),
            connection_changed: !self.machines.probed.hosts.is_empty(),
            // Terraform also plans an update before a destroy. If hosts are unreachable, that
            // destroy needs `forget_unreachable`, so the update must not fail because of them.
            stores_settings_only: self.changes_settings || forgets_unreachable,
            ..View::of(self.before.iter().fold(desired.clone(), D::with_previous), observed)
        }))
    }

    /// `differs` is whether any attribute differs from the state, even one that affects no host.
    /// `diagnostics` are those of the validation and the observations.
    pub fn assess(
        &self,
        mode: &UpdateMode<D>,
        differs: bool,
        mut diagnostics: Diagnostics,
    ) -> Assessment {
        if let Some(before) = &self.before {
            let nodes = &self.configured.nodes;
            let prior = &self.prior.nodes;
            let mut uncertain = nodes.uncertain(prior);
            uncertain.extend(self.machines.to_be_replaced());
            let refusal = before.check_machine_loss(&uncertain, &self.refreshed);
            diagnostics
                .extend(add_unknown_values_to_cause(refusal, &nodes.unknown_identities(prior)));
        }
        match mode {
            UpdateMode::Unknown(unknown) => {
                if !diagnostics.has_errors() && !unknown.is_empty() {
                    diagnostics
                        .push(unknown_steps_warning::<D>(&self.prior.name.or_default(), unknown));
                }
                Assessment { are_steps_unknown: true, ..Assessment::without_steps(diagnostics) }
            }
            UpdateMode::Recreation(creation) => {
                diagnostics.push(previous_hosts_warning(&creation.configured));
                creation.assess(diagnostics)
            }
            UpdateMode::InPlace(view) => self.assess_in_place(view, differs, diagnostics),
        }
    }

    /// The steps, their checks and the consent come from one forecast.
    fn assess_in_place(
        &self,
        view: &View<D>,
        differs: bool,
        mut diagnostics: Diagnostics,
    ) -> Assessment {
        diagnostics.extend(D::check(CheckStage::PlanChange, view));
        let forecast = D::forecast(view);
        diagnostics.extend(forecast.diagnostics);
        if !self.configured.forget_unreachable.is_true() {
            diagnostics.extend(check_departures(view));
            diagnostics.0.extend(kept_hosts::advice(view, &self.machines));
        }
        if let Some(warning) = forecast.refusal {
            diagnostics.push(warning);
            return Assessment::without_steps(diagnostics);
        }
        let what = titled::<D>(view.desired.name().as_str());
        let mut consent = forecast.consent;
        let mut are_steps_unknown = false;
        let steps = if self.machines.pending.is_empty() {
            self.with_shared_steps(view, forecast.steps)
        } else {
            let rebuilt = as_if_rebuilt(view, &self.machines.pending);
            let rebuilt_forecast = D::forecast(&rebuilt);
            consent.extend(rebuilt_forecast.consent);
            // The first plan may have seen these machines empty, and they may be rebooting now.
            // Core rejects steps that have become unknown, but accepts any that have become known.
            are_steps_unknown =
                !self.may_repeat_plan || self.machines.to_be_replaced().next().is_some();
            let steps = if are_steps_unknown {
                let known = self.with_shared_steps(view, forecast.steps);
                list_steps(&what, &known, &mut diagnostics);
                known
            } else {
                self.with_shared_steps(&rebuilt, rebuilt_forecast.steps)
            };
            diagnostics.push(pending_machine_warning(&what, are_steps_unknown));
            steps
        };

        let prior_reports = self.prior.reports.clone();
        let steps = Some(steps).filter(|steps| !steps.is_empty() || prior_reports.has_drift());
        // The refreshed status describes the prior configuration, even if an interrupted apply
        // left no steps. An apply that reaches a host by a new route reports what it finds there.
        // A failing postcondition must wait until new settings have been stored.
        let is_status_unknown = steps.is_some()
            || view.connection_changed
            || view.has_new_machine()
            || view.before.as_ref().is_some_and(|before| before.differs_from(&view.desired))
            || (self.changes_settings && prior_reports.status.as_deref() != Some(READY));
        // The forecast of a refused change shows only the consequences of its error.
        if (is_status_unknown || are_steps_unknown || differs) && !diagnostics.has_errors() {
            for reason in forecast.blocked {
                let summary = format!("{what}: part of the change is blocked");
                diagnostics.warning(Path::NONE, summary, sentence(&reason));
            }
        }
        Assessment {
            steps,
            prior_reports,
            consent,
            diagnostics,
            are_steps_unknown,
            is_status_unknown,
        }
    }

    /// Adds the steps that all resources have in common to those of a forecast.
    fn with_shared_steps(&self, view: &View<D>, mut steps: Vec<String>) -> Vec<String> {
        let position = if view.leaves_first() { 0 } else { steps.len() };
        steps.splice(position..position, departures(view));
        steps.splice(0..0, timer_helper::step(&view.observed));
        let has_login_drift = !read_only::drift(&view.desired, &view.observed).is_empty();
        steps.extend(read_only::step(&self.prior, &self.configured, has_login_drift));
        steps
    }
}

fn pending_machine_warning(what: &str, are_steps_unknown: bool) -> Diagnostic {
    let listed = if are_steps_unknown { "cannot list" } else { "lists" };
    Diagnostic::warning(
        format!("{what}: a machine may be replaced"),
        format!(
            "A node has a new machine, which has not been observed yet. If the apply finds an \
             empty machine, it installs the node there again. The plan {listed} those steps."
        ),
    )
}

/// Unknown values keep the plan from listing its steps, so disruptive steps may run unannounced.
fn unknown_steps_warning<D: OnHosts>(name: &str, unknown: &[AttributeName]) -> Diagnostic {
    let names = unknown.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let verb = if unknown.len() == 1 { "is" } else { "are" };
    let effect = D::POSSIBLE_EFFECT;
    let summary = format!("{}: the steps of this change are not known yet", titled::<D>(name));
    let detail = format!(
        "{names} {verb} known only after apply. The provider will plan the steps during the apply \
         and run them immediately. They may {effect}."
    );
    Diagnostic::warning(summary, detail).with_hint(
        "To review the steps first, apply the dependencies with -target, and then plan again.",
    )
}

fn previous_hosts_warning<D: OnHosts>(desired: &D) -> Diagnostic {
    Diagnostic::warning(
        format!("{}: the previous hosts must stay off", titled::<D>(desired.name().as_str())),
        "One that returns would serve its old data to clients. Its later backups do not count, and \
         it stops uploading them.",
    )
    .with_hint(
        "Erase the disks that no current host uses, or clean each previous host with the longest \
         `etcd-node leave` command that the apply prints for it, before clients can reach it.",
    )
}

/// Lists the steps that are already known while `change_plan` is not, unless there are none or the
/// plan has failed.
///
/// A warning is the only other output that a provider can add to a plan. `what` names the resource,
/// because the CLI merges warnings with the same summary.
pub fn list_steps(what: &str, steps: &[String], diagnostics: &mut Diagnostics) {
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
    use crate::{
        etcd_cluster::{
            Config, Desired,
            fixture::{desired, key, observed},
            spec::Restore,
        },
        observation::facts::{Fact, HostFacts},
    };

    fn assessed(edit: impl FnOnce(&mut Update<Desired>)) -> Assessment {
        let mut update = Update::unchanged(desired(3), observed(&desired(3)));
        edit(&mut update);
        update.assess(&update.mode(), true, Diagnostics::new())
    }

    fn summaries(found: &Assessment) -> Vec<&str> {
        found.diagnostics.iter().map(|diagnostic| diagnostic.summary.as_str()).collect()
    }

    #[test]
    fn an_unchanged_resource_has_no_unknown_value() {
        let found = assessed(|_| {});
        assert_eq!((found.steps, found.diagnostics), (None, Diagnostics::new()));
        assert!(!found.is_status_unknown && !found.are_steps_unknown);
    }

    #[test]
    fn only_a_plan_that_keeps_an_unreachable_host_gives_advice() {
        let advises_after = |reported: &[&str], edit: fn(&mut Update<Desired>)| {
            let mut update = Update::unchanged(desired(3), observed(&desired(3)));
            update.refreshed.hosts.insert(key("3"), Fact::Unknown("no route".to_owned()));
            edit(&mut update);
            let mut mode = update.mode();
            let UpdateMode::InPlace(view) = &mut mode else { panic!("it is recreated") };
            view.reported_unreachable = reported.iter().map(|name| key(name)).collect();
            let found = update.assess(&mode, true, Diagnostics::new());
            found.diagnostics.iter().any(|one| one.cause.contains("replace it in nodes"))
        };
        assert!(!advises_after(&[], |_| {}), "the facts are from an earlier run");
        let advises = |edit| advises_after(&["3"], edit);
        assert!(advises(|_| {}));
        assert!(!advises(|update| update.desired = Ok(desired(2))));
        assert!(!advises(|update| update.machines.pending = vec![key("3")]));
        assert!(!advises(|update| update.machines.probed = observed(&desired(3))));
    }

    #[test]
    fn drift_and_a_new_route_make_the_status_unknown() {
        let drifted = assessed(|update| update.prior.reports.drift = ["a"].into_iter().collect());
        assert_eq!((drifted.steps, drifted.is_status_unknown), (Some(Vec::new()), true));
        let rerouted = assessed(|update| update.machines.probed = update.refreshed.clone());
        assert_eq!((rerouted.steps, rerouted.is_status_unknown), (None, true));
    }

    #[test]
    fn new_settings_defer_only_a_status_that_would_fail_a_postcondition() {
        let cases = [(true, "ready", false), (true, "sick", true), (false, "sick", false)];
        for (changes, status, is_deferred) in cases {
            let found = assessed(|update| {
                (update.changes_settings, update.prior.reports.status) = (changes, status.into());
            });
            assert_eq!(found.is_status_unknown, is_deferred);
        }
    }

    #[test]
    fn an_unknown_value_leaves_the_steps_open_without_consent() {
        let found = assessed(|update| {
            (update.prior.name, update.desired) = ("k8s".into(), Err(vec![Config::VERSION]));
        });
        assert!(found.are_steps_unknown && found.is_status_unknown && found.consent.is_empty());
        assert_eq!(summaries(&found), ["Cluster k8s: the steps of this change are not known yet"]);
    }

    #[test]
    fn wiped_hosts_are_restored_from_the_configured_backup_and_not_the_last_restored_one() {
        let plan = |from: &str| {
            let selection = vec![from.to_owned()];
            let restore = Restore { from: "old.db".to_owned(), selection, ..Restore::default() };
            assessed(|update| {
                update.desired = Ok(desired(3).with(|next| next.restore = Some(restore)));
                for host in update.machines.known.hosts.values_mut() {
                    *host = Fact::Known(HostFacts::default());
                }
                update.refreshed = update.machines.known.clone();
            })
        };
        let found = plan("new.db");
        assert!(summaries(&found).contains(&"Cluster k8s: the previous hosts must stay off"));
        let steps = found.steps.expect("the steps of a creation").join("\n");
        assert!(steps.contains("new.db") && !steps.contains("old.db"), "{steps}");
        let refusal = "Cluster k8s is no longer on any of its hosts";
        assert!(summaries(&plan("member:1")).contains(&refusal));
    }

    #[test]
    fn a_machine_that_is_not_there_yet_leaves_the_steps_open_and_gets_consent() {
        let found = assessed(|update| update.machines.pending = vec![key("2")]);
        assert!(found.are_steps_unknown);
        assert_ne!(found.consent, assessed(|_| {}).consent);
        assert_eq!(summaries(&found), ["Cluster k8s: a machine may be replaced"]);
    }

    #[test]
    fn a_repeated_plan_keeps_the_steps_of_an_empty_machine_that_no_longer_answers() {
        let repeated = |fact: Fact<HostFacts>| {
            assessed(|update| {
                update.may_repeat_plan = true;
                update.machines.probed.hosts.insert(key("2"), fact);
                update.machines.pending = vec![key("2")];
            })
        };
        let first = assessed(|update| {
            let empty = Fact::Known(HostFacts::default());
            update.machines.probed.hosts.insert(key("2"), empty.clone());
            update.machines.known.replace_machine(&key("2"), empty);
        });
        let rebooting = repeated(Fact::Unknown("no route".to_owned()));
        assert!(first.steps.is_some() && !rebooting.are_steps_unknown);
        assert_eq!(rebooting.steps, first.steps);
        assert_eq!(summaries(&rebooting), ["Cluster k8s: a machine may be replaced"]);
        let previous = observed(&desired(3)).hosts[&key("2")].clone();
        assert!(repeated(previous).are_steps_unknown, "Core has yet to replace the machine");
    }

    fn steps(steps: &[&str]) -> Vec<String> {
        steps.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn lists_the_steps_in_one_warning() {
        let mut diagnostics = Diagnostics::new();
        list_steps("Cluster k8s", &steps(&["write", "restart"]), &mut diagnostics);
        let listed: Vec<_> = diagnostics.iter().collect();
        assert_eq!(listed.len(), 1);
        assert_eq!(listed[0].severity, model::Severity::Warning);
        assert_eq!(listed[0].summary, "Cluster k8s: steps of this change");
        assert_eq!(listed[0].detail(), "  1. write\n  2. restart");
    }

    #[test]
    fn lists_nothing_for_an_empty_or_failed_plan() {
        let mut diagnostics = Diagnostics::new();
        list_steps("Cluster k8s", &[], &mut diagnostics);
        assert_eq!(diagnostics.iter().count(), 0);
        diagnostics.error(Path::NONE, "Refused", "");
        list_steps("Cluster k8s", &steps(&["restart"]), &mut diagnostics);
        assert_eq!(diagnostics.iter().count(), 1);
    }
}
