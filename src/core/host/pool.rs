//! One connection per host and login, shared by all its callers.
//!
//! Connects on first use, to many hosts concurrently, and once per host regardless of the number of
//! callers. Replaces dead connections, and retries only transient errors.

use std::{collections::HashMap, net::IpAddr, sync::Arc, time::Duration};

use aws_lc_rs::rand;
use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use tokio::{
    sync::{Mutex as AsyncMutex, watch},
    time::{Instant, sleep},
};
use tracing::{debug, info};

use crate::{
    Dial, Error, FirstUse, HelperSource, Node, SshTarget,
    error::quoted_banner,
    launch::{CACHE, Launch, Trust},
    node::Operator,
    reachability::{FAILURE_LIFETIME, Patience, Reachability},
    rejections::Rejections,
    relay::Relay,
    report::Reporter,
    session::{Session, Shared},
};

/// The total number of attempts for a connection that is dropped.
const MAX_ATTEMPTS: u32 = 3;

/// The minimum delay before the second attempt, doubled before the third. Jitter adds up to the
/// same amount again, so that many connections do not retry at once.
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The connect timeout for one minute after a host has timed out. Otherwise every observation of a
/// cluster would wait for the host that is down. It allows for one retransmission, which is sent
/// after a second (RFC 6298, section 2).
const SHORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Once in this interval, the short timeout applies only to the TCP connection and not to the key
/// exchange. A slow host would otherwise never finish its key exchange again.
const SLOW_RETRY_INTERVAL: Duration = Duration::from_secs(20);

/// All connections of the process. Cheap to clone; clones are the same pool.
#[derive(Clone)]
pub struct Pool(Arc<dyn Connect>);

/// The pool's operations. A trait object for the same reason as
/// [`Carrier`](crate::carrier::Carrier).
trait Connect: Send + Sync {
    fn node<'a>(
        &'a self,
        target: &'a SshTarget,
        patience: Patience,
    ) -> BoxFuture<'a, Result<Node, Error>>;
    fn forget_failure(&self, target: &SshTarget) -> BoxFuture<'_, ()>;
    fn reachability(&self) -> &Reachability;
    fn relay(&self) -> &Relay;
    fn rejections(&self) -> &Rejections;
    fn sessions(&self) -> &Shared;
    fn stop(&self);
    fn close(&self) -> BoxFuture<'_, ()>;
}

struct Connections {
    helpers: HelperSource,
    operator: Operator,
    relay: Relay,
    sessions: Shared,
    rejections: Rejections,
    cache: String,
    /// If set, it opens the streams to the helpers instead of SSH.
    dial: Option<Arc<dyn Dial>>,
    slots: Mutex<HashMap<SshTarget, Arc<AsyncMutex<State>>>>,
    reachability: Reachability,
    stop: watch::Sender<bool>,
}

/// The connection state of one host.
#[derive(Default)]
struct State {
    node: Option<Node>,
    /// The last failure and its time, for callers that were already waiting.
    failed: Option<(Instant, Error)>,
    /// The end of the last attempt whose key exchange had the whole connect timeout.
    last_full_attempt: Option<Instant>,
}

impl State {
    fn timed_out_recently(&self) -> bool {
        self.failed.as_ref().is_some_and(|(when, error)| {
            matches!(error, Error::Timeout { .. }) && when.elapsed() < FAILURE_LIFETIME
        })
    }
}

impl Pool {
    /// `operator` names this run ("tofu apply by root@ci, pid 4711"); it is sent to the helpers
    /// for their log and locks.
    pub fn new(helpers: HelperSource, operator: &str) -> Self {
        Self::with_settings(helpers, operator, CACHE, None)
    }

    /// A pool that reaches its hosts without SSH.
    pub fn over(dial: Arc<dyn Dial>, operator: &str) -> Self {
        Self::with_settings(HelperSource::default(), operator, CACHE, Some(dial))
    }

    /// A pool that keeps helpers in another directory on the hosts.
    #[cfg(test)]
    pub(crate) fn with_cache(helpers: HelperSource, operator: &str, cache: &str) -> Self {
        Self::with_settings(helpers, operator, cache, None)
    }

    fn with_settings(
        helpers: HelperSource,
        operator: &str,
        cache: &str,
        dial: Option<Arc<dyn Dial>>,
    ) -> Self {
        Self(Arc::new(Connections {
            helpers,
            operator: Operator::new(operator),
            relay: Relay::default(),
            sessions: Shared::default(),
            rejections: Rejections::default(),
            cache: cache.to_owned(),
            dial,
            slots: Mutex::default(),
            reachability: Reachability::default(),
            stop: watch::Sender::new(false),
        }))
    }

    /// The helper on a host, over the existing connection or a new one.
    pub async fn node(&self, target: &SshTarget) -> Result<Node, Error> {
        self.reach(target, Patience::Full).await
    }

    /// Like [`Pool::node`], for a caller that need not wait as long for a dead host.
    pub async fn reach(&self, target: &SshTarget, patience: Patience) -> Result<Node, Error> {
        self.0.node(target, patience).await
    }

    /// Like [`Pool::node`], for a host that may be booting: it gets the full connect timeout and
    /// rejected keys again. Only a new machine also gets a rejected password again.
    pub async fn retry(&self, target: &SshTarget, is_new_machine: bool) -> Result<Node, Error> {
        self.0.forget_failure(target).await;
        self.0.rejections().forget(target, is_new_machine).await;
        self.node(target).await
    }

    /// The banner of an unfinished login on the route, as a clause for a caller's own timeout.
    pub fn pending_banner(&self, target: &SshTarget) -> String {
        let jumps =
            std::iter::successors(target.profile.bastion.as_ref(), |hop| hop.bastion.as_deref());
        let hops = jumps.map(|hop| (&hop.host, hop.port)).chain([(&target.host, target.port)]);
        hops.map(|(host, port)| quoted_banner(&self.0.sessions().banner(host, port).lock()))
            .collect()
    }

    /// Whether a host has just failed to connect, or has not connected for `limit`.
    pub fn is_overdue(&self, target: &SshTarget, limit: Duration) -> bool {
        self.0.reachability().is_overdue(target, limit)
    }

    /// Lets a host fetch a missing helper from another host that this was called for, or offer it
    /// to them on `address`.
    pub fn relay_helper(&self, target: &SshTarget, address: IpAddr) {
        self.0.relay().add(target, address);
    }

    /// Cancels connection attempts and refuses new ones. Calls in progress continue.
    pub fn stop(&self) {
        self.0.stop();
    }

    /// Closes all connections. Their helpers finish the current step and exit.
    pub async fn close(&self) {
        self.0.close().await;
    }
}

impl Connect for Connections {
    fn node<'a>(
        &'a self,
        target: &'a SshTarget,
        patience: Patience,
    ) -> BoxFuture<'a, Result<Node, Error>> {
        Box::pin(async move {
            let requested_at = Instant::now();
            let slot = self.slot(target);
            let mut state = slot.lock().await;
            if let Some((when, error)) = &state.failed
                && *when >= requested_at
            {
                return Err(error.clone());
            }
            // A pin that became known after the login may contradict it. A new handshake reports
            // that.
            let first_use = target.profile.first_use.as_ref();
            if first_use.and_then(FirstUse::mismatch).is_some() {
                state.node = None;
            }
            if let Some(node) = &state.node {
                if node.is_alive().await {
                    self.reachability.record(target, None, false);
                    return Ok(node.clone());
                }
                info!("the connection to {} is dead; reconnecting", target.host);
            }
            state.node = None;
            if let Some(error) = self.reachability.failure(target, patience, requested_at) {
                return Err(error);
            }
            let profile = &target.profile;
            let is_direct = profile.bastion.is_none() && profile.proxy_command.is_none();
            let brief = if patience.is_brief() && is_direct { profile.timing.brief } else { None };
            let has_failed = state.timed_out_recently()
                || (brief.is_some() && self.reachability.has_failed(target));
            let is_due =
                state.last_full_attempt.is_none_or(|when| when.elapsed() >= SLOW_RETRY_INTERVAL);
            let (limited, is_full) = match (has_failed, is_due, brief) {
                (false, _, None) => (target.clone(), true),
                (false, _, Some(limit)) => (target.with_accept_timeout(limit), true),
                (true, true, _) | (true, _, Some(_)) => {
                    (target.with_accept_timeout(SHORT_TIMEOUT), true)
                }
                (true, false, None) => (target.with_connect_timeout(SHORT_TIMEOUT), false),
            };
            self.reachability.begin(target);
            let connected = self.connect(&limited).await;
            self.reachability.record(
                target,
                connected.as_ref().err(),
                brief.is_none() && !has_failed,
            );
            if is_full {
                state.last_full_attempt = Some(Instant::now());
            }
            match connected {
                Ok(node) => {
                    state.failed = None;
                    state.node = Some(node.clone());
                    Ok(node)
                }
                // The failure of a brief attempt is not stored. It must neither shorten a later
                // attempt with the full connect timeout, nor be returned in its place.
                Err(error) if brief.is_some() && error.is_unanswered() => Err(error),
                Err(error) => {
                    state.failed = Some((Instant::now(), error.clone()));
                    Err(error)
                }
            }
        })
    }

    fn forget_failure(&self, target: &SshTarget) -> BoxFuture<'_, ()> {
        let slot = self.slot(target);
        Box::pin(async move { slot.lock().await.failed = None })
    }

    fn reachability(&self) -> &Reachability {
        &self.reachability
    }

    fn relay(&self) -> &Relay {
        &self.relay
    }

    fn rejections(&self) -> &Rejections {
        &self.rejections
    }

    fn sessions(&self) -> &Shared {
        &self.sessions
    }

    fn stop(&self) {
        self.stop.send_replace(true);
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let slots: Vec<_> = {
                let mut slots = self.slots.lock();
                slots.drain().map(|(_, slot)| slot).collect()
            };
            let closing = slots.iter().map(|slot| async {
                if let Some(node) = slot.lock().await.node.take() {
                    node.close().await;
                }
            });
            join_all(closing).await;
            self.sessions.release();
        })
    }
}

impl Connections {
    fn slot(&self, target: &SshTarget) -> Arc<AsyncMutex<State>> {
        let mut slots = self.slots.lock();
        Arc::clone(slots.entry(target.clone()).or_default())
    }

    async fn connect(&self, target: &SshTarget) -> Result<Node, Error> {
        let mut stop = self.stop.subscribe();
        let stopped = || Error::Stopped { host: target.host.clone() };
        let attempts = Box::pin(self.connect_with_retries(target));
        tokio::select! {
            biased;
            _ = stop.wait_for(|is_stopped| *is_stopped) => Err(stopped()),
            node = self.rejections.guard(target, attempts) => node,
        }
    }

    async fn connect_with_retries(&self, target: &SshTarget) -> Result<Node, Error> {
        let mut attempt = 1;
        loop {
            let started = Instant::now();
            match self.attempt(target).await {
                Ok(node) => return Ok(node),
                // A host that was unresponsive for the whole timeout will not respond in the next
                // second.
                Err(error @ Error::Timeout { .. }) => return Err(error),
                // A host that the network reports as unreachable after several seconds is not
                // retried either.
                Err(error)
                    if attempt < MAX_ATTEMPTS
                        && error.is_transient()
                        && !error.may_be_rate_limit()
                        && started.elapsed() < SHORT_TIMEOUT =>
                {
                    debug!(host = target.host, attempt, error = %error, "retrying");
                    sleep(pause(attempt)).await;
                    attempt += 1;
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn attempt(&self, target: &SshTarget) -> Result<Node, Error> {
        let started = Instant::now();
        let timing = &target.profile.timing;
        if let Some(dial) = &self.dial {
            let operator = self.operator.clone();
            return Node::over_wire(&target.host, dial.dial(target)?, timing, operator).await;
        }
        let session = Session::open(target, &self.sessions).await?;
        if target.profile.is_read_only {
            let reporter = Reporter::new(session, target.user());
            return Ok(Node::over_reports(&target.host, reporter, timing, self.operator.clone()));
        }
        let logged_in = started.elapsed();
        let mut launch = Launch {
            host: &target.host,
            user: target.user(),
            // Root needs no sudo, so a host that prompts anyway is trying to obtain the password of
            // other hosts.
            sudo_password: if target.user() == "root" {
                None
            } else {
                target.profile.sudo_password.as_ref()
            },
            helpers: &self.helpers,
            cache: &self.cache,
            trust: Trust::Name,
            limit: timing.start,
        };
        let mut participant = self.relay.participant(target);
        let launched = match launch.start(&session, &mut participant).await {
            Err(Error::Start { refusal, .. }) if refusal.may_be_corrupt_cache() => {
                debug!(host = target.host, %refusal, "verifying the cached helper");
                launch.trust = Trust::Hash;
                launch.start(&session, &mut participant).await?
            }
            started => started?,
        };
        let operator = self.operator.clone();
        let node = Node::over_ssh(&target.host, session, launched, timing, operator).await?;
        participant.share(&target.host, &node).await;
        debug!(
            host = target.host,
            login_ms = logged_in.as_millis(),
            elapsed_ms = started.elapsed().as_millis(),
            "connected"
        );
        Ok(node)
    }
}

fn pause(attempt: u32) -> Duration {
    let mut byte = [0];
    rand::fill(&mut byte).expect("the system provides random numbers");
    let least = FIRST_RETRY_DELAY * 2_u32.pow(attempt - 1);
    least + least * u32::from(byte[0]) / 255
}

#[cfg(test)]
mod tests;
