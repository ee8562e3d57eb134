//! Why a step cannot run now.

use std::fmt;

use formats::quorum::Quorum;

use crate::{
    etcd_cluster::{
        change::{Desired, former::Former},
        step::Step,
    },
    name::{Name, NodeKey},
};

/// A node with its host, as messages name it: `node 1 (10.0.1.10)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location {
    /// The node key.
    pub key: NodeKey,
    /// The host that the member runs on.
    pub host: String,
}

impl Location {
    pub(crate) fn of(desired: &Desired, key: &NodeKey) -> Self {
        Self {
            key: key.clone(),
            host: desired.nodes[key].host.clone(),
        }
    }

    pub(crate) fn of_former(former: &Former) -> Self {
        Self {
            key: former.key.clone(),
            host: former.host.clone(),
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "node {} ({})", self.key, self.host)
    }
}

/// Why a step cannot run now. Code matches on the variant; the strings in a variant are only for its message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the message describes each variant")]
pub enum Blocker {
    #[error("{node} is unreachable: {why}")]
    Unreachable { node: Location, why: String },
    #[error("{node} was not observed")]
    NotObserved { node: Location },
    #[error("{node} is on the wrong machine: {why}")]
    WrongMachine { node: Location, why: String },
    #[error("{diagnosis}")]
    PortConflict { diagnosis: String },
    #[error("{diagnosis}")]
    SplitBrain { diagnosis: String },
    #[error("{diagnosis}")]
    UnstartedVoter { diagnosis: String },
    #[error("{diagnosis}")]
    PeerPortRejected { diagnosis: String },
    #[error(
        "{node} cannot reach the CA {ca}, so it could not renew its certificates: {why}. Allow it \
         to connect to that port, and apply again{}",
        sentences_after(.firewalls.as_deref())
    )]
    CaUnreachable {
        node: Location,
        ca: Name,
        why: String,
        /// How to open the port in the firewalls of the CA's hosts.
        firewalls: Option<String>,
    },

    #[error("{node} cannot be taken over: {why}")]
    CannotAdopt { node: Location, why: String },
    #[error("{node} cannot be taken over now: {reason}")]
    UnsafeTakeover { node: Location, reason: Unsafe },

    #[error(
        "the restore of {backup} is unfinished, so members may have data from different points in \
         time. Add the `restore` block with trigger = \"{trigger}\" again, or choose a backup and \
         a new trigger, then apply"
    )]
    UnfinishedRestore { backup: String, trigger: String },
    #[error(
        "{removal}. The restore waits for this removal, because that member would keep its old \
         data. Revert the change to `nodes`, restore, and then change `nodes` in a separate apply"
    )]
    RestoreAwaitsRemoval { removal: Box<Self> },
    #[error(
        "without {}, the restored members would have no quorum. Create a new cluster from the \
         backup on working hosts",
        list(lost_nodes)
    )]
    RestoreWithoutQuorum { lost_nodes: Vec<Location> },
    #[error(
        "{host}; all members must be stopped before a restore, or two clusters could serve \
         clients. If a host is permanently lost, list its node in `restore.gone_nodes`"
    )]
    RestoreAwaitsHost { host: Box<Self> },
    #[error("cannot force a new cluster from node {member}: it is not known to have data")]
    SourceWithoutData { member: String },
    #[error("refusing to force a new cluster: the cluster has quorum. Remove the `restore` block")]
    ForceNewClusterWithQuorum,
    #[error(
        "{} may come back with data and form a quorum with {source_member}. Bring them back, or list \
         the nodes whose hosts are permanently lost in `restore.gone_nodes`",
        list(returning)
    )]
    MembersMayReturn {
        source_member: Location,
        returning: Vec<Location>,
    },

    #[error("the old cluster cannot be joined: {why}")]
    CannotMigrate { why: String },
    #[error("the old members cannot be removed: {why}")]
    CannotRemoveOldMembers { why: String },
    #[error("the new members cannot leave the old cluster: {why}")]
    CannotWithdraw { why: String },

    #[error("{node} cannot be removed: {reason}")]
    UnsafeRemoval { node: Location, reason: Unsafe },
    #[error("{node} stays until {successor} has joined")]
    RemovalAwaitsJoin { node: Location, successor: Location },
    #[error("the address of {node} cannot be changed: {why}")]
    CannotUpdatePeerUrl { node: Location, why: String },
    #[error("{} cannot become healthy yet: {with_data} of {} members are known to have their data, and \
         quorum requires {}", list(nodes), quorum.voters(), quorum.size())]
    TooFewWithData {
        nodes: Vec<Location>,
        with_data: usize,
        quorum: Quorum,
    },
    #[error(
        "{node} missed a CA rotation and rejects its peers until it restarts, but the others have \
         no quorum without it. Run `systemctl stop {unit}` on its host and apply again, which \
         starts it with the current CA"
    )]
    MissedRotation { node: Location, unit: String },
    #[error("{node} cannot join: {why}")]
    CannotJoin { node: Location, why: String },
    #[error(
        "{node} has no data, and no member with quorum can confirm that it may rejoin; if a \
         destroy was interrupted, see \"A destroy was interrupted\" in the guide \"On-call \
         runbook\""
    )]
    EmptyHostWithoutQuorum { node: Location },
    #[error(
        "{node} has no data, and no member with quorum can confirm that it may rejoin; if most of \
         the other members are permanently lost, see \"Quorum is lost\" in the guide \"Disaster \
         recovery\""
    )]
    DataLostWithoutQuorum { node: Location },
    #[error("the data of {node} is lost, but {reason}")]
    UnsafeReplacement { node: Location, reason: Unsafe },
    #[error(
        "the data files of {node} are lost, and no other member has its data: take a snapshot \
         while the member is still running, and restore it"
    )]
    LastCopyInMemory { node: Location },

    #[error("{node} needs a restart, but {reason}")]
    UnsafeRestart { node: Location, reason: Unsafe },
    #[error("{node} needs defragmentation, but {reason}")]
    UnsafeDefragmentation { node: Location, reason: Unsafe },
    #[error("the data of {node} cannot be moved: {why}")]
    CannotMoveData { node: Location, why: String },

    #[error("{why}")]
    CannotOperate { why: String },
    #[error("{node} needs an apply first: {why}")]
    NeedsApply { node: Location, why: String },

    #[error(
        "not all members are known to trust both CAs, which is required before certificates are reissued"
    )]
    BothRootsNotTrusted,
    #[error(
        "not all members are known to present new certificates, which is required before the old \
         ones are rejected"
    )]
    CertificatesNotMigrated,
    #[error(
        "the cluster changed since the plan, which announced \"{announced}\": it now tolerates \
         fewer failures ({status}). Repair the cluster, or plan and apply again"
    )]
    LessToleranceThanAnnounced {
        announced: Box<Step>,
        status: String,
    },
}

fn list(nodes: &[Location]) -> String {
    sentences(nodes).join(", ")
}

/// The message of each item.
pub(crate) fn sentences(items: &[impl ToString]) -> Vec<String> {
    items.iter().map(ToString::to_string).collect()
}

/// Why a member must not be disrupted now.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unsafe {
    /// The other members are not a quorum.
    #[error(
        "the cluster would lose quorum without {node}: it needs {needed} healthy members and would \
         have {healthy} ({reasons})"
    )]
    NoQuorum {
        /// The member that would be disrupted.
        node: String,
        /// The number of other members that are healthy.
        healthy: usize,

        /// The quorum size.
        needed: usize,
        /// Why the remaining members are not healthy.
        reasons: String,
    },
    /// A cluster of two needs both members for quorum.
    #[error("a two-member cluster loses quorum while {node} is down")]
    Pair {
        /// The member that would be disrupted.
        node: String,
    },
    /// The others do not agree on one cluster and one leader.
    #[error("the members do not agree on one cluster and one leader")]
    Split,
    /// No member with quorum returned the member list or the alarms.
    #[error("no member with quorum returned the member list and the alarms ({why})")]
    Unanswered {
        /// The errors that the members returned.
        why: String,
    },
    /// A member has raised the CORRUPT alarm.
    #[error(
        "a member reports corrupt data, and no other member may be disrupted until that is resolved"
    )]
    Corrupt,
}

/// Optional sentences to append to a blocker, which has no final full stop.
fn sentences_after(sentences: Option<&str>) -> String {
    sentences.map_or_else(String::new, |text| {
        format!(". {}", text.trim_end_matches('.'))
    })
}
