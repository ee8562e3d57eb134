//! Where the advertised names of members lead.
//!
//! Established connections outlive a wrong record, so the cluster looks healthy until a member
//! reconnects. For example, node 3 moves to 10.0.1.14, and `etcd-3.example` still resolves to
//! 10.0.1.13. An address of a former host or of another node is always wrong. Any other may be NAT,
//! and is right if the member answers there.

use std::{collections::BTreeMap, net::IpAddr};

use model::Diagnostic;

use super::reachability::Port;
use crate::{
    config::node::NODES,
    etcd_cluster::{change::Desired, state::cluster::ClusterState},
    name::NodeKey,
    observation::facts::HostFacts,
    problem::{Problem, ProblemKind},
};

const ADD_HINT: &str = "add the name to DNS, or to /etc/hosts on those hosts";
const CHANGE_HINT: &str = "change that record in DNS or /etc/hosts, and let cached answers expire";

impl Desired {
    /// The names of the other members, which the host of a node must resolve.
    pub fn advertised_names(&self, key: &NodeKey) -> Vec<String> {
        let others = self.nodes.iter().filter(|(other, _)| *other != key);
        let names = others.flat_map(|(_, node)| node.advertised());
        names.filter(|name| name.parse::<IpAddr>().is_err()).map(str::to_owned).collect()
    }
}

/// Where a name leads instead of to its member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Target<'a> {
    Unresolved,
    FormerHost(IpAddr, &'a NodeKey),
    OtherNode(IpAddr, &'a NodeKey),
    /// The member is healthy, and does not answer there.
    Unanswered(IpAddr),
}

/// A name that does not lead to its member.
#[derive(Debug)]
pub(crate) struct WrongName<'a> {
    pub(crate) node: &'a NodeKey,
    /// `Peer` if clients use the same name.
    pub(crate) port: Port,
    target: Target<'a>,
    /// The nodes on whose hosts that was observed.
    seen_by: Vec<&'a NodeKey>,
}

impl WrongName<'_> {
    pub(crate) fn leads_to_former_host(&self) -> bool {
        matches!(self.target, Target::FormerHost(..))
    }

    /// Whether members could not connect. A probe that was not answered proves too little to block
    /// a repair.
    fn separates_peers(&self) -> bool {
        self.port == Port::Peer && !matches!(self.target, Target::Unanswered(_))
    }

    pub(crate) fn describe(&self, desired: &Desired) -> String {
        let (key, node) = (self.node, &desired.nodes[self.node]);
        let (name, right) = (self.port.name(node), self.port.address(node));
        let hosts: Vec<&str> = self.seen_by.iter().map(|key| &*desired.nodes[*key].host).collect();
        let hosts = hosts.join(", ");
        let (address, what) = match self.target {
            Target::Unresolved => {
                let label = desired.label(key);
                return format!(
                    "{name}, the advertised name of {label}, does not resolve on {hosts}"
                );
            }
            Target::FormerHost(address, of) => (address, format!("the former host of node {of}")),
            Target::OtherNode(address, of) => (address, format!("the host of node {of}")),
            Target::Unanswered(address) => (address, "where its member does not answer".to_owned()),
        };
        format!("{name} resolves to {address} ({what}) on {hosts}, but node {key} is at {right}")
    }
}

/// All wrong names. Those of unreachable hosts are skipped, because they may have been deleted with
/// the host.
pub(crate) fn wrong<'a>(state: &ClusterState<'a>) -> Vec<WrongName<'a>> {
    let mut found = Vec::new();
    for key in state.nodes().filter(|key| state.host(key).is_some()) {
        let has_client_name = state.desired.nodes[key].client_advertise.is_some();
        for port in
            [Some(Port::Peer), has_client_name.then_some(Port::Client)].into_iter().flatten()
        {
            let mut targets: BTreeMap<Target<'a>, Vec<&NodeKey>> = BTreeMap::new();
            for other in state.nodes().filter(|other| *other != key) {
                if let Some(target) =
                    state.host(other).and_then(|host| target(state, key, port, host))
                {
                    targets.entry(target).or_default().push(other);
                }
            }
            let targets = targets.into_iter();
            found.extend(targets.map(|(target, seen_by)| WrongName {
                node: key,
                port,
                target,
                seen_by,
            }));
        }
    }
    found
}

/// Where a name of the node `key` leads on `host`; `None` unless that is known to be wrong.
fn target<'a>(
    state: &ClusterState<'a>,
    key: &NodeKey,
    port: Port,
    host: &HostFacts,
) -> Option<Target<'a>> {
    let desired = state.desired;
    let node = &desired.nodes[key];
    let name = port.name(node);
    if host.unresolved.iter().any(|unresolved| unresolved == name) {
        return Some(Target::Unresolved);
    }
    let addresses = host.resolved.get(name)?;
    for address in addresses.difference(&node.addresses()) {
        let mut nodes = desired.nodes.iter();
        if let Some((other, _)) = nodes.find(|(_, other)| other.addresses().contains(address)) {
            return Some(Target::OtherNode(*address, other));
        }
        let mut former = desired.change.former.iter();
        if let Some(former) = former.find(|former| former.addresses.contains(address)) {
            return Some(Target::FormerHost(*address, &former.key));
        }
    }
    let url = match port {
        Port::Client => desired.client_url(node),
        Port::Peer => desired.peer_url(node),
    };
    let is_unanswered =
        !addresses.contains(&port.address(node)) && state.is_healthy(key) && host.misses(&url);
    is_unanswered.then_some(Target::Unanswered(*addresses.first()?))
}

/// The names in one sentence, with what to do.
fn explain(state: &ClusterState<'_>, names: &[WrongName<'_>]) -> Option<(String, String)> {
    let sentences: Vec<String> = names.iter().map(|name| name.describe(state.desired)).collect();
    let hint = |name: &WrongName<'_>| match name.target {
        Target::Unresolved => ADD_HINT.to_owned(),
        Target::FormerHost(..) | Target::OtherNode(..) => CHANGE_HINT.to_owned(),
        Target::Unanswered(_) => format!("{CHANGE_HINT}; behind NAT, check the forwarded port"),
    };
    Some((sentences.join("; "), hint(names.first()?)))
}

fn obstacle_among(
    state: &ClusterState<'_>,
    counts: impl Fn(&WrongName<'_>) -> bool,
) -> Option<String> {
    let mut names = wrong(state);
    names.retain(|name| name.separates_peers() && counts(name));
    explain(state, &names).map(|(cause, hint)| format!("{cause}; {hint}"))
}

/// Why no member can join, in one sentence with the hint.
pub(crate) fn obstacle(state: &ClusterState<'_>) -> Option<String> {
    obstacle_among(state, |_| true)
}

/// Like [`obstacle`], without stale records, which never delay the removal of a dead member.
pub(crate) fn missing_records(state: &ClusterState<'_>) -> Option<String> {
    obstacle_among(state, |name| name.target == Target::Unresolved)
}

impl ClusterState<'_> {
    /// Why the member of a node could not join or catch up: its own name, or one on its host.
    pub fn name_refusal(&self, key: &NodeKey) -> Option<Diagnostic> {
        let mut names = wrong(self);
        names.retain(|name| {
            name.separates_peers() && (name.node == key || name.seen_by.contains(&key))
        });
        explain(self, &names).map(|(cause, hint)| Diagnostic::refusal(cause, format!("{hint}.")))
    }
}

/// The problem of wrong names. It is not drift, because no apply can repair it.
pub(crate) fn problem(state: &ClusterState<'_>) -> Option<Problem> {
    let names = wrong(state);
    let (cause, hint) = explain(state, &names)?;
    let joins =
        if names.iter().any(WrongName::separates_peers) { ", and no member can join" } else { "" };
    let problem = Problem::new(ProblemKind::NameResolution, format!("{cause}; {hint}"))
        .summary(format!("Cluster {}: a name does not lead to its member", state.desired.name))
        .detail(format!("{cause}; {hint}. Until then, new connections to that name fail{joins}."));
    Some(problem.at(NODES).without_remedy())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::fixture::{
            config, host_mut, key, lose, lose_data, observed, planned, read, warned,
        },
        etcd_status::{Cluster, Health},
    };

    #[test]
    fn an_unresolved_name_is_reported_and_blocks_the_removal_of_a_member() {
        let mut config = config(3);
        config.common.nodes.get_mut("3").expect("a node").advertise =
            Some("db3.example".to_owned());
        let desired = read(&config);
        assert_eq!(desired.advertised_names(&key("1")), ["db3.example"]);
        let mut facts = observed(&desired);
        host_mut(&mut facts, "1").unresolved = vec!["db3.example".to_owned()];
        let cause =
            "db3.example, the advertised name of node 3 (10.0.1.13), does not resolve on 10.0.1.11";
        assert!(warned(&desired, &facts).contains(cause));
        assert_eq!(Cluster::new(&desired, &facts, &[]).health, Health::Warning);
        assert_eq!(planned(&desired, &facts), "");
        assert!(ClusterState::new(&desired, &facts).name_refusal(&key("2")).is_none());
        lose_data(&desired, &mut facts, "3");
        assert_eq!(
            planned(&desired, &facts),
            format!("blocked: node 3 (10.0.1.13) cannot join: {cause}; {ADD_HINT}\n")
        );
        lose(&mut facts, "3");
        assert_eq!(obstacle(&ClusterState::new(&desired, &facts)), None);
    }

    #[test]
    fn another_address_is_right_only_if_the_member_answers_there() {
        let mut config = config(3);
        config.common.nodes.get_mut("3").expect("a node").advertise =
            Some("db3.example".to_owned());
        let desired = read(&config);
        let problem = |address: &str, answer: bool| {
            let mut facts = observed(&desired);
            let host = host_mut(&mut facts, "1");
            host.resolved
                .insert("db3.example".to_owned(), [address.parse().expect("an address")].into());
            host.handshakes.to_mut().insert("https://db3.example:2380".to_owned(), answer);
            assert_eq!(planned(&desired, &facts), "");
            problem(&ClusterState::new(&desired, &facts)).map(|problem| problem.sentence)
        };
        assert_eq!(problem("203.0.113.3", true), None);
        for (address, answer, what) in [
            ("203.0.113.3", false, "where its member does not answer"),
            ("10.0.1.12", true, "the host of node 2"),
        ] {
            let found = problem(address, answer).expect("a problem");
            let cause =
                format!("resolves to {address} ({what}) on 10.0.1.11, but node 3 is at 10.0.1.13");
            assert!(found.contains(&cause), "{found}");
        }
    }
}
