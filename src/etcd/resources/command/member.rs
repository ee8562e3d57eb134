//! The member on whose host a command runs.
//!
//! All hosts are asked at once, and the first healthy member is taken, so a dead host delays
//! nothing.

use futures::{StreamExt as _, stream::FuturesUnordered};
use host::{
    Node, NodeError,
    proto::{self, MemberDatabase, ObserveRequest, ReadHistoryRequest, failure::Kind},
    rpc,
};
use planner::{
    etcd_cluster::state::is_on_host,
    key::{Change, Stored},
    lifecycle::on_hosts::OnHostsExt as _,
    name::NodeKey,
    observation::facts::EtcdFact,
    undo::LiveBounds,
    usage::{Counts, Group, Scan},
};
use runtime::diagnostics::chain;

use super::{
    Failure,
    cluster::{Cluster, node_of},
    login::require_full_login,
};
use crate::{etcd_cluster::member_query, remote::facts};

/// A message has at most one value beyond its usual size, and `undo` can write 16 MiB.
const MAX_MESSAGE_BYTES: usize = 17 << 20;
/// How often a scan is tried that a compaction has disturbed.
const SCAN_ATTEMPTS: u32 = 3;

pub(super) struct Member<'a> {
    cluster: &'a Cluster,
    pub(super) key: NodeKey,
    pub(super) node: Node,
    /// `None` if it does not respond.
    pub(super) status: Option<EtcdFact>,
}

/// Which members will do.
#[derive(Clone, Copy)]
pub(super) enum Choice<'a> {
    Healthy,
    /// A healthy one, or else any that responds.
    Responding,
    /// The member of this node, in any state.
    Node(&'a str),
}

impl<'a> Member<'a> {
    pub(super) async fn find(cluster: &'a Cluster, choice: Choice<'_>) -> Result<Self, Failure> {
        let Cluster { desired, .. } = cluster;
        require_full_login("keys")?;
        if let Choice::Node(name) = choice {
            node_of(&cluster.resource, desired.name.as_str(), name)?;
            return Ok(Self::of(cluster, &NodeKey::parse(name)?).await?);
        }
        let mut members: FuturesUnordered<_> =
            desired.nodes.keys().map(|key| Self::of(cluster, key)).collect();
        let (mut causes, mut responding) = (Vec::new(), None);
        while let Some(member) = members.next().await {
            match member {
                Ok(member)
                    if member.status.as_ref().is_some_and(|one| one.health().is_healthy()) =>
                {
                    return Ok(member);
                }
                Ok(member) if member.status.is_some() => {
                    causes.push(format!(
                        "the member of {} is not healthy",
                        desired.label(&member.key)
                    ));
                    responding = Some(member);
                }
                Ok(member) => {
                    causes.push(format!("the member of {} is down", desired.label(&member.key)));
                }
                Err(cause) => causes.push(cause),
            }
        }
        causes.sort();
        let unavailable = || {
            format!(
                "no member is known to be healthy:\n  {}\nRun `terraform-provider-etcd doctor {}`",
                causes.join("\n  "),
                desired.name
            )
        };
        Ok(responding.filter(|_| matches!(choice, Choice::Responding)).ok_or_else(unavailable)?)
    }

    async fn of(cluster: &'a Cluster, key: &NodeKey) -> Result<Self, String> {
        let Cluster { access, desired, .. } = cluster;
        let label = desired.label(key);
        let target = (access.route)(cluster.node(key)).map_err(|bad| bad.cause)?;
        let request = ObserveRequest {
            owners: vec![desired.owner()],
            etcd: vec![member_query(desired, key)],
            ..ObserveRequest::default()
        };
        let response = access.observe(&target, request).await;
        let response =
            response.map_err(|error| format!("{label} is unreachable: {}", error.reason))?;
        let host = facts::from_response(response, &desired.owner());
        if !is_on_host(desired, &host) {
            return Err(format!(
                "{label} does not have this cluster, or has another incarnation of it. Use the \
                 state that was applied last"
            ));
        }
        let node = access.pool.node(&target).await.map_err(|error| chain(&error))?;
        Ok(Self {
            cluster,
            key: key.clone(),
            node,
            status: host.etcd.filter(|etcd| etcd.reachable),
        })
    }

    fn database(&self) -> MemberDatabase {
        let data_path = self.cluster.desired.paths(&self.key).data;
        MemberDatabase { data_path, ..MemberDatabase::default() }
    }

    /// Reads a part of etcd's own history, oldest first. It includes every acknowledged write.
    pub(super) async fn history(
        &self,
        selection: ReadHistoryRequest,
    ) -> Result<(LiveBounds, Vec<Change>), Failure> {
        let desired = &self.cluster.desired;
        let database = MemberDatabase {
            etcd: Some(member_query(desired, &self.key)),
            cluster_id: self.status.as_ref().map_or(0, |status| status.cluster_id),
            ..self.database()
        };
        let request =
            &ReadHistoryRequest { owner: desired.owner(), database: Some(database), ..selection };
        let found = retry(async || {
            let mut client = self.node.client().max_decoding_message_size(MAX_MESSAGE_BYTES);
            let mut changes = Vec::new();
            let read = async {
                let mut stream = client.read_history(request.clone()).await?.into_inner();
                while let Some(message) = stream.message().await? {
                    changes.extend(message.changes.into_iter().map(change));
                    if message.bounds.is_some() {
                        return Ok(message.bounds);
                    }
                }
                Ok(None)
            };
            let bounds = match read.await {
                Ok(bounds) => bounds,
                Err(status) => return Err(self.node.error("ReadHistory", status).await),
            };
            changes.reverse();
            Ok(bounds.map(|bounds| (bounds, changes)))
        });
        let (bounds, changes) =
            Box::pin(found).await?.ok_or("the helper's response is incomplete")?;
        let proto::HistoryBounds { compacted, revision, omitted } = bounds;
        Ok((LiveBounds { compacted, revision, omitted }, changes))
    }

    /// Counts the keys in its database, and groups those below `prefix`.
    pub(super) async fn scan(&self, prefix: &[u8]) -> Result<Scan, Failure> {
        let request =
            &proto::ReadUsageRequest { database: Some(self.database()), prefix: prefix.to_vec() };
        let call = async || self.node.call("ReadUsage", rpc!(read_usage, request.clone())).await;
        let response = Box::pin(retry(call)).await?;
        Ok(Scan {
            total: group(response.total.unwrap_or_default()).counts,
            selected: group(response.selected.unwrap_or_default()).counts,
            groups: response.groups.into_iter().map(group).collect(),
            subgroups: response.subgroups.into_iter().map(group).collect(),
        })
    }
}

async fn retry<T>(scan: impl AsyncFn() -> Result<T, NodeError>) -> Result<T, String> {
    let mut attempts = 1;
    loop {
        let error = match scan().await {
            Ok(found) => return Ok(found),
            Err(error) => error,
        };
        let may_pass = error.failure().is_some_and(|failure| failure.kind() == Kind::NotYet);
        if !may_pass || attempts == SCAN_ATTEMPTS {
            return Err(format!("{error}. {}", error.hint())
                .trim_end_matches(['.', ' '])
                .to_owned());
        }
        attempts += 1;
    }
}

fn change(proto::KeyChange { revision, key, value, has_lease }: proto::KeyChange) -> Change {
    Change { revision, key, stored: value.map(|value| Stored { value, has_lease }) }
}

fn group(found: proto::KeyGroup) -> Group {
    let proto::KeyGroup { prefix, keys, live_bytes, history_bytes, old_revisions } = found;
    Group { prefix, counts: Counts { keys, live_bytes, history_bytes, old_revisions } }
}
