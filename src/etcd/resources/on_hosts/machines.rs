//! Observes the nodes whose new settings may lead to another machine.

use model::{Diagnostics, Model as _};
use planner::{
    config::common::Common,
    lifecycle::{
        check::CheckStage,
        identity::NodeChange,
        machines::{Machines, shared_host},
        on_hosts::{OnHosts as _, OnHostsExt as _},
    },
    name::NodeKey,
    observation::observed::Observed,
};
use runtime::setup::ready;

use super::{Read, ResourceType, attributes::Hosted as _, import, observe::probe};
use crate::{context::Setup, remote::hosts::Hosts};

/// Corrects `prior` for what is there. `known` has the facts of the refresh.
pub(super) async fn observe<K: ResourceType>(
    setup: &Setup,
    prior: &mut K::Config,
    known: &Observed,
    planned: &Read<K::Desired>,
    diagnostics: &mut Diagnostics,
) -> Machines {
    let mut machines = Machines { known: known.clone(), ..Machines::default() };
    let Ok(context) = ready(setup) else { return machines };
    let stored = K::read(prior, &context.archives, &mut Diagnostics::new());
    let Some((before, desired)) = stored.desired.as_ref().zip(planned.desired.as_ref()) else {
        return machines;
    };
    let changes = desired.nodes().keys().filter_map(|key| {
        let [was, now] = [&stored, planned].map(|read| read.nodes.entries.get(key.as_str()));
        Some(NodeChange { key, was: was?, now: now? })
    });
    let changes: Vec<_> = changes.filter(|change| change.needs_probe(known)).collect();
    let nodes = changes.iter().map(|change| (change.key.to_string(), change.now.clone())).collect();
    let Ok(hosts) = Hosts::new(&context, &nodes) else { return machines };
    let desired = desired.clone().with_previous(before);
    let request = |key: &_| K::request(&desired, key, CheckStage::PlanChange);
    machines.probed.hosts = probe(&hosts, &desired.owner(), request, diagnostics).await;
    K::complete_probed(&hosts, &desired, &mut machines.probed).await;

    let twice = changes.iter().filter(|change| change.is_found_twice(known, &machines.probed));
    let twice = twice.map(|change| (change.key.to_string(), change.was.clone())).collect();
    let mut previous = Observed::default();
    if let Ok(hosts) = Hosts::new(&context, &twice) {
        previous.hosts = probe(&hosts, &desired.owner(), request, &mut Diagnostics::new()).await;
    }
    let nodes = &mut prior.common_mut().nodes;
    let mut corrected = nodes.clone();
    for change in changes {
        diagnostics.extend(machines.identify(change, &previous, before, &mut corrected));
        let recorded = recorded_machine::<K>(&machines.probed, change.key);
        if recorded.is_some() && recorded == change.now.machine {
            machines.mark_replaced(change.key);
        }
    }
    machines.refusal = shared_host(nodes, &corrected);
    // A failed update stores `prior`, which must remain readable.
    match &machines.refusal {
        Some(refusal) => diagnostics.0.push(refusal.clone()),
        None => *nodes = corrected,
    }
    machines
}

/// The `machine` of a node in the last configuration that was applied to its host.
fn recorded_machine<K: ResourceType>(probed: &Observed, key: &NodeKey) -> Option<String> {
    let owner = probed.host(key)?.owner.as_ref()?;
    let values = import::recorded(&K::Config::schema(), &owner.id, &owner.manifest)?;
    Common::of(&values).nodes.entries.remove(key.as_str())?.machine
}
