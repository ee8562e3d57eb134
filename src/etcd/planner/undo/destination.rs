//! Decides whether the running cluster may be written to, and through which member.

use std::fmt::Write as _;

use formats::etcd::key::{PAGE_BYTES, growth_bytes};

use super::{Difference, Refusal, batches::max_batch_bytes};
use crate::{
    backup::Relation,
    etcd_cluster::{
        ClusterState, Desired,
        spec::RequestLimits,
        state::{relation, split_brain},
    },
    lifecycle::state_age::StateAge,
    name::NodeKey,
    observation::{facts::Fact, observed::Observed},
};

/// A cluster that accepts writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    /// A healthy member, preferably the leader.
    pub node: NodeKey,
    /// etcd's own ID of the cluster, which every restore changes.
    pub cluster_id: u64,
    pub limits: RequestLimits,
    /// The nodes whose members have not reported their size.
    pub unchecked: Vec<NodeKey>,
    pub quota_bytes: u64,
    /// The largest database file of any member.
    file_bytes: u64,
    /// The most that a member uses of its file.
    used_bytes: u64,
}

impl Destination {
    /// Checks that the hosts run the cluster that the state describes, with its limits.
    pub fn of(
        desired: &Desired,
        generation: Option<u32>,
        observed: &Observed,
    ) -> Result<Self, Refusal> {
        let relation_of = |key: &NodeKey| relation(observed.host(key)?, desired.identity());
        let is_own = |key: &&NodeKey| relation_of(key) == Some(Relation::Same);
        if let Some(key) =
            desired.nodes.keys().find(|key| relation_of(key).is_some() && !is_own(key))
        {
            return Err(Refusal::OtherCluster(key.to_string()));
        }
        if let Some(missed) = StateAge::of(&desired.id, generation, observed).missed() {
            return Err(Refusal::OutdatedState(missed.by.clone()));
        }
        let cluster = desired.name.to_string();
        if let Some(split) = split_brain(&ClusterState::new(desired, observed)) {
            return Err(Refusal::SplitBrain { cluster, split: split.to_string() });
        }
        let own = || desired.nodes.keys().filter(is_own);
        let members = || own().filter_map(|key| observed.member(key));
        if let Some((_, alarm)) = members().flat_map(|member| &member.alarms).next() {
            return Err(Refusal::Alarm { cluster, alarm: alarm.to_string() });
        }
        let healthy = own().filter(|key| observed.is_healthy(key));
        let node = healthy.min_by_key(|key| !observed.leads(key));
        let Some((node, member)) = node.and_then(|key| Some((key, observed.member(key)?))) else {
            return Err(Refusal::Unavailable { cluster, causes: unreachable_hosts(observed) });
        };
        let responds = |key: &&NodeKey| observed.member(key).is_some_and(|member| member.reachable);
        let destination = Self {
            unchecked: desired.nodes.keys().filter(|key| !responds(key)).cloned().collect(),
            node: node.clone(),
            cluster_id: member.cluster_id,
            limits: desired.request_limits(),
            quota_bytes: desired.quota_bytes(),
            file_bytes: members().map(|member| member.database_size_bytes).max().unwrap_or(0),
            used_bytes: members().map(|member| member.database_used_bytes).max().unwrap_or(0),
        };
        // Some versions raise the alarm for any transaction then, even for one that only reads.
        destination.check_size(destination.file_bytes)?;
        Ok(destination)
    }

    /// Refuses writes that could raise the alarm NOSPACE, which stops those of all clients.
    pub fn check_quota(&self, difference: &Difference) -> Result<(), Refusal> {
        let puts = difference.puts();
        let sizes = puts.iter().map(|entry| (entry.key.len() + entry.value.len()) as u64);
        let costs = sizes.map(growth_bytes);
        let growth: u64 = costs.clone().sum();
        // Small records fill the file's free pages. Others need adjacent ones, which it may lack.
        let appended: u64 = costs.clone().filter(|cost| *cost > PAGE_BYTES).sum();
        let size = (self.file_bytes + appended).max(self.used_bytes + growth);
        // etcd adds each request to the size of the file.
        let batch = max_batch_bytes(self.limits).min(growth);
        self.check_size(size + costs.max().unwrap_or(0).max(batch))
    }

    fn check_size(&self, needed_bytes: u64) -> Result<(), Refusal> {
        if needed_bytes >= self.quota_bytes {
            return Err(Refusal::Quota { needed_bytes, quota_bytes: self.quota_bytes });
        }
        Ok(())
    }
}

fn unreachable_hosts(observed: &Observed) -> String {
    let mut text = String::new();
    for (key, fact) in &observed.hosts {
        if let Fact::Unknown(why) = fact {
            let _ = write!(text, "Node {key} is unreachable: {}. ", why.trim_end_matches('.'));
        }
    }
    text
}
