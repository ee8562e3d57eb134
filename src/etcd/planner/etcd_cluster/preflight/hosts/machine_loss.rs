//! Runs that may destroy more machines than the cluster can lose.

use formats::etcd::quorum::Quorum;
use model::Diagnostics;

use crate::{
    config::node::NODES,
    etcd_cluster::state::{
        cluster::ClusterState, inputs::membership::Standing, status::why_not_healthy,
    },
    name::NodeKey,
};

impl ClusterState<'_> {
    /// The cluster's fault tolerance, if it would not survive the additional loss of `lost_nodes`.
    pub(crate) fn tolerance_exceeded_by(&self, lost_nodes: &[String]) -> Option<usize> {
        let quorum = Quorum::of(self.desired.nodes.len());
        let (lost, left): (Vec<&NodeKey>, Vec<&NodeKey>) =
            self.nodes().partition(|key| lost_nodes.iter().any(|lost| lost == key.as_str()));
        // Without quorum no member is healthy, and any copy of the data may be the last one.
        // The data of a member that has been removed, as by an interrupted scale-down, is of no
        // use.
        let matters = |key: &&NodeKey| {
            self.is_healthy(key) || (self.has_data(key) && self.standing(key) != Standing::Absent)
        };
        let left = left.iter().filter(|key| self.is_healthy(key)).count();
        (lost.iter().any(matters) && !quorum.is_met_by(left)).then_some(quorum.fault_tolerance())
    }
}

pub(crate) fn check(state: &ClusterState<'_>, nodes: &[String]) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    let Some(spare) = state.tolerance_exceeded_by(nodes) else {
        return diagnostics;
    };
    let count = state.desired.nodes.len();
    let is_down = |key: &&NodeKey| !state.is_healthy(key) && !nodes.contains(&key.to_string());
    let down: Vec<_> =
        state.nodes().filter(is_down).map(|key| why_not_healthy(state, key)).collect();
    let (losses, repair) = if down.is_empty() {
        (String::new(), "")
    } else {
        let losses = format!(" Unhealthy members count as lost: {}.", down.join("; "));
        (losses, "First apply without this change to repair them, and replace any lost host.\n")
    };
    let detail = format!(
        "This run may replace or destroy the machines of nodes {}. That would happen before the \
         provider can protect the cluster, which has {count} members and can lose {spare}.\
         {losses} Nothing was changed.",
        nodes.join(", ")
    );
    let hint = "Change the image or settings of one machine at a time, and apply without -target, \
                which skips this check. If you are only adding machines, apply with \
                -target=MACHINES first, unless that plan destroys one. If the machines keep their \
                disks, or to shrink or move the cluster, first unset machine on those nodes and \
                apply. Then change the nodes, with the IDs of the new machines, and apply. \
                Destroy the old machines last.";
    diagnostics
        .error(
            NODES,
            format!("Cluster {} could lose its data in this run", state.desired.name),
            detail,
        )
        .hint(format!("{repair}{hint}"));
    diagnostics
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, observed, stop};

    #[test]
    fn names_the_member_that_has_used_up_the_fault_tolerance() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        let refusal = |facts: &_, nodes: &[&str]| {
            let nodes: Vec<_> = nodes.iter().map(ToString::to_string).collect();
            check(&ClusterState::new(&desired, facts), &nodes).0.pop()
        };
        assert_eq!(refusal(&facts, &["3"]), None);
        let healthy = refusal(&facts, &["2", "3"]).expect("a refusal");
        assert!(healthy.cause.ends_with("can lose 1. Nothing was changed."), "{healthy:?}");
        assert!(healthy.hint.starts_with("Change the image"), "{healthy:?}");

        stop(&mut facts, "2");
        let degraded = refusal(&facts, &["3"]).expect("a refusal");
        let losses = "1. Unhealthy members count as lost: node 2 (10.0.1.12) is not responding.";
        assert!(degraded.cause.contains(losses), "{degraded:?}");
        assert!(degraded.hint.starts_with("First apply without"), "{degraded:?}");
    }
}
