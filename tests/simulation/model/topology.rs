//! DNS records, links between hosts, and zones.

use std::collections::{BTreeMap, BTreeSet};

use formats::name::NodeKey;
use host::proto::{ObserveRequest, ObserveResponse, ResolvedName};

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
        hub.map_or_default(reached)
    }

    pub(crate) fn lose_zone(&mut self, zone: &str) {
        for (key, _) in self.topology.zones.clone().iter().filter(|(_, own)| *own == zone) {
            self.power_off(key);
        }
    }

    /// Adds where the requested names and URLs lead.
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
        for query in &request.handshakes {
            let url = self.resolve(&query.endpoint);
            let answers = |key: &NodeKey| {
                let Some(process) = self.process(key) else { return false };
                let has = |options: [&str; 2], url: &str| {
                    options
                        .iter()
                        .filter_map(|name| process.options.get(*name))
                        .any(|urls| urls.contains(url))
                };
                has(["listen-peer-urls", "listen-client-urls"], &url)
                    && has(
                        ["initial-advertise-peer-urls", "advertise-client-urls"],
                        &query.endpoint,
                    )
                    && self.is_linked(from, key)
                    && !self.is_blocked(key, &url)
            };
            response.handshakes.insert(query.endpoint.clone(), self.hosts.keys().any(answers));
        }
    }
}
