//! The wording of steps.

use std::fmt;

use crate::{
    etcd_cluster::step::{Removal, Step},
    name::NodeKey,
};

/// The sentence of a plan. `{:#}` omits the warning about the step's consequences, which a failed step may not have had.
impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            _ if !formatter.alternate() => sentence(self),
            Self::RestoreMembers { nodes, from, .. } => {
                format!("restore backup {from} on {}", list(nodes))
            }
            Self::ForceNewCluster { node } => {
                format!("force a new cluster from the data of {node}")
            }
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
            _ => sentence(self),
        };
        formatter.write_str(&text)
    }
}

fn sentence(step: &Step) -> String {
    match step {
        Step::PrepareHost { node } => format!("prepare the host of {node}"),
        Step::InstallTmpfilesRule { node } => {
            format!("install the tmpfiles.d rule on the host of {node}")
        }
        Step::InstallPrograms { node, version } => format!("install etcd {version} on {node}"),
        Step::IssueCertificate { node, role } => format!("issue the {role} certificate of {node}"),
        Step::WriteFiles { node, .. } => format!("write configuration and units on {node}"),
        Step::EnableUnits { node } => format!("enable unit and timers on {node}"),
        Step::KeepSnapshot {
            node,
            version,
            checks_v2,
        } => snapshot(node, version, *checks_v2),
        Step::ChangeFormat { line, is_older, .. } => data_format(line, *is_older),
        Step::Defragment { node, tolerance } => format!(
            "defragment the database of {node}; {}",
            meanwhile(*tolerance)
        ),
        Step::Compact { .. } => {
            "compact the history to the current revision; clients that watch or read earlier revisions must resynchronize"
                .to_owned()
        }
        Step::Disarm { .. } => "take back the alarm that a database is full".to_owned(),
        Step::DisarmCorrupt { .. } => {
            "take back the alarm CORRUPT: all members have the same data".to_owned()
        }
        Step::RestoreMembers { nodes, from, stops } => restore(nodes, from, *stops),
        Step::ForceNewCluster { node } => {
            format!("let {node} go on alone with its data: what only other members had is lost")
        }
        Step::KeepCertificates { node, unit } => {
            format!("copy the certificates of {unit} on {node}")
        }
        Step::Adopt { node } => format!("adopt {node} as it runs"),
        Step::RetireJob { node, job } => format!("retire {job} on {node}"),
        Step::TakeOver {
            node,
            unit,
            tolerance,
        } => format!(
            "take {node} over from {unit} with one restart; {}",
            meanwhile(*tolerance)
        ),
        Step::StartMembers { nodes } => format!("start {}", list(nodes)),
        Step::AwaitHealthy { nodes } => {
            let are = if nodes.len() == 1 { "is" } else { "are" };
            format!("wait until {} {are} healthy", list(nodes))
        }
        Step::FinishBootstrap { node } => format!("record on {node} that the cluster exists"),
        Step::MoveLeader { node, to } => format!("move leadership from {node} to {to}"),
        Step::UpdateMember { node, peer_url, .. } => {
            format!("enter {peer_url} as the peer URL of {node}")
        }
        Step::RestartMember {
            node,
            tolerance,
            user,
            version,
        } => restart(node, *tolerance, user.as_deref(), version.as_deref()),
        Step::RestartTogether { .. } => {
            let why = "no quorum lets each other in with the former ones";
            format!("restart all members together with new certificates: {why}")
        }
        Step::StopMember { node } => format!("stop {node}, which is not in the member list"),
        Step::SetDataAside { node } => format!("move the data directory of {node} aside"),
        Step::ChangeDisks { node, to } => {
            format!("move the data of {node} aside, and give it empty directories in {to}")
        }
        Step::RemoveMember {
            node,
            member_id,
            why,
        } => removal(node, *member_id, *why),
        Step::RetireMember {
            node,
            host,
            members,
            tolerance,
            ..
        } => retirement(node, host, *members, *tolerance),
        Step::AddLearner { node } => format!("add {node} as a learner"),
        Step::PromoteLearner { node, .. } => format!("promote {node} when it has caught up"),
        Step::ClaimCreation { node } => format!("close the journal of the creation on {node}"),
    }
}

fn snapshot(node: &NodeKey, version: &str, checks_v2: bool) -> String {
    let first = if checks_v2 {
        "check that no member has v2 data, "
    } else {
        ""
    };
    format!("{first}take a snapshot of the data before etcd {version}, and keep it on {node}")
}

fn data_format(line: &str, is_older: bool) -> String {
    if is_older {
        format!("let all members write data that etcd {line} reads")
    } else {
        format!("let all members write the data of etcd {line} again")
    }
}

fn restore(nodes: &[NodeKey], from: &str, stops: bool) -> String {
    let sentence = format!("give {} the data of backup {from}", list(nodes));
    if !stops {
        return sentence;
    }
    format!(
        "stop all members and {sentence}: what was written since is lost, and no client is served meanwhile"
    )
}

fn retirement(node: &NodeKey, host: &str, members: usize, tolerance: usize) -> String {
    let members = match members {
        1 => "1 member".to_owned(),
        members => format!("{members} members"),
    };
    let tolerates = match tolerance {
        0 => "no failure".to_owned(),
        1 => "1 failure".to_owned(),
        tolerance => format!("{tolerance} failures"),
    };
    format!(
        "remove {node} ({host}) from the cluster, which has {members} then and tolerates {tolerates}"
    )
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
