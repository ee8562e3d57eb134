//! Why a step cannot run now.

use std::fmt;

use formats::etcd::quorum::Quorum;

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
        Self { key: key.clone(), host: desired.nodes[key].host.clone() }
    }

    pub(crate) fn of_former(former: &Former) -> Self {
        Self { key: former.key.clone(), host: former.host.clone() }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "node {} ({})", self.key, self.host)
    }
}

/// Why a step cannot run now. Code matches on the variant; the strings in a variant are only for
/// its message.
///
/// A refresh compares whole plans (`steady::is_same`), so a blocker carries nothing that its
/// message does not show.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Blocker {
    #[error("{node} is unreachable: {why}")]
    Unreachable { node: Location, why: String },
    #[error("{node} was not observed")]
    NotObserved { node: Location },
    #[error("{node} is on the wrong machine: {why}")]
    WrongMachine { node: Location, why: Misplaced },
    #[error(
        "{}.{} Stop and disable that service (`systemctl disable --now`), keep configuration \
         management from restoring it, and apply again",
        conflicts.join("; "),
        if *is_listening {
            " Writes that it has accepted are not in the cluster: save those that you need."
        } else { "" }
    )]
    PortConflict { conflicts: Vec<String>, is_listening: bool },
    #[error("{0}.\n{commands}\nThen apply", commands = .0.commands())]
    SplitBrain(Box<Split>),
    #[error(
        "{node} has no quorum without {voter}, which was added manually and never started. Add a \
         `restore` block with from = \"member:{}\" and a new trigger, and apply. The member keeps \
         its data", node.key
    )]
    UnstartedVoter { node: Location, voter: String },
    #[error("the plan cannot tell which steps follow, because {why}")]
    Unpredictable { why: String },
    #[error("{}; {}", ports.join("; "), hint.trim_end_matches('.'))]
    PeerPortRejected { ports: Vec<String>, hint: String },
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
        "{} may come back with data and form a quorum with {source_member}. Bring them back, or \
         list the nodes whose hosts are permanently lost in `restore.gone_nodes`. If a reachable \
         one cannot rejoin and `doctor` shows that its copy is older, stop its member and move its \
         data directory aside",
        list(returning)
    )]
    MembersMayReturn { source_member: Location, returning: Vec<Location> },

    #[error("the old cluster cannot be joined: {why}")]
    CannotMigrate { why: String },
    #[error("the old members cannot be removed: {why}")]
    CannotRemoveOldMembers { why: Obstacle },
    #[error("the new members cannot leave the old cluster: {why}")]
    CannotWithdraw { why: Obstacle },

    #[error("{node} cannot be removed: {reason}")]
    UnsafeRemoval { node: Location, reason: Unsafe },
    #[error("{node} stays until {successor} has joined")]
    RemovalAwaitsJoin { node: Location, successor: Location },
    #[error("the address of {node} cannot be changed: {why}")]
    CannotUpdatePeerUrl { node: Location, why: Obstacle },
    #[error("{} cannot become healthy yet: {with_data} of {} members are known to have their data, \
             and quorum requires {}", list(nodes), quorum.voters(), quorum.size())]
    TooFewWithData { nodes: Vec<Location>, with_data: usize, quorum: Quorum },
    #[error(
        "{node} does not trust the new CA until it restarts, but the others have no quorum \
         without it. Run `systemctl stop {unit}` on its host and apply again, which starts it \
         with the new CA. The cluster is unavailable meanwhile"
    )]
    MissedRotation { node: Location, unit: String },
    #[error("{node} cannot join: {why}")]
    CannotJoin { node: Location, why: Obstacle },
    #[error(
        "{node} has no data, and no member with quorum can confirm that it may rejoin; if a \
         destroy was interrupted, see \"A destroy was interrupted\" in the guide \
         \"Troubleshooting\""
    )]
    EmptyHostWithoutQuorum { node: Location },
    #[error(
        "{node} has no data, and no member with quorum can confirm that it may rejoin; if most of \
         the other members are permanently lost, see \"Quorum is lost\" in the guide \"Disaster \
         recovery\""
    )]
    DataLostWithoutQuorum { node: Location },
    #[error(
        "no member has data, because the data directories on all hosts are empty. If a disk is \
         only unmounted, mount it. Otherwise, restore the latest backup in place: add a `restore` \
         block with from = \"latest\" and a new trigger, as in the guide \"Backup and restore\""
    )]
    AllDataLost,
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
    CannotMoveData { node: Location, why: Obstacle },

    #[error("{why}")]
    CannotOperate { why: Obstacle },
    #[error("{node} needs an apply first: {why}")]
    NeedsApply { node: Location, why: Obstacle },

    #[error(
        "not all members are known to trust both CAs, which is required before certificates are \
         reissued"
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
    LessToleranceThanAnnounced { announced: Box<Step>, status: String },
}

fn list(nodes: &[Location]) -> String {
    sentences(nodes).join(", ")
}

/// The message of each item.
pub(crate) fn sentences(items: &[impl ToString]) -> Vec<String> {
    items.iter().map(ToString::to_string).collect()
}

/// Why the cluster does not allow a membership change or an operation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    #[error(transparent)]
    Unsafe(#[from] Unsafe),
    #[error("no member returned the member list")]
    NoMemberList,
    #[error("{why}; {commands}")]
    Denied { why: String, commands: String },
    /// A diagnosis that `drift`, `status` or a preflight check reports in the same words.
    #[error("{0}")]
    Diagnosed(String),

    #[error(
        "the member list contains {member}, which is not a node of this cluster; if you do not \
         need it, run `{etcdctl} member remove {id:x}` on a member's host"
    )]
    UnmanagedMember { member: String, id: u64, etcdctl: String },
    #[error(
        "{0} is a learner on a host that was not observed, and etcd allows only one learner at a \
         time"
    )]
    UnobservedLearner(Location),
    #[error("moving data requires at least {0} members")]
    TooFewToMove(usize),

    #[error(
        "no member with quorum returned the member list ({status}). The quorum counts both old \
         and new members, so start those that are down"
    )]
    NoJointQuorum { status: String },
    #[error("not all nodes have joined, so the clients cannot have moved")]
    NotJoined,
    #[error("{needed} of the {nodes} new members must be healthy voters ({status})")]
    TooFewNewMembers { needed: usize, nodes: usize, status: String },
    #[error(
        "{healthy} of the {} old members are healthy, and on their own they need {}. Repair them \
         first",
        quorum.voters(), quorum.size()
    )]
    TooFewOldMembers { healthy: usize, quorum: Quorum },
    #[error(
        "the member list has fewer old members than join_endpoints has URLs, so their removal is \
         in progress. Set clients_moved = true and apply to finish the migration. If you removed \
         an old member yourself, remove its URL from join_endpoints and apply"
    )]
    RemovalStarted,

    #[error("another tool still runs members of the cluster; set `converge` and apply")]
    NotConverged,
    #[error("no reachable host has a record that the cluster was created")]
    NotCreated,
    #[error("the migration is unfinished; set `clients_moved` and apply")]
    UnfinishedMigration,
    #[error("a restore is unfinished; apply to complete it")]
    UnfinishedRestore,
    #[error("members present the previous tool's certificates while `take_over` is set")]
    KeptCertificates,
    #[error("{why}; as an etcd user with the root role, {commands}")]
    OperationDenied { why: String, commands: String },
    #[error("{member} is not a node of this cluster")]
    NotANode { member: String },
    #[error("no member is known to have quorum")]
    Unavailable,
    #[error("it runs another etcd version")]
    OtherVersion,
    #[error("a change to it is unfinished")]
    UnfinishedChange,
}

/// Why a host is the wrong machine for its node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Misplaced {
    #[error("it is a clone of the machine of node \"{0}\", with the same /etc/machine-id")]
    Clone(NodeKey),
    #[error("it has the member of node \"{0}\"")]
    HasMember(NodeKey),
    #[error("it is also the machine of node \"{other}\" (machine id {id})")]
    Shared { other: NodeKey, id: String },
    #[error("it has the machine id of the node's previous machine, but not its member")]
    PreviousId,
    #[error(
        "its machine id is {id}, but the node's machine had {known}, and the host has no record \
         of this node (a reinstalled machine is accepted once a refresh has observed it under the \
         node's previous host name)"
    )]
    OtherId { id: String, known: String },
    #[error("it has {0}")]
    NoAddress(String),
}

/// How the data of the nodes has diverged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Split {
    #[error(
        "{} serves as a separate cluster from {}, and both accept writes. {CHOOSE}",
        serving.node,
        list(others)
    )]
    BothServe { serving: Discard, others: Vec<Location> },
    #[error(
        "{} serves as a separate cluster from {other}, which is waiting for quorum and may have \
         newer writes. {CHOOSE}",
        serving.node
    )]
    Outnumbered { serving: Discard, other: Location },
    #[error(
        "split brain: {} serves as a separate cluster with {voters} of {members} members, and its \
         member list excludes {}, whose data may have newer writes. {CHOOSE}",
        serving.node, list(excluded)
    )]
    ExcludedMajority {
        serving: Discard,
        voters: usize,
        members: usize,
        excluded: Vec<Location>,
        first: Discard,
    },
    #[error(
        "split brain: {} is down and has force-new-cluster in {path}, so it may start as a \
         separate cluster. If it never started with that option, remove the line. {CHOOSE}",
        forced.node
    )]
    ForcedAndStopped { forced: Discard, path: String },
}

/// The command that gives up the data of a node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("To discard the data of {node}, run there:\n  {command}")]
pub struct Discard {
    pub(crate) node: Location,
    pub(crate) command: String,
}

const CHOOSE: &str = "Decide which side to keep, and discard the data of every member of the other \
                      side, with the command that a plan prints";

impl Split {
    fn commands(&self) -> String {
        match self {
            Self::BothServe { serving: side, .. }
            | Self::Outnumbered { serving: side, .. }
            | Self::ForcedAndStopped { forced: side, .. } => side.to_string(),
            Self::ExcludedMajority { serving, first, .. } => format!("{first}\n{serving}"),
        }
    }
}

/// Why a member must not be disrupted now.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unsafe {
    /// The other members are not a quorum.
    #[error(
        "the cluster would lose quorum without {node}: it needs {needed} healthy members and \
         would have {healthy} ({reasons})"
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
        "a member reports corrupt data, and no other member may be disrupted until that is \
         resolved"
    )]
    Corrupt,
}

/// Optional sentences to append to a blocker, which has no final full stop.
fn sentences_after(sentences: Option<&str>) -> String {
    sentences.map_or_else(String::new, |text| format!(". {}", text.trim_end_matches('.')))
}
