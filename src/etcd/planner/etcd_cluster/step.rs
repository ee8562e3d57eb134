//! The steps of a plan, as data.

pub(crate) mod summary;
mod text;

use formats::pki::role::Role;
use serde::{Deserialize, Serialize};

use crate::{
    consent::{Disruption, Grant},
    lifecycle::step::Class,
    name::NodeKey,
};

/// Why a member is removed and must rejoin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Removal {
    /// Its data is lost.
    Lost,
    /// Its node moves to another host, and keeps its peer URL.
    SharesPeerUrl,
    /// Its data differs from that of a quorum.
    Corrupt,
    /// Its data moves to other directories. Holds the further failures tolerated meanwhile.
    Relocated(Option<usize>),
    /// A migration is rolled back. The member does not rejoin.
    Withdrawn,
}

/// One step of a plan. Every step is idempotent and safe to interrupt.
///
/// A `tolerance` is the number of further failures that the cluster survives during the step. It is
/// `None` if the other members are not a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Creates the user, directories, root certificate and issuer file, and claims the name and
    /// ports on the host.
    PrepareHost { node: NodeKey },
    /// Installs only the tmpfiles.d rule. Preparing the host would also rewrite links that other
    /// clusters share.
    InstallTmpfilesRule { node: NodeKey },
    /// Installs the binaries of the desired version, and links to them.
    InstallBinaries { node: NodeKey, version: String },
    /// Generates a key on the host if there is none, and installs a newly signed certificate.
    IssueCertificate { node: NodeKey, role: Role },
    /// Writes the configuration, unit and timers.
    WriteFiles {
        node: NodeKey,
        /// The files require a restart, which is recorded before they are written.
        requires_restart: bool,
    },
    /// Enables the unit and starts the timers.
    EnableUnits { node: NodeKey },
    /// Takes a snapshot and stores it on a host.
    KeepSnapshot {
        node: NodeKey,
        /// The version that the cluster changes to next.
        version: String,
        /// Whether all members are first checked for v2 data, with which etcd 3.6 does not start.
        checks_v2: bool,
    },
    /// Enables a downgrade to an older minor version, or cancels one.
    ChangeFormat {
        node: NodeKey,
        /// The minor version, such as `3.6`.
        line: String,
        /// `true` enables the downgrade, and `false` cancels it.
        is_older: bool,
    },
    /// Discards the history of all keys, up to the current revision.
    Compact {
        /// The node whose member receives the request.
        node: NodeKey,
    },
    /// Defragments a member's database.
    Defragment { node: NodeKey, tolerance: Option<usize> },
    /// Disarms the NOSPACE alarm.
    Disarm { node: NodeKey },
    /// Disarms the CORRUPT alarm.
    DisarmCorrupt { node: NodeKey },
    /// Restores a backup on members.
    RestoreMembers {
        nodes: Vec<NodeKey>,
        /// `latest`, or the name of a backup.
        from: String,
        /// Whether the cluster exists, so that all members are stopped first.
        stops: bool,
    },
    /// Recovers from permanent quorum loss by restoring the data of one member as a new cluster.
    ForceNewCluster { node: NodeKey },
    /// Stages and verifies the new data on these nodes, and then moves aside the data directories
    /// that no ledger lists.
    SetOldDataAside { nodes: Vec<NodeKey> },
    /// Copies the certificates of a member that another tool runs.
    KeepCertificates {
        node: NodeKey,
        /// The unit that runs the member.
        unit: String,
    },
    /// Records the cluster on a host without restarting its member.
    Adopt { node: NodeKey },
    /// Disables a job of the previous tool.
    RetireJob {
        node: NodeKey,
        /// The job's name on the host.
        job: String,
    },
    /// Disables the previous tool's unit, and starts the member with its data under the provider's
    /// unit.
    TakeOver {
        node: NodeKey,
        /// The previous tool's unit.
        unit: String,
        tolerance: Option<usize>,
    },
    /// Starts stopped members concurrently, because none becomes ready until a majority runs.
    StartMembers { nodes: Vec<NodeKey> },
    /// Waits until these members are voters with quorum.
    AwaitHealthy { nodes: Vec<NodeKey> },
    /// Records that the cluster has reached quorum for the first time.
    FinishBootstrap { node: NodeKey },
    /// Transfers leadership before the leader is disrupted.
    MoveLeader { node: NodeKey, to: NodeKey },
    /// Updates a member's peer URL in the member list.
    UpdateMember {
        node: NodeKey,
        /// `None` until the member list can be read again.
        member_id: Option<u64>,
        peer_url: String,
    },
    /// Restarts one member.
    RestartMember {
        node: NodeKey,
        tolerance: Option<usize>,
        /// The new user, if it changes. It takes ownership of the data and keys.
        user: Option<String>,
        /// The new version, if it changes.
        version: Option<String>,
        /// The new `data_dir`, if the member's directory is renamed while it is stopped.
        data_dir: Option<String>,
    },
    /// Stops all reachable members and starts them concurrently, when peers reject their
    /// certificates.
    RestartTogether { nodes: Vec<NodeKey> },
    /// Starts members at their new addresses, with a proxy through which they find each other at
    /// the previous ones.
    Reconnect { nodes: Vec<NodeKey> },
    /// Stops a member that is no longer in the member list.
    StopMember { node: NodeKey },
    /// Moves aside a data directory that belongs to no member.
    SetDataAside { node: NodeKey },
    /// Removes a former member from the member list.
    RetireMember {
        /// Its node, which was removed or has moved to another host.
        node: NodeKey,
        host: String,
        member_id: u64,
        /// The number of remaining members.
        members: usize,
        /// The fault tolerance of the remaining members.
        tolerance: usize,
    },
    /// Removes a member of the cluster that a migration has joined.
    RemoveOldMember {
        member_id: u64,
        peer_url: String,
        /// The number of remaining voters.
        members: usize,
        /// The fault tolerance of the remaining voters.
        tolerance: usize,
    },
    /// Moves aside the data of a removed member, and creates the configured directories.
    ChangeDisks {
        node: NodeKey,
        /// A description of the new directories.
        to: String,
    },
    /// Removes a member that rejoins afterwards.
    RemoveMember {
        node: NodeKey,
        /// `None` until the member list can be read again.
        member_id: Option<u64>,
        why: Removal,
    },
    /// Adds the node's peer URL as a learner.
    AddLearner { node: NodeKey },
    /// Promotes a learner, and removes the marker file that lets its unit start without data.
    PromoteLearner {
        node: NodeKey,
        /// `None` until the member has been added.
        member_id: Option<u64>,
    },
    /// Adds the withdrawn certificates to the revocation lists, and closes the client connections
    /// of one member after the other.
    Revoke { nodes: Vec<NodeKey> },
    /// Removes the journal entry of a completed creation.
    ClaimCreation { node: NodeKey },
}

impl Step {
    /// How the step affects the running cluster.
    fn class(&self) -> Class {
        match self {
            Self::PrepareHost { .. }
            | Self::InstallTmpfilesRule { .. }
            | Self::InstallBinaries { .. }
            | Self::IssueCertificate { .. }
            | Self::WriteFiles { .. }
            | Self::EnableUnits { .. }
            | Self::KeepCertificates { .. }
            | Self::Adopt { .. }
            | Self::RetireJob { .. }
            | Self::FinishBootstrap { .. }
            | Self::ClaimCreation { .. } => Class::Quiet,
            Self::KeepSnapshot { .. }
            | Self::ChangeFormat { .. }
            | Self::Disarm { .. }
            | Self::StartMembers { .. }
            | Self::AwaitHealthy { .. }
            | Self::SetOldDataAside { .. }
            | Self::Revoke { .. }
            | Self::RestoreMembers { stops: false, .. } => Class::Waits,
            Self::Defragment { .. }
            | Self::Compact { .. }
            | Self::DisarmCorrupt { .. }
            | Self::ForceNewCluster { .. }
            | Self::TakeOver { .. }
            | Self::RestartMember { .. }
            | Self::StopMember { .. }
            | Self::SetDataAside { .. }
            | Self::ChangeDisks { .. }
            | Self::RemoveMember { .. }
            | Self::AddLearner { .. }
            | Self::Reconnect { .. }
            | Self::RestartTogether { .. }
            | Self::RetireMember { .. }
            | Self::RemoveOldMember { .. }
            | Self::RestoreMembers { stops: true, .. } => Class::Disrupts,
            Self::MoveLeader { .. } | Self::UpdateMember { .. } | Self::PromoteLearner { .. } => {
                Class::Follows
            }
        }
    }

    /// The node that the step runs on, in sequence with its other steps; `None` if it involves
    /// several nodes.
    pub fn node(&self) -> Option<&NodeKey> {
        match self {
            Self::PrepareHost { node }
            | Self::InstallTmpfilesRule { node }
            | Self::InstallBinaries { node, .. }
            | Self::IssueCertificate { node, .. }
            | Self::WriteFiles { node, .. }
            | Self::EnableUnits { node }
            | Self::KeepCertificates { node, .. }
            | Self::Adopt { node }
            | Self::RetireJob { node, .. }
            | Self::FinishBootstrap { node }
            | Self::ClaimCreation { node }
            | Self::KeepSnapshot { node, .. }
            | Self::ChangeFormat { node, .. }
            | Self::Compact { node }
            | Self::Disarm { node }
            | Self::Defragment { node, .. }
            | Self::DisarmCorrupt { node }
            | Self::ForceNewCluster { node }
            | Self::TakeOver { node, .. }
            | Self::RestartMember { node, .. }
            | Self::StopMember { node }
            | Self::SetDataAside { node }
            | Self::ChangeDisks { node, .. }
            | Self::RemoveMember { node, .. }
            | Self::AddLearner { node }
            | Self::MoveLeader { node, .. }
            | Self::UpdateMember { node, .. }
            | Self::PromoteLearner { node, .. } => Some(node),
            // A former member may no longer have a host to read a log from.
            Self::RetireMember { .. }
            | Self::RemoveOldMember { .. }
            | Self::RestoreMembers { .. }
            | Self::SetOldDataAside { .. }
            | Self::Revoke { .. }
            | Self::StartMembers { .. }
            | Self::AwaitHealthy { .. }
            | Self::Reconnect { .. }
            | Self::RestartTogether { .. } => None,
        }
    }

    /// A node whose member the step affects. Its log can explain why the step does not finish.
    pub fn member(&self) -> Option<&NodeKey> {
        match self {
            Self::StartMembers { nodes }
            | Self::AwaitHealthy { nodes }
            | Self::Reconnect { nodes }
            | Self::RestartTogether { nodes } => nodes.first(),
            _ if self.disrupts() => self.node(),
            _ => None,
        }
    }

    /// Whether a voter is unavailable for a while, or the membership changes.
    pub fn disrupts(&self) -> bool {
        matches!(self.class(), Class::Disrupts | Class::Follows)
    }

    /// What a plan permits by announcing this step. Only steps that are disruptive by themselves
    /// need a grant.
    pub(crate) fn grant(&self) -> Option<Grant> {
        let disruption = match self.clone() {
            Self::RestartMember { node, user, version, .. } => {
                Disruption::Restart { node, user, version }
            }
            Self::Reconnect { .. } => Disruption::Reconnect,
            Self::RestartTogether { .. } => Disruption::RestartAll,
            Self::Defragment { node, .. } => Disruption::Defragment { node },
            Self::Compact { .. } => Disruption::Compact,
            Self::DisarmCorrupt { .. } => Disruption::DisarmCorrupt,
            Self::RestoreMembers { nodes, from, stops: true } => {
                Disruption::Restore { nodes, from }
            }
            Self::ForceNewCluster { node } => Disruption::ForceNewCluster { node },
            Self::TakeOver { node, unit, .. } => Disruption::TakeOver { node, unit },
            Self::StopMember { node } => Disruption::Stop { node },
            Self::SetDataAside { node } => Disruption::SetDataAside { node },
            Self::ChangeDisks { node, to } => Disruption::ChangeDisks { node, to },
            Self::RemoveMember { node, member_id, why } => match why {
                Removal::Lost | Removal::SharesPeerUrl => {
                    Disruption::RemoveLost { node, member_id }
                }
                Removal::Corrupt => Disruption::RemoveCorrupt { node, member_id },
                Removal::Relocated(_) => Disruption::RemoveToMoveData { node },
                Removal::Withdrawn => Disruption::Withdraw { member_id },
            },
            Self::RetireMember { node, host, members, .. } => {
                Disruption::RemoveFormer { node, host, remaining: members }
            }
            Self::RemoveOldMember { member_id, .. } => Disruption::RemoveOld { member_id },
            Self::AddLearner { node } => Disruption::AddLearner { node },
            _ => return None,
        };
        let tolerance = self.outage().and_then(|(_, tolerance)| tolerance);
        Some(Grant { disruption, tolerance })
    }

    /// Whether the step may run only if the plan announced it.
    pub(crate) fn needs_consent(&self) -> bool {
        self.class() == Class::Disrupts
    }

    /// The node whose member is out of service during this step, and the further failures tolerated
    /// meanwhile.
    pub(crate) fn outage(&self) -> Option<(&NodeKey, Option<usize>)> {
        match self {
            Self::Defragment { node, tolerance }
            | Self::TakeOver { node, tolerance, .. }
            | Self::RestartMember { node, tolerance, .. }
            | Self::RemoveMember { node, why: Removal::Relocated(tolerance), .. } => {
                Some((node, *tolerance))
            }
            _ => None,
        }
    }

    /// The same step with another fault tolerance, if it states one.
    pub(crate) fn with_tolerance(&self, failures: Option<usize>) -> Self {
        let mut step = self.clone();
        match &mut step {
            Self::Defragment { tolerance, .. }
            | Self::TakeOver { tolerance, .. }
            | Self::RestartMember { tolerance, .. }
            | Self::RemoveMember { why: Removal::Relocated(tolerance), .. } => {
                *tolerance = failures;
            }
            Self::RetireMember { tolerance, .. } => *tolerance = failures.unwrap_or_default(),
            _ => {}
        }
        step
    }

    /// Whether the cluster must be observed again after this step.
    pub(crate) fn ends_wave(&self) -> bool {
        self.class() != Class::Quiet
    }
}
