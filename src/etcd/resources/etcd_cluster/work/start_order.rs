//! Starts several members so that they do not wait for each other.
//!
//! A member listens, asks each peer a question, and only then serves: for its data hash if it has
//! data (`corrupt.go`, `InitialCheck`), and otherwise for its member list (`isMemberBootstrapped`).
//! A peer that serves responds, and one that has not started refuses immediately. For every peer in
//! between, the member waits until the request times out.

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

use super::ClusterWork;
use crate::etcd_cluster::observe;

/// etcd's timeout of the request for a hash, with an election timeout of 5 s. A longer wait would
/// cost more than it saves.
pub(super) const HASH_TIMEOUT: Duration = Duration::from_secs(15);

/// The head start of a member whose progress cannot be observed. It is enough for a small database.
const HEAD_START: Duration = Duration::from_secs(1);

/// The shortest interval between probes of the peer port.
const PAUSE: Duration = Duration::from_millis(20);

fn is_starting(unit: &UnitFact) -> bool {
    SubState::parse(&unit.sub_state).is_starting()
}

impl ClusterWork<'_> {
    /// Starts the members one after another. A host that fails or stalls does not keep the
    /// remaining members from starting.
    pub(super) async fn start_all(&self, nodes: &[NodeKey]) -> Result<(), HostError> {
        // The mutex is fair, so the members start in the order of `nodes`.
        let queue = Mutex::new(());
        let start = |key| self.start_in_turn(key, &queue, nodes.last() == Some(key));
        let results = join_all(nodes.iter().map(start)).await;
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
            // A large database is probed less often.
            sleep(PAUSE.max(since.elapsed() / 20)).await;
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
