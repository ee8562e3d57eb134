//! Reads options from a member's configuration file as it is on the host.

use crate::{
    etcd_cluster::change::Desired,
    name::NodeKey,
    observation::{facts::MemberFact, observed::Observed},
};

/// Whether `member` has the peer URL in the node's configuration file, which an earlier change may
/// have written.
pub(crate) fn is_written(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    member: &MemberFact,
) -> bool {
    let url = observed
        .configuration(desired, key)
        .and_then(|file| file.get("initial-advertise-peer-urls"));
    url.is_some_and(|url| member.peer_urls.iter().any(|listed| listed == url))
}

/// The roots that an unresponsive member is configured to trust, if an apply has written others
/// than `desired` has. That is the state in an unfinished CA rotation, and in the last stage of a
/// takeover.
pub fn other_trusted_roots<'a>(
    desired: &Desired,
    observed: &'a Observed,
    key: &NodeKey,
) -> Option<&'a str> {
    let path = desired.configuration_path(key);
    let is_intact = !observed.host(key)?.files.get(&path)?.is_edited();
    let roots = observed.configuration(desired, key)?.roots()?;
    let is_hidden = observed.member(key).is_none();
    (is_intact && is_hidden && roots != desired.verification_path()).then_some(roots)
}
