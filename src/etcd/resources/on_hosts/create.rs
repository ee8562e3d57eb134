//! Creates a resource, or resumes an interrupted creation.

use futures::future::join;
use model::{Diagnostic, Diagnostics};
use parking_lot::Mutex;
use planner::{
    config::{common::Common, timeouts::Operation},
    lifecycle::{
        check::CheckStage,
        on_hosts::{OnHosts, OnHostsExt as _, View, refuse_survivors},
        resumption::failure_hint,
    },
    observation::{facts::Fact, generation::Generation, observed::Observed},
};
use runtime::{diagnostics, executor::Error, setup::ready};
use tf_plugin::provider::{Change, Outcome};

use super::{
    Event, Job, ResourceType, Target,
    attributes::Hosted as _,
    deletion, generation,
    observe::{PROBE_TIMEOUT, observe},
    outcome_of_run, reservation, resume,
};
use crate::{
    context::{Context, Setup},
    remote::{
        hosts::{Hosts, observe_hosts},
        session::{self, Locked},
    },
};

/// Creates a resource again under its ID, if the change declares all of its machines lost.
/// Otherwise returns `None`.
pub(super) async fn recreate<K: ResourceType>(
    setup: &Setup,
    change: &Change<K::Config>,
) -> Option<Result<Outcome<K::Config>, Diagnostics>> {
    let context = ready(setup).ok()?;
    let ignored = &mut Diagnostics::new();
    let [mut stored, planned] =
        [&change.prior, &change.planned].map(|values| K::read(values, &context.archives, ignored));
    let (before, desired) = stored.desired.zip(planned.desired)?;
    let desired =
        before.recreated(&desired, &Observed::load(&change.private).ok()??, CheckStage::Change)?;
    // A host may have returned since the plan.
    let leaving = before.leaving(&desired);
    stored.nodes.entries.retain(|key, _| leaving.iter().any(|leaving| leaving.as_str() == key));
    let recreated = async {
        let hosts = Hosts::new(&context, &stored.nodes.entries)?;
        let request = |key: &_| K::request(&before, key, CheckStage::Read);
        let (facts, failures) =
            observe_hosts(&hosts, &before.owner(), PROBE_TIMEOUT, request).await;
        if let Some(error) = failures.iter().find(|error| !error.is_unreachable()) {
            let detail = diagnostics::sentence(&error.line());
            let hint = "Power it off. If another machine has its address now, run `tofu state rm` \
                        for this resource, and apply again.";
            return Err(Diagnostic::error("A host that was declared lost still answers", detail)
                .with_hint(hint)
                .into());
        }
        let diagnostics = refuse_survivors(&before, &Observed::of(facts));
        if diagnostics.has_errors() {
            return Err(diagnostics);
        }
        let lost = failures.iter().filter_map(|error| Some(hosts.target(error.key()?)));
        // A new machine at the same address may still have been booting.
        let lost: Vec<_> =
            lost.filter(|old| desired.nodes().values().all(|new| new.host != old.host)).collect();
        let target = Target { desired, ..Target::read::<K>(&context, &change.planned)? };
        let view = observe_creation::<K>(&target, change).await?;
        let mut outcome = try_create::<K>(&context, &target, change, view).await?;
        let forgotten = deletion::warn_forgotten(&context, &before, before.id(), &lost);
        outcome.diagnostics.0.extend(forgotten);
        Ok(outcome)
    };
    Some(Box::pin(recreated).await)
}

/// `view` was observed before locking: to find errors that the user must fix, and the order in
/// which to lock the machines.
pub(super) async fn try_create<K: ResourceType>(
    context: &Context,
    target: &Target<K::Desired>,
    change: &Change<K::Config>,
    view: View<K::Desired>,
) -> Result<Outcome<K::Config>, Diagnostics> {
    let owner = target.desired.owner();
    let view = check::<K>(target, change, view).await?;
    reservation::reserve_name_on_machines(context, &owner, &view.observed.hosts)?;
    let locked = session::lock(&target.hosts, &owner, &view.observed.hosts)
        .await
        .map_err(|error| reservation::start_failed(&target.desired, &error))?;
    let outcome = create_locked::<K>(context, target, &locked, change).await;
    locked.release().await;
    outcome
}

/// Fails if a host cannot be observed.
pub(super) async fn observe_creation<K: ResourceType>(
    target: &Target<K::Desired>,
    change: &Change<K::Config>,
) -> Result<View<K::Desired>, Diagnostics> {
    let Target { hosts, desired, .. } = target;
    let limit = change.planned.common().timeouts.limit(Operation::Read);
    let request = |key: &_| K::request(desired, key, CheckStage::Creation);
    let owner = desired.owner();
    let early = K::query_early(target, CheckStage::Creation);
    let (facts, (answers, _)) = join(observe(hosts, &owner, limit, request), early).await;
    let mut facts = facts?;
    resume::check_state::<K>(target, &mut facts).await;
    let mut view = View::of(desired.clone(), Observed::of(facts));
    view.answers = answers;
    if !change.is_creation()
        && let Ok(Some(known)) = Observed::load(&change.private)
    {
        view.observed = view.observed.succeeding(&known);
    }
    Ok(view)
}

/// Completes the observation, and fails if anything prevents the creation.
async fn check<K: ResourceType>(
    target: &Target<K::Desired>,
    change: &Change<K::Config>,
    mut view: View<K::Desired>,
) -> Result<View<K::Desired>, Diagnostics> {
    let mut found = Diagnostics::new();
    // The state gets what the run has observed instead.
    let planned = &mut change.planned.clone();
    K::query(target, CheckStage::Creation, &mut view, &change.config, planned, &mut found).await;
    resume::check_configuration(&mut view);
    found.extend(K::Desired::check(CheckStage::Creation, &view));
    if found.has_errors() {
        return Err(found.errors());
    }
    K::require_secrets(&change.config, &view)?;
    Ok(view)
}

async fn create_locked<K: ResourceType>(
    context: &Context,
    target: &Target<K::Desired>,
    locked: &Locked<'_>,
    change: &Change<K::Config>,
) -> Result<Outcome<K::Config>, Diagnostics> {
    // The lock's previous holder may have created the resource meanwhile.
    let view = observe_creation::<K>(target, change).await?;
    let view = check::<K>(target, change, view).await?;
    let hosts = &target.hosts;
    let owner = target.desired.owner();
    let fingerprint = view.desired.creation_fingerprint();
    let start_failed = |error| reservation::start_failed(&target.desired, &error);
    let id = session::resume_or_generate_id(hosts, &view.observed.hosts, &owner, &fingerprint)
        .await
        .map_err(start_failed)?;
    let is_adopted = view.replaced.is_some();
    let desired = if change.is_creation() {
        view.desired.identified(&view.observed, view.replaced.clone().unwrap_or(id))
    } else {
        view.desired.clone()
    };
    for kept in K::notify(target, Event::Creating { view: &view, id: desired.id() }).await.iter() {
        tracing::warn!(error = kept.detail(), "an earlier creation is still registered");
    }
    session::begin(hosts, &owner, desired.id(), &fingerprint).await.map_err(start_failed)?;
    // A resumed creation may be a working resource whose state was never written.
    let mut observed = view.observed.hosts.values().filter_map(Fact::known);
    let rolls_back = K::ROLLS_BACK_CREATION && observed.all(|host| host.owner.is_none());
    let of_steps = Mutex::default();
    let job = Job {
        warnings: &of_steps,
        target,
        desired: &desired,
        locked,
        leaving: None,
        view,
        config: &change.config,
        announced: None,
        is_partial: false,
    };
    let mut run_result =
        K::run(job, context.limits(change.planned.common().timeouts.limit(Operation::Create)))
            .await;
    let mut warnings: Diagnostics = of_steps.into_inner();
    if !change.is_creation() && (run_result.result.is_ok() || run_result.exists) {
        let prior = &K::read(&change.prior, &context.archives, &mut Diagnostics::new());
        warnings.extend(K::notify(target, Event::Changed { prior }).await);
        warnings.extend(K::after_update(target, change, &mut run_result.observed).await);
        let number = generation::age(change.prior.common(), &run_result.observed).next();
        generation::record::<K>(target, desired.id(), change, &run_result.observed, number).await;
        run_result.generation = Some(number);
    } else if is_adopted && run_result.result.is_ok() {
        // The hosts have counted the updates of the lost state.
        generation::record::<K>(
            target,
            desired.id(),
            change,
            &run_result.observed,
            Generation::FIRST,
        )
        .await;
    }
    let what = format!("Creation of {} {}", K::Desired::WHAT, desired.name());
    let outcome = match std::mem::replace(&mut run_result.result, Ok(())) {
        Ok(()) => outcome_of_run::<K>(change, &desired, run_result, warnings),
        Err(error) if (run_result.exists || run_result.has_started) && change.is_creation() => {
            let next = failure_hint::<K::Desired>(change.planned.common());
            warnings.push(diagnostics::run(&what, &error, &next));
            return Err(warnings);
        }
        // A recovery is an update, which no error taints.
        Err(error) if run_result.exists => {
            let next = format!(
                "The recovered {} is in the state, and the next apply completes it. Status: {}.",
                K::Desired::WHAT,
                desired.status(&run_result.observed)
            );
            warnings.push(diagnostics::run(&what, &error, &next));
            let reason = format!("incomplete: {}", diagnostics::chain(&error));
            let mut outcome = outcome_of_run::<K>(change, &desired, run_result, warnings);
            if let Some(state) = &mut outcome.state {
                state.common_mut().reports.status = reason.into();
            }
            outcome
        }
        Err(error) => {
            // A first backup on a slow link continues, and the next apply finds it.
            let is_running = matches!(error, Error::Cancelled(_) | Error::Deadline { .. });
            // Another apply that took over the locks resumes the same creation.
            let may_roll_back = rolls_back && !is_running && locked.keep().await.is_ok();
            let next =
                if may_roll_back && roll_back(target, &desired, change.planned.common()).await {
                    format!(
                        "The {} and its credentials were removed from its hosts. The next apply \
                         starts over.",
                        K::Desired::WHAT
                    )
                } else {
                    K::failed_creation_hint(&desired)
                };
            warnings.push(diagnostics::run(&what, &error, &next));
            return Err(warnings);
        }
    };
    session::record_finished(hosts, &owner, desired.id(), &fingerprint).await;
    Ok(outcome)
}

/// Removes a failed creation from its hosts, whose locks are held. Returns whether it is gone from
/// all of them.
async fn roll_back<D: OnHosts>(target: &Target<D>, desired: &D, planned: &Common) -> bool {
    let state =
        Common { id: desired.id().into(), timeouts: planned.timeouts.clone(), ..Common::default() };
    let removal = deletion::remove(&target.hosts, &state, desired, "").await;
    !removal.has_errors()
}
