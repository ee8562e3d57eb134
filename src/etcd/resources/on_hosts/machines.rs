//! Observes the nodes whose new settings may lead to another machine, and corrects the state for
//! what is there.

use std::{collections::BTreeMap, sync::Arc};

use model::{Problem, Problems};
use planner::{
    config::nodes::NODES,
    lifecycle::{
        check::Stage,
        identity::{NodeChange, NodeIdentity},
        on_hosts::OnHosts as _,
    },
    name::NodeKey,
    observation::{facts::Fact, observed::Observed},
};
use runtime::diagnostics::sentence;

use super::{Kind, Read, observe::probe, settings::Hosted as _};
use crate::{
    context::Context,
    remote::{facts::Facts, hosts::Hosts},
};

/// What an update starts from.
pub(super) struct Machines<K: Kind> {
    /// The prior state. A readdressed node has its new `host` and its previous addresses, so that
    /// only those change.
    pub(super) prior: K::Config,
    /// The facts of the refresh, except that a rebuilt or readdressed node has those of its
    /// machine.
    pub(super) known: Observed,
    pub(super) probed: Facts,
    /// The nodes whose new `machine` is not there yet, so that the steps can change until the
    /// apply.
    pub(super) pending: Vec<NodeKey>,
}

impl<K: Kind> Machines<K> {
    pub(super) fn unchanged(prior: &K::Config, known: &Observed) -> Self {
        Self {
            prior: prior.clone(),
            known: known.clone(),
            probed: Facts::new(),
            pending: Vec::new(),
        }
    }

    pub(super) async fn observe(
        context: &Arc<Context>,
        prior: &K::Config,
        known: &Observed,
        planned: &Read<K::Desired>,
        diagnostics: &mut Problems,
    ) -> Self {
        let mut machines = Self::unchanged(prior, known);
        let stored = K::read(prior, &context.archives, &mut Problems::new());
        let Some((before, desired)) = stored.desired.as_ref().zip(planned.desired.as_ref()) else {
            return machines;
        };
        let changes = desired.nodes().keys().filter_map(|key| {
            Some(NodeChange {
                key,
                was: stored.nodes.entries.get(key.as_str())?,
                now: planned.nodes.entries.get(key.as_str())?,
            })
        });
        let changes: Vec<_> = changes.filter(|change| change.needs_probe(known)).collect();
        let nodes: BTreeMap<_, _> =
            changes.iter().map(|change| (change.key.to_string(), change.now.clone())).collect();
        let Ok(hosts) = Hosts::new(context, &nodes) else {
            return machines;
        };
        let desired = desired.clone().succeeding(before);
        let request = |key: &_| K::request(&desired, key, Stage::PlanChange);
        machines.probed = probe(&hosts, &desired.owner(), request, diagnostics).await;
        let probed = Observed::of(machines.probed.clone());
        let twice = changes.iter().filter(|change| change.is_found_twice(known, &probed));
        let twice = twice.map(|change| (change.key.to_string(), change.was.clone())).collect();
        let previous = Observed::of(match Hosts::new(context, &twice) {
            Ok(hosts) => probe(&hosts, &desired.owner(), request, &mut Problems::new()).await,
            Err(_) => Facts::new(),
        });
        for change @ NodeChange { key, was, now } in changes {
            let Some(fact) = machines.probed.get(key) else {
                continue;
            };
            match change.identify(known, &probed, previous.host(key)) {
                NodeIdentity::Readdressed => {
                    let nodes = &mut machines.prior.common_mut().nodes;
                    nodes.readdress(key.as_str(), &now.host, &before.nodes()[key]);
                    machines.known.replace_machine(key, fact.clone());
                }
                NodeIdentity::Rebuilt => machines.known.replace_machine(key, fact.clone()),
                // It was rebuilt, and a recovery on it has failed.
                NodeIdentity::Same if fact.known().is_some_and(|host| !before.is_on(host)) => {
                    machines.known.replace_machine(key, fact.clone());
                }
                NodeIdentity::Same | NodeIdentity::Unknown
                    if change.meaning().is_replaced && was.host == now.host =>
                {
                    machines.pending.push(key.clone());
                }
                // The resource decides whether the node can move there.
                _ => {}
            }
            if let Fact::Unknown(why) = fact {
                let summary =
                    format!("Cannot verify that {} is the machine of node \"{key}\"", now.host);
                diagnostics
                    .push(Problem::warning(summary, sentence(why)).at(NODES.key(key.as_str())));
            }
        }
        machines
    }
}
