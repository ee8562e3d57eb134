//! Tracks running work, which is completed even if its caller disconnects.

use std::collections::BTreeMap;

use tokio::sync::watch;

/// The number of running calls, by owner.
type Running = BTreeMap<String, usize>;

#[derive(Clone, Debug)]
pub(crate) struct InFlight(watch::Sender<Running>);

/// Counts as one running call until it is dropped.
#[derive(Debug)]
pub(crate) struct Guard {
    running: watch::Sender<Running>,
    owner: String,
}

impl InFlight {
    pub(crate) fn new() -> Self {
        Self(watch::Sender::new(Running::new()))
    }

    pub(crate) fn begin(&self, owner: &str) -> Guard {
        let count = |running: &mut Running| *running.entry(owner.to_owned()).or_default() += 1;
        self.0.send_modify(count);
        Guard { running: self.0.clone(), owner: owner.to_owned() }
    }

    /// Whether a call is running for `owner`.
    pub(crate) fn is_running(&self, owner: &str) -> bool {
        self.0.borrow().contains_key(owner)
    }

    /// Waits until no call is running for `owner`.
    pub(crate) async fn wait_for(&self, owner: &str) {
        // The channel cannot close, because `self` holds a sender.
        let mut running = self.0.subscribe();
        let _ = running.wait_for(|all| !all.contains_key(owner)).await;
    }

    /// Waits until no call is running.
    pub(crate) async fn idle(&self) {
        let mut running = self.0.subscribe();
        let _ = running.wait_for(BTreeMap::is_empty).await;
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.running.send_modify(|running| {
            if let Some(count) = running.get_mut(&self.owner) {
                *count -= 1;
                if *count == 0 {
                    running.remove(&self.owner);
                }
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn counts_running_calls_per_owner() {
        let in_flight = InFlight::new();
        let (first, second) = (in_flight.begin("a"), in_flight.begin("a"));
        let other = in_flight.begin("b");
        drop(first);
        assert!(in_flight.is_running("a") && in_flight.is_running("b"));
        drop(second);
        assert!(!in_flight.is_running("a"));
        in_flight.wait_for("a").await;
        let waiting = tokio::spawn({
            let in_flight = in_flight.clone();
            async move { in_flight.idle().await }
        });
        drop(other);
        waiting.await.expect("no panic");
    }
}
