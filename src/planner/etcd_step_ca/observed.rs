//! A CA as it was seen.

use serde::{Deserialize, Serialize};

use crate::name::NodeKey;

pub use crate::observed::Observed;

/// What an apply writes down on the host about the CA.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// 1. A newer one is not read.
    pub format: u32,
    /// Uid of the CA.
    pub id: String,
    /// Key of the node on this host.
    pub node: NodeKey,
    /// Name of the second CA on a host.
    pub instance: Option<String>,
    /// Port of the API.
    pub port: u16,
    /// Hash of the configuration that the running step-ca was started with; of a node that stands by, the one that it
    /// would be started with.
    pub started_with: String,
    /// It signs, and does not stand by.
    #[serde(default = "yes")]
    pub signs: bool,
    /// What an import wants to find again; opaque here.
    #[serde(default)]
    pub record: String,
}

/// Older builds had no other nodes.
fn yes() -> bool {
    true
}

impl Manifest {
    /// Reads what a host has.
    pub fn parse(text: &str) -> Option<Self> {
        serde_json::from_str::<Self>(text)
            .ok()
            .filter(|manifest| manifest.format == 1)
    }

    /// As JSON.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("texts and numbers are JSON")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_step_ca::fixture::{config, host, lost, read, seen};

    #[test]
    fn private_bytes_come_back() {
        for observed in [seen(host(&read(&config()))), lost()] {
            let bytes = observed.store();
            assert_eq!(bytes, observed.store());
            assert_eq!(Observed::load(&bytes), Ok(Some(observed)));
        }
        assert_eq!(Observed::load(b"nothing"), Ok(None));
    }

    #[test]
    fn a_manifest_of_a_newer_format_is_not_read() {
        let owner = host(&read(&config())).owner.expect("an owner");
        assert!(Manifest::parse(&owner.manifest).is_some());
        let newer = owner.manifest.replace("\"format\":1", "\"format\":2");
        assert_eq!(Manifest::parse(&newer), None);
    }
}
