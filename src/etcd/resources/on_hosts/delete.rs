//! Removes a resource from its hosts.

use model::Diagnostics;
use planner::{
    config::timeouts::Operation,
    lifecycle::{
        check::CheckStage,
        on_hosts::{OnHosts, OnHostsExt as _, View},
    },
    observation::observed::Observed,
};
use runtime::{diagnostics::ToDiagnostic, setup::ready};
use tf_plugin::provider::{Current, Outcome};

use super::{Event, ResourceType, Target, attributes::Hosted, deletion, generation};
use crate::{context::Setup, remote::session};

/// Checks a planned removal.
pub(super) async fn plan<K: ResourceType>(
    setup: &Setup,
    current: &Current<K::Config>,
) -> Diagnostics {
    let state = &current.state;
    let known = Observed::stored(&current.private);
    let mut diagnostics = check::<K>(state);
    diagnostics.extend(generation::check::<K>(
        state,
        None,
        &generation::age(state.common(), &known),
    ));
    let Ok(context) = ready(setup) else {
        return diagnostics;
    };
    if diagnostics.has_errors() {
        return diagnostics;
    }
    if let Some(id) = state.common().id.known() {
        context.in_state.note_removal(id);
    }
    // The removal itself reports errors about the hosts.
    if let Ok(target) = Target::read::<K>(&context, state) {
        diagnostics.extend(target.desired.check_destroy(&known));
        diagnostics.extend(K::plan_removal(&context, &target, state).await);
        if !known.hosts.is_empty() && known.is_gone() {
            let (answers, _) = K::query_early(&target, CheckStage::Removal).await;
            let view = View { answers, ..View::of(target.desired, known) };
            diagnostics.extend(K::Desired::check(CheckStage::Removal, &view));
        }
    }
    diagnostics
}

/// Checks that need no host. They run again at apply: Core does not plan the removal that is part
/// of a replacement.
fn check<K: ResourceType>(state: &K::Config) -> Diagnostics {
    let common = state.common();
    let mut diagnostics =
        deletion::protected(&common.deletion_protection, &common.name, K::Desired::WHAT);
    diagnostics.extend(<K::Config as Hosted>::check_removal(state));
    diagnostics
}

pub(super) async fn delete<K: ResourceType>(
    setup: &Setup,
    current: Current<K::Config>,
) -> Outcome<K::Config> {
    match try_delete::<K>(setup, &current).await {
        Ok(warnings) => Outcome::absent(warnings),
        // The next deletion resumes.
        Err(diagnostics) => Outcome::unchanged(current, diagnostics),
    }
}

async fn try_delete<K: ResourceType>(
    setup: &Setup,
    current: &Current<K::Config>,
) -> Result<Diagnostics, Diagnostics> {
    let state = &current.state;
    let checked = check::<K>(state);
    if checked.has_errors() {
        return Err(checked);
    }
    let context = ready(setup)?;
    let mut target = Target::read::<K>(&context, state)?;
    // A host is forgotten only after the whole connect timeout.
    target.hosts.set_patience(host::Patience::FullUnlessRecentlyFailed, |_| true);
    let age_diagnostics = generation::check_removal::<K>(&target, state).await;
    if age_diagnostics.has_errors() {
        return Err(age_diagnostics);
    }
    let mut diagnostics = K::remove(&target, state, &Observed::stored(&current.private)).await?;
    diagnostics.extend(K::notify(&target, Event::Removed).await);
    Ok(diagnostics)
}

/// Removes the resource from the target's hosts, holding their locks. Either result starts with
/// `diagnostics`, the warnings so far.
///
/// # Errors
/// The removal failed on a host.
pub(crate) async fn remove_from_hosts<K: ResourceType>(
    target: &Target<K::Desired>,
    state: &K::Config,
    mut diagnostics: Diagnostics,
) -> Result<Diagnostics, Diagnostics> {
    let Target { hosts, desired, .. } = target;
    let limit = state.common().timeouts.limit(Operation::Read);
    let (facts, _) = K::observe(target, CheckStage::Removal, limit).await;
    // Without its ledger, a host would remove what other resources need and leave this one running.
    let view = View::of(desired.clone(), Observed::of(facts));
    diagnostics.extend(K::Desired::check(CheckStage::Removal, &view));
    if diagnostics.has_errors() {
        return Err(diagnostics);
    }
    let owner = desired.owner();
    match session::lock_reached(hosts, &owner, &view.observed.hosts).await {
        Ok((locked, _)) => {
            let removal = deletion::remove(hosts, state.common(), desired, K::KEPT_DATA_NOTE);
            diagnostics.extend(removal.await);
            locked.release().await;
        }
        Err(error) => {
            let what = K::Desired::WHAT;
            let name = desired.name();
            diagnostics.push(error.diagnostic(format!("Removal of {what} {name} could not start")));
        }
    }
    if diagnostics.has_errors() { Err(diagnostics) } else { Ok(diagnostics) }
}
