//! What is done to a cluster, as data.

use std::{collections::BTreeSet, fmt};

use serde::{Deserialize, Serialize};

use super::role::Role;
use crate::{
    name::NodeKey,
    step::{About, Class},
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
    GoOnAlone {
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
    /// All that is to be known of a step beside how it is carried out.
    fn about(&self) -> About<'_> {
        let about = |node, class, sentence| About {
            node,
            class,
            sentence,
        };
        let quiet = |node, sentence| about(Some(node), Class::Quiet, sentence);
        let disrupts = |node, sentence| about(Some(node), Class::Disrupts, sentence);
        let follows = |node, sentence| about(Some(node), Class::Follows, sentence);
        match self {
            Self::PrepareHost { node } => quiet(node, format!("prepare the host of {node}")),
            Self::InstallTmpfilesRule { node } => quiet(
                node,
                format!("install the tmpfiles.d rule on the host of {node}"),
            ),
            Self::InstallPrograms { node, version } => {
                quiet(node, format!("install etcd {version} on {node}"))
            }
            Self::IssueCertificate { node, role } => {
                quiet(node, format!("issue the {role} certificate of {node}"))
            }
            Self::WriteFiles { node, .. } => {
                quiet(node, format!("write configuration and units on {node}"))
            }
            Self::EnableUnits { node } => quiet(node, format!("enable unit and timers on {node}")),
            Self::KeepSnapshot {
                node,
                version,
                checks_v2,
            } => {
                let first = if *checks_v2 {
                    "check that no member has v2 data, "
                } else {
                    ""
                };
                let sentence = format!(
                    "{first}take a snapshot of the data before etcd {version}, and keep it on {node}"
                );
                about(Some(node), Class::Waits, sentence)
            }
            Self::ChangeFormat {
                node,
                line,
                is_older,
            } => {
                let sentence = if *is_older {
                    format!("let all members write data that etcd {line} reads")
                } else {
                    format!("let all members write the data of etcd {line} again")
                };
                about(Some(node), Class::Waits, sentence)
            }
            Self::Defragment { node, tolerance } => {
                let sentence = format!("defragment the database of {node}");
                disrupts(node, format!("{sentence}; {}", meanwhile(*tolerance)))
            }
            Self::Disarm { node } => {
                let sentence = "take back the alarm that a database is full".to_owned();
                about(Some(node), Class::Waits, sentence)
            }
            Self::DisarmCorrupt { node } => disrupts(
                node,
                "take back the alarm CORRUPT: all members have the same data".to_owned(),
            ),
            Self::RestoreMembers { nodes, from, stops } => {
                let sentence = format!("give {} the data of backup {from}", list(nodes));
                if *stops {
                    let price = "what was written since is lost, and no client is served meanwhile";
                    let sentence = format!("stop all members and {sentence}: {price}");
                    about(None, Class::Disrupts, sentence)
                } else {
                    about(None, Class::Waits, sentence)
                }
            }
            Self::GoOnAlone { node } => {
                let price = "what only other members had is lost";
                disrupts(
                    node,
                    format!("let {node} go on alone with its data: {price}"),
                )
            }
            Self::KeepCertificates { node, unit } => {
                quiet(node, format!("copy the certificates of {unit} on {node}"))
            }
            Self::Adopt { node } => quiet(node, format!("adopt {node} as it runs")),
            Self::RetireJob { node, job } => quiet(node, format!("retire {job} on {node}")),
            Self::TakeOver {
                node,
                unit,
                tolerance,
            } => {
                let sentence = format!("take {node} over from {unit} with one restart");
                disrupts(node, format!("{sentence}; {}", meanwhile(*tolerance)))
            }
            Self::StartMembers { nodes } => {
                about(None, Class::Waits, format!("start {}", list(nodes)))
            }
            Self::AwaitHealthy { nodes } => {
                let are = if nodes.len() == 1 { "is" } else { "are" };
                let sentence = format!("wait until {} {are} healthy", list(nodes));
                about(None, Class::Waits, sentence)
            }
            Self::FinishBootstrap { node } => {
                quiet(node, format!("record on {node} that the cluster exists"))
            }
            Self::MoveLeader { node, to } => {
                follows(node, format!("move leadership from {node} to {to}"))
            }
            Self::UpdateMember { node, peer_url, .. } => {
                follows(node, format!("enter {peer_url} as the peer URL of {node}"))
            }
            Self::RestartMember {
                node,
                tolerance,
                user,
                version,
            } => {
                let sentence = restart(node, *tolerance, user.as_deref(), version.as_deref());
                disrupts(node, sentence)
            }
            Self::RestartTogether { .. } => {
                let why = "no quorum lets each other in with the former ones";
                let sentence = format!("restart all members together with new certificates: {why}");
                about(None, Class::Disrupts, sentence)
            }
            Self::StopMember { node } => disrupts(
                node,
                format!("stop {node}, which is not in the member list"),
            ),
            Self::SetDataAside { node } => {
                disrupts(node, format!("move the data directory of {node} aside"))
            }
            Self::ChangeDisks { node, to } => disrupts(
                node,
                format!("move the data of {node} aside, and give it empty directories in {to}"),
            ),
            Self::RemoveMember {
                node,
                member_id,
                why,
            } => disrupts(node, removal(node, *member_id, *why)),
            Self::RetireMember {
                node,
                host,
                members,
                tolerance,
                ..
            } => {
                let members = match members {
                    1 => "1 member".to_owned(),
                    members => format!("{members} members"),
                };
                let tolerates = match tolerance {
                    0 => "no failure".to_owned(),
                    1 => "1 failure".to_owned(),
                    tolerance => format!("{tolerance} failures"),
                };
                let sentence = format!(
                    "remove {node} ({host}) from the cluster, which has {members} then and tolerates {tolerates}"
                );
                // Its node may have no host any more that could be asked for a log.
                about(None, Class::Disrupts, sentence)
            }
            Self::AddLearner { node } => disrupts(node, format!("add {node} as a learner")),
            Self::PromoteLearner { node, .. } => {
                follows(node, format!("promote {node} when it has caught up"))
            }
            Self::ClaimCreation { node } => {
                quiet(node, format!("close the journal of the creation on {node}"))
            }
        }
    }

    /// The node whose lane it runs in; `None` for steps about several.
    pub fn node(&self) -> Option<&NodeKey> {
        self.about().node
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
        matches!(self.about().class, Class::Disrupts | Class::Follows)
    }

    /// It disrupts, and a person must have read it before.
    pub(super) fn needs_consent(&self) -> bool {
        self.about().class == Class::Disrupts
    }

    /// The node whose member is out of service during this step, and the further failures tolerated meanwhile.
    pub(super) fn outage(&self) -> Option<(&NodeKey, Option<usize>)> {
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
    pub(super) fn with_tolerance(&self, failures: Option<usize>) -> Self {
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
    pub(super) fn ends_wave(&self) -> bool {
        self.about().class != Class::Quiet
    }
}

/// The sentence of a plan. `{:#}` omits the warning about the step's consequences, which a failed step may not have had.
impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            _ if !formatter.alternate() => self.about().sentence,
            Self::RestoreMembers { nodes, from, .. } => {
                format!("restore backup {from} on {}", list(nodes))
            }
            Self::GoOnAlone { node } => format!("force a new cluster from the data of {node}"),
            Self::Defragment { node, .. } => format!("defragment the database of {node}"),
            Self::DisarmCorrupt { .. } => "disarm the CORRUPT alarm".to_owned(),
            Self::TakeOver { node, unit, .. } => format!("take {node} over from {unit}"),
            Self::RestartMember { node, version, .. } => match version {
                Some(version) => format!("restart {node} as etcd {version}"),
                None => format!("restart {node}"),
            },
            Self::RestartTogether { .. } => "restart all members with new certificates".to_owned(),
            Self::RemoveMember { node, .. } | Self::RetireMember { node, .. } => {
                format!("remove {node} from the cluster")
            }
            _ => self.about().sentence,
        };
        formatter.write_str(&text)
    }
}

fn list(nodes: &[NodeKey]) -> String {
    let names: Vec<&str> = nodes.iter().map(NodeKey::as_str).collect();
    names.join(", ")
}

fn restart(
    node: &NodeKey,
    tolerance: Option<usize>,
    user: Option<&str>,
    version: Option<&str>,
) -> String {
    let version = version.map(|version| format!(" as etcd {version}"));
    let user = user.map(|user| format!(" as user {user}, which gets its data and keys"));
    format!(
        "restart {node}{}{}; {}",
        version.unwrap_or_default(),
        user.unwrap_or_default(),
        meanwhile(tolerance)
    )
}

fn removal(node: &NodeKey, member_id: u64, why: Removal) -> String {
    match why {
        Removal::Lost => format!("remove member {member_id:x} of {node}, whose data is lost"),
        Removal::Corrupt => format!("remove member {member_id:x} of {node}, whose data is corrupt"),
        Removal::Relocated(tolerance) => format!(
            "take {node} out of the cluster to move its data; {}",
            meanwhile(tolerance)
        ),
    }
}

/// What it costs that a member does not answer for a while.
fn meanwhile(tolerance: Option<usize>) -> String {
    match tolerance {
        None => "the cluster stops meanwhile".to_owned(),
        Some(1) => "1 further failure tolerated meanwhile".to_owned(),
        Some(tolerance) => format!("{tolerance} further failures tolerated meanwhile"),
    }
}

/// What to do, in order, and what cannot be done now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Steps; empty when nothing is left to do.
    pub steps: Vec<Step>,
    /// What is waited on and why, in sentences.
    pub blocked: Vec<String>,
}

impl Plan {
    /// The steps that may run before the next observation: those of one node in order, nodes side
    /// by side. A disruptive step is alone.
    pub fn wave(&self) -> Vec<Step> {
        let Some(first) = self.steps.first() else {
            return Vec::new();
        };
        if first.ends_wave() {
            return vec![first.clone()];
        }
        self.steps
            .iter()
            .take_while(|step| !step.ends_wave())
            .cloned()
            .collect()
    }

    /// The steps as `change_plan` says them. Where several members are restarted, another one may lead by
    /// then: the rule is said, and not the order.
    pub fn sentences(&self) -> Vec<String> {
        let restarted = self.steps.iter().filter_map(|step| match step {
            Step::RestartMember { node, .. } => Some(node.as_str()),
            _ => None,
        });
        let restarted: Vec<&str> = restarted.collect();
        let rule = (restarted.len() > 1).then(|| {
            format!(
                "restart {} one at a time, the leader last",
                restarted.join(", ")
            )
        });
        let steps = self.steps.iter().map(Step::to_string);
        rule.into_iter().chain(steps).collect()
    }
}

/// Nodes whose members are healthy after these steps.
pub(super) fn mended(steps: &[Step]) -> BTreeSet<NodeKey> {
    let nodes = steps.iter().flat_map(|step| match step {
        Step::AwaitHealthy { nodes } => nodes.clone(),
        Step::PromoteLearner { node, .. } => vec![node.clone()],
        _ => Vec::new(),
    });
    nodes.collect()
}
