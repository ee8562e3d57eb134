//! A client certificate for tests: as a person wants it, and as an apply leaves it.

use super::{
    Cluster, Config, Desired, Manifest, default_paths,
    install::{files, subject, units},
};
use crate::{
    facts::{CertificateFact, Fact, FileFact, HostFacts, OwnerFact, UnitFact},
    issuer::Issuer,
    name::{Name, NodeKey},
    node::NodeConfig,
    observed::Observed,
    problem::{Problem, Problems},
    rendered::sha256,
};

fn name(text: &str) -> Name {
    Name::parse(text).expect("a name")
}

fn key() -> NodeKey {
    NodeKey::parse("1").expect("a key")
}

pub(super) fn config() -> Config {
    let [ca_file, certificate_file, key_file] = default_paths("k8s");
    let node = NodeConfig {
        host: "10.0.2.11".to_owned(),
        ..NodeConfig::default()
    };
    Config {
        name: "apiserver".to_owned(),
        nodes: [("1".to_owned(), node)].into(),
        ca_file,
        certificate_file,
        key_file,
        ..Config::default()
    }
}

fn read(config: &Config) -> (Option<Desired>, Problems) {
    let cluster = Cluster {
        name: name("k8s"),
        id: "0123456789abcdef".to_owned(),
        client_name: "0123456789abcdef.k8s.client.etcd.internal".to_owned(),
    };
    let issuer = Issuer {
        name: name("main"),
        urls: vec!["https://10.0.1.10:9000".to_owned()],
        fingerprint: Some(sha256(b"root")),
        directory: "/etc/step-ca".to_owned(),
        port: 9000,
    };
    let mut problems = Problems::default();
    let desired = Desired::read(config, cluster, issuer, &mut problems);
    (desired, problems)
}

/// What is wrong with a configuration.
pub(super) fn problems(config: &Config) -> Vec<Problem> {
    read(config).1.0
}

pub(super) fn desired() -> Desired {
    let (desired, problems) = read(&config());
    Desired {
        id: "1111111111111111".to_owned(),
        ..desired.unwrap_or_else(|| panic!("{problems:?}"))
    }
}

/// A host on which nothing was done yet.
pub(super) fn bare() -> HostFacts {
    HostFacts {
        architecture: "x86_64".to_owned(),
        init: "systemd".to_owned(),
        systemd_version: 252,
        machine_id: "machine-1".to_owned(),
        ..HostFacts::default()
    }
}

/// The host after an apply.
pub(super) fn host(desired: &Desired) -> HostFacts {
    let mut host = bare();
    let file = |content: &str| FileFact {
        sha256: sha256(content.as_bytes()),
        recorded_sha256: sha256(content.as_bytes()),
        mode: 0o644,
        user: "root".to_owned(),
        group: "root".to_owned(),
        ..FileFact::default()
    };
    for rendered in files(desired) {
        host.files.insert(rendered.path, file(&rendered.content));
    }
    let paths = desired.paths().map(|(_, path)| path.to_owned());
    for path in paths
        .into_iter()
        .chain([desired.issuer.root_path(), desired.issuer.file_path()])
    {
        host.files.insert(path, file("it"));
    }
    for unit in units(desired) {
        let running = UnitFact {
            active_state: "active".to_owned(),
            unit_file_state: "enabled".to_owned(),
            ..UnitFact::default()
        };
        host.units.insert(unit, running);
    }
    let root = CertificateFact {
        present: true,
        fingerprint: sha256(b"root"),
        ..CertificateFact::default()
    };
    let wanted = subject(desired);
    let certificate = CertificateFact {
        present: true,
        dns_names: wanted.dns_names,
        ip_addresses: wanted.ip_addresses,
        not_after_ms: i64::from(desired.lifetime_s) * 1000,
        key_matches: true,
        key_mode: desired.key_mode,
        key_user: desired.user.clone(),
        ..CertificateFact::default()
    };
    host.certificates = [
        (desired.ca_file.clone(), root),
        (desired.certificate_file.clone(), certificate),
    ]
    .into();
    let manifest = Manifest {
        format: 1,
        id: desired.id.clone(),
        node: key(),
        record: String::new(),
    };
    host.owner = Some(OwnerFact {
        id: desired.id.clone(),
        manifest: manifest.to_json(),
    });
    host
}

pub(super) fn seen(host: HostFacts) -> Observed {
    Observed::of([(key(), Fact::Known(host))].into())
}
