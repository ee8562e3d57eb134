//! Names and the manifest of a CA on its host.

use serde::{Deserialize, Serialize};

use crate::{
    name::{Name, NodeKey},
    system_user,
};

/// `step-ca`, or `step-ca-<instance>` for a second one on the same host.
pub fn stem(instance: Option<&Name>) -> String {
    instance.map_or_else(
        || "step-ca".to_owned(),
        |instance| format!("step-ca-{instance}"),
    )
}

/// Its directory below /etc.
pub fn directory(instance: Option<&Name>) -> String {
    format!("/etc/{}", stem(instance))
}

/// The user that step-ca runs as: it is named like the directory of the CA.
pub fn user(directory: &str) -> String {
    let name = directory.rsplit('/').next().unwrap_or(directory);
    system_user::shortened(name.to_owned())
}

/// Owner in the ledger.
pub fn owner(name: &Name) -> String {
    format!("etcd_step_ca/{name}")
}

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

    #[test]
    fn each_ca_on_a_host_has_a_user_of_its_own() {
        assert_eq!(user("/etc/step-ca"), "step-ca");
        assert_eq!(user("/etc/step-ca-b"), "step-ca-b");
        let of = |end: &str| user(&format!("/etc/step-ca-{}{end}", "a".repeat(39)));
        assert_eq!(of("1").len(), system_user::LONGEST);
        assert_ne!(of("1"), of("2"));
    }
}
