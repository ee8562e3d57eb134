//! Building blocks for the configurations and facts in the tests of all resources on hosts.

use std::collections::BTreeMap;

use formats::unit_state::{ActiveState, LoadState, UnitFileState};

use crate::{
    config::{common::Common, node::NodeConfig},
    host::rendered_file::sha256,
    lifecycle::{
        assessment::{Assessment, Update, UpdateMode},
        machines::Machines,
        on_hosts::{OnHosts, View},
    },
    name::{Name, NodeKey},
    observation::{
        facts::{FileFact, HostFacts, UnitFact},
        observed::Observed,
    },
    pki::issuer::Issuer,
};

pub(crate) fn key(text: &str) -> NodeKey {
    NodeKey::parse(text).expect("a key")
}

pub(crate) fn node(host: &str) -> NodeConfig {
    NodeConfig { host: host.to_owned(), ..NodeConfig::default() }
}

/// Node 1 on 10.0.1.11, and so on.
pub(crate) fn nodes(count: usize) -> BTreeMap<String, NodeConfig> {
    let entry = |key: usize| (key.to_string(), node(&format!("10.0.1.{}", 10 + key)));
    (1..=count).map(entry).collect()
}

/// A world-readable file owned by root, as an apply writes it.
pub(crate) fn written(content: &str) -> FileFact {
    FileFact {
        sha256: sha256(content.as_bytes()),
        recorded_sha256: sha256(content.as_bytes()),
        mode: 0o644,
        user: "root".to_owned(),
        group: "root".to_owned(),
        ..FileFact::default()
    }
}

/// A running, enabled unit.
pub(crate) fn running() -> UnitFact {
    UnitFact {
        load_state: LoadState::Loaded,
        active_state: ActiveState::Active,
        unit_file_state: UnitFileState::Enabled,
        ..UnitFact::default()
    }
}

pub(crate) fn issuer() -> Issuer {
    Issuer {
        name: Name::parse("main").expect("a name"),
        urls: vec!["https://10.0.1.10:9000".to_owned()],
        fingerprint: Some(sha256(b"root")),
        directory: "/etc/step-ca".to_owned(),
        port: 9000,
        keeps_serials: true,
    }
}

/// A host before the first apply.
pub(crate) fn bare() -> HostFacts {
    HostFacts {
        architecture: "x86_64".to_owned(),
        init: "systemd".to_owned(),
        systemd_version: 252,
        machine_id: "machine-1".to_owned(),
        ..HostFacts::default()
    }
}

impl<D: OnHosts> Update<D> {
    /// An update without drift or new machines.
    pub(crate) fn unchanged(desired: D, known: Observed) -> Self {
        Self {
            prior: Common::default(),
            configured: Common::default(),
            before: Some(desired.clone()),
            desired: Ok(desired),
            refreshed: known.clone(),
            machines: Machines { known, ..Machines::default() },
            changes_settings: false,
            may_repeat_plan: false,
        }
    }

    /// The plan of such an update, with these observations.
    pub(crate) fn assess_view(view: View<D>) -> Assessment {
        let update = Self::unchanged(view.desired.clone(), view.known.clone());
        update.assess(&UpdateMode::InPlace(Box::new(view)), false, model::Diagnostics::new())
    }
}
