//! DNS records, links between hosts, and zones.

use std::collections::{BTreeMap, BTreeSet};

use formats::{endpoint::Endpoint, name::NodeKey};
use host::proto::{Links, ObserveRequest, ObserveResponse, ResolvedName};

use super::{names, world::World};

#[derive(Clone, Debug, Default)]
pub(crate) struct Topology {
    /// The address of each name that does not contain its own.
    pub(crate) records: BTreeMap<String, String>,
    /// Pairs of hosts between which all packets are dropped.
    pub(crate) broken_links: BTreeSet<[NodeKey; 2]>,
    pub(crate) zones: BTreeMap<NodeKey, String>,
}

impl World {
    /// Replaces the DNS name in a URL or an endpoint with its address.
    pub(crate) fn resolve(&self, text: &str) -> String {
        let records = self.topology.records.iter();
        records.fold(names::resolve(text), |text, (name, address)| text.replace(name, address))
    }

    pub(crate) fn is_linked(&self, one: &NodeKey, other: &NodeKey) -> bool {
        !self
            .topology
            .broken_links
            .iter()
            .any(|pair| one != other && pair.contains(one) && pair.contains(other))
    }

    /// Those of `keys` that the leader reaches, or else the member that reaches the most.
    pub(crate) fn around_leader(&self, keys: Vec<NodeKey>) -> Vec<NodeKey> {
        if self.topology.broken_links.is_empty() {
            return keys;
        }
        let reached = |hub: &NodeKey| -> Vec<NodeKey> {
            keys.iter().filter(|key| self.is_linked(hub, key)).cloned().collect()
        };
        let keeps_leading = |key: &&NodeKey| {
            let id = self.process(key).map(|process| process.member_id);
            id == self.leader && 2 * reached(key).len() > self.voters()
        };
        let hub = keys
            .iter()
            .find(keeps_leading)
            .or_else(|| keys.iter().max_by_key(|key| reached(key).len()));
        hub.map(reached).unwrap_or_default()
    }

    /// The running members with which that of `key` is connected.
    pub(crate) fn links(&self, key: &NodeKey) -> Links {
        let peers = self.hosts.keys().filter(|other| *other != key && self.is_linked(key, other));
        Links {
            active_peers: peers.filter_map(|other| Some(self.process(other)?.member_id)).collect(),
        }
    }

    pub(crate) fn lose_zone(&mut self, zone: &str) {
        for (key, _) in self.topology.zones.clone().iter().filter(|(_, own)| *own == zone) {
            self.power_off(key);
        }
    }

    /// Adds where the requested names lead.
    pub(crate) fn look_up_names(
        &self,
        from: &NodeKey,
        request: &ObserveRequest,
        response: &mut ObserveResponse,
    ) {
        let look_up = |name: &String| ResolvedName {
            name: name.clone(),
            addresses: vec![self.resolve(name)],
        };
        response.resolved = request.names.iter().map(look_up).collect();
        for probe in &request.name_probes {
            let query = probe.member.as_ref().expect("a query");
            if self.resolve(Endpoint::split(&query.endpoint).expect("a URL").host) != probe.address
            {
                response
                    .name_answers
                    .insert(query.endpoint.clone(), self.query_etcd(from, query).member_id);
            }
        }
    }
}
