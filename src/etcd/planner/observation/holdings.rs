//! The serial numbers that the nodes of a resource have been given.
//!
//! A host is often off by the time that its node is removed, and its certificates must be revoked
//! all the same. So the private state remembers every number that was issued or observed, until it
//! has been revoked. For example, node 3 has the number 7 for the key K, and then gets a new host.
//! Once that host has a certificate for another key, no node has K, and 7 is withdrawn.
//!
//! An apply that is killed saves no state, and if only the provider is killed, Core even drops the
//! private state. So the remaining hosts get a record of all numbers when an update starts, and
//! before a new host gets a certificate. The next refresh reads it. A completed apply deletes it.

use std::collections::{BTreeMap, BTreeSet};

use formats::pki::{role::is_reserved, serial::Serial};
use serde::{Deserialize, Serialize};

use crate::{
    name::NodeKey,
    observation::facts::{CertificateFact, HostFacts},
};

pub(super) const UNSAVED_PREFIX: &str = "/etc/etcd-node/unsaved-certificates-";

/// The record of the holdings that no state may have, by the resource's owner name in the ledger.
pub fn unsaved_path(owner: &str) -> String {
    format!("{UNSAVED_PREFIX}{}.json", owner.replace('/', "-"))
}

/// A certificate, and all of its renewals that keep the serial number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Holding {
    pub node: NodeKey,
    pub serial: Serial,
    pub identity: Identity,
    /// The fingerprint of its key.
    pub key: String,
    /// When the number ceases to matter; `None` if renewals keep it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_ms: Option<i64>,
}

/// The names that decide what a certificate has access to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Identity {
    /// The etcd user.
    pub common_name: String,
    /// The name by which a cluster admits it.
    pub admitted_name: String,
}

impl Identity {
    /// `None` for a certificate that this provider has not issued.
    pub fn of(common_name: &str, dns_names: &[String]) -> Option<Self> {
        let admitted_name = dns_names.iter().find(|name| is_reserved(name))?.clone();
        Some(Self { common_name: common_name.to_owned(), admitted_name })
    }
}

impl Holding {
    /// What an observed certificate amounts to, if its host has its key.
    pub fn of(node: &NodeKey, fact: &CertificateFact) -> Option<Self> {
        let serial = fact.serial.filter(|_| fact.key_matches)?;
        Some(Self {
            node: node.clone(),
            serial,
            identity: Identity::of(&fact.common_name, &fact.dns_names)?,
            key: fact.key_fingerprint.clone(),
            expires_ms: serial.is_random().then_some(fact.not_after_ms),
        })
    }

    /// The next certificate of a node of the resource `id`. It keeps the number of the `current`
    /// one, unless its key or its names change.
    pub fn next(
        id: &str,
        node: &NodeKey,
        identity: Identity,
        key: String,
        current: Option<Self>,
        random: u32,
    ) -> Self {
        let kept = current.filter(|current| {
            current.serial.is_for_node(id, node)
                && current.identity == identity
                && current.key == key
        });
        let serial = kept.map_or_else(|| Serial::for_node(id, node, random), |kept| kept.serial);
        Self { node: node.clone(), serial, identity, key, expires_ms: None }
    }
}

/// The configured nodes, each with its certificates. `None` while those are unknown, or have yet to
/// be replaced.
pub(crate) type Holders<'a> = BTreeMap<&'a NodeKey, Option<Vec<Holding>>>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holdings(BTreeSet<Holding>);

impl Holdings {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &Holding> {
        self.0.iter()
    }

    pub fn extend(&mut self, holdings: impl IntoIterator<Item = Holding>) {
        self.0.extend(holdings);
    }

    pub fn retain(&mut self, keep: impl FnMut(&Holding) -> bool) {
        self.0.retain(keep);
    }

    /// Adds the certificates on the host of a node, and forgets that node's expired ones.
    pub(super) fn observe(&mut self, node: &NodeKey, host: &HostFacts) {
        self.0.retain(|holding| {
            holding.node != *node || holding.expires_ms.is_none_or(|end_ms| end_ms > host.now_ms)
        });
        let own = host.certificates.values().filter(|_| host.owner.is_some());
        self.0.extend(own.filter_map(|fact| Holding::of(node, fact)));
        let record = host.files.iter().find(|(path, _)| path.starts_with(UNSAVED_PREFIX));
        let unsaved =
            record.and_then(|(_, file)| serde_json::from_str(file.content.as_ref()?).ok());
        self.0.extend::<Vec<Holding>>(unsaved.unwrap_or_default());
    }

    /// Whether any certificate of a node is known.
    pub(crate) fn has_any(&self, node: &NodeKey) -> bool {
        self.0.iter().any(|holding| holding.node == *node)
    }

    /// Whether a node has had a certificate whose number the provider has chosen.
    pub(crate) fn has_stable_serial(&self, node: &NodeKey) -> bool {
        self.0.iter().any(|holding| holding.node == *node && !holding.serial.is_random())
    }

    /// The numbers that a configured node has, or may have.
    pub(crate) fn in_use(&self, holders: &Holders<'_>) -> BTreeSet<Serial> {
        let current = holders.values().flatten().flatten();
        let possible = self.0.iter().filter(|holding| holders.get(&holding.node) == Some(&None));
        current.chain(possible).map(|holding| holding.serial).collect()
    }

    /// The numbers of nodes that have left, and those for which no current certificate of their
    /// node `is_successor`. A number that several nodes share waits for the last of them.
    pub(crate) fn withdrawn(
        &self,
        holders: &Holders<'_>,
        is_successor: impl Fn(&Holding, &Holding) -> bool,
    ) -> BTreeSet<Serial> {
        let is_withdrawn = |holding: &&Holding| match holders.get(&holding.node) {
            None => true,
            Some(None) => false,
            Some(Some(current)) => !current.iter().any(|current| is_successor(current, holding)),
        };
        let withdrawn = self.0.iter().filter(is_withdrawn).map(|holding| holding.serial);
        &withdrawn.collect() - &self.in_use(holders)
    }
}
