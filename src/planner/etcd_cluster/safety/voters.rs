//! The voting members and their health, as observed and as the steps of a plan leave them.

use std::collections::BTreeMap;

use crate::etcd_cluster::{
    desired::Desired,
    membership::{Standing, listed_former, standing, unknown_members},
    observed::Observed,
    safety::{healthy_ids, quorum, tolerance},
    step::Step,
};
use crate::{facts::Fact, name::NodeKey};

/// The voters at one point of a plan, each with whether it is known to be healthy.
#[derive(Clone, Debug)]
pub(in crate::etcd_cluster) struct Voters {
    nodes: BTreeMap<NodeKey, bool>,
    /// Former and unmanaged members, by ID.
    others: BTreeMap<u64, bool>,
}

impl Voters {
    /// The voters before the first step. Without a member list, every node counts as one.
    pub(in crate::etcd_cluster) fn observed(desired: &Desired, observed: &Observed) -> Self {
        let nodes = desired.nodes.keys().filter_map(|key| {
            let is_own = match standing(desired, observed, key) {
                Standing::Absent | Standing::Learner(_) => return None,
                Standing::Unknown => true,
                Standing::Voter(member) => observed
                    .member(key)
                    .is_some_and(|etcd| etcd.member_id == member.id),
            };
            let is_healthy = is_own && observed.is_healthy(key) && !is_left_out(desired, key);
            Some((key.clone(), is_healthy))
        });
        let healthy = healthy_ids(desired, observed);
        let former = listed_former(desired, observed).into_iter();
        let former = former.map(|(former, member)| {
            // A plan observes only the new host of a node that moves, so the refresh speaks for the old one.
            let was_live = former.is_live && desired.nodes.contains_key(&former.key);
            (member, was_live)
        });
        let unmanaged = unknown_members(desired, observed).into_iter();
        let others = former
            .chain(unmanaged.map(|member| (member, false)))
            .filter(|(member, _)| !member.is_learner)
            .map(|(member, was_live)| (member.id, was_live || healthy.contains(&member.id)));
        Self {
            nodes: nodes.collect(),
            others: others.collect(),
        }
    }

    /// The voters in a later stage of a change: earlier stages have repaired every member whose host is reachable.
    fn repaired(desired: &Desired, observed: &Observed) -> Self {
        let nodes = desired.nodes.keys().map(|key| {
            let is_down = is_unreachable(observed, key) || is_left_out(desired, key);
            (key.clone(), !is_down)
        });
        let unmanaged = unknown_members(desired, observed).into_iter();
        let unmanaged = unmanaged.filter(|member| !member.is_learner);
        Self {
            nodes: nodes.collect(),
            others: unmanaged.map(|member| (member.id, false)).collect(),
        }
    }

    /// Assumes that `step` has succeeded.
    pub(in crate::etcd_cluster) fn apply(&mut self, step: &Step) {
        match step {
            Step::AwaitHealthy { nodes } => {
                for (key, is_healthy) in &mut self.nodes {
                    *is_healthy |= nodes.contains(key);
                }
            }
            Step::PromoteLearner { node, .. } => {
                self.nodes.insert(node.clone(), true);
            }
            Step::RemoveMember { node, .. } => {
                self.nodes.remove(node);
            }
            Step::RetireMember { member_id, .. } => {
                self.others.remove(member_id);
            }
            _ => {}
        }
    }

    pub(in crate::etcd_cluster) fn total(&self) -> usize {
        self.nodes.len() + self.others.len()
    }

    pub(in crate::etcd_cluster) fn healthy(&self) -> usize {
        let all = self.nodes.values().chain(self.others.values());
        all.filter(|is_healthy| **is_healthy).count()
    }

    /// Nodes whose members vote and are not known to be healthy.
    pub(in crate::etcd_cluster) fn unhealthy(&self) -> impl Iterator<Item = &NodeKey> {
        let nodes = self.nodes.iter();
        nodes.filter_map(|(key, is_healthy)| (!is_healthy).then_some(key))
    }

    /// Further failures that the cluster tolerates while `node` is down; `None` if it has no quorum then.
    fn tolerance_without(&self, node: &NodeKey) -> Option<usize> {
        let own = usize::from(self.nodes.get(node) == Some(&true));
        (self.healthy() - own).checked_sub(quorum(self.total()))
    }
}

/// Whether the host of a node did not answer.
pub(in crate::etcd_cluster) fn is_unreachable(observed: &Observed, key: &NodeKey) -> bool {
    matches!(observed.hosts.get(key), Some(Fact::Unknown(_)))
}

/// Whether a CA rotation proceeds without the member of a node.
fn is_left_out(desired: &Desired, key: &NodeKey) -> bool {
    let passage = desired.passage.as_ref();
    passage.is_some_and(|passage| passage.without.contains(key))
}

/// Lowers the fault tolerance of each step from that of a healthy cluster to what is left when the step runs.
pub(in crate::etcd_cluster) fn count_observed_health(
    desired: &Desired,
    observed: &Observed,
    steps: &mut [Step],
) {
    let mut voters = Voters::observed(desired, observed);
    for step in steps {
        if let Some((node, nominal)) = step.outage() {
            *step = step.with_tolerance(nominal.min(voters.tolerance_without(node)));
        }
        voters.apply(step);
        if let Step::RetireMember { tolerance, .. } = step {
            let left = voters.healthy().saturating_sub(quorum(voters.total()));
            *tolerance = left.min(*tolerance);
        }
    }
}

/// A restart in a later stage of a change, which is announced before that stage can be planned.
pub(in crate::etcd_cluster) fn later_restart(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    version: Option<String>,
) -> Step {
    let left = Voters::repaired(desired, observed).tolerance_without(key);
    Step::RestartMember {
        node: key.clone(),
        tolerance: tolerance(desired).min(left),
        user: None,
        version,
    }
}
