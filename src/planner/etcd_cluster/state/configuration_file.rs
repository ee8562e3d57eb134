//! Reads options from a member's configuration file as it is on the host.

use crate::{
    etcd_cluster::change::Desired,
    name::NodeKey,
    observation::{facts::MemberFact, observed::Observed},
};

/// Whether `member` has the peer URL in the node's configuration file, which an earlier change may have written.
pub(crate) fn is_written(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    member: &MemberFact,
) -> bool {
    let url = written(desired, observed, key, "initial-advertise-peer-urls");
    url.is_some_and(|url| member.peer_urls.iter().any(|listed| listed == url))
}

/// An option in the configuration file of a node, without its quotes.
pub(crate) fn written<'a>(
    desired: &Desired,
    observed: &'a Observed,
    key: &NodeKey,
    option: &str,
) -> Option<&'a str> {
    let text = observed.configuration(&desired.name, key)?;
    let mut values = text.lines().filter_map(|line| {
        let (name, value) = line.split_once(": ")?;
        (name == option).then_some(value)
    });
    Some(values.next()?.trim_matches('"'))
}
