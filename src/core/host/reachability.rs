//! Which routes have not accepted a connection: one record for each, shared by all logins.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{Bastion, Error, SshTarget};

/// How long a failure of a route is remembered.
pub(crate) const FAILURE_LIFETIME: Duration = Duration::from_mins(1);

/// The maximum age of the last failed attempt that [`Patience::FullUnlessRecentlyFailed`] reuses.
const RECENT_FAILURE_AGE: Duration = Duration::from_secs(5);

/// How long a caller waits for a host that does not accept the TCP connection. A slow host does
/// accept it, and always gets the whole connect timeout for the rest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Patience {
    /// A new attempt with the connect timeout, for decisions about quorum and fencing. Like every
    /// caller, it gets the last refusal while its route backs off.
    #[default]
    Full,
    /// Like `Full`, but reuses the last failure if an attempt with the connect timeout has failed
    /// on this route in the last minute, and the latest attempt failed only seconds ago.
    FullUnlessRecentlyFailed,
    /// A new attempt with [`Timing::brief`](crate::Timing::brief).
    Brief,
    /// Like `Brief`, but reuses the failure of any attempt on this route in the last minute.
    BriefUnlessRecentlyFailed,
}

impl Patience {
    pub(crate) fn is_brief(self) -> bool {
        matches!(self, Self::Brief | Self::BriefUnlessRecentlyFailed)
    }
}

/// The settings that decide whether a TCP connection succeeds.
#[derive(PartialEq, Eq, Hash)]
pub(crate) struct Route {
    host: String,
    port: u16,
    bastion: Option<Bastion>,
    proxy_command: Option<String>,
}

impl Route {
    pub(crate) fn of(SshTarget { host, port, profile, .. }: &SshTarget) -> Self {
        let bastion = profile.bastion.clone();
        let proxy_command = profile.proxy_command.clone();
        Self { host: host.clone(), port: *port, bastion, proxy_command }
    }
}

#[derive(Clone)]
struct Failure {
    error: Error,
    at: Instant,
    /// When the last attempt with the connect timeout failed.
    full_at: Option<Instant>,
}

/// Consecutive refusals of a route.
struct Backoff {
    error: Error,
    since: Instant,
    until: Instant,
}

/// The pause after a route has refused connections for this long.
///
/// `ufw limit` refuses a source that has tried 6 connections in 30 s, and counts the refused ones.
/// One attempt in 8 s lets that lapse, and still finds a new VM soon after its boot. If that does
/// not help, other processes share the limit.
fn pause(refused_for: Duration) -> Duration {
    if refused_for > Duration::from_mins(3) {
        return Duration::from_secs(35);
    }
    refused_for.min(Duration::from_secs(8))
}

#[derive(Default)]
struct Record {
    backoff: Option<Backoff>,
    failure: Option<Failure>,
    /// The start of the first attempt without a result. It is in progress, or was cancelled.
    pending: Option<Instant>,
}

#[derive(Default)]
pub(crate) struct Reachability(Mutex<HashMap<Route, Record>>);

impl Reachability {
    fn with<T>(&self, target: &SshTarget, access: impl FnOnce(&mut Record) -> T) -> T {
        let mut routes = self.0.lock();
        let record = routes.entry(Route::of(target)).or_default();
        record.pending.take_if(|since| since.elapsed() >= FAILURE_LIFETIME);
        access(record)
    }

    /// Records the start of an attempt.
    pub(crate) fn begin(&self, target: &SshTarget) {
        self.with(target, |record| *record.pending.get_or_insert_with(Instant::now));
    }

    /// Whether the route has just failed, or has left attempts without a result for `limit`.
    pub(crate) fn is_overdue(&self, target: &SshTarget, limit: Duration) -> bool {
        let since = self.with(target, |record| record.pending);
        self.has_failed(target) || since.is_some_and(|since| since.elapsed() >= limit)
    }

    /// The earlier failure to return, in place of a new attempt, for a call that was made at
    /// `requested_at`.
    pub(crate) fn failure(
        &self,
        target: &SshTarget,
        patience: Patience,
        requested_at: Instant,
    ) -> Option<Error> {
        let refusal = self.with(target, |record| {
            let backoff = record.backoff.as_ref()?;
            (Instant::now() < backoff.until).then(|| backoff.error.clone())
        });
        refusal.or_else(|| self.reusable_failure(target, patience, requested_at))
    }

    fn reusable_failure(
        &self,
        target: &SshTarget,
        patience: Patience,
        requested_at: Instant,
    ) -> Option<Error> {
        let failure = self.with(target, |record| record.failure.clone())?;
        let at = if patience.is_brief() { failure.at } else { failure.full_at? };
        let is_reused = match patience {
            Patience::Full => false,
            Patience::Brief => at > requested_at,
            Patience::FullUnlessRecentlyFailed => {
                at.elapsed() < FAILURE_LIFETIME && failure.at.elapsed() < RECENT_FAILURE_AGE
            }
            Patience::BriefUnlessRecentlyFailed => at.elapsed() < FAILURE_LIFETIME,
        };
        is_reused.then_some(failure.error)
    }

    /// Records the result of an attempt. Any answer, also a refusal, shows that the route works.
    pub(crate) fn record(&self, target: &SshTarget, error: Option<&Error>, is_full: bool) {
        let refusal = error.filter(|error| error.may_be_rate_limit()).cloned();
        let at = Instant::now();
        let error = error.filter(|error| error.is_unanswered()).cloned();
        self.with(target, |record| {
            let Record { failure: before, backoff, .. } = std::mem::take(record);
            let since = backoff
                .filter(|last| at < last.until + FAILURE_LIFETIME)
                .map_or(at, |last| last.since);
            record.backoff =
                refusal.map(|error| Backoff { error, since, until: at + pause(at - since) });
            let full_at = if is_full { Some(at) } else { before.and_then(|before| before.full_at) };
            record.failure = error.map(|error| Failure { error, at, full_at });
        });
    }

    pub(crate) fn has_failed(&self, target: &SshTarget) -> bool {
        self.reusable_failure(target, Patience::BriefUnlessRecentlyFailed, Instant::now()).is_some()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{Patience::*, *};
    use crate::{Profile, error::CONNECTING};

    fn target(user: &str) -> SshTarget {
        let profile = Arc::new(Profile::new(user));
        SshTarget { host: "192.0.2.1".to_owned(), port: 22, user: None, host_key: None, profile }
    }

    #[tokio::test(start_paused = true)]
    async fn a_failure_serves_other_logins_but_no_caller_that_needs_a_new_or_longer_attempt() {
        let timeout = |doing| Error::Timeout {
            host: String::new(),
            port: 22,
            seconds: 4,
            doing,
            banner: String::new(),
        };
        let record = Reachability::default();
        let spared = || {
            let is_spared =
                |patience| record.failure(&target("other"), patience, Instant::now()).is_some();
            [Full, FullUnlessRecentlyFailed, Brief, BriefUnlessRecentlyFailed].map(is_spared)
        };
        record.record(&target("root"), Some(&timeout(CONNECTING)), false);
        assert_eq!(spared(), [false, false, false, true]);
        record.record(&target("root"), Some(&timeout(CONNECTING)), true);
        assert_eq!(spared(), [false, true, false, true]);
        tokio::time::advance(RECENT_FAILURE_AGE).await;
        assert_eq!(spared(), [false, false, false, true], "the host may have returned");
        record.record(&target("root"), Some(&timeout("exchanging keys")), true);
        assert_eq!(spared(), [false; 4], "a slow host is alive");
    }

    #[tokio::test(start_paused = true)]
    async fn a_route_with_cancelled_attempts_is_overdue_until_it_answers_or_a_minute_passes() {
        let (record, target) = (Reachability::default(), target("root"));
        let limit = Duration::from_secs(2);
        for is_answered in [true, false] {
            record.begin(&target);
            assert!(!record.is_overdue(&target, limit));
            tokio::time::advance(limit).await;
            record.begin(&target);
            assert!(record.is_overdue(&target, limit));
            if is_answered {
                record.record(&target, None, true);
            } else {
                tokio::time::advance(FAILURE_LIFETIME).await;
            }
            assert!(!record.is_overdue(&target, limit));
        }
    }
}
