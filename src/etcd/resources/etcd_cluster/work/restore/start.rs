//! Starts restored members together, and compares their data.
//!
//! etcd compares its hash with its peers' before it serves, so members with data must start
//! [in turn](super::super::start_order). That multiplies the outage of a restore by their number.
//! Restored members therefore start without that check, and the step makes it instead. The option
//! only acts at a start, so the configuration is corrected without a restart.

use std::time::Duration;

use futures::future::{join_all, try_join_all};
use host::proto::{EtcdQuery, ObserveRequest, control_unit_request::Verb};
use planner::{etcd_cluster as cluster, name::NodeKey};
use runtime::{
    diagnostics::HostError,
    executor::{Retry, Work as _},
};
use tokio::time::{sleep, timeout};

use super::{super::start_order::HASH_TIMEOUT, ClusterWork};
use crate::etcd_cluster::observe;

/// Interval between health checks.
const PAUSE: Duration = Duration::from_millis(200);

/// A client's compaction, or a member that is still catching up, can spoil an attempt.
const HASH_ATTEMPTS: usize = 10;

impl ClusterWork<'_> {
    /// Whether this apply has restored all of these members, and there are several.
    pub(in super::super) fn are_just_restored(&self, nodes: &[NodeKey]) -> bool {
        let progress = self.restore.lock();
        nodes.len() > 1 && progress.unverified.iter().eq(nodes)
    }

    /// A host that fails does not keep the other members from starting.
    pub(in super::super) async fn start_restored(
        &self,
        nodes: &[NodeKey],
    ) -> Result<(), HostError> {
        let start = |key| async move {
            self.write_configuration(key, true).await?;
            let started = self.start(key).await;
            if started.is_ok() {
                // It has read its configuration by then.
                let _ = timeout(HASH_TIMEOUT, Box::pin(self.await_peer_port(key))).await;
            }
            started.and(self.write_configuration(key, false).await)
        };
        join_all(nodes.iter().map(start)).await.into_iter().collect()
    }

    async fn write_configuration(&self, key: &NodeKey, skips_check: bool) -> Result<(), HostError> {
        let phase = self.notes.lock().phase();
        let items = cluster::render::first_start_configuration(
            &self.current_configuration(key),
            key,
            phase,
            skips_check,
        );
        self.ensure(key, items).await.map(drop)
    }

    pub(super) async fn await_healthy(&self, nodes: &[NodeKey]) -> Result<(), HostError> {
        while let Err(error) = self.check_healthy(nodes).await {
            if self.retry(&error) == Retry::Permanent {
                return Err(error);
            }
            sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Stops the members whose data differs from that of the majority.
    pub(in super::super) async fn compare_hashes(
        &self,
        nodes: &[NodeKey],
    ) -> Result<(), HostError> {
        self.await_healthy(nodes).await?;
        let hashes = self.comparable_hashes(nodes).await?;
        self.restore.lock().unverified.clear();
        let diverged = cluster::apply::diverged_members(&hashes);
        if diverged.is_empty() {
            return Ok(());
        }
        self.control_all(&diverged, Verb::Stop).await?;
        let labels: Vec<String> = diverged.iter().map(|key| self.desired.label(key)).collect();
        Err(HostError::refused(
            format!(
                "the restored members have different data, and these were stopped: {}",
                labels.join(", ")
            ),
            "Check the disks and the memory of those hosts. Then restore again, with a new \
             restore.trigger.",
        ))
    }

    /// The members' hashes at one revision. Clients may be writing already.
    async fn comparable_hashes<'a>(
        &self,
        nodes: &'a [NodeKey],
    ) -> Result<Vec<(&'a NodeKey, String)>, HostError> {
        let mut revision = 0;
        for _ in 0..HASH_ATTEMPTS {
            let hashes = try_join_all(nodes.iter().map(|key| self.hash(key, revision))).await?;
            let highest = hashes.iter().flatten().map(|hash| hash.revision).max();
            if let Some(hashes) = hashes.into_iter().collect::<Option<Vec<_>>>() {
                if hashes.windows(2).all(|pair| pair[0].covers_the_same(&pair[1])) {
                    return Ok(nodes.iter().zip(hashes.into_iter().map(|one| one.text)).collect());
                }
                revision = highest.unwrap_or_default();
            } else {
                revision = 0;
                sleep(PAUSE).await;
            }
        }
        Err(HostError::refused(
            "the hashes of the restored members could not be compared",
            "The members are running. Compare the output of `etcdctl endpoint hashkv --cluster`, \
             and apply again.",
        ))
    }

    /// `None` if the member does not have that revision.
    async fn hash(&self, key: &NodeKey, revision: i64) -> Result<Option<Hash>, HostError> {
        let query =
            EtcdQuery { hash_revision: Some(revision), ..observe::member(self.desired, key) };
        let request = ObserveRequest { etcd: vec![query], ..ObserveRequest::default() };
        let response = self.hosts.observe(key, request).await?;
        Ok(response.etcd.into_iter().next().and_then(|member| Hash::parse(member.data_hash?)))
    }
}

/// `data_hash` in `facts.proto`.
struct Hash {
    revision: i64,
    compact_revision: i64,
    text: String,
}

impl Hash {
    fn parse(text: String) -> Option<Self> {
        let mut numbers = text.split('/').map(|number| number.parse().ok());
        let revision = numbers.next()??;
        let compact_revision = numbers.next()??;
        Some(Self { revision, compact_revision, text })
    }

    fn covers_the_same(&self, other: &Self) -> bool {
        (self.revision, self.compact_revision) == (other.revision, other.compact_revision)
    }
}
