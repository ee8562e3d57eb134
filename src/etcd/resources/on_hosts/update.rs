//! Updates an existing resource.

use std::sync::Arc;

use futures::future::join;
use model::{Diagnostic, Diagnostics, Severity};
use parking_lot::Mutex;
use planner::{
    config::timeouts::Operation,
    lifecycle::{
        apply::{Apply, AttributeChanges, Scope},
        check::CheckStage,
        on_hosts::{OnHosts, OnHostsExt as _, PartialUpdate, View},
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
    Event, Job, Read, ResourceType, RunResult, Target,
    attributes::Hosted as _,
    create::recreate,
    generation,
    identity::present,
    leaving::{check_leaving, connect_to_unreachable_hosts, leave, leaving},
    machines,
    observe::unobserved,
    outcome_of_run,
    settings::{is_unchanged, updated, with_settings, without_hosts},
    timer_helper,
    unsaved::record_holdings,
};
use crate::{
    context::{Context, Setup, known_archives},
    remote::session,
};

pub(super) async fn update<K: ResourceType>(
    setup: &Setup,
    change: Change<K::Config>,
) -> Outcome<K::Config> {
    let mut collected = Diagnostics::new();
    let mut outcome = update_in_parts::<K>(setup, change, &mut collected).await;
    collected.extend(std::mem::take(&mut outcome.diagnostics));
    outcome.diagnostics = collected;
    outcome
}

/// Adds to `collected` the diagnostics that precede those of the outcome.
async fn update_in_parts<K: ResourceType>(
    setup: &Setup,
    mut change: Change<K::Config>,
    collected: &mut Diagnostics,
) -> Outcome<K::Config> {
    let for_apply = Planned::load(&change.private);
    let mut unidentified = Vec::new();
    if let Ok(context) = ready(setup)
        && let Ok(Some(known)) = Observed::load(&change.private)
    {
        // The plan has already reported these diagnostics.
        let ignored = &mut Diagnostics::new();
        let planned = K::read(&change.planned, &context.archives, ignored);
        let machines =
            machines::observe::<K>(setup, &mut change.prior, &known, &planned, ignored).await;
        if let Some(refusal) = machines.refusal {
            return updated(change, Err(refusal.into()));
        }
        let probed = &machines.probed;
        unidentified.extend(probed.hosts.keys().filter(|key| probed.host(key).is_none()).cloned());
        if !probed.hosts.is_empty() {
            change.private = machines.known.store_planned(&for_apply);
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
                change.private = known.store_planned(&for_apply);
                change.prior = outcome.state.unwrap_or_default();
            }
            Err(diagnostics) => return updated(change, Err(diagnostics)),
        }
    }
    let result = try_update::<K>(setup, &change, &unidentified).await;
    updated(change, result)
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
    let (facts, _) = K::observe(&target, CheckStage::Change, limit).await;
    let planned = |update: PartialUpdate<K::Desired>| {
        let mut planned = change.planned.clone();
        for key in update.deferred {
            planned.common_mut().nodes.copy_node(key.as_str(), &change.prior.common().nodes);
        }
        K::set_derived(&mut planned, Some(&update.desired));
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
    let update = UpdateRequest::<K>::read(ready(setup)?, change)?;
    let apply = update.observe().await?;
    apply.check(unidentified)?;
    match apply.scope() {
        Scope::HelperOnly => update.update_helper(apply).await,
        Scope::AllSteps => update.run_all_steps(apply).await,
    }
}

/// An update in progress.
struct UpdateRequest<'a, K: ResourceType> {
    context: Arc<Context>,
    change: &'a Change<K::Config>,
    prior: Read<K::Desired>,
    target: Target<K::Desired>,
}

impl<'a, K: ResourceType> UpdateRequest<'a, K> {
    fn read(context: Arc<Context>, change: &'a Change<K::Config>) -> Result<Self, Diagnostics> {
        let mut target = Target::read::<K>(&context, &change.planned)?;
        let prior = K::read(&change.prior, &context.archives, &mut Diagnostics::new());
        if let Some(before) = &prior.desired {
            target.desired = target.desired.with_previous(before);
            if let Some(record) = Planned::load(&change.private).unsaved_record {
                target.desired = target.desired.resuming(record);
            }
        }
        Ok(Self { context, change, prior, target })
    }

    /// Fails if no host responds, or if the state is behind the hosts.
    async fn observe(&self) -> Result<Apply<K::Desired>, Diagnostics> {
        let Change { prior, planned, private, .. } = self.change;
        let limit = planned.common().timeouts.limit(Operation::Read);
        let (facts, failures) = K::observe(&self.target, CheckStage::Change, limit).await;
        if facts.values().all(|fact| fact.known().is_none()) {
            return Err(unobserved(&self.target.hosts, &facts, &failures));
        }
        let view = View {
            before: self.prior.desired.clone(),
            known: Observed::stored(private),
            ..View::of(self.target.desired.clone(), Observed::of(facts))
        };
        let age = generation::age(prior.common(), &view.observed);
        let digests = generation::planned::<K>(self.change);
        let age_diagnostics = generation::check::<K>(prior, Some(&digests), &age);
        if age_diagnostics.has_errors() {
            return Err(age_diagnostics);
        }
        let changes = AttributeChanges {
            arguments: !is_unchanged(prior, planned),
            settings: with_settings(prior, planned) != *prior,
        };
        Ok(Apply::new(view, age, changes))
    }

    async fn update_helper(
        &self,
        mut apply: Apply<K::Desired>,
    ) -> Result<Outcome<K::Config>, Diagnostics> {
        self.repair_helper(&mut apply.view.observed).await?;
        let mut run_result = RunResult::of(Ok(()), apply.view.observed);
        self.record_generation(&mut run_result, apply.age.next()).await;
        Ok(outcome_of_run::<K>(self.change, &self.target.desired, run_result, Diagnostics::new()))
    }

    async fn run_all_steps(
        &self,
        mut apply: Apply<K::Desired>,
    ) -> Result<Outcome<K::Config>, Diagnostics> {
        let Self { context, change, prior, target } = self;
        K::require_secrets(&change.config, &apply.view)?;
        record_holdings(&target.hosts, &target.desired, &apply.view).await;
        let repaired = self.repair_helper(&mut apply.view.observed).await;
        let mut diagnostics = Diagnostics::new();
        // A failed clean-up does not hold up the other hosts.
        let leaves_first = apply.view.leaves_first();
        if leaves_first {
            let remaining = &apply.view.observed;
            diagnostics.extend(leave::<K>(context, change, &target.desired, remaining).await);
        }
        // A failed repair of the helper does not hold up the other hosts, and remains drift.
        if let Err(failure) = repaired {
            diagnostics.push(failure).severity = Severity::Warning;
        }
        let mut run_result = self.run_locked(&apply, &mut diagnostics).await?;
        let mut diagnostics = self.check_result(&apply, &mut run_result, diagnostics)?;
        diagnostics.extend(K::notify(target, Event::Changed { prior }).await);
        if !leaves_first {
            let remaining = &run_result.observed;
            diagnostics.extend(leave::<K>(context, change, &target.desired, remaining).await);
        }
        // A node whose clean-up has failed stays in the state, so it must keep its access.
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let View { known, observed: before, .. } = &apply.view;
        let observed = std::mem::take(&mut run_result.observed);
        run_result.observed = observed.with_certificates_of(known).with_certificates_of(before);
        run_result.has_all_holdings = true;
        diagnostics.extend(K::after_update(target, change, &mut run_result.observed).await);
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        if !self.is_partial() {
            self.record_generation(&mut run_result, apply.age.next()).await;
        }
        Ok(outcome_of_run::<K>(change, &target.desired, run_result, diagnostics))
    }

    async fn repair_helper(&self, observed: &mut Observed) -> Result<(), Diagnostic> {
        let repaired = timer_helper::repair(&self.target, observed).await;
        repaired.map_err(|error| error.diagnostic("etcd-node could not be updated"))
    }

    /// Runs the resource's own steps while holding its locks, and collects their warnings.
    async fn run_locked(
        &self,
        apply: &Apply<K::Desired>,
        diagnostics: &mut Diagnostics,
    ) -> Result<RunResult, Diagnostic> {
        let Self { context, change, target, .. } = self;
        let locked = session::lock(&target.hosts, &target.desired.owner(), &apply.hosts_to_lock())
            .await
            .map_err(|error| error.diagnostic(format!("{} could not start", self.title())))?;
        let leaving = leaving::<K>(context, change, &target.desired);
        let limits = context.limits(change.planned.common().timeouts.limit(Operation::Update));
        let warnings = Mutex::default();
        let run = async {
            let job = Job {
                warnings: &warnings,
                target,
                desired: &target.desired,
                locked: &locked,
                leaving: match &leaving {
                    Ok(Some(previous)) if !apply.view.leaves_first() => Some(&previous.hosts),
                    _ => None,
                },
                view: apply.view.clone(),
                config: &change.config,
                announced: Some(Planned::load(&change.private).consent),
                is_partial: self.is_partial(),
            };
            let run_result = K::run(job, limits).await;
            locked.release().await;
            run_result
        };
        let (run_result, ()) =
            join(run, connect_to_unreachable_hosts(&leaving, &apply.view.known)).await;
        diagnostics.extend(warnings.into_inner());
        Ok(run_result)
    }

    /// Fails if the steps have failed, or have left out a part of the change.
    fn check_result(
        &self,
        apply: &Apply<K::Desired>,
        run_result: &mut RunResult,
        mut diagnostics: Diagnostics,
    ) -> Result<Diagnostics, Diagnostics> {
        let next = "Completed steps are kept, and the next apply continues from there.";
        if let Err(error) = std::mem::replace(&mut run_result.result, Ok(())) {
            let failure = diagnostics.push(diagnostics::run(&self.title(), &error, next));
            if !(matches!(error, Error::Blocked(_)) && apply.succeeds_if_blocked()) {
                return Err(diagnostics);
            }
            failure.severity = Severity::Warning;
        }
        let reasons = apply.not_applied(&run_result.observed);
        if !reasons.is_empty() {
            return Err(diagnostics::blocked(&self.title(), &reasons, next).into());
        }
        Ok(diagnostics)
    }

    async fn record_generation(&self, run_result: &mut RunResult, number: u32) {
        let id = self.target.desired.id();
        generation::record::<K>(&self.target, id, self.change, &run_result.observed, number).await;
        run_result.observed.forget_unsaved_records();
        run_result.generation = Some(number);
    }

    /// Whether another update follows in the same apply. Only the last one plans a new generation.
    fn is_partial(&self) -> bool {
        !self.change.planned.common().generation.is_unknown()
    }

    fn title(&self) -> String {
        format!("Change of {} {}", K::Desired::WHAT, self.target.desired.name())
    }
}
