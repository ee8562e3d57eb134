//! Locks: how two runs are kept from changing a resource at once.
//!
//! Each of two applies could find three healthy members, and restart another one. The lock of a
//! Terraform backend does not help with a second state or with `etcd-node drain`. A lock in etcd
//! would be unavailable just when the cluster needs a repair.
//!
//! So each host has an `flock` for each resource, which the helper of a run holds. It ends with
//! that helper, seconds after a killed run has lost its connection, and never needs to be broken. A
//! run must get the lock on *every* host that it reaches, and those must be a majority, so that any
//! two runs meet on some host. Plans and refreshes take no lock.
//!
//! For example, run A reaches the hosts 1 and 2, and run B the hosts 2 and 3. Both ask all hosts at
//! once, and A wins on 2. B releases 3, and then waits for each host in the order of the machine
//! IDs, which rules out a deadlock. If A takes longer than 20 seconds, B fails before its first
//! step, and names A. A run that reaches only host 3 fails at once. A drained host holds the locks
//! of its clusters, so no apply changes them until the drain ends.
//!
//! A broken connection releases a lock unnoticed. So a run renews its locks before each wave, and
//! relies only on an observation that it made while it held them.
//!
//! Some changes need fewer hosts. An unreachable host does not count if its member was removed, or
//! if a forced new cluster declares it lost. A CA needs only its active node, so that it can fail
//! over. A destroy locks whichever hosts it reaches, and so does the repair of a backup schedule or
//! a client certificate. An update of only the timers' helper disrupts nothing, and takes no such
//! lock.

use std::{
    fmt::Display,
    ops::Deref,
    sync::atomic::{AtomicBool, Ordering},
};

use parking_lot::Mutex;

use super::renewal::{Renewal, observe_during};
use futures::future::join_all;
use host::{
    proto::{LockRequest, UnlockRequest},
    rpc,
};
use planner::{name::NodeKey, quorum::Quorum};
use runtime::{
    diagnostics::HostError,
    executor::Ensure,
    hosts::Hosts,
    session::{Session, new_id},
};

use crate::{context::Context, remote::facts::Facts};

/// How long to wait for another apply of the same resource. A killed apply releases its locks when
/// its helpers notice, which takes seconds.
const LOCK_WAIT_MS: u32 = 20_000;

/// The lock of a resource, held by the helpers on its hosts.
pub(crate) struct Locked<'a, C = Context> {
    hosts: &'a Hosts<C>,
    name: String,
    /// Distinguishes this change from others in the same process.
    token: String,
    /// Nodes whose machines are known, in the order of their machine IDs.
    order: Vec<NodeKey>,
    /// How many nodes there are.
    nodes: usize,
    /// Whether the latest attempt obtained the lock on the hosts of all nodes.
    is_held_on_all_hosts: AtomicBool,
    /// Completed steps, which the next renewal adds to one host's audit log.
    steps: Mutex<Vec<String>>,
}

/// Takes the lock of a resource on all hosts that can be reached.
///
/// # Errors
/// [`HostError`] if another run has it, or if fewer than a majority can be reached.
pub(crate) async fn lock<'a, C: Deref<Target = Session> + Send + Sync>(
    hosts: &'a Hosts<C>,
    name: &str,
    facts: &Facts,
) -> Result<Locked<'a, C>, HostError> {
    let (locked, count) = lock_reached(hosts, name, facts).await?;
    if locked.is_sufficient(count) {
        return Ok(locked);
    }
    locked.release().await;
    Err(HostError::refused(
        format!(
            "only {count} of {} hosts can be reached. A change needs more than half of them, so \
             that two applies cannot change {name} at once",
            facts.len()
        ),
        "bring the hosts back and run apply again; nothing was changed.",
    ))
}

/// Takes the lock on the hosts that can be reached, however few, and returns their number. A
/// deletion continues later on hosts that are down.
///
/// # Errors
/// [`HostError`] if another run has it.
pub(crate) async fn lock_reached<'a, C: Deref<Target = Session> + Send + Sync>(
    hosts: &'a Hosts<C>,
    name: &str,
    facts: &Facts,
) -> Result<(Locked<'a, C>, usize), HostError> {
    // An attempt that waits for nothing cannot deadlock, so it needs no order.
    let attempt = Locked::new(hosts, name, facts);
    if let Ok(taken) = attempt.take_all().await {
        return Ok((attempt, taken.count));
    }
    attempt.release().await;
    // A new token, because a helper may delay that release.
    let locked = Locked::new(hosts, name, facts);
    let mut count = 0;
    for key in &locked.order {
        match locked.take(key, LOCK_WAIT_MS).await {
            Ok(_) => count += 1,
            Err(error) if error.is_unreachable() => {}
            Err(error) => {
                locked.release().await;
                return Err(error);
            }
        }
    }
    Ok((locked, count))
}

/// The result of one lock request to each host.
#[derive(Default)]
struct Taken {
    /// How many hosts hold the lock now.
    count: usize,
    /// How many of them held it before.
    already_held: usize,
    unreachable: Option<HostError>,
}

impl<'a, C: Deref<Target = Session> + Send + Sync> Locked<'a, C> {
    /// A lock that no host holds yet.
    fn new(hosts: &'a Hosts<C>, name: &str, facts: &Facts) -> Self {
        let mut order: Vec<(&str, &NodeKey)> = facts
            .iter()
            .filter_map(|(key, fact)| Some((fact.known()?.machine_id.as_str(), key)))
            .collect();
        order.sort();
        Self {
            hosts,
            name: name.to_owned(),
            token: new_id(),
            order: order.into_iter().map(|(_, key)| key.clone()).collect(),
            nodes: facts.len(),
            is_held_on_all_hosts: AtomicBool::new(false),
            steps: Mutex::default(),
        }
    }

    /// Lets `status --watch` show a sentence.
    pub(crate) fn log(&self, sentence: String) {
        self.steps.lock().push(sentence);
    }

    /// Logs a completed step, if it has changed something.
    pub(crate) fn log_done(&self, step: &impl Display, ensure: Ensure) {
        if ensure != Ensure::NotNeeded {
            self.log(format!("done: {step:#}"));
        }
    }

    fn is_sufficient(&self, count: usize) -> bool {
        Quorum::of(self.nodes).is_met_by(count)
    }

    /// Returns whether the host already held the lock.
    async fn take(&self, key: &NodeKey, wait_ms: u32) -> Result<bool, HostError> {
        let request = LockRequest {
            name: self.name.clone(),
            holder: self.hosts.context().operator.clone(),
            wait_ms,
            token: self.token.clone(),
            steps: std::mem::take(&mut self.steps.lock()),
        };
        let taken = self.hosts.call(key, "Lock", rpc!(lock, request));
        Ok(taken.await?.was_held)
    }

    /// Requests the lock on all hosts concurrently, and fails if another run has it on one of them.
    async fn take_all(&self) -> Result<Taken, HostError> {
        self.is_held_on_all_hosts.store(false, Ordering::Relaxed);
        let answers = join_all(self.order.iter().map(|key| self.take(key, 0))).await;
        let mut taken = Taken::default();
        for answer in answers {
            match answer {
                Ok(was_held) => {
                    taken.count += 1;
                    taken.already_held += usize::from(was_held);
                }
                Err(error) if error.is_unreachable() => taken.unreachable = Some(error),
                Err(error) => return Err(error),
            }
        }
        self.is_held_on_all_hosts.store(taken.count == self.nodes, Ordering::Relaxed);
        Ok(taken)
    }

    async fn renew(&self) -> Result<Renewal, HostError> {
        let taken = self.take_all().await?;
        match taken.unreachable {
            Some(error) if !self.is_sufficient(taken.count) => Err(error),
            _ if taken.already_held == self.nodes => Ok(Renewal::Uninterrupted),
            _ => Ok(Renewal::Interrupted),
        }
    }

    /// Checks that the lock is still held, and reacquires it where its helper has exited, so that
    /// the next step cannot overlap with another run.
    ///
    /// # Errors
    /// [`HostError`] if another run took it meanwhile, or if fewer than a majority can be reached.
    pub(crate) async fn keep(&self) -> Result<(), HostError> {
        self.renew().await.map(|_| ())
    }

    /// Keeps the lock, and returns an observation that was made under it. `observe` may run twice,
    /// and must change nothing on the hosts.
    ///
    /// # Errors
    /// See [`Self::keep`].
    pub(crate) async fn observe<F: Future>(
        &self,
        observe: impl Fn() -> F,
    ) -> Result<F::Output, HostError> {
        if self.is_held_on_all_hosts.load(Ordering::Relaxed) {
            return observe_during(self.renew(), observe).await;
        }
        // A concurrent observation would be discarded, and its success would restart the wait for
        // another run's lock.
        self.keep().await?;
        Ok(Box::pin(observe()).await)
    }

    /// Releases the lock. On an unreachable host, it ends with the connection.
    pub(crate) async fn release(self) {
        let releases = self.order.iter().map(|key| {
            let request = UnlockRequest { name: self.name.clone(), token: self.token.clone() };
            self.hosts.call(key, "Unlock", rpc!(unlock, request))
        });
        for release in join_all(releases).await {
            if let Err(error) = release {
                tracing::debug!(error = %error, "releasing a lock failed");
            }
        }
    }
}
