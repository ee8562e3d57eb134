//! Names and the manifest of a CA on its host.

use serde::{Deserialize, Serialize};

use crate::{
    name::{Name, NodeKey},
    system_user,
};

/// The root certificate. Like the paths below, it is relative to the CA's directory.
pub const ROOT: &str = "certs/root_ca.crt";
/// The intermediate certificate, which signs.
pub const INTERMEDIATE: &str = "certs/intermediate_ca.crt";
/// step-ca's configuration.
pub const CONFIGURATION: &str = "config/ca.json";

/// The parts of a CA's key material. The helper reports a hash for each, under its [`Part::key`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Root,
    RootKey,
    Intermediate,
    ProvisionerKey,
    /// The provisioners and names of a CA that was taken over.
    Previous,
}

impl Part {
    pub const ALL: [Self; 5] =
        [Self::Intermediate, Self::RootKey, Self::ProvisionerKey, Self::Root, Self::Previous];

    /// Its key in the facts of a host. Private states store these, so they must never change.
    pub fn key(self) -> &'static str {
        match self {
            Self::Root => "root",
            Self::RootKey => "key of the root",
            Self::Previous => "previous provisioners",
            Self::Intermediate => "intermediate",
            Self::ProvisionerKey => "provisioner key",
        }
    }

    /// Its name in messages.
    pub fn description(self) -> &'static str {
        match self {
            Self::Root => "root certificate",
            Self::RootKey => "root key",
            Self::Previous => "list of previous provisioners",
            Self::Intermediate => "intermediate",
            Self::ProvisionerKey => "provisioner key",
        }
    }
}

/// `step-ca`, or `step-ca-<instance>` for a second one on the same host.
pub fn stem(instance: Option<&Name>) -> String {
    instance.map_or_else(|| "step-ca".to_owned(), |instance| format!("step-ca-{instance}"))
}

/// The CA's directory under /etc.
pub fn directory(instance: Option<&Name>) -> String {
    format!("/etc/{}", stem(instance))
}

/// The user that step-ca runs as, which is named after the CA's directory.
pub fn user(directory: &str) -> String {
    let name = directory.rsplit('/').next().unwrap_or(directory);
    system_user::shortened(name.to_owned())
}

/// The CA's owner name in the ledger.
pub fn owner(name: &Name) -> String {
    format!("etcd_step_ca/{name}")
}

/// The CA's record in the ledger, written by each apply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// Always 1. Newer formats are rejected.
    pub format: u32,
    /// The CA's UID.
    pub id: String,
    /// Key of the node on this host.
    pub node: NodeKey,
    /// Distinguishes several CAs on one host.
    pub instance: Option<String>,
    /// Port of the API.
    pub port: u16,
    /// The hash of the configuration that step-ca was started with. On a standby, the one that it
    /// would start with.
    pub started_with: String,
    /// Whether this node is active rather than a standby.
    #[serde(default = "default_signs")]
    pub signs: bool,
    /// The configuration to recover on import. Opaque to this crate.
    #[serde(default)]
    pub record: String,
}

/// Manifests from versions without standbys always describe the active node.
fn default_signs() -> bool {
    true
}

impl Manifest {
    /// Returns `None` if the text is invalid or has an unknown format.
    pub fn parse(text: &str) -> Option<Self> {
        serde_json::from_str::<Self>(text).ok().filter(|manifest| manifest.format == 1)
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("plain data serializes to JSON")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_ca_on_a_host_has_its_own_user() {
        assert_eq!(user("/etc/step-ca"), "step-ca");
        assert_eq!(user("/etc/step-ca-b"), "step-ca-b");
        let of = |end: &str| user(&format!("/etc/step-ca-{}{end}", "a".repeat(39)));
        assert_eq!(of("1").len(), system_user::LONGEST);
        assert_ne!(of("1"), of("2"));
    }
}
