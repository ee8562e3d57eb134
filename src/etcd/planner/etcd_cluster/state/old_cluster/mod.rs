//! The members of the cluster that a migration joins, as their client API shows them. Nothing else
//! is known about them.

mod admission;

pub(crate) use admission::join_obstacle;
use formats::etcd::{etcd_request::Minor, quorum::Quorum};

use crate::{
    etcd_cluster::state::{
        cluster::ClusterState,
        inputs::membership::{Standing, label},
    },
    name::NodeKey,
    observation::observed::Observed,
};

/// Whether the old members must be queried: a migration is in progress, and they are not known to
/// have left.
pub fn may_have_old_members(state: &ClusterState<'_>) -> bool {
    let is_unknown = state.members().is_none();
    state.desired.is_migrating() && (is_unknown || !state.old_members().is_empty())
}

/// Whether any old member has left the member list, which ends the chance of a rollback.
pub(crate) fn is_removal_started(state: &ClusterState<'_>) -> bool {
    state.old_members().len() < state.desired.migration.endpoints.len()
}

/// Whether clients can have moved: all nodes are voters, or a quorum of them is and old members are
/// being removed.
pub(crate) fn has_joined(state: &ClusterState<'_>) -> bool {
    let is_voter = |key: &&NodeKey| matches!(state.standing(key), Standing::Voter(_));
    let nodes = state.desired.nodes.len();
    let voters = state.nodes().filter(is_voter).count();
    voters == nodes || (is_removal_started(state) && Quorum::of(nodes).is_met_by(voters))
}

/// A healthy old member that can receive membership requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OldPeer {
    /// The node whose host reached it.
    pub via: NodeKey,
    /// Its client URL.
    pub endpoint: String,
    /// Its ID in the member list.
    pub member_id: u64,
    /// Whether it is the leader.
    pub leads: bool,
}

/// A healthy old member, preferably the leader.
pub fn old_peer(observed: &Observed) -> Option<OldPeer> {
    let responses = observed.old_responses();
    let peers = responses.filter(|(_, _, etcd)| observed.is_serving_voter(etcd)).map(
        |(via, endpoint, etcd)| OldPeer {
            via: via.clone(),
            endpoint: endpoint.to_owned(),
            member_id: etcd.member_id,
            leads: etcd.leader_id == etcd.member_id,
        },
    );
    peers.min_by_key(|peer| !peer.leads)
}

/// One sentence for each old member that is not known to be healthy.
pub(crate) fn unhealthy(state: &ClusterState<'_>) -> Vec<String> {
    // Without quorum there is no member list, and only the endpoints name them.
    if state.members().is_none() {
        let is_down = |endpoint: &&String| {
            let own = state.old_responses().filter(|(_, url, _)| url == endpoint);
            own.map(|(_, _, etcd)| etcd.reachable).max() == Some(false)
        };
        let down = state.desired.migration.endpoints.iter().filter(is_down);
        return down
            .map(|url| format!("the old member at {url}, which no apply starts, is not responding"))
            .collect();
    }
    let old = state.old_members().into_iter();
    old.filter(|member| state.serving_old_member(member.id).is_none())
        .map(|member| format!("old {} is not known to be healthy", label(member)))
        .collect()
}

/// Whether an old member runs etcd 3.4 beside the new ones, or is not known to run a later version.
pub(crate) fn may_mix_versions(state: &ClusterState<'_>) -> bool {
    let is_later = |endpoint: &String| {
        state.old_responses().any(|(_, url, etcd)| {
            url == endpoint && Minor::parse(&etcd.version) > Some(Minor::OLDEST_JOINED)
        })
    };
    state.desired.version.minor == Minor::OLDEST_JOINED.0 + 1
        && may_have_old_members(state)
        && !state.desired.migration.endpoints.iter().all(is_later)
}
