//! Test fixtures: a client certificate's configuration, and the facts that an apply leaves.

use formats::pki::serial::Serial;
use model::{Diagnostic, Diagnostics};

use super::{
    Cluster, Config, Desired, Manifest,
    install::{files, subject, units},
};
pub(super) use crate::fixture::bare;
use crate::{
    config::common::Common,
    fixture::{issuer, key, node, running, written},
    host::rendered_file::sha256,
    name::Name,
    observation::{
        facts::{CertificateFact, Fact, HostFacts, OwnerFact},
        observed::Observed,
    },
    pki::trusted_roots::Roots,
};

fn name(text: &str) -> Name {
    Name::parse(text).expect("a name")
}

pub(super) fn config() -> Config {
    Config {
        common: Common {
            name: "apiserver".into(),
            nodes: [("1".to_owned(), node("10.0.2.11"))].into_iter().collect(),
            ..Common::default()
        },
        ..Config::default()
    }
}

fn read(config: &Config) -> (Option<Desired>, Diagnostics) {
    let cluster = Cluster {
        name: name("k8s"),
        id: "0123456789abcdef".to_owned(),
        client_name: "0123456789abcdef.k8s.client.etcd.internal".to_owned(),
    };
    let mut diagnostics = Diagnostics::default();
    let desired = Desired::read(config, cluster, issuer(), Roots::default(), &mut diagnostics);
    (desired, diagnostics)
}

pub(super) fn validate(config: &Config) -> Vec<Diagnostic> {
    read(config).1.0
}

pub(super) fn desired() -> Desired {
    let (desired, diagnostics) = read(&config());
    Desired {
        id: "1111111111111111".to_owned(),
        ..desired.unwrap_or_else(|| panic!("{diagnostics:?}"))
    }
}

/// The host after an apply.
pub(super) fn host(desired: &Desired) -> HostFacts {
    let mut host = bare();
    for rendered in files(desired) {
        host.files.insert(rendered.path, written(&rendered.content));
    }
    let paths = desired.paths().map(|(_, path)| path.to_owned());
    for path in paths.into_iter().chain([desired.issuer.root_path(), desired.issuer.file_path()]) {
        host.files.insert(path, written("it"));
    }
    for unit in units(desired) {
        host.units.insert(unit, running());
    }
    let root = CertificateFact {
        present: true,
        fingerprint: sha256(b"root"),
        ..CertificateFact::default()
    };
    let expected = subject(desired);
    let certificate = CertificateFact {
        present: true,
        common_name: expected.common_name,
        dns_names: expected.dns_names,
        ip_addresses: expected.ip_addresses,
        not_after_ms: i64::from(desired.lifetime_s) * 1000,
        key_matches: true,
        key_mode: desired.key_mode,
        key_user: desired.user.clone(),
        serial: Some(Serial::for_node(&desired.id, &key("1"), 1)),
        key_fingerprint: "key".to_owned(),
        has_credential: true,
        ..CertificateFact::default()
    };
    host.certificates =
        [(desired.ca_file.clone(), root), (desired.certificate_file.clone(), certificate)].into();
    let manifest =
        Manifest { format: 1, id: desired.id.clone(), node: key("1"), record: String::new() };
    host.owner = Some(OwnerFact { id: desired.id.clone(), manifest: manifest.to_json() });
    host
}

pub(super) fn observation_of(host: HostFacts) -> Observed {
    Observed::of([(key("1"), Fact::Known(host))].into())
}
