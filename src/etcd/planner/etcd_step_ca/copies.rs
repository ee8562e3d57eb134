//! Chooses the node with the authoritative keys, and compares the other nodes' copies with them.

use formats::pki::ca::Part;

use super::{
    desired::Desired,
    observed::{Manifest, Observed},
};
use crate::{
    name::NodeKey,
    observation::facts::{CaFact, CheckResult, HostFacts},
};

/// The node that the keys are copied from. A node that currently signs is preferred to the
/// configured active node, because it has the newest data.
pub(super) fn source<'a>(desired: &'a Desired, observed: &Observed) -> Option<&'a NodeKey> {
    let is_complete = |key: &&NodeKey| {
        let host = observed.host(key);
        // A CA that an operator restored from a backup has no ledger entry.
        let is_known =
            |host: &HostFacts| host.owner.is_some() || desired.root_fingerprint.is_some();
        host.is_some_and(|host| is_known(host) && ca(desired, host).is_some())
    };
    let complete = desired.nodes.keys().filter(is_complete);
    let of = |key| observed.host(key)?.ca.as_ref();
    let copies: Vec<&CaFact> = complete.clone().filter_map(of).collect();
    let has_lost_register = |own: &CaFact| {
        own.lacks_register
            && copies.iter().any(|other| other.parts == own.parts && !other.consumers.is_empty())
    };
    let needs_repair = |own: &CaFact| {
        has_lost_register(own) || copies.iter().any(|other| has_better_root_key(other, own))
    };
    complete.filter(|key| !of(key).is_some_and(needs_repair)).min_by_key(|key| {
        let signs = observed.host(key).is_some_and(signs);
        // A node that went down while active still signs when it returns, but its consumer list is
        // stale.
        let was_active = desired.former_active.as_ref() == Some(*key);
        (!signs, !(signs && was_active), **key != desired.active)
    })
}

/// Whether a copy from `other` repairs the root key of `own`, and rolls nothing else back.
fn has_better_root_key(other: &CaFact, own: &CaFact) -> bool {
    let is_kept = |(name, hash): (&String, &String)| {
        other.parts.get(name).is_some_and(|copy| copy == hash || name == Part::RootKey.key())
    };
    own.root_key.has_failed()
        && !other.root_key.has_failed()
        && other.consumers == own.consumers
        && own.parts.iter().all(is_kept)
}

/// Whether one of the `remaining` nodes has signed with the key that `host` has: with the root's,
/// or with the intermediate's if the root's is kept elsewhere.
pub(super) fn is_redundant(host: &HostFacts, remaining: &Observed) -> bool {
    let Some(own) = &host.ca else { return false };
    let mut others = remaining.hosts.values().filter_map(|host| host.known()?.ca.as_ref());
    others.any(|other| {
        let has_same_key = match own.parts.get(Part::RootKey.key()) {
            Some(key) => {
                other.parts.get(Part::RootKey.key()) == Some(key)
                    && other.root_key == CheckResult::Passed
            }
            None => own.parts.iter().all(|(name, hash)| other.parts.get(name) == Some(hash)),
        };
        has_same_key && !own.parts.is_empty() && other.signing == CheckResult::Passed
    })
}

/// The backup that the keys come from. It is used only while no observed node has them.
pub fn backup_to_restore<'a>(desired: &'a Desired, observed: &Observed) -> Option<&'a str> {
    let backup = desired.restore.as_deref()?;
    source(desired, observed).is_none().then_some(backup)
}

/// The CA on a host, if it can sign and has the root that clients trust.
pub(crate) fn ca<'a>(desired: &Desired, host: &'a HostFacts) -> Option<&'a CaFact> {
    let root = desired.root_fingerprint.as_ref();
    host.ca.as_ref().filter(|ca| {
        !ca.root_fingerprint.is_empty()
            && root.is_none_or(|root| *root == ca.root_fingerprint)
            && ca.lost.is_empty()
            && !ca.signing.has_failed()
    })
}

/// Whether the host's manifest makes it active rather than a standby.
pub(super) fn signs(host: &HostFacts) -> bool {
    manifest(host).is_none_or(|manifest| manifest.signs)
}

/// The manifest that the last apply wrote on a host.
pub(super) fn manifest(host: &HostFacts) -> Option<Manifest> {
    Manifest::parse(&host.owner.as_ref()?.manifest)
}

/// Why the keys on a host must be copied again from `source`, or `None` if they match.
pub(super) fn fault(
    desired: &Desired,
    observed: &Observed,
    source: &NodeKey,
    host: &HostFacts,
) -> Option<String> {
    let original = observed.host(source)?.ca.as_ref()?;
    let from = desired.label(source);
    let copy = host.ca.as_ref().filter(|ca| !ca.root_fingerprint.is_empty());
    let Some(copy) = copy else {
        return Some(format!("the keys have not been copied from {from}"));
    };
    // The helper refuses to overwrite a different CA.
    if copy.root_fingerprint != original.root_fingerprint {
        let root = &copy.root_fingerprint;
        return Some(format!("the host has a different CA, with root fingerprint {root}"));
    }
    if let Some(path) = copy.lost.first() {
        return Some(format!("{path} is missing"));
    }
    if let Some(why) = copy.signing.error() {
        return Some(format!("the CA failed a test signature: {why}"));
    }
    let differs = |part: &Part| {
        let hash = original.parts.get(part.key());
        hash.is_some() && copy.parts.get(part.key()) != hash
    };
    if let Some(part) = Part::ALL.into_iter().find(differs) {
        let part = part.description();
        return Some(format!("the {part} differs from the one on {from}"));
    }
    (copy.consumers != original.consumers)
        .then(|| format!("the list of clusters and clients differs from the one on {from}"))
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests;
