//! Starts several members so that they do not wait for each other.
//!
//! A member with data listens, loads its database, asks each peer for its data hash (`corrupt.go`,
//! `InitialCheck`), and only then serves. A peer that serves responds, and one that has not started
//! refuses immediately. For every peer in between, the member waits until the request times out.

use std::time::Duration;

use formats::unit_state::SubState;
use futures::future::join_all;
use host::proto::{PeerPortState, UnitFact};
use planner::name::NodeKey;
use runtime::{diagnostics::HostError, executor::Ensure};
use tokio::{
    sync::Mutex,
    time::{Instant, sleep, timeout_at},
};

use super::{ClusterWork, lock_ignoring_poison};
use crate::etcd_cluster::observe;

/// etcd's timeout of that request, with an election timeout of 5 s. A longer wait would cost more
/// than it saves.
pub(super) const HASH_TIMEOUT: Duration = Duration::from_secs(15);

/// The head start of a member whose progress cannot be observed. It is enough for a small database.
const HEAD_START: Duration = Duration::from_secs(1);

/// Interval between probes of the peer port.
const PAUSE: Duration = Duration::from_millis(200);

fn is_starting(unit: &UnitFact) -> bool {
    SubState::parse(&unit.sub_state).is_starting()
}

impl ClusterWork<'_> {
    /// Members without data start together, and those with data one after another. A host that
    /// fails or stalls does not keep the remaining members from starting.
    pub(super) async fn start_all(&self, nodes: &[NodeKey]) -> Result<(), HostError> {
        let has_data =
            |key: &NodeKey| lock_ignoring_poison(&self.last_observed).has_data(self.desired, key);
        let results = if nodes.iter().any(has_data) {
            // The mutex is fair, so the members start in the order of `nodes`.
            let queue = Mutex::new(());
            let start = |key| self.start_in_turn(key, &queue, nodes.last() == Some(key));
            join_all(nodes.iter().map(start)).await
        } else {
            join_all(nodes.iter().map(|key| self.start(key))).await
        };
        results.into_iter().try_for_each(|result| result.map(drop))
    }

    /// Holds `queue` until the member serves its peers, for at most [`HASH_TIMEOUT`].
    async fn start_in_turn(
        &self,
        key: &NodeKey,
        queue: &Mutex<()>,
        is_last: bool,
    ) -> Result<Ensure, HostError> {
        let turn = queue.lock().await;
        let deadline = Instant::now() + HASH_TIMEOUT;
        let mut start = Box::pin(self.start(key));
        let Ok(started) = timeout_at(deadline, &mut start).await else {
            drop(turn);
            return start.await;
        };
        if started.is_ok() && !is_last {
            let state = timeout_at(deadline, Box::pin(self.await_peer_port(key))).await;
            let state = state.unwrap_or(PeerPortState::Starting);
            tracing::debug!(
                node = %key, peer_port = state.as_str_name(), "starting the next member"
            );
        }
        started
    }

    /// Waits while a member loads its database. Failures are left to the wait for its health.
    pub(super) async fn await_peer_port(&self, key: &NodeKey) -> PeerPortState {
        let since = Instant::now();
        loop {
            sleep(PAUSE).await;
            let request = observe::peer_port(self.desired, key);
            let Ok(response) = self.hosts.observe(key, request).await else {
                return PeerPortState::Unknown;
            };
            let state = response.peer_ports().next().unwrap_or_default();
            let is_loading =
                state == PeerPortState::Starting && response.units.iter().any(is_starting);
            if state == PeerPortState::Serving || (!is_loading && since.elapsed() >= HEAD_START) {
                return state;
            }
        }
    }
}
