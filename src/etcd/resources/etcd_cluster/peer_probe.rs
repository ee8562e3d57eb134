//! Tests from every host whether it could reach the members at their new addresses, before any of
//! them moves.

use std::{net::SocketAddr, time::Duration};

use futures::future::join_all;
use host::proto::ObserveRequest;
use planner::{
    etcd_cluster::{
        Desired,
        state::{former_peer_ports, peer_ports},
    },
    name::NodeKey,
    observation::facts::{Dial, Fact},
};
use tokio::time::timeout;

use crate::remote::{
    facts::{
        Facts, {self},
    },
    hosts::Hosts,
};

const TIMEOUT: Duration = Duration::from_secs(20);
/// A listener closes by itself after this time, in case the provider is killed.
const LISTEN_MS: u32 = 45_000;

/// Adds the results to the hosts that were observed.
pub(super) async fn add(hosts: &Hosts, desired: &Desired, facts: &mut Facts) {
    let mut moving: Vec<&NodeKey> = desired.change.former_places.keys().collect();
    moving.retain(|key| facts.get(*key).and_then(Fact::known).is_some());
    if moving.is_empty() {
        return;
    }
    listen(hosts, desired, &moving, LISTEN_MS).await;
    let probes = facts.iter_mut().map(|(key, fact)| async move {
        let Fact::Known(host) = fact else { return };
        let dials = [former_peer_ports(desired), peer_ports(desired, key)].concat();
        let request = ObserveRequest { dials: dials.clone(), ..ObserveRequest::default() };
        let response = timeout(TIMEOUT, hosts.observe(key, request)).await;
        let response = response.ok().and_then(Result::ok).unwrap_or_default();
        let failed = |port| (port, Dial::Unreachable("the probe could not be made".to_owned()));
        *host.dials.to_mut() =
            dials.into_iter().map(failed).chain(facts::dials(&response)).collect();
    });
    join_all(probes).await;
    listen(hosts, desired, &moving, 0).await;
}

async fn listen(hosts: &Hosts, desired: &Desired, keys: &[&NodeKey], listen_ms: u32) {
    let calls = keys.iter().map(|key| {
        let listen_on =
            SocketAddr::from((desired.nodes[*key].address, desired.peer_port)).to_string();
        timeout(
            TIMEOUT,
            hosts
                .observe(key, ObserveRequest { listen_on, listen_ms, ..ObserveRequest::default() }),
        )
    });
    join_all(calls).await;
}
