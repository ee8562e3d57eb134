//! Which members vote, reach each other and serve.

use formats::name::NodeKey;

use crate::model::{
    names,
    world::{Host, Process, World, quorum},
};

impl World {
    pub(crate) fn voters(&self) -> usize {
        self.member_list.iter().filter(|member| !member.is_learner).count()
    }

    pub(crate) fn votes(&self, id: u64) -> bool {
        self.member_list.iter().any(|member| member.id == id && !member.is_learner)
    }

    /// Whether the member's data belongs to the current cluster, not to a replaced one.
    pub(super) fn is_in_current_cluster(&self, key: &NodeKey) -> bool {
        let data = self.hosts[key].data;
        data.is_some_and(|data| data.cluster_id == self.cluster_id)
    }

    pub(super) fn is_listed(&self, id: u64) -> bool {
        self.member_list.iter().any(|member| member.id == id)
    }

    /// The nodes whose members run and can reach their peers.
    pub(super) fn connected(&self) -> Vec<NodeKey> {
        let is_connected = |key: &&NodeKey| {
            self.process(key).is_some_and(|process| {
                let mut members = self.member_list.iter();
                let member = members.find(|member| member.id == process.member_id);
                let is_found = member.is_some_and(|member| {
                    (process.keeps_connections
                        || self.is_routed(key, process, &member.peer_url)
                        || self.is_misdirected(process)
                        || self.resolve(&member.peer_url) == process.peer_url())
                        && !self.hosts[*key].has_lost_address(process.peer_url())
                });
                // A single member needs no peer connection.
                let is_alone = member.is_some() && self.member_list.len() == 1;
                process.delay == 0
                    && (is_alone || is_found && self.has_matching_peer_certificate(key, process))
            })
        };
        let mut keys: Vec<NodeKey> = self.hosts.keys().filter(is_connected).cloned().collect();
        // A member behind a blocked peer port or a wrong record still dials its peers, but two such
        // members cannot talk to each other.
        let mut has_blocked = false;
        keys.retain(|key| {
            let is_blocked = self.process(key).is_some_and(|process| {
                self.is_blocked(key, process.peer_url()) || self.is_misdirected(process)
            });
            !is_blocked || !std::mem::replace(&mut has_blocked, true)
        });
        self.around_leader(self.largest_trusting_group(keys))
    }

    /// Whether the name that a member advertises has a record for another address.
    fn is_misdirected(&self, process: &Process) -> bool {
        let url = &process.options["initial-advertise-peer-urls"];
        self.topology.records.keys().any(|name| url.contains(name))
            && self.resolve(url.trim_matches('"')) != process.peer_url()
    }

    /// Whether the proxies lead from the URL in the member list to a member, and its certificate is
    /// valid for that URL.
    fn is_routed(&self, key: &NodeKey, process: &Process, url: &str) -> bool {
        if !process.uses_proxy {
            return false;
        }
        let host = &self.hosts[key];
        let [from, to] = [url, process.options["initial-advertise-peer-urls"].trim_matches('"')]
            .map(|url| url.trim_prefix("https://"));
        let certificate = host.certificates.get(&process.peer_tls.certificate_path);
        let mut valid_for = certificate
            .iter()
            .flat_map(|found| found.fact.ip_addresses.iter().chain(&found.fact.dns_names));
        host.files
            .get(&names::proxy_unit_file(key))
            .is_some_and(|unit| unit.content.contains(&format!(" {from}={to}")))
            && valid_for.any(|name| from.starts_with(&format!("{name}:")))
    }

    /// Whether the member's peer certificate is valid for the address on which it listens.
    fn has_matching_peer_certificate(&self, key: &NodeKey, process: &Process) -> bool {
        let authority = process.peer_url().trim_prefix("https://");
        let (host, _) = authority.rsplit_once(':').unwrap_or_default();
        let certificate = self.hosts[key].certificates.get(&process.peer_tls.certificate_path);
        certificate.is_some_and(|certificate| {
            certificate.fact.ip_addresses.iter().any(|address| address == host)
        })
    }

    pub(super) fn member_id(&self, key: &NodeKey) -> u64 {
        self.process(key).map_or(0, |process| process.member_id)
    }

    /// The connected nodes whose members are voters.
    pub(crate) fn voting(&self) -> Vec<NodeKey> {
        let mut keys = self.connected();
        keys.retain(|key| self.votes(self.member_id(key)));
        keys
    }

    pub(crate) fn has_quorum(&self) -> bool {
        !self.member_list.is_empty() && self.voting().len() >= quorum(self.voters())
    }

    /// Whether the other voters have quorum without this node.
    pub(crate) fn has_quorum_without(&self, key: &NodeKey) -> bool {
        let others = self.voting().iter().filter(|other| *other != key).count();
        others >= quorum(self.voters())
    }

    /// The number of voters that have their data, running or not.
    pub(crate) fn voters_with_data(&self) -> usize {
        let has_data = |host: &Host| host.data.is_some_and(|data| self.votes(data.member_id));
        self.hosts.values().filter(|host| has_data(host)).count()
    }

    pub(crate) fn has_quorum_of_data(&self) -> bool {
        self.member_list.is_empty() || self.voters_with_data() >= quorum(self.voters())
    }

    /// Whether the member is connected to a quorum.
    pub(crate) fn serves(&self, key: &NodeKey) -> bool {
        self.serving().contains(key)
    }

    pub(super) fn serving(&self) -> Vec<NodeKey> {
        let connected = self.connected();
        let voters = connected.iter().filter(|key| self.votes(self.member_id(key)));
        if voters.count() >= quorum(self.voters()) { connected } else { Vec::new() }
    }
}
