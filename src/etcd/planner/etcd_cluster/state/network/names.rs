//! Advertised names that other members cannot resolve.
//!
//! Established connections keep working, so the cluster looks healthy until a member has to be sent
//! a snapshot.

use std::net::IpAddr;

use model::Diagnostic;

use crate::{
    config::node::NODES,
    etcd_cluster::{change::Desired, state::cluster::ClusterState},
    name::NodeKey,
    problem::{Problem, ProblemKind},
};

const HINT: &str = "add the name to DNS, or to /etc/hosts on those hosts";

impl Desired {
    /// The names of the other members, which the host of a node must resolve.
    pub fn peer_names(&self, key: &NodeKey) -> Vec<String> {
        let others = self.nodes.iter().filter(|(other, _)| *other != key);
        let names = others.map(|(_, node)| node.advertise.clone());
        names.filter(|name| name.parse::<IpAddr>().is_err()).collect()
    }
}

impl ClusterState<'_> {
    /// One sentence for each name that does not resolve. With `about`, only that node's name and
    /// the lookups on its host count. Names of unreachable hosts are skipped, because they may have
    /// been deleted with the host.
    pub(crate) fn unresolved_names(&self, about: Option<&NodeKey>) -> Vec<String> {
        let observed_nodes =
            || self.desired.nodes.iter().filter(|(key, _)| self.host(key).is_some());
        let sentences = observed_nodes().filter_map(|(key, node)| {
            let failing = observed_nodes().filter(|(other, _)| {
                *other != key
                    && about.is_none_or(|about| about == key || about == *other)
                    && self
                        .host(other)
                        .is_some_and(|host| host.unresolved.contains(&node.advertise))
            });
            let hosts: Vec<&str> = failing.map(|(_, other)| other.host.as_str()).collect();
            (!hosts.is_empty()).then(|| {
                format!(
                    "{}, the advertised name of {}, does not resolve on {}",
                    node.advertise,
                    self.desired.label(key),
                    hosts.join(", ")
                )
            })
        });
        sentences.collect()
    }

    /// Why the member of a node could not join or catch up.
    pub fn unresolved_refusal(&self, key: &NodeKey) -> Option<Diagnostic> {
        let sentences = self.unresolved_names(Some(key));
        (!sentences.is_empty())
            .then(|| Diagnostic::refusal(sentences.join("; "), format!("{HINT}.")))
    }
}

/// Why no member can join, in one sentence with the hint.
pub(crate) fn obstacle(state: &ClusterState<'_>) -> Option<String> {
    let sentences = state.unresolved_names(None);
    (!sentences.is_empty()).then(|| format!("{}; {HINT}", sentences.join("; ")))
}

/// The problem of unresolved names. It is not drift, because no apply can repair it.
pub(crate) fn problem(state: &ClusterState<'_>) -> Option<Problem> {
    let name = &state.desired.name;
    let obstacle = obstacle(state)?;
    let problem = Problem::new(ProblemKind::NameResolution, &obstacle)
        .summary(format!("Cluster {name}: members cannot resolve each other's names"))
        .detail(format!(
            "{obstacle}. Until then members cannot open new connections to that peer, and no \
             member can join."
        ));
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
        assert_eq!(desired.peer_names(&key("1")), ["db3.example"]);
        let mut facts = observed(&desired);
        host_mut(&mut facts, "1").unresolved = vec!["db3.example".to_owned()];
        let cause =
            "db3.example, the advertised name of node 3 (10.0.1.13), does not resolve on 10.0.1.11";
        assert!(warned(&desired, &facts).contains(cause));
        assert_eq!(Cluster::new(&desired, &facts, &[]).health, Health::Warning);
        assert_eq!(planned(&desired, &facts), "");
        assert!(ClusterState::new(&desired, &facts).unresolved_refusal(&key("2")).is_none());
        lose_data(&desired, &mut facts, "3");
        assert_eq!(
            planned(&desired, &facts),
            format!("blocked: node 3 (10.0.1.13) cannot join: {cause}; {HINT}\n")
        );
        lose(&mut facts, "3");
        assert_eq!(obstacle(&ClusterState::new(&desired, &facts)), None);
    }
}
