//! The count of a resource's completed applies, which shows whether a state is current (ADR 33).

use serde::{Deserialize, Serialize};

/// What the last completed update has recorded on a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generation {
    /// The resource's ID. The file may have outlived an earlier resource of the same name.
    pub id: String,
    /// The value of the attribute `generation` after that update.
    pub number: u32,
    /// The configuration that it applied.
    #[serde(flatten)]
    pub digests: Digests,
    /// The user, machine and working directory of that update.
    pub by: String,
    /// That configuration is of a cluster, and sets no `version`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_default_version: bool,
}

/// What identifies a configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Digests {
    /// The SHA-256 of the configuration.
    pub configuration: String,
    /// The SHA-256 of the configuration without the arguments that an outdated state may revert.
    /// Only clusters have such arguments.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub irreversible: Option<String>,
}

impl Generation {
    /// The generation after a creation. A creation writes no record, because no state can be older
    /// than it.
    pub const FIRST: u32 = 1;

    /// The generation of the resource `id` on a host whose file has this text, or is missing.
    pub fn number_in(text: Option<&str>, id: &str) -> u32 {
        let record = text.and_then(|text| serde_json::from_str::<Self>(text).ok());
        Self::number_of(record.as_ref(), id)
    }

    /// The generation of the resource `id` on a host that has this record, or none.
    pub fn number_of(record: Option<&Self>, id: &str) -> u32 {
        record.filter(|record| record.id == id).map_or(Self::FIRST, |record| record.number)
    }

    /// The file of a resource, by its owner name in the ledger.
    pub fn path(owner: &str) -> String {
        format!("/etc/etcd-node/generation-{}.json", owner.replace('/', "-"))
    }
}
