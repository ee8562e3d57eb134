//! The guard that makes a printed `etcd-node leave` command expire (ADR 48).
//!
//! A recovery prints one command for each lost host. Host 1 returns, is cleaned with its command,
//! and becomes a member again. If the same command is pasted a week later, its resource name and
//! ID still match, and it would remove a live member.
//!
//! So each write of an apply records the controller's time in the host's ledger, before a member
//! can start there. A printed command carries the time as of which it is right, and is refused on
//! a host that an apply has written to since.

/// Precedes the time among the pairs of `OWNER ID`.
pub const WORD: &str = "as-of";

/// Holds the time in printed commands that have no `as-of`. They live on in tickets, and would run
/// unguarded if the helper ignored it.
pub const VARIABLE: &str = "ETCD_NODE_AS_OF";

/// The time as of which a command is right, in Unix milliseconds by the controller's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AsOf(pub i64);

impl AsOf {
    pub fn parse(text: &str) -> Option<Self> {
        text.parse().ok().map(Self)
    }

    /// Whether the command still applies to a resource that an apply last changed at this time.
    pub fn covers(self, changed_ms: i64) -> bool {
        changed_ms <= self.0
    }
}

impl std::fmt::Display for AsOf {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(formatter)
    }
}
