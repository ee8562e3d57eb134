//! Test fixtures: CA configurations, and the facts that an apply leaves.

use std::collections::BTreeMap;

use formats::unit_state::{ActiveState, UnitFileState};
use model::{Diagnostic, Diagnostics};

use super::{Certificates, Config, Desired, Manifest, Observed, directory, unit, unit_file};
use crate::{
    config::common::Common,
    fixture::{self, node, running, written},
    host::rendered_file::sha256,
    lifecycle::on_hosts::OnHostsExt as _,
    name::NodeKey,
    observation::facts::{CaFact, Fact, FileFact, HostFacts, OwnerFact, UnitFact},
    release::{checksums::Archives, version},
};

pub(super) fn key() -> NodeKey {
    NodeKey::parse("1").expect("a key")
}

pub(crate) fn config() -> Config {
    Config {
        common: Common {
            name: "main".into(),
            nodes: [("1".to_owned(), node("10.0.1.10"))].into_iter().collect(),
            ..Common::default()
        },
        active_node: "1".into(),
        ..Config::default()
    }
}

pub(super) fn validate(config: &Config) -> Vec<Diagnostic> {
    validate_with(config, &Certificates::default())
}

pub(super) fn validate_with(config: &Config, certificates: &Certificates) -> Vec<Diagnostic> {
    let mut diagnostics = Diagnostics::default();
    let desired = Desired::read(config, certificates, &Archives::default(), &mut diagnostics);
    assert_eq!(desired.is_none(), diagnostics.has_errors());
    diagnostics.0
}

pub(crate) fn read(config: &Config) -> Desired {
    read_with(config, &Certificates::default())
}

pub(super) fn read_with(config: &Config, certificates: &Certificates) -> Desired {
    let mut diagnostics = Diagnostics::default();
    let desired = Desired::read(config, certificates, &Archives::default(), &mut diagnostics);
    let mut desired = desired.unwrap_or_else(|| panic!("{diagnostics:?}"));
    desired.id = "0123456789abcdef".to_owned();
    desired
}

fn file(content: &str) -> FileFact {
    FileFact {
        content: Some(content.to_owned()),
        owner: "etcd_step_ca/main".to_owned(),
        ..written(content)
    }
}

pub(super) fn manifest(desired: &Desired, started_with: &str) -> OwnerFact {
    let manifest = Manifest {
        format: 1,
        id: desired.id.clone(),
        node: key(),
        instance: desired.instance.as_ref().map(ToString::to_string),
        port: desired.port,
        started_with: started_with.to_owned(),
        signs: true,
        record: String::new(),
    };
    OwnerFact { id: desired.id.clone(), manifest: manifest.to_json() }
}

/// A host before the first apply.
pub(super) fn bare() -> HostFacts {
    HostFacts { ca: Some(CaFact::default()), ..fixture::bare() }
}

/// The host after an apply.
pub(crate) fn host(desired: &Desired) -> HostFacts {
    let rendered = unit_file(desired);
    let directory = directory(desired.instance.as_ref());
    let binary = |name| FileFact { mode: 0o755, ..file(name) };
    let files = BTreeMap::from([
        (format!("{directory}/config/ca.json"), file("{}")),
        (format!("/opt/step-ca/{}/step-ca", version::STEP_CA), binary("step-ca")),
        (format!("/opt/step/{}/step", version::STEP), binary("step")),
        (rendered.path, file(&rendered.content)),
    ]);
    let running =
        UnitFact { active_since_ms: 1000, executable_sha256: sha256(b"step-ca"), ..running() };
    HostFacts {
        files,
        units: [(unit(desired.instance.as_ref()), running)].into(),
        ca: Some(CaFact {
            present: true,
            root_fingerprint: sha256(b"root"),
            healthy: true,
            ..CaFact::default()
        }),
        owner: Some(manifest(desired, &desired.configuration_hash())),
        ..bare()
    }
}

pub(crate) fn observation_of(host: HostFacts) -> Observed {
    Observed::of([(key(), Fact::Known(host))].into())
}

pub(crate) fn lost() -> Observed {
    let fact = Fact::Unknown("connection timed out".to_owned());
    Observed::of([(key(), fact)].into())
}

/// Stops step-ca.
pub(crate) fn stop(host: &mut HostFacts) {
    let unit = host.units.values_mut().next().expect("a unit");
    unit.active_state = ActiveState::Inactive;
    unit.executable_sha256.clear();
    host.ca.as_mut().expect("a CA").healthy = false;
}

/// Deletes all files of the CA.
pub(super) fn lose_keys(host: &mut HostFacts) {
    stop(host);
    host.ca = Some(CaFact::default());
    host.files.remove("/etc/step-ca/config/ca.json");
}

/// The drift, steps and blockers, one per line.
pub(super) fn describe_plan(desired: &Desired, observed: &Observed) -> String {
    let mut lines: Vec<String> =
        desired.drift(observed).into_iter().map(|sentence| format!("drift: {sentence}")).collect();
    let (steps, blocked) = super::plan(desired, observed);
    lines.extend(steps.iter().map(ToString::to_string));
    lines.extend(blocked.into_iter().map(|why| format!("blocked: {why}")));
    lines.join("\n")
}

/// Two nodes, the first of them active.
pub(super) fn two() -> Config {
    let mut two = config();
    two.common.nodes.insert("2".to_owned(), node("10.0.1.20"));
    two
}

/// The hosts of [`two`] after an apply.
pub(super) fn pair_hosts() -> [HostFacts; 2] {
    let desired = read(&two());
    let mut first = host(&desired);
    let parts = ["root", "intermediate", "provisioner key"]
        .map(|part| (part.to_owned(), sha256(part.as_bytes())));
    first.ca.as_mut().expect("a CA").parts = parts.into();
    let mut second = first.clone();
    stop(&mut second);
    "machine-2".clone_into(&mut second.machine_id);
    let unit = second.units.values_mut().next().expect("a unit");
    unit.unit_file_state = UnitFileState::Disabled;
    let manifest = &mut second.owner.as_mut().expect("an owner").manifest;
    *manifest = manifest.replace("\"signs\":true", "\"signs\":false");
    [first, second]
}

pub(super) fn pair(first: HostFacts, second: HostFacts) -> Observed {
    let second_key = NodeKey::parse("2").expect("a key");
    Observed::of([(key(), Fact::Known(first)), (second_key, Fact::Known(second))].into())
}
