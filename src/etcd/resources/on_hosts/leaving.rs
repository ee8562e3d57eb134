//! Cleans up the hosts that an update leaves.

use std::sync::Arc;

use futures::future::{join, join_all};
use host::Patience;
use model::Diagnostics;
use planner::{
    lifecycle::{
        check::CheckStage,
        departure::explain_failure,
        leave::AsOf,
        on_hosts::{OnHosts, OnHostsExt as _, View},
    },
    name::NodeKey,
    observation::{
        facts::Fact,
        observed::{Facts, Observed},
    },
};
use tf_plugin::provider::Change;

use super::{
    ResourceType, Target, attributes::Hosted as _, delete::remove_from_hosts,
    observe::PROBE_TIMEOUT,
};
use crate::{clock::now_ms, context::Context, remote::facts::from_response};

/// Checks the hosts that are cleaned up last, while nothing has changed yet. One that cannot be
/// observed is no obstacle to its replacement.
pub(super) async fn check_leaving<K: ResourceType>(
    context: &Arc<Context>,
    change: &Change<K::Config>,
    desired: &K::Desired,
    known: &Observed,
) -> Diagnostics {
    let Ok(Some(mut previous)) = leaving::<K>(context, change, desired) else {
        return Diagnostics::new();
    };
    // Whether a lost host has returned decides whether a quorum may be forced.
    previous.hosts.set_patience(Patience::FullUnlessRecentlyFailed, |_| true);
    let previous = &previous;
    let before = &previous.desired;
    let is_reachable = |key: &NodeKey| K::Desired::LEAVES_LAST && known.host(key).is_some();
    let declared_lost = desired.declared_lost(before);
    let (departing, returned) = join(
        probe::<K>(previous, CheckStage::Departure, is_reachable),
        probe::<K>(previous, CheckStage::Read, |key| declared_lost.contains(key)),
    )
    .await;
    let mut diagnostics = K::Desired::check(
        CheckStage::Departure,
        &View::of(before.clone(), Observed::of(departing)),
    );
    if !returned.is_empty() {
        let mut now = known.clone();
        now.hosts.extend(returned);
        diagnostics.extend(desired.check_returned(before, &now));
    }
    diagnostics
}

/// The facts of those selected hosts that respond in time.
async fn probe<K: ResourceType>(
    target: &Target<K::Desired>,
    stage: CheckStage,
    is_selected: impl Fn(&NodeKey) -> bool,
) -> Facts {
    let Target { hosts, desired, .. } = target;
    let keys: Vec<&NodeKey> = hosts.keys().filter(|key| is_selected(key)).collect();
    let observations = keys.into_iter().map(|key| async move {
        let observation = hosts.observe(key, K::request(desired, key, stage));
        let response = tokio::time::timeout(PROBE_TIMEOUT, observation).await.ok()?.ok()?;
        Some((key.clone(), Fact::Known(from_response(response, &desired.owner()))))
    });
    join_all(observations).await.into_iter().flatten().collect()
}

/// Removes the resource from hosts that are no longer among its nodes. A failure is only a warning
/// for a cluster or a CA, which has already excluded those hosts.
pub(super) async fn leave<K: ResourceType>(
    context: &Arc<Context>,
    change: &Change<K::Config>,
    desired: &K::Desired,
    remaining: &Observed,
) -> Diagnostics {
    let known = Observed::stored(&change.private);
    let mut diagnostics = Diagnostics::new();
    for erases in [None, Some(true), Some(false)] {
        let is_alike =
            |key: &NodeKey| K::Desired::erases_on_leaving(known.host(key), remaining) == erases;
        let hosts = leaving_among::<K>(context, change, desired, is_alike);
        diagnostics
            .extend(try_leave::<K>(hosts, change, erases).await.unwrap_or_else(|found| found));
    }
    for diagnostic in diagnostics.0.iter_mut().filter(|diagnostic| diagnostic.is_error()) {
        explain_failure(diagnostic, desired, AsOf(now_ms()));
    }
    diagnostics
}

async fn try_leave<K: ResourceType>(
    leaving: Leaving<K::Desired>,
    change: &Change<K::Config>,
    erases: Option<bool>,
) -> Result<Diagnostics, Diagnostics> {
    let Some(target) = leaving? else { return Ok(Diagnostics::new()) };
    let mut state = change.planned.clone();
    if K::Desired::LEAVES_DEAD_HOSTS {
        state.common_mut().forget_unreachable = true.into();
    }
    if let Some(erases) = erases {
        state.common_mut().delete_data = erases.into();
    }
    remove_from_hosts::<K>(&target, &state, Diagnostics::new()).await
}

/// The previous configuration on the hosts that leave, if there are any.
type Leaving<D> = Result<Option<Target<D>>, Diagnostics>;

pub(super) fn leaving<K: ResourceType>(
    context: &Arc<Context>,
    change: &Change<K::Config>,
    desired: &K::Desired,
) -> Leaving<K::Desired> {
    leaving_among::<K>(context, change, desired, |_| true)
}

fn leaving_among<K: ResourceType>(
    context: &Arc<Context>,
    change: &Change<K::Config>,
    desired: &K::Desired,
    is_selected: impl Fn(&NodeKey) -> bool,
) -> Leaving<K::Desired> {
    let mut before = K::read(&change.prior, &context.archives, &mut Diagnostics::new());
    let leaving = before.desired.as_ref().map(|before| before.leaving(desired));
    let leaving: Vec<_> = leaving.into_iter().flatten().filter(is_selected).collect();
    if leaving.is_empty() {
        return Ok(None);
    }
    let is_leaving = |key: &str| leaving.iter().any(|leaving| leaving.as_str() == key);
    before.nodes.entries.retain(|key, _| is_leaving(key));
    let Some(previous) = before.desired else { return Ok(None) };
    let mut target = Target::new(context, &before.nodes, None, previous)?;
    target.hosts.set_patience(Patience::FullUnlessRecentlyFailed, |_| true);
    // No decision about quorum depends on a clean-up. A host that the refresh could not reach gets
    // one more brief attempt in each apply, and a slow host accepts that.
    if desired.is_clean_up_optional(change.planned.common().forget_unreachable.is_true()) {
        let known = Observed::stored(&change.private);
        target
            .hosts
            .set_patience(Patience::BriefUnlessRecentlyFailed, |key| known.host(key).is_none());
    }
    Ok(Some(target))
}

/// Connects to the leaving hosts that the refresh could not reach, so that their timeout passes
/// during the other steps.
pub(super) async fn connect_to_unreachable_hosts<D>(leaving: &Leaving<D>, known: &Observed) {
    let Ok(Some(Target { hosts, .. })) = leaving else { return };
    let dead = hosts.keys().filter(|key| known.host(key).is_none());
    join_all(dead.map(|key| hosts.node(key))).await;
}
