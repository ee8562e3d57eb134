//! The count of a resource's completed applies, which shows whether a state is current (ADR 33).

use serde::{Deserialize, Serialize};

/// What the last completed update has recorded on a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generation {
    /// The resource's ID. The file may have outlived an earlier resource of the same name.
    pub id: String,
    /// The value of the attribute `generation` after that update.
    pub number: u32,
    /// SHA-256 of the configuration that it applied.
    pub configuration: String,
    /// Its user, machine and working directory.
    pub by: String,
}

impl Generation {
    /// A creation writes no record, because no state can be behind it.
    pub const FIRST: u32 = 1;

    /// The file of a resource, by its owner name in the ledger.
    pub fn path(owner: &str) -> String {
        format!("/etc/etcd-node/generation-{}.json", owner.replace('/', "-"))
    }
}
