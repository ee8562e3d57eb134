//! Which member is taken over next.

use crate::{
    etcd_cluster::{
        desired::Desired,
        findings::lacks_programs,
        kept::Trust,
        leader::move_leader_first,
        names,
        observed::Observed,
        origin::Origin,
        refusal::Refusal,
        safety::{may_disrupt, may_disrupt_later, tolerance},
        step::{Plan, Step, mended},
        unseen::unseen,
    },
    facts::UnitFact,
    name::NodeKey,
};

/// Whether a change reaches members only by units of this provider, so that adopted ones converge with it.
pub(in crate::etcd_cluster) fn is_next_change(before: &Desired, wanted: &Desired) -> bool {
    wanted.trust == Trust::Kept
        && (before.options != wanted.options
            || before.version != wanted.version
            || before.metrics_port != wanted.metrics_port
            || before.metrics_address != wanted.metrics_address
            || before.defragmentation_hour != wanted.defragmentation_hour)
}

/// What is left to do until all members are taken over; `None` if there is nothing.
pub(in crate::etcd_cluster) fn plan(desired: &Desired, observed: &Observed) -> Option<Plan> {
    let is_left = |key: &NodeKey| observed.origin(key).is_some();
    let is_begun = observed.bootstrapped();
    if desired.trust != Trust::Kept || (is_begun && !desired.nodes.keys().any(is_left)) {
        return None;
    }
    let stays = !desired.adoption.converges && observed.is_adopted();
    if stays && is_begun {
        return Some(Plan::default());
    }
    let mut plan = Plan {
        blocked: unseen(desired, observed),
        ..Plan::default()
    };
    if plan.blocked.is_empty() {
        prepare(desired, observed, &mut plan);
    }
    // All members are prepared before the first is stopped. A change must announce that too: a wave ends before it.
    let is_found = desired
        .nodes
        .keys()
        .all(|key| observed.manifest(key).is_some());
    if plan.blocked.is_empty() && (plan.steps.is_empty() || (is_begun && is_found)) {
        if stays {
            let nodes = desired.nodes.keys().cloned();
            plan.steps.extend(nodes.map(|node| Step::Adopt { node }));
        } else {
            take(desired, observed, &mut plan);
        }
    }
    Some(plan)
}

/// Steps that stop no member.
fn prepare(desired: &Desired, observed: &Observed, plan: &mut Plan) {
    for key in desired.nodes.keys() {
        let Some(host) = observed.host(key) else {
            continue;
        };
        let node = || key.clone();
        if observed.manifest(key).is_none() {
            match Origin::find(desired, key, host) {
                Ok(Origin { unit, .. }) => plan
                    .steps
                    .push(Step::KeepCertificates { node: node(), unit }),
                Err(Refusal { why, .. }) => {
                    let called = desired.called(key);
                    plan.blocked
                        .push(format!("{called} cannot be taken over: {why}"));
                }
            }
        }
        if lacks_programs(desired, host) {
            let version = desired.version.to_string();
            plan.steps.push(Step::InstallPrograms {
                node: node(),
                version,
            });
        }
    }
}

/// Takes one member after the other, the leader last. Those that were taken over must be well before the next one.
fn take(desired: &Desired, observed: &Observed, plan: &mut Plan) {
    let unit = |key: &NodeKey| {
        observed
            .host(key)?
            .units
            .get(&names::unit(&desired.name, key))
    };
    let (mut left, taken): (Vec<_>, Vec<_>) = desired
        .nodes
        .keys()
        .map(|key| (key, observed.origin(key)))
        .partition(|(_, origin)| origin.is_some());
    let sick = taken.iter().map(|(key, _)| *key);
    let sick: Vec<&NodeKey> = sick.filter(|key| !observed.is_healthy(key)).collect();
    let down = sick
        .iter()
        .filter(|key| !unit(key).is_some_and(UnitFact::is_up));
    let down: Vec<NodeKey> = down.map(|key| (*key).clone()).collect();
    if !down.is_empty() {
        plan.steps.push(Step::StartMembers { nodes: down });
    }
    if !sick.is_empty() {
        let nodes = sick.into_iter().cloned().collect();
        plan.steps.push(Step::AwaitHealthy { nodes });
    }
    left.sort_by_key(|(key, _)| (observed.leads(key), observed.is_healthy(key), *key));
    let mut mended = mended(&plan.steps);
    for (key, origin) in left {
        if let Err(reason) = may_disrupt(desired, observed, key)
            && !may_disrupt_later(desired, observed, key, &mended)
        {
            let called = desired.called(key);
            plan.blocked
                .push(format!("{called} cannot be taken over now: {reason}"));
            continue;
        }
        mended.insert(key.clone());
        plan.steps.extend(move_leader_first(desired, observed, key));
        plan.steps.push(Step::TakeOver {
            node: key.clone(),
            unit: origin.map(|origin| origin.unit).unwrap_or_default(),
            tolerance: tolerance(desired),
        });
        plan.steps.push(Step::AwaitHealthy {
            nodes: vec![key.clone()],
        });
    }
}
