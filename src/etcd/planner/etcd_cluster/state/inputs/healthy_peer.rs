//! Selects the member that receives membership requests.

use model::Diagnostic;

use crate::{etcd_cluster::change::Desired, name::NodeKey, observation::observed::Observed};

/// A healthy node other than `key`, preferably the leader, which is the only member that can
/// promote a learner if clients authenticate with certificates.
pub fn healthy_peer<'a>(
    desired: &'a Desired,
    observed: &Observed,
    key: &NodeKey,
) -> Result<&'a NodeKey, Diagnostic> {
    let others = desired.nodes.keys();
    let healthy = others.filter(|other| *other != key && observed.is_healthy(other));
    let other = healthy.min_by_key(|other| !observed.leads(other));
    other.ok_or_else(|| {
        Diagnostic::refusal(
            "no healthy member is available to change the member list",
            "bring a majority of the members back online first.",
        )
    })
}

/// Like [`healthy_peer`], but falls back to `key` itself if it is healthy.
pub fn healthy_peer_or_self<'a>(
    desired: &'a Desired,
    observed: &Observed,
    key: &'a NodeKey,
) -> Result<&'a NodeKey, Diagnostic> {
    let other = healthy_peer(desired, observed, key);
    other.or_else(|refusal| {
        let is_healthy = observed.is_healthy(key);
        is_healthy.then_some(key).ok_or(refusal)
    })
}
