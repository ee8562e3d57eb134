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

/// A node with its host, as messages name it: `1 (10.0.1.10)`.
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
        write!(formatter, "{} ({})", self.key, self.host)
    }
}

/// Why a step cannot run now. Code matches on the variant; the strings in a variant are only for its message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the message describes each variant")]
pub enum Blocker {
    #[error("{node} is unreachable: {why}")]
    Unreachable { node: Location, why: String },
    #[error("{node} was not looked at")]
    NotObserved { node: Location },
    #[error("{node}: not the machine of this node: {why}")]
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
        "{node} cannot reach the CA {ca}, and could never renew a certificate: {why}. Open that port to it, and \
             apply again"
    )]
    CaUnreachable {
        node: Location,
        ca: Name,
        why: String,
    },

    #[error("{node} cannot be taken over: {why}")]
    CannotAdopt { node: Location, why: String },
    #[error("{node} cannot be taken over now: {reason}")]
    UnsafeTakeover { node: Location, reason: Unsafe },

    #[error(
        "a restore of {backup} is unfinished, so members may have data from different times. Give the \
             cluster the block restore with trigger = \"{trigger}\" again, or a backup with a new trigger, and apply"
    )]
    UnfinishedRestore { backup: String, trigger: String },
    #[error(
        "{removal}. The backup waits for that, or that member would keep its old data. Give nodes as \
             they were, restore, and change them by another apply"
    )]
    RestoreAwaitsRemoval { removal: Box<Self> },
    #[error(
        "without {} there is no quorum, whatever data the others have. Make a new cluster from the backup on hosts \
             that work",
        list(gone)
    )]
    RestoreWithoutQuorum { gone: Vec<Location> },
    #[error(
        "{host}; all members must be stopped before one gets other data, or two clusters could serve. A host that is lost \
             for good is named in restore.gone_nodes"
    )]
    RestoreAwaitsHost { host: Box<Self> },
    #[error("member {member} was not seen with data, and cannot go on alone")]
    SurvivorWithoutData { member: String },
    #[error(
        "the cluster has a quorum, so no member needs to go on alone: take the block restore away"
    )]
    ForceNewClusterWithQuorum,
    #[error(
        "{} may come back with data, and would be a quorum with {survivor}: bring them back, or name those whose hosts are \
             lost for good in restore.gone_nodes",
        list(returning)
    )]
    MembersMayReturn {
        survivor: Location,
        returning: Vec<Location>,
    },

    #[error("{node} cannot leave: {reason}")]
    UnsafeRemoval { node: Location, reason: Unsafe },
    #[error("{node} stays until {successor} has joined")]
    RemovalAwaitsJoin { node: Location, successor: Location },
    #[error("{node} cannot be at another address: {why}")]
    CannotUpdatePeerUrl { node: Location, why: String },
    #[error("{} cannot answer yet: {with_data} of {} members were seen with their data, and a quorum is {}", list(nodes), quorum.voters(), quorum.size())]
    TooFewWithData {
        nodes: Vec<Location>,
        with_data: usize,
        quorum: Quorum,
    },
    #[error("{node} cannot join: {why}")]
    CannotJoin { node: Location, why: String },
    #[error(
        "{node} has no data, and no member that sees a quorum can say whether it may join anew; if a removal was cut \
             off, see \"A removal was cut off\" in the guide \"On call\""
    )]
    EmptyHostWithoutQuorum { node: Location },
    #[error(
        "{node} has no data, and no member that sees a quorum can say whether it may join anew; if most of the others \
             are lost for good, see \"A majority is lost\" in the guide \"When hosts die\""
    )]
    DataLostWithoutQuorum { node: Location },
    #[error("the data of {node} is lost, but {reason}")]
    UnsafeReplacement { node: Location, reason: Unsafe },
    #[error(
        "the files of {node} are gone, and no other member has its data: take a snapshot while it \
             still runs, and restore it"
    )]
    LastCopyInMemory { node: Location },

    #[error("{node} needs a restart, but {reason}")]
    UnsafeRestart { node: Location, reason: Unsafe },
    #[error("{node} needs to give free space back, but {reason}")]
    UnsafeDefragmentation { node: Location, reason: Unsafe },
    #[error("the data of {node} cannot move: {why}")]
    CannotMoveData { node: Location, why: String },

    #[error("not all members were seen to trust both CAs, and none gets a new certificate before")]
    BothRootsNotTrusted,
    #[error("not all members were seen to show new certificates, and the former are refused next")]
    CertificatesNotMigrated,
    #[error(
        "the facts changed since the plan: it announced \"{announced}\", but the cluster now tolerates fewer failures \
             ({status}). Repair the cluster, or run plan again and apply that"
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

/// Why a member must be left alone now.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unsafe {
    /// Without it there would be no quorum.
    #[error(
        "{healthy} of the other {others} members are known to be healthy, and {needed} must be, or \
         the cluster stops while {node} is away ({reasons})"
    )]
    NoQuorum {
        /// The member that would be disrupted.
        node: String,
        /// How many others are healthy.
        healthy: usize,
        /// How many others there are.
        others: usize,
        /// How many must be.
        needed: usize,
        /// What is wrong with the rest, in words.
        reasons: String,
    },
    /// Two members need each other.
    #[error("two members cannot spare one: the cluster stops while {node} is away")]
    Pair {
        /// The member that would be disrupted.
        node: String,
    },
    /// The others do not agree on one cluster and one leader.
    #[error("the members do not agree on one cluster and one leader")]
    Split,
    /// Members that see a quorum did not tell their list or the alarms.
    #[error("no member that sees a quorum returned the member list and the alarms ({why})")]
    Unanswered {
        /// What they said instead.
        why: String,
    },
    /// A member raised an alarm about its data.
    #[error("a member reports corrupt data: no other may be touched before that is settled")]
    Corrupt,
}
