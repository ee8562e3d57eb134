//! Which failures a cluster survives, given its links and zones.
//!
//! Raft needs a leader that reaches a quorum. If members 2 and 3 reach only the leader 1, all three
//! are healthy, but neither can replace it: the fault tolerance is 0.

use formats::etcd::quorum::Quorum;
use planning::text;

use crate::{
    etcd_cluster::state::cluster::ClusterState,
    name::NodeKey,
    problem::{Problem, ProblemKind},
    zones::ZoneTolerance,
};

/// The healthy voters, and the links between them.
pub(crate) struct Failures<'a> {
    quorum: Quorum,
    nodes: Vec<&'a NodeKey>,
    /// Healthy voters that belong to no node. Their links and zones are not observed.
    others: usize,
    broken: Vec<[&'a NodeKey; 2]>,
}

impl<'a> Failures<'a> {
    pub(crate) fn of(state: &ClusterState<'a>) -> Self {
        let voters = state.voters();
        let nodes: Vec<&NodeKey> = state.nodes().filter(|key| voters.serves(key)).collect();
        let misses = |from, to: &NodeKey| {
            let url = state.desired.peer_url(&state.desired.nodes[to]);
            state.host(from).is_some_and(|host| host.misses(&url))
        };
        let mut broken = Vec::new();
        for (index, one) in nodes.iter().copied().enumerate() {
            // A connection in either direction carries the messages of both.
            let apart =
                nodes[index + 1..].iter().filter(|other| misses(one, other) && misses(other, one));
            broken.extend(apart.map(|other| [one, *other]));
        }
        Self { quorum: Quorum::of(voters.total()), nodes, others: voters.healthy_others(), broken }
    }

    /// Whether a remaining voter reaches a quorum without these nodes and this many other voters.
    fn survives(&self, lost: &[&NodeKey], lost_others: usize) -> bool {
        let left = || self.nodes.iter().copied().filter(|key| !lost.contains(key));
        let others = self.others - lost_others;
        let reached_by = |leader| {
            left()
                .filter(|key| {
                    !self.broken.contains(&[leader, key]) && !self.broken.contains(&[key, leader])
                })
                .count()
        };
        let most = if others > 0 { Some(left().count()) } else { left().map(reached_by).max() };
        self.quorum.is_met_by(most.unwrap_or(0) + others)
    }

    /// How many voters may fail, whichever they are.
    pub(crate) fn tolerance(&self) -> usize {
        let mut fewest_fatal = usize::MAX;
        // A cluster has at most nine nodes.
        for selection in 0..1_u32 << self.nodes.len() {
            let lost =
                self.nodes.iter().enumerate().filter(|(index, _)| selection >> index & 1 == 1);
            let lost: Vec<&NodeKey> = lost.map(|(_, key)| *key).collect();
            if let Some(others) = (0..=self.others).find(|others| !self.survives(&lost, *others)) {
                fewest_fatal = fewest_fatal.min(lost.len() + others);
            }
        }
        fewest_fatal.saturating_sub(1)
    }
}

/// Which zones may fail now.
pub(crate) fn zone_tolerance(state: &ClusterState<'_>) -> ZoneTolerance {
    let failures = Failures::of(state);
    state.desired.zones.tolerance(|lost| failures.survives(lost, 0))
}

/// The problem of healthy members that cannot reach each other.
pub(crate) fn broken_links(state: &ClusterState<'_>) -> Option<Problem> {
    let (desired, failures) = (state.desired, Failures::of(state));
    let pairs = failures.broken.iter().map(|pair| pair.map(|key| desired.label(key)).join(" and "));
    let pairs: Vec<String> = pairs.collect();
    if pairs.is_empty() {
        return None;
    }
    let sentence = format!(
        "there is no connection between {}, so the fault tolerance is {}",
        pairs.join(", or between "),
        failures.tolerance()
    );
    let command = format!("terraform-provider-etcd doctor {}", desired.name);
    let problem = Problem::new(ProblemKind::NetworkBlocked, &sentence)
        .detail(text::sentence(&sentence))
        .summary(format!("Cluster {}: members cannot reach each other", desired.name))
        .hint(format!(
            "Check port {} between those hosts. `{command}` tests each direction.",
            desired.peer_port
        ));
    Some(problem.without_remedy())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, host_mut, key, observed, stop, warned};

    #[test]
    fn fault_tolerance_counts_the_links() {
        // Each pair is a member, and a peer that its host cannot reach.
        for (members, stopped, missed, tolerance) in [
            (3, None, &[][..], 1),
            (3, None, &[("2", "3")], 1),
            (3, None, &[("2", "3"), ("3", "2")], 0),
            (5, None, &[("2", "3"), ("3", "2")], 2),
            (5, None, &[("2", "3"), ("3", "2"), ("2", "4"), ("4", "2")], 1),
            (5, Some("5"), &[("2", "3"), ("3", "2")], 1),
            (9, None, &[], 4),
        ] {
            let desired = desired(members);
            let mut facts = observed(&desired);
            for (from, to) in missed {
                let url = desired.peer_url(&desired.nodes[&key(to)]);
                host_mut(&mut facts, from).handshakes.to_mut().insert(url, false);
            }
            if let Some(node) = stopped {
                stop(&mut facts, node);
            }
            let failures = Failures::of(&ClusterState::new(&desired, &facts));
            assert_eq!(failures.tolerance(), tolerance, "{members} {missed:?}");
            assert_eq!(failures.broken.contains(&[&key("2"), &key("3")]), missed.len() > 1);
            assert_eq!(
                warned(&desired, &facts).contains("no connection between"),
                missed.len() > 1
            );
        }
    }
}
