//! The wording of steps.

use std::fmt;

use crate::{
    etcd_cluster::step::{Removal, Step},
    name::NodeKey,
};

const COMPACTION: &str = "compact the history to the current revision; clients that watch or read \
                          earlier revisions must resynchronize";
const FULL_RESTART: &str = "restart all members together with new certificates (outage): peers \
                            reject the old certificates";

/// The sentence of a plan. `{:#}` omits the warning about the step's consequences, which a failed
/// step may not have had.
impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            _ if !formatter.alternate() => sentence(self),
            Self::RestoreMembers { nodes, from, .. } => {
                format!("restore backup {from} on {}", list(nodes))
            }
            Self::ForceNewCluster { node } => {
                format!("force a new cluster from the data of node {node}")
            }
            Self::Defragment { node, .. } => format!("defragment the database of node {node}"),
            Self::DisarmCorrupt { .. } => "disarm the CORRUPT alarm".to_owned(),
            Self::TakeOver { node, unit, .. } => format!("take over node {node} from {unit}"),
            Self::RestartMember { node, version, .. } => match version {
                Some(version) => format!("restart node {node} as etcd {version}"),
                None => format!("restart node {node}"),
            },
            Self::RestartTogether { .. } => "restart all members with new certificates".to_owned(),
            Self::RemoveMember { node, .. } | Self::RetireMember { node, .. } => {
                format!("remove node {node} from the cluster")
            }
            Self::RemoveOldMember { member_id, .. } => format!("remove old member {member_id:x}"),
            _ => sentence(self),
        };
        formatter.write_str(&text)
    }
}

impl Step {
    /// How `status --watch` reports the restart with this `number`; `None` for other steps.
    pub fn restarted(&self, number: usize, total: usize) -> Option<String> {
        let Self::RestartMember { node, version, .. } = self else { return None };
        let version = version.as_ref().map(|version| format!(" as etcd {version}"));
        Some(format!("restarted node {node}{}, {number} of {total}", version.unwrap_or_default()))
    }
}

fn sentence(step: &Step) -> String {
    match step {
        Step::PrepareHost { node } => format!("prepare the host of node {node}"),
        Step::InstallTmpfilesRule { node } => {
            format!("install the tmpfiles.d rule on the host of node {node}")
        }
        Step::InstallBinaries { node, version } => format!("install etcd {version} on node {node}"),
        Step::IssueCertificate { node, role } => {
            format!("issue the {role} certificate of node {node}")
        }
        Step::WriteFiles { node, .. } => format!("write configuration and units on node {node}"),
        Step::EnableUnits { node } => format!("enable the unit and timers on node {node}"),
        Step::KeepSnapshot { node, version, checks_v2 } => snapshot(node, version, *checks_v2),
        Step::ChangeFormat { line, is_older, .. } => data_format(line, *is_older),
        Step::Defragment { node, tolerance } => {
            defragmentation(&format!("node {node}"), *tolerance)
        }
        Step::Compact { .. } => COMPACTION.to_owned(),
        Step::Revoke { nodes } => format!(
            "revoke the withdrawn certificates on {}, and close the client connections of one \
             member at a time; other clients reconnect",
            list(nodes)
        ),
        Step::Disarm { .. } => "disarm the NOSPACE alarm".to_owned(),
        Step::DisarmCorrupt { .. } => {
            "disarm the CORRUPT alarm: all members have the same data".to_owned()
        }
        Step::RestoreMembers { nodes, from, stops } => restore(nodes, from, *stops),
        Step::ForceNewCluster { node } => forced_cluster(node),
        Step::SetOldDataAside { .. } => {
            "verify the data, and move the old data directories aside".to_owned()
        }
        Step::KeepCertificates { node, unit } => {
            format!("copy the certificates of {unit} on node {node}")
        }
        Step::Adopt { node } => format!("adopt the running member of node {node}"),
        Step::RetireJob { node, job } => format!("retire {job} on node {node}"),
        Step::TakeOver { node, unit, tolerance } => takeover(node, unit, *tolerance),
        Step::StartMembers { nodes } => format!("start {}", list(nodes)),
        Step::AwaitHealthy { nodes } => health_wait(nodes),
        Step::FinishBootstrap { node } => format!("record on node {node} that the cluster exists"),
        Step::MoveLeader { node, to } => format!("move leadership from node {node} to node {to}"),
        Step::UpdateMember { node, peer_url, .. } => {
            format!("set {peer_url} as the peer URL of node {node}")
        }
        Step::RestartMember { node, tolerance, user, version, data_dir } => restart(
            &format!("node {node}"),
            *tolerance,
            user.as_deref(),
            version.as_deref(),
            data_dir.as_deref(),
        ),
        Step::Reconnect { nodes } => reconnection(nodes),
        Step::RestartTogether { .. } => FULL_RESTART.to_owned(),
        Step::StopMember { node } => format!("stop node {node}, which is not in the member list"),
        Step::SetDataAside { node } => format!("move the data directory of node {node} aside"),
        Step::ChangeDisks { node, to } => {
            format!("move the data of node {node} aside, and create empty directories in {to}")
        }
        Step::RemoveMember { node, member_id, why } => removal(node, *member_id, *why),
        Step::RetireMember { node, host, members, tolerance, .. } => {
            retirement(&format!("node {node} ({host})"), *members, *tolerance)
        }
        Step::RemoveOldMember { member_id, peer_url, members, tolerance } => {
            retirement(&format!("old member {member_id:x} ({peer_url})"), *members, *tolerance)
        }
        Step::AddLearner { node } => format!("add node {node} as a learner"),
        Step::PromoteLearner { node, .. } => format!("promote node {node} when it has caught up"),
        Step::ClaimCreation { node } => {
            format!("record on node {node} that the creation is complete")
        }
    }
}

pub(super) fn defragmentation(nodes: &str, tolerance: Option<usize>) -> String {
    format!("defragment the database of {nodes}; {}", availability(tolerance))
}

fn reconnection(nodes: &[NodeKey]) -> String {
    format!(
        "reconnect {} at the new addresses through a temporary proxy; the outage lasts until then",
        list(nodes)
    )
}

fn forced_cluster(node: &NodeKey) -> String {
    format!(
        "force a new cluster from the data of node {node}: writes that only other members have \
         are lost"
    )
}

fn takeover(node: &NodeKey, unit: &str, tolerance: Option<usize>) -> String {
    format!("take over node {node} from {unit} with one restart; {}", availability(tolerance))
}

fn health_wait(nodes: &[NodeKey]) -> String {
    let are = if nodes.len() == 1 { "is" } else { "are" };
    format!("wait until {} {are} healthy", list(nodes))
}

fn snapshot(node: &NodeKey, version: &str, checks_v2: bool) -> String {
    let first = if checks_v2 { "check that no member has v2 data, " } else { "" };
    format!("{first}take a snapshot before changing to etcd {version}, and store it on node {node}")
}

fn data_format(line: &str, is_older: bool) -> String {
    if is_older {
        format!("enable the downgrade to etcd {line}")
    } else {
        format!("cancel the downgrade and return to the storage version of etcd {line}")
    }
}

fn restore(nodes: &[NodeKey], from: &str, stops: bool) -> String {
    let sentence = format!("restore backup {from} on {}", list(nodes));
    if !stops {
        return sentence;
    }
    format!(
        "stop all members and {sentence}: all later writes are lost, and the cluster is \
         unavailable meanwhile"
    )
}

fn retirement(member: &str, members: usize, tolerance: usize) -> String {
    let members = match members {
        1 => "1 member".to_owned(),
        members => format!("{members} members"),
    };
    let tolerates = match tolerance {
        0 => "no failure".to_owned(),
        1 => "1 failure".to_owned(),
        tolerance => format!("{tolerance} failures"),
    };
    format!("remove {member} from the cluster, which then has {members} and tolerates {tolerates}")
}

pub(super) fn list(nodes: &[NodeKey]) -> String {
    planning::text::node_list(nodes.iter().map(NodeKey::as_str))
}

pub(super) fn restart(
    nodes: &str,
    tolerance: Option<usize>,
    user: Option<&str>,
    version: Option<&str>,
    data_dir: Option<&str>,
) -> String {
    let data_dir = data_dir.map(|path| format!(", with the data directory renamed into {path}"));
    let version = version.map(|version| format!(" as etcd {version}"));
    let user =
        user.map(|user| format!(" as user {user}, which takes ownership of its data and keys"));
    format!(
        "restart {nodes}{}{}{}; {}",
        version.unwrap_or_default(),
        user.unwrap_or_default(),
        data_dir.unwrap_or_default(),
        availability(tolerance)
    )
}

fn removal(node: &NodeKey, member_id: Option<u64>, why: Removal) -> String {
    let member = member_id.map_or_else(|| "the member".to_owned(), |id| format!("member {id:x}"));
    match why {
        Removal::Lost => format!("remove {member} of node {node}, whose data is lost"),
        Removal::SharesPeerUrl => format!(
            "remove {member} of node {node} before its new host joins, because two members cannot \
             share a peer URL"
        ),
        Removal::Corrupt => format!("remove {member} of node {node}, whose data is corrupt"),
        Removal::Withdrawn => format!("withdraw node {node} from the old cluster"),
        Removal::Relocated(tolerance) => format!(
            "remove node {node} from the cluster to move its data; {}",
            availability(tolerance)
        ),
    }
}

/// Describes the fault tolerance while a member is unavailable.
fn availability(tolerance: Option<usize>) -> String {
    match tolerance {
        None => "the cluster is unavailable meanwhile".to_owned(),
        Some(0) => "the cluster keeps serving, unless another member fails".to_owned(),
        Some(1) => "the cluster keeps serving, even if another member fails".to_owned(),
        Some(tolerance) => {
            format!("the cluster keeps serving, even if {tolerance} more members fail")
        }
    }
}
