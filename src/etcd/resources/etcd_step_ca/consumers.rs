//! The clusters and clients of a CA, which prevent its removal.

use std::{collections::BTreeSet, sync::Arc};

use host::proto::Consumer;
use model::{Diagnostic, Diagnostics};
use planner::etcd_step_ca::{self as planner_ca, Desired};

use super::observe;
use crate::{
    context::Context,
    etcd_cluster::{has_left, is_abandoned, is_being_created, remove_unfinished},
    on_hosts::Target,
};

/// Rejects a plan that destroys the CA but keeps some of its consumers.
pub(super) async fn check(context: &Arc<Context>, target: &Target<Desired>) -> Diagnostics {
    let (consumers, _) = registered(target).await;
    let ids = consumers.iter().map(|consumer| consumer.id.clone());
    let remaining = context.in_state.remaining(&target.desired.id, ids.collect()).await;
    let mut served = Vec::new();
    for consumer in consumers {
        if remaining.contains(&consumer.id)
            && !is_abandoned(context, &consumer).await
            && !has_left(context, &consumer).await
        {
            served.push(consumer.name);
        }
    }
    if served.is_empty() {
        return Diagnostics::new();
    }
    still_in_use_error(&target.desired, &served).into()
}

/// Removes the remains of failed creations that used the CA. Fails if real consumers remain.
pub(super) async fn release(
    context: &Arc<Context>,
    target: &Target<Desired>,
) -> Result<Diagnostics, Diagnostics> {
    let mut served = Vec::new();
    let mut diagnostics = Diagnostics::new();
    for consumer in registered(target).await.0 {
        if has_left(context, &consumer).await {
            continue;
        }
        let removed = remove_unfinished(context, &target.hosts, &consumer).await;
        if removed.as_ref().is_none_or(Diagnostics::has_errors) {
            served.push(consumer.name);
        }
        diagnostics.extend(removed.unwrap_or_default());
    }
    if served.is_empty() {
        return Ok(diagnostics);
    }
    diagnostics.push(still_in_use_error(&target.desired, &served));
    Err(diagnostics)
}

/// Whether every consumer is known to be a creation that has not finished.
pub(super) async fn are_unfinished(target: &Target<Desired>) -> bool {
    let (consumers, is_complete) = registered(target).await;
    for consumer in &consumers {
        if !is_being_created(&target.hosts, consumer).await {
            return false;
        }
    }
    is_complete
}

/// The clusters and clients in the CA's consumer list, merged from its nodes, and whether all of
/// those have answered.
async fn registered(target: &Target<Desired>) -> (Vec<Consumer>, bool) {
    let Target { hosts, desired, .. } = target;
    let mut consumers = Vec::new();
    let mut known = BTreeSet::new();
    let mut is_complete = true;
    for key in hosts.keys() {
        let Ok(response) = hosts.observe(key, observe::request(desired)).await else {
            is_complete = false;
            continue;
        };
        let found = response.cas.into_iter().flat_map(|ca| ca.consumers);
        consumers.extend(found.filter(|consumer| known.insert(consumer.name.clone())));
    }
    (consumers, is_complete)
}

fn still_in_use_error(desired: &Desired, served: &[String]) -> Diagnostic {
    Diagnostic::error(
        format!("CA {} still serves {}", desired.name, served.join(", ")),
        "Without the CA, their certificates cannot be renewed, and they stop working when the \
         certificates expire. Nothing was changed.",
    )
    .with_hint(format!(
        "Destroy them first. Import a cluster that is not in any state with the ID \
         NAME@HOST,HOST. If they no longer exist, remove their names from {}/consumers.json on \
         the CA's host.",
        planner_ca::directory(desired.instance.as_ref())
    ))
}
