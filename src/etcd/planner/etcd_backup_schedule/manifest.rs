//! What a host's ledger records about a backup schedule.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::desired::Desired;
use crate::{
    backup::{SecretName, UnverifiedSecrets},
    name::NodeKey,
    observation::facts::HostFacts,
};

/// The record that an apply writes to a host's ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The format version, currently 1.
    pub format: u32,
    /// The resource's ID.
    pub id: String,
    /// Key of the node on this host.
    pub node: NodeKey,
    /// The version of the secrets that were written; `None` if there are none.
    pub secrets_version: Option<i64>,
    /// The arguments that an import recovers. Opaque to the planner.
    pub record: String,
    #[serde(flatten)]
    pub unverified: UnverifiedSecrets,
}

impl Manifest {
    /// The manifest of a host whose secrets need no verification.
    pub fn of(desired: &Desired, key: &NodeKey) -> Self {
        Self {
            format: 1,
            id: desired.id.clone(),
            node: key.clone(),
            secrets_version: desired.secrets_version,
            record: desired.record.clone(),
            unverified: UnverifiedSecrets::default(),
        }
    }

    pub(super) fn on(host: &HostFacts) -> Option<Self> {
        serde_json::from_str(&host.owner.as_ref()?.manifest).ok()
    }

    /// The secrets of a host that no backup has verified yet.
    pub(super) fn unverified_on(host: &HostFacts) -> BTreeSet<SecretName> {
        Self::on(host).map_or_default(|manifest| manifest.unverified.secrets)
    }

    /// Serializes the manifest.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a manifest serializes to JSON")
    }
}
