//! What is done to a cluster, as data.

mod text;

use formats::role::Role;
use serde::{Deserialize, Serialize};

use crate::{
    consent::{Disruption, Grant},
    lifecycle::step::Class,
    name::NodeKey,
};

/// Why a member joins anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Removal {
    /// Its data is gone.
    Lost,
    /// Its data differs from that of a quorum.
    Corrupt,
    /// Its data goes to other directories; with the failures that the others tolerate meanwhile.
    Relocated(Option<usize>),
}

/// One step. Each is safe to repeat and to be cut off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// User, directories, root certificate, issuer file; claims name and ports on the host.
    PrepareHost {
        /// On which node.
        node: NodeKey,
    },
    /// The tmpfiles.d rule alone. Preparing the host would also rewrite links that other clusters share.
    InstallTmpfilesRule {
        /// On which node.
        node: NodeKey,
    },
    /// Programs of the wanted version, and links to them.
    InstallPrograms {
        /// On which node.
        node: NodeKey,
        /// Version.
        version: String,
    },
    /// Key on the host if there is none, request, signature, certificate.
    IssueCertificate {
        /// On which node.
        node: NodeKey,
        /// Which of the three.
        role: Role,
    },
    /// Configuration, unit and timers.
    WriteFiles {
        /// On which node.
        node: NodeKey,
        /// The member must be restarted for it; written down before the files are touched.
        owes_restart: bool,
    },
    /// Units start at boot, timers tick.
    EnableUnits {
        /// On which node.
        node: NodeKey,
    },
    /// Takes a snapshot of the data and keeps it on a host.
    KeepSnapshot {
        /// On which node's.
        node: NodeKey,
        /// The version that comes next.
        version: String,
        /// First the data of all members is searched for what 3.6 does not start with.
        checks_v2: bool,
    },
    /// Lets all members write their data as an older minor version does, which comes next, or as their own again.
    ChangeFormat {
        /// On which node.
        node: NodeKey,
        /// The minor version, such as `3.6`.
        line: String,
        /// It is an older one.
        is_older: bool,
    },
    /// Discards the history of all keys, up to the current revision.
    Compact {
        /// The node whose member receives the request.
        node: NodeKey,
    },
    /// Gives the free space in a member's database back to the disk.
    Defragment {
        /// Which.
        node: NodeKey,
        /// Failures that the others tolerate meanwhile; `None` if they are no quorum.
        tolerance: Option<usize>,
    },
    /// Takes back the alarm that a database is full.
    Disarm {
        /// On which node.
        node: NodeKey,
    },
    /// Takes back the alarm that the data of members differs.
    DisarmCorrupt {
        /// On which node.
        node: NodeKey,
    },
    /// Gives members the data of a backup.
    RestoreMembers {
        /// Which.
        nodes: Vec<NodeKey>,
        /// `latest`, or which backup.
        from: String,
        /// The cluster exists: all members are stopped for it.
        stops: bool,
    },
    /// Makes a member a cluster of its own, when a quorum is lost for good.
    ForceNewCluster {
        /// Which.
        node: NodeKey,
    },
    /// Copies the certificates of a member that another tool runs.
    KeepCertificates {
        /// Of which node.
        node: NodeKey,
        /// What runs it.
        unit: String,
    },
    /// Writes down that the cluster is known, and leaves its member running as it is.
    Adopt {
        /// On which node.
        node: NodeKey,
    },
    /// Switches off a job of an older tool.
    RetireJob {
        /// On which node.
        node: NodeKey,
        /// As its host calls it.
        job: String,
    },
    /// Stops a member that another tool runs, for good, and starts it with its data.
    TakeOver {
        /// Of which node.
        node: NodeKey,
        /// What ran it.
        unit: String,
        /// Failures that the others tolerate meanwhile; `None` if there are no others.
        tolerance: Option<usize>,
    },
    /// Starts all members side by side: none becomes ready before a majority runs.
    StartMembers {
        /// All nodes that are down.
        nodes: Vec<NodeKey>,
    },
    /// Waits until these members vote and see a quorum.
    AwaitHealthy {
        /// Which.
        nodes: Vec<NodeKey>,
    },
    /// Writes down that the cluster had its first quorum.
    FinishBootstrap {
        /// On which node.
        node: NodeKey,
    },
    /// Moves leadership away before its member is disrupted.
    MoveLeader {
        /// From which node.
        node: NodeKey,
        /// To the member of this one.
        to: NodeKey,
    },
    /// Tells the member list where a member is from now on.
    UpdateMember {
        /// Of which node.
        node: NodeKey,
        /// Its id in the list.
        member_id: u64,
        /// Its new peer URL.
        peer_url: String,
    },
    /// Restarts one member.
    RestartMember {
        /// Which.
        node: NodeKey,
        /// Failures that the others tolerate meanwhile; `None` if they are no quorum.
        tolerance: Option<usize>,
        /// The user that it runs as from then on, if that is another one than before: it gets the data and the keys.
        user: Option<String>,
        /// The version that it runs from then on, if that is another one than before.
        version: Option<String>,
    },
    /// Stops members that others refuse, and starts them side by side with what their files say now.
    RestartTogether {
        /// All that answer.
        nodes: Vec<NodeKey>,
    },
    /// Stops a member that is not in the member list any more.
    StopMember {
        /// Which.
        node: NodeKey,
    },
    /// Moves a data directory aside that belongs to no member.
    SetDataAside {
        /// Of which node.
        node: NodeKey,
    },
    /// Takes a former member out of the member list.
    RetireMember {
        /// Its node, which is gone or on another host by now.
        node: NodeKey,
        /// The host that it is on.
        host: String,
        /// Its id in the list.
        member_id: u64,
        /// How many members are left.
        members: usize,
        /// How many failures they tolerate.
        tolerance: usize,
    },
    /// Moves the data of a member aside that is out of the list, and gives it the directories that it should have.
    ChangeDisks {
        /// Of which node.
        node: NodeKey,
        /// The directories, in words.
        to: String,
    },
    /// Takes a member out of the list that joins anew afterwards.
    RemoveMember {
        /// Of which node.
        node: NodeKey,
        /// Its id.
        member_id: u64,
        /// For which reason.
        why: Removal,
    },
    /// Adds the node's peer URL as a learner.
    AddLearner {
        /// Which.
        node: NodeKey,
    },
    /// Lets a learner vote, and takes away what lets its unit start without data.
    PromoteLearner {
        /// Of which node.
        node: NodeKey,
        /// Its id; 0 in a step that is foreseen for a member that is still to be added.
        member_id: u64,
    },
    /// The creation is complete: its journal entry goes.
    ClaimCreation {
        /// On which node.
        node: NodeKey,
    },
}

impl Step {
    /// What the step asks of the running cluster.
    fn class(&self) -> Class {
        match self {
            Self::PrepareHost { .. }
            | Self::InstallTmpfilesRule { .. }
            | Self::InstallPrograms { .. }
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
            | Self::RestartTogether { .. }
            | Self::RetireMember { .. }
            | Self::RestoreMembers { stops: true, .. } => Class::Disrupts,
            Self::MoveLeader { .. } | Self::UpdateMember { .. } | Self::PromoteLearner { .. } => {
                Class::Follows
            }
        }
    }

    /// The node whose lane it runs in; `None` for steps about several.
    pub fn node(&self) -> Option<&NodeKey> {
        match self {
            Self::PrepareHost { node }
            | Self::InstallTmpfilesRule { node }
            | Self::InstallPrograms { node, .. }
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
            // The node of a former member may have no host any more that could be asked for a log.
            Self::RetireMember { .. }
            | Self::RestoreMembers { .. }
            | Self::StartMembers { .. }
            | Self::AwaitHealthy { .. }
            | Self::RestartTogether { .. } => None,
        }
    }

    /// A node whose member it touches, if it touches one: its log says why the step does not come to its end.
    pub fn member(&self) -> Option<&NodeKey> {
        match self {
            Self::StartMembers { nodes }
            | Self::AwaitHealthy { nodes }
            | Self::RestartTogether { nodes } => nodes.first(),
            _ => self.node().filter(|_| self.disrupts()),
        }
    }

    /// A voting member stops answering for a while, or membership changes.
    pub fn disrupts(&self) -> bool {
        matches!(self.class(), Class::Disrupts | Class::Follows)
    }

    /// What a plan that announces this step permits. Only steps that disrupt on their own need that.
    pub(crate) fn grant(&self) -> Option<Grant> {
        let disruption = match self.clone() {
            Self::RestartMember {
                node,
                user,
                version,
                ..
            } => Disruption::Restart {
                node,
                user,
                version,
            },
            Self::RestartTogether { .. } => Disruption::RestartAll,
            Self::Defragment { node, .. } => Disruption::Defragment { node },
            Self::Compact { .. } => Disruption::Compact,
            Self::DisarmCorrupt { .. } => Disruption::DisarmCorrupt,
            Self::RestoreMembers {
                nodes,
                from,
                stops: true,
            } => Disruption::Restore { nodes, from },
            Self::ForceNewCluster { node } => Disruption::ForceNewCluster { node },
            Self::TakeOver { node, unit, .. } => Disruption::TakeOver { node, unit },
            Self::StopMember { node } => Disruption::Stop { node },
            Self::SetDataAside { node } => Disruption::SetDataAside { node },
            Self::ChangeDisks { node, to } => Disruption::ChangeDisks { node, to },
            Self::RemoveMember {
                node,
                member_id,
                why,
            } => match why {
                Removal::Lost => Disruption::RemoveLost { node, member_id },
                Removal::Corrupt => Disruption::RemoveCorrupt { node, member_id },
                Removal::Relocated(_) => Disruption::RemoveToMoveData { node },
            },
            Self::RetireMember {
                node,
                host,
                members,
                ..
            } => Disruption::RemoveFormer {
                node,
                host,
                remaining: members,
            },
            Self::AddLearner { node } => Disruption::AddLearner { node },
            _ => return None,
        };
        let tolerance = self.outage().and_then(|(_, tolerance)| tolerance);
        Some(Grant {
            disruption,
            tolerance,
        })
    }

    /// It disrupts, and a person must have read it before.
    pub(crate) fn needs_consent(&self) -> bool {
        self.class() == Class::Disrupts
    }

    /// The node whose member is out of service during this step, and the further failures tolerated meanwhile.
    pub(crate) fn outage(&self) -> Option<(&NodeKey, Option<usize>)> {
        match self {
            Self::Defragment { node, tolerance }
            | Self::TakeOver {
                node, tolerance, ..
            }
            | Self::RestartMember {
                node, tolerance, ..
            }
            | Self::RemoveMember {
                node,
                why: Removal::Relocated(tolerance),
                ..
            } => Some((node, *tolerance)),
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
            | Self::RemoveMember {
                why: Removal::Relocated(tolerance),
                ..
            } => *tolerance = failures,
            Self::RetireMember { tolerance, .. } => *tolerance = failures.unwrap_or_default(),
            _ => {}
        }
        step
    }

    /// The next wave needs facts from after it.
    pub(crate) fn ends_wave(&self) -> bool {
        self.class() != Class::Quiet
    }
}
