//! The consumers of a CA, which keep it from being removed.

use std::{collections::BTreeSet, sync::Arc};

use host::proto::Consumer;
use planner::etcd_step_ca::{self as planner_ca, Desired};
use tf_plugin::{Diagnostic, Diagnostics};

use super::observe;
use crate::{
    context::Context,
    etcd_cluster::{has_left, is_abandoned, take_away},
    on_hosts::Target,
};

/// Refuses the plan of a removal while others need the CA that stay.
pub(super) async fn check(context: &Arc<Context>, target: &Target<Desired>) -> Diagnostics {
    let consumers = registered(target).await;
    let ids = consumers.iter().map(|consumer| consumer.id.clone());
    let stay = context.in_state.stay(&target.desired.id, ids.collect());
    let stay = stay.await;
    let mut served = Vec::new();
    for consumer in consumers {
        if stay.contains(&consumer.id)
            && !is_abandoned(context, &consumer).await
            && !has_left(context, &consumer).await
        {
            served.push(consumer.name);
        }
    }
    if served.is_empty() {
        return Diagnostics::new();
    }
    still_serves(&target.desired, &served).into()
}

/// Takes away what only failed creations left under the CA.
///
/// # Errors
/// It still has consumers.
pub(super) async fn let_go(
    context: &Arc<Context>,
    target: &Target<Desired>,
) -> Result<Diagnostics, Diagnostics> {
    let (mut served, mut diagnostics) = (Vec::new(), Diagnostics::new());
    for consumer in registered(target).await {
        if has_left(context, &consumer).await {
            continue;
        }
        let taken = take_away(context, &target.hosts, &consumer).await;
        if taken.as_ref().is_none_or(Diagnostics::has_errors) {
            served.push(consumer.name);
        }
        diagnostics.extend(taken.unwrap_or_default());
    }
    if served.is_empty() {
        return Ok(diagnostics);
    }
    diagnostics.push(still_serves(&target.desired, &served));
    Err(diagnostics)
}

/// Clusters and clients in the register of the CA, which all of its nodes have.
async fn registered(target: &Target<Desired>) -> Vec<Consumer> {
    let Target { hosts, desired, .. } = target;
    let (mut consumers, mut known) = (Vec::new(), BTreeSet::new());
    for key in hosts.keys() {
        let Ok(response) = hosts.observe(key, observe::request(desired)).await else {
            continue;
        };
        let found = response.cas.into_iter().flat_map(|ca| ca.consumers);
        consumers.extend(found.filter(|consumer| known.insert(consumer.name.clone())));
    }
    consumers
}

fn still_serves(desired: &Desired, served: &[String]) -> Diagnostic {
    Diagnostic::error(
        format!("CA {} still serves {}", desired.name, served.join(", ")),
        format!(
            "Without it their certificates cannot be renewed, and they stop when the last one \
             ends. Nothing was changed.\nHint: Destroy them first. One that is in no state is taken over \
             with `tofu import etcd_cluster.ADDRESS NAME@HOST,HOST`. If they are long gone, take their \
             names out of {}/consumers.json on the CA host.",
            planner_ca::directory(desired.instance.as_ref())
        ),
    )
}
