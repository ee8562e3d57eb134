//! Updates an existing resource.

use std::sync::Mutex;

use futures::future::join;
use model::{Diagnostics, Severity};
use planner::{
    config::timeouts::Operation,
    lifecycle::{
        check::Stage,
        identity::refuse_unidentified,
        on_hosts::{OnHosts, PartialUpdate, View},
        timer_helper::is_only_step,
    },
    name::NodeKey,
    observation::observed::{Observed, Planned},
};
use runtime::{
    diagnostics::{self, ToDiagnostic},
    executor::Error,
    setup::ready,
};
use tf_plugin::provider::{Change, Outcome};

use super::{
    Event, Job, ResourceType, RunResult, Target,
    create::recreate,
    generation,
    identity::present,
    leaving::{check_leaving, leave, leaving, try_dead_hosts},
    machines,
    observe::unobserved,
    settings::{Hosted as _, is_unchanged, updated, with_settings, without_hosts},
    stored, timer_helper,
};
use crate::{
    context::{Setup, known_archives},
    remote::session,
};

pub(super) async fn update<K: ResourceType>(
    setup: &Setup,
    mut change: Change<K::Config>,
) -> Outcome<K::Config> {
    let mut collected = Diagnostics::new();
    let passed = Planned::load(&change.private);
    let mut unidentified = Vec::new();
    if let (Ok(context), Ok(Some(known))) = (ready(setup), Observed::load(&change.private)) {
        // The plan has reported the problems.
        let ignored = &mut Diagnostics::new();
        let planned = K::read(&change.planned, &context.archives, ignored);
        let machines =
            machines::observe::<K>(setup, &mut change.prior, &known, &planned, ignored).await;
        let probed = &machines.probed;
        unidentified.extend(probed.hosts.keys().filter(|key| probed.host(key).is_none()).cloned());
        if !probed.hosts.is_empty() {
            change.private = machines.known.store_planned(&passed);
        }
        if let Some(desired) = &planned.desired {
            let refusal = check_leaving::<K>(&context, &change, desired, &known).await;
            if refusal.has_errors() {
                return updated(change, Err(refusal));
            }
        }
    }
    if let Some(result) = recreate::<K>(setup, &change).await {
        return updated(change, result);
    }
    for planned in partial_plans::<K>(setup, &change).await {
        let part = Change { planned, ..change.clone() };
        match try_update::<K>(setup, &part, &unidentified).await {
            Ok(outcome) => {
                collected.extend(outcome.diagnostics);
                let known = Observed::stored(&outcome.private);
                change.private = known.store_planned(&passed);
                change.prior = outcome.state.unwrap_or_default();
            }
            Err(diagnostics) => {
                collected.extend(diagnostics);
                return updated(change, Err(collected));
            }
        }
    }
    let result = try_update::<K>(setup, &change, &unidentified).await;
    let mut outcome = updated(change, result);
    collected.extend(std::mem::take(&mut outcome.diagnostics));
    outcome.diagnostics = collected;
    outcome
}

/// The planned state of each update that the planner puts before the configured one.
async fn partial_plans<K: ResourceType>(
    setup: &Setup,
    change: &Change<K::Config>,
) -> Vec<K::Config> {
    let read = |values| K::read(values, &known_archives(setup), &mut Diagnostics::new()).desired;
    let Some((before, configured)) = read(&change.prior).zip(read(&change.planned)) else {
        return Vec::new();
    };
    let known = Observed::stored(&change.private);
    if before.partial_updates(&configured, &Observed::default(), &known).is_empty() {
        return Vec::new();
    }
    let target = ready(setup).and_then(|context| Target::read::<K>(&context, &change.planned));
    let Ok(target) = target else {
        return Vec::new();
    };
    let limit = change.planned.common().timeouts.limit(Operation::Read);
    let (facts, _) = K::observe(&target, Stage::Change, limit).await;
    let planned = |update: PartialUpdate<K::Desired>| {
        let mut planned = change.planned.clone();
        for key in update.deferred {
            planned.common_mut().nodes.copy_node(key.as_str(), &change.prior.common().nodes);
        }
        K::set_derived(&mut planned, &update.desired);
        // Only the last update completes the apply.
        planned.common_mut().generation = change.prior.common().generation.clone();
        planned
    };
    let updates = before.partial_updates(&configured, &Observed::of(facts), &known);
    updates.into_iter().map(planned).collect()
}

async fn try_update<K: ResourceType>(
    setup: &Setup,
    change: &Change<K::Config>,
    unidentified: &[NodeKey],
) -> Result<Outcome<K::Config>, Diagnostics> {
    if let Some(state) = without_hosts(&change.prior, &change.planned) {
        return Ok(present(state, change.private.clone(), Diagnostics::new()));
    }
    let context = ready(setup)?;
    let mut target = Target::read::<K>(&context, &change.planned)?;
    let prior = &K::read(&change.prior, &context.archives, &mut Diagnostics::new());
    let before = prior.desired.clone();
    if let Some(before) = &before {
        target.desired = target.desired.with_previous(before);
    }
    let Target { hosts, desired, .. } = &target;
    let what = format!("Change of {} {}", K::Desired::WHAT, desired.name());
    let limit = change.planned.common().timeouts.limit(Operation::Read);
    let (facts, failures) = K::observe(&target, Stage::Change, limit).await;
    if facts.values().all(|fact| fact.known().is_none()) {
        return Err(unobserved(hosts, &facts, &failures));
    }
    let known = Observed::stored(&change.private);
    let mut view = View {
        before: before.clone(),
        known,
        joining: before.as_ref().map(|before| desired.joining(before)).unwrap_or_default(),
        ..View::of(desired.clone(), Observed::of(facts))
    };
    view.note_joining(&view.observed.clone());
    let age = generation::age(change.prior.common(), &view.observed);
    let behind =
        generation::check::<K>(&change.prior, Some(&generation::planned::<K>(change)), &age);
    if behind.has_errors() {
        return Err(behind);
    }
    let mut found = K::Desired::check(Stage::Change, &view);
    refuse_unidentified(&view, unidentified, &mut found);
    if found.has_errors() {
        return Err(found);
    }
    let is_only_helper = age.missed().is_none()
        && is_unchanged(&change.prior, &change.planned)
        && is_only_step(&view);
    if !is_only_helper {
        K::require_secrets(&change.config, &view)?;
    }
    let repaired = timer_helper::repair(&target, &mut view.observed).await;
    let repaired = repaired.map_err(|error| error.diagnostic("etcd-node could not be updated"));
    if is_only_helper {
        repaired?;
        generation::record::<K>(&target, desired.id(), change, &view.observed, age.next()).await;
        let ran =
            RunResult { generation: Some(age.next()), ..RunResult::of(Ok(()), view.observed) };
        return Ok(stored::<K>(change, desired, ran, Diagnostics::new()));
    }
    // A failed clean-up does not hold up the other hosts.
    let leaves_first = view.leaves_first();
    let mut diagnostics =
        if leaves_first { leave::<K>(&context, change, desired).await } else { Diagnostics::new() };
    // Neither does a failed repair of the helper, which stays drift.
    if let Err(failure) = repaired {
        diagnostics.push(failure).severity = Severity::Warning;
    }
    let lost = before.as_ref().map(|before| desired.lost(before, &view.observed));
    let lost = lost.unwrap_or_default();
    let mut lockable = view.observed.hosts.clone();
    lockable.retain(|key, fact| fact.known().is_some() || !lost.contains(key));
    let locked = session::lock(hosts, &desired.owner(), &lockable)
        .await
        .map_err(|error| error.diagnostic(format!("{what} could not start")))?;

    let leaving = leaving::<K>(&context, change, desired);
    let known = view.known.clone();
    let limits = context.limits(change.planned.common().timeouts.limit(Operation::Update));
    let is_repair = view.is_repair();
    let of_steps = Mutex::default();
    let run = async {
        let job = Job {
            warnings: &of_steps,
            target: &target,
            desired,
            locked: &locked,
            leaving: match &leaving {
                Ok(Some(previous)) if !leaves_first => Some(&previous.hosts),
                _ => None,
            },
            view,
            config: &change.config,
            announced: Some(Planned::load(&change.private).consent),
            is_partial: !change.planned.common().generation.is_unknown(),
        };
        let ran = K::run(job, limits).await;
        locked.release().await;
        ran
    };
    let (mut ran, ()) = join(run, try_dead_hosts(&leaving, &known)).await;
    diagnostics.extend(of_steps.into_inner().unwrap_or_default());
    let next = "Completed steps are kept, and the next apply continues from there.";
    if let Err(error) = std::mem::replace(&mut ran.result, Ok(())) {
        let mut failure = diagnostics::run(&what, &error, next);
        // A permanently lost host must not keep a run from storing the settings that allow a
        // destroy, here and in dependent resources.
        let stores_settings = with_settings(&change.prior, &change.planned) != change.prior;
        if !matches!(error, Error::Blocked(_)) || !is_repair || !stores_settings {
            diagnostics.push(failure);
            return Err(diagnostics);
        }
        failure.severity = Severity::Warning;
        diagnostics.push(failure);
    }
    let not_applied = before.map(|before| before.not_applied(desired, &ran.observed));
    if let Some(reasons) = not_applied.filter(|reasons| !reasons.is_empty()) {
        return Err(diagnostics::blocked(&what, &reasons, next).into());
    }
    diagnostics.extend(K::notify(&target, Event::Changed { prior }).await);
    if !leaves_first {
        diagnostics.extend(leave::<K>(&context, change, desired).await);
    }
    if diagnostics.has_errors() {
        return Err(diagnostics);
    }
    if change.planned.common().generation.is_unknown() {
        generation::record::<K>(&target, desired.id(), change, &ran.observed, age.next()).await;
        ran.generation = Some(age.next());
    }
    Ok(stored::<K>(change, desired, ran, diagnostics))
}
