//! Which node's keys count, and what is wrong with the copies on the others.

use super::{
    desired::Desired,
    observed::{Manifest, Observed},
};
use crate::{
    facts::{CaFact, HostFacts},
    name::NodeKey,
};

/// The node whose keys the others get. One that signs comes before one that should: it has the newest.
pub(super) fn source<'a>(desired: &'a Desired, observed: &Observed) -> Option<&'a NodeKey> {
    let is_whole = |key: &&NodeKey| {
        let host = observed.host(key);
        // One that a person put back from a backup has no ledger.
        let is_known =
            |host: &HostFacts| host.owner.is_some() || desired.root_fingerprint.is_some();
        host.is_some_and(|host| is_known(host) && ca(desired, host).is_some())
    };
    let whole = desired.nodes.keys().filter(is_whole);
    whole.min_by_key(|key| {
        let signs = observed.host(key).is_some_and(signs);
        // A node that died while it was active still signs when it is back, with the register of that day.
        let was_active = desired.former_active.as_ref() == Some(*key);
        (!signs, !(signs && was_active), **key != desired.active)
    })
}

/// The CA on a host, if it could sign and has the root that clients trust.
fn ca<'a>(desired: &Desired, host: &'a HostFacts) -> Option<&'a CaFact> {
    let root = desired.root_fingerprint.as_ref();
    host.ca.as_ref().filter(|ca| {
        !ca.root_fingerprint.is_empty()
            && root.is_none_or(|root| *root == ca.root_fingerprint)
            && ca.lost.is_empty()
            && ca.trial_error.is_empty()
    })
}

/// Whether a host is told to sign, and not to stand by.
pub(super) fn signs(host: &HostFacts) -> bool {
    manifest(host).is_none_or(|manifest| manifest.signs)
}

/// What the last apply wrote down on a host.
pub(super) fn manifest(host: &HostFacts) -> Option<Manifest> {
    Manifest::parse(&host.owner.as_ref()?.manifest)
}

/// Why the keys on a host are copied anew from those of `source`, in a sentence; `None` if they are the same.
pub(super) fn fault(
    desired: &Desired,
    observed: &Observed,
    source: &NodeKey,
    host: &HostFacts,
) -> Option<String> {
    let wanted = observed.host(source)?.ca.as_ref()?;
    let from = desired.called(source);
    let copy = host
        .ca
        .as_ref()
        .filter(|ca| !ca.root_fingerprint.is_empty());
    let Some(copy) = copy else {
        return Some(format!("it has no copy of the keys on {from}"));
    };
    // The helper does not replace it.
    if copy.root_fingerprint != wanted.root_fingerprint {
        let root = &copy.root_fingerprint;
        return Some(format!("it holds another CA, with the root {root}"));
    }
    if let Some(path) = copy.lost.first() {
        return Some(format!("{path} is missing"));
    }
    if !copy.trial_error.is_empty() {
        return Some(format!("it could not sign: {}", copy.trial_error));
    }
    let mut parts = wanted.parts.iter();
    if let Some((part, _)) = parts.find(|(part, hash)| copy.parts.get(*part) != Some(hash)) {
        return Some(format!("its {part} is not the one on {from}"));
    }
    (copy.consumers != wanted.consumers)
        .then(|| format!("its register of clusters and clients is not the one on {from}"))
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
