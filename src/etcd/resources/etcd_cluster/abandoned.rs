//! Clusters that only a CA's register knows: those of a lost state, and those whose creation
//! failed, which no destroy reaches and which would block the removal of their CA.

use std::sync::Arc;

use host::proto::Consumer;
use model::{Diagnostics, Model as _, Path};
use planner::{
    config::timeouts::Operation,
    etcd_cluster::{
        ClusterState, Config, Desired, Observed, names, {self},
    },
    lifecycle::creation::is_in_progress,
};
use runtime::diagnostics::HostError;

use super::{EtcdCluster, certify, observe};
use crate::{
    context::Context,
    on_hosts::{Target, deletion, import, observe::PROBE_TIMEOUT},
    remote::{
        facts::Facts,
        hosts::{Hosts, observe_records},
        session,
    },
};

/// Reconstructs a cluster's configuration and hosts from its registration at the CA.
fn from_registration(
    context: &Arc<Context>,
    consumer: &Consumer,
) -> Option<(Config, Target<Desired>)> {
    let record = serde_json::from_str(&consumer.record).ok()?;
    let mut state = crate::stored::arguments(&record, &Config::block().ty()).ok()?;

    import::reset_ssh_settings(&mut state);
    let mut state = Config::of(&state);
    state.common.id = consumer.id.as_str().into();
    let target = Target::read::<EtcdCluster>(context, &state).ok()?;
    Some((state, target))
}

/// Whether a cluster's creation is unfinished and never reached quorum, so that it does not need
/// the CA.
pub(crate) async fn is_abandoned(context: &Arc<Context>, consumer: &Consumer) -> bool {
    let Some((state, target)) = from_registration(context, consumer) else {
        return false;
    };
    let left = observe_if_abandoned(&target.hosts, &target.desired, &state).await;
    left.is_some()
}

/// Whether a cluster's creation has finished on none of its hosts. The register has no SSH
/// settings, so if those are needed, the hosts that it shares with its CA must show that.
pub(crate) async fn is_being_created(ca: &Hosts, consumer: &Consumer) -> bool {
    let Some((_, target)) = from_registration(ca.context(), consumer) else {
        return false;
    };
    let (mut facts, failures) = observe_cluster_records(&target.hosts, &target.desired).await;
    let is_unreachable = failures.iter().any(HostError::is_unreachable);
    facts.retain(|key, _| failures.iter().all(|error| error.key() != Some(key)));
    if facts.is_empty() {
        (facts, _) = observe_cluster_records(ca, &target.desired).await;
        facts.retain(|_, fact| {
            fact.known().is_some_and(|host| host.owner.is_some() || host.journal.is_some())
        });
    }
    !is_unreachable && !facts.is_empty() && is_in_progress(&facts, &consumer.id)
}

async fn observe_cluster_records(hosts: &Hosts, desired: &Desired) -> (Facts, Vec<HostError>) {
    observe_records(hosts, &names::owner(&desired.name), PROBE_TIMEOUT).await
}

/// Returns two lists of the hosts of a registered cluster. The first has the hosts that still have
/// the cluster, or that answer but cannot be inspected. The second has the unreachable hosts. The
/// hosts of `successor` and of its state are left to the checks that have their SSH settings.
pub(super) async fn probe_hosts(
    context: &Arc<Context>,
    consumer: &Consumer,
    successor: &Desired,
) -> (Vec<String>, Vec<String>) {
    let mut survivors = Vec::new();
    let mut unreachable = Vec::new();
    let Some((state, _)) = from_registration(context, consumer) else {
        return (survivors, unreachable);
    };
    let lost = successor.change.predecessor.iter().flat_map(|lost| &lost.hosts);
    let known: Vec<&String> = successor.nodes.values().map(|node| &node.host).chain(lost).collect();
    let mut nodes = state.common.nodes.entries;
    nodes.retain(|_, node| !known.contains(&&node.host));
    let Ok(hosts) = Hosts::new(context, &nodes) else { return (survivors, unreachable) };
    let (facts, failures) = observe_cluster_records(&hosts, successor).await;
    let refuses =
        |key| failures.iter().any(|error| error.key() == Some(key) && !error.is_unreachable());
    for (key, fact) in &facts {
        let group = match fact.known() {
            Some(host) if host.owner.as_ref().is_none_or(|owner| owner.id != consumer.id) => {
                continue;
            }
            None if !refuses(key) => &mut unreachable,
            _ => &mut survivors,
        };
        group.push(nodes[key.as_str()].host.clone());
    }
    (survivors, unreachable)
}

/// Whether a cluster has moved to another CA without deregistering from this one.
pub(crate) async fn has_left(context: &Arc<Context>, consumer: &Consumer) -> bool {
    let Some((state, target)) = from_registration(context, consumer) else {
        return false;
    };
    let limit = state.common.timeouts.limit(Operation::Read);
    let (facts, _) = observe::all(&target.hosts, &target.desired, limit).await;
    etcd_cluster::phases::has_left(&ClusterState::new(&target.desired, &Observed::of(facts)))
}

/// Removes an unfinished cluster that never reached quorum from its hosts. Returns `None` if
/// another state may own it, an apply is in progress, or a host is unreachable.
pub(crate) async fn remove_unfinished(
    context: &Arc<Context>,
    ca: &Hosts,
    consumer: &Consumer,
) -> Option<Diagnostics> {
    let (mut state, target) = from_registration(context, consumer)?;
    // Members that are down may have had quorum without recording it, so their data is only ever
    // moved aside.
    state.common.delete_data = false.into();
    let Target { hosts, desired, .. } = &target;
    let observed = observe_if_abandoned(hosts, desired, &state).await?;
    let owner = names::owner(&desired.name);
    let (locked, _) = session::lock_reached(hosts, &owner, &observed.hosts).await.ok()?;
    // An apply that held the lock may have completed the cluster meanwhile.
    if observe_if_abandoned(hosts, desired, &state).await.is_none() {
        locked.release().await;
        return None;
    }

    let mut diagnostics = deletion::remove(hosts, &state.common, desired, "").await;
    locked.release().await;
    if !diagnostics.has_errors() {
        diagnostics.extend(certify::forget(ca, desired).await);
        diagnostics.warning(
            Path::NONE,
            format!("Cluster {} was also removed", desired.name),
            "Its creation had failed after the CA issued its certificates, so it was not recorded \
             in any state.",
        );
    }
    Some(diagnostics)
}

/// The observed state of a cluster, if all hosts responded and its creation is unfinished and never
/// reached quorum.
async fn observe_if_abandoned(
    hosts: &Hosts,
    desired: &Desired,
    state: &Config,
) -> Option<Observed> {
    let limit = state.common.timeouts.limit(Operation::Read);
    let (facts, _) = observe::all(hosts, desired, limit).await;
    let observed = Observed::of(facts);
    etcd_cluster::apply::is_abandoned(desired, &observed).then_some(observed)
}
