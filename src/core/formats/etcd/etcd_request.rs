//! Every request that is sent to etcd, and the oldest version that can apply it (ADR 32).
//!
//! A member proposes a request without regard to the versions of its peers, and a peer that does
//! not know an entry of the raft log panics. Sources: `raft_internal.proto` and `v3_server.go` of
//! etcd 3.4.23, 3.5.33 and 3.7.1.

use std::fmt;

/// A minor version of etcd 3.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Minor(pub u64);

impl Minor {
    /// The oldest version that can be joined, because it introduced learners.
    pub const OLDEST_JOINED: Self = Self(4);

    /// Parses a version such as `3.4` or `3.5.0-rc.1`.
    pub fn parse(version: &str) -> Option<Self> {
        let minor = version.strip_prefix("3.")?.split('.').next()?;
        minor.parse().ok().map(Self)
    }

    /// The version of the oldest member. `None` until a leader has reached all members of a new
    /// cluster, which then reports no cluster version, or 3.0 (`monitorVersions`).
    pub fn of_cluster(cluster_version: &str) -> Option<Self> {
        Self::parse(cluster_version).filter(|minor| minor.0 > 0)
    }

    /// Whether members of this version apply all requests about users and roles as later versions
    /// do.
    pub fn applies_auth_requests(self) -> bool {
        let mut requests = REQUESTS.iter().filter(|(name, _)| name.starts_with("Auth/"));
        requests.all(|(name, _)| check(name, self).is_ok())
    }
}

impl fmt::Display for Minor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "3.{}", self.0)
    }
}

#[derive(Clone, Copy)]
enum Route {
    /// The request adds nothing to the raft log.
    Local,
    /// Every member applies it, and must have at least this minor version.
    Raft(u64),
}

use Route::{Local, Raft};

pub const AUTH_STATUS: &str = "Auth/AuthStatus";
pub const USER_ADD: &str = "Auth/UserAdd";

/// By gRPC service and method. Versions before 3.3 are not distinguished.
const REQUESTS: &[(&str, Route)] = &[
    ("KV/Range", Local),
    // Only a transaction that writes is replicated.
    ("KV/Txn", Raft(3)),
    ("KV/Compact", Raft(3)),
    ("Watch/Watch", Local),
    ("Lease/LeaseGrant", Raft(3)),
    ("Lease/LeaseTimeToLive", Local),
    ("Cluster/MemberList", Local),
    // Members are always added as learners.
    ("Cluster/MemberAdd", Raft(4)),
    ("Cluster/MemberPromote", Raft(4)),
    ("Cluster/MemberRemove", Raft(3)),
    ("Cluster/MemberUpdate", Raft(3)),
    ("Maintenance/Status", Local),
    ("Maintenance/HashKV", Local),
    ("Maintenance/Snapshot", Local),
    ("Maintenance/Defragment", Local),
    ("Maintenance/MoveLeader", Local),
    ("Maintenance/Alarm", Raft(3)),
    ("Maintenance/Downgrade", Raft(5)),
    // 3.4.31 applies it too, but the cluster version has no patch number.
    (AUTH_STATUS, Raft(5)),
    // Only a successful login is replicated.
    ("Auth/Authenticate", Raft(3)),
    ("Auth/AuthEnable", Raft(3)),
    ("Auth/AuthDisable", Raft(3)),
    // 3.5 replicates the password as a hash. 3.4 ignores that field, and sets an empty password.
    (USER_ADD, Raft(5)),
    ("Auth/UserChangePassword", Raft(5)),
    ("Auth/UserGet", Raft(3)),
    ("Auth/UserList", Raft(3)),
    ("Auth/UserDelete", Raft(3)),
    ("Auth/UserGrantRole", Raft(3)),
    ("Auth/UserRevokeRole", Raft(3)),
    ("Auth/RoleAdd", Raft(3)),
    ("Auth/RoleGet", Raft(3)),
    ("Auth/RoleList", Raft(3)),
    ("Auth/RoleDelete", Raft(3)),
    ("Auth/RoleGrantPermission", Raft(3)),
    ("Auth/RoleRevokePermission", Raft(3)),
];

/// Why a request must not be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unsafe {
    #[error("it is not known which versions of etcd can apply it; this is a bug in the provider")]
    Unlisted,
    #[error(
        "all members must run etcd {needed} or later to apply it, but a member may run {oldest}"
    )]
    TooNew { needed: Minor, oldest: Minor },
}

/// Checks a request, such as `KV/Range`, against the version of the cluster's oldest member.
pub fn check(request: &str, oldest: Minor) -> Result<(), Unsafe> {
    match REQUESTS.iter().find(|(name, _)| *name == request) {
        None => Err(Unsafe::Unlisted),
        Some(&(_, Raft(needed))) if Minor(needed) > oldest => {
            Err(Unsafe::TooNew { needed: Minor(needed), oldest })
        }
        Some(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refuses_only_what_the_oldest_member_cannot_apply() {
        let refused = |minor| {
            let names = REQUESTS.iter().map(|(name, _)| *name);
            names.filter(|name| check(name, Minor(minor)).is_err()).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(
            refused(4),
            "Maintenance/Downgrade Auth/AuthStatus Auth/UserAdd Auth/UserChangePassword"
        );
        assert_eq!(refused(5), "");
        assert_eq!(check("KV/Put", Minor(7)), Err(Unsafe::Unlisted));
    }
}
