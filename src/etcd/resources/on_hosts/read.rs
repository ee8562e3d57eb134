//! Refreshes a resource.

use model::{Attr, Diagnostic, Diagnostics, Path, Severity};
use planner::{
    config::timeouts::Operation,
    lifecycle::{
        check::CheckStage,
        on_hosts::{OnHosts, OnHostsExt as _, View},
        read_only::unknown,
    },
    observation::{facts::Fact, observed::Observed},
};
use runtime::{
    diagnostics::HostError,
    setup::{ready, skip_refresh},
};
use tf_plugin::provider::{Current, Outcome};

use super::{
    Event, Observer, ResourceType, Target, attributes::Hosted as _, deletion::is_protected,
    generation, identity::present, observe::warn_unobserved, read_only, record, reservation,
    titled,
};
use crate::{clock::now_ms, context::Setup, remote::session};

/// What a refresh does with the journal of the resource's creation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Journal {
    Closed,
    /// No state has the resource yet.
    Kept,
}

pub(super) async fn read<K: ResourceType>(
    setup: &Setup,
    current: Current<K::Config>,
) -> Outcome<K::Config> {
    reservation::record_in_state::<K::Desired>(setup, current.state.common());
    refresh::<K>(setup, current, Journal::Closed).await
}

pub(super) async fn refresh<K: ResourceType>(
    setup: &Setup,
    mut current: Current<K::Config>,
    journal: Journal,
) -> Outcome<K::Config> {
    let Ok(context) = ready(setup) else {
        return skip_refresh(setup, current);
    };
    let mut target = match Target::read::<K>(&context, &current.state) {
        Ok(target) => target.with_brief_attempts(),
        Err(diagnostics) => return Outcome::unchanged(current, diagnostics),
    };
    // Everything in the state has been applied.
    target.desired = target.desired.clone().with_previous(&target.desired);
    let Target { hosts, desired, ca } = &target;
    let limit = current.state.common().timeouts.limit(Operation::Read);
    let started_ms = now_ms();
    let (mut facts, failures) = K::observe(&target, CheckStage::Read, limit).await;
    let period_ms = started_ms..=now_ms();
    let what = titled::<K::Desired>(desired.name().as_str());
    if let Some(problem) = unknown(&hosts.unreported(), |key| &hosts.target(key).host) {
        current.state.common_mut().reports.status = format!("unknown: {}", problem.sentence).into();
        let detail = format!("{what}: {}. Its last known state is kept.", problem.sentence);
        let mut diagnostic =
            Diagnostic::warning("Drift and health are unknown", detail).with_hint(problem.remedy());
        // A job with the wrong user or key would otherwise pass for good.
        let failed_logins =
            failures.iter().filter(|error| matches!(error, HostError::Connect { .. }));
        if failed_logins.count() == hosts.keys().count() {
            diagnostic.severity = Severity::Error;
        }
        return Outcome::unchanged(current, Diagnostics::from(diagnostic));
    }
    read_only::ExpectedLogin::of::<K>(&current.state, desired).compare(&mut facts);
    if journal == Journal::Kept {
        facts = session::without_journal(facts, desired.id());
    } else if facts.values().filter_map(Fact::known).any(|host| desired.is_on(host)) {
        // Otherwise the next apply resumes an unfinished recovery from its journal.
        session::claim(hosts, &mut facts, &desired.owner(), desired.id()).await;
    }
    let before = Observed::stored(&current.private);
    let mut view = View::of(
        desired.clone(),
        Observed::during(facts, period_ms).with_last_known_machines(&before),
    );
    K::after_refresh(&context, &current.state, &mut view.observed);
    view.is_ca_reported =
        ca.keys().any(|key| context.dead_hosts.lock().stops_signing(&ca.target(key).host));
    let mut diagnostics = warn_unobserved(hosts, &view, &failures);
    let found = K::Desired::check(CheckStage::Read, &view);
    let is_refused = found.has_errors();
    diagnostics.extend(found);
    if is_refused {
        return Outcome::unchanged(current, diagnostics);
    }
    let is_protected = is_protected(&current.state.common().deletion_protection);
    let is_gone = desired.may_disappear(&view.observed)
        && view.observed.is_gone()
        && !K::may_have_moved(&target).await;
    if is_gone {
        // An interrupted removal may not have notified related resources, and no destroy follows.
        diagnostics.extend(K::notify(&target, Event::Removed).await);
    }
    let is_kept = || {
        K::Desired::HOLDS_DATA
            && (is_protected || desired.diagnose(&view.observed).has_surviving_data)
    };
    if is_gone && !is_kept() {
        if K::Desired::HOLDS_DATA {
            diagnostics
                .warning(
                    Path::NONE,
                    format!("{what} is no longer on any of its hosts"),
                    "It is removed from the state. If it is still configured, the next apply \
                     creates it again, without its data.",
                )
                .hint("To get the data back, add a restore block before you apply.");
        }
        context.in_state.release_name(desired.id());
        return Outcome::absent(diagnostics);
    }
    let mut values = current.state;
    record::<K>(&mut values, desired, &view.observed, Observer::Refresh);
    let steps = &mut values.common_mut().reports.change_plan;
    if steps.is_null() {
        *steps = Attr::Known(Vec::new());
    }
    let [age, stored_age] =
        [&view.observed, &before].map(|observed| generation::age(values.common(), observed));
    let private = if desired.is_same(&view.observed, &before)
        && view.observed.remembers_same_certificates(&before)
        && age.missed() == stored_age.missed()
    {
        current.private
    } else {
        view.observed.store()
    };
    present(values, private, diagnostics)
}
