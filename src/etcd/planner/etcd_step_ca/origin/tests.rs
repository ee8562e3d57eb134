use super::*;
use crate::{
    etcd_step_ca::{
        Config, Desired, View,
        fixture::{bare, config, describe_plan, host, observation_of, read_with, validate_with},
    },
    lifecycle::{check::CheckStage, on_hosts::OnHosts as _},
    observation::facts::{CertificateFact, HostFacts},
};

/// Later than the stored facts.
const NOW_MS: i64 = 1_900_000_000_000;

fn certificate(name: &str, signer: &str) -> Certificate {
    Certificate {
        fingerprint: name.to_owned(),
        subject: format!("CN={name}"),
        raw_subject: name.into(),
        public_key: name.into(),
        key_id: Some(name.to_owned()),
        is_ca: true,
        allows_mutual_tls: true,
        not_after_ms: i64::MAX,
        signers: vec![signer.to_owned()],
        ..Certificate::default()
    }
}

/// The attributes, and the certificates in them.
type Parsed = (Config, Certificates);

fn read((config, certificates): &Parsed) -> Desired {
    read_with(config, certificates)
}

fn own_root() -> Parsed {
    (config(), Certificates::default())
}

/// A CA that an issuing CA below the company's root has signed.
fn signed(change: impl Fn(&mut Certificates)) -> Parsed {
    let mut origin = Certificates {
        parent_root: Some(certificate("root", "root")),
        signed_chain: vec![certificate("main", "issuing"), certificate("issuing", "root")],
        ..Certificates::default()
    };
    change(&mut origin);
    (config(), origin)
}

fn unsigned() -> Parsed {
    signed(|origin| origin.signed_chain.clear())
}

fn from_files() -> Parsed {
    let mut config = config();
    config.import_certificate_file = "/etc/pki/ca.crt".into();
    config.import_key_file = "/etc/pki/ca.key".into();
    (config, Certificates::default())
}

fn invalid(change: impl Fn(&mut Certificates)) -> Vec<String> {
    let (config, certificates) = signed(change);
    let found = validate_with(&config, &certificates).into_iter();
    found.map(|diagnostic| diagnostic.summary).collect()
}

fn summaries(stage: CheckStage, view: &View) -> Vec<String> {
    let found = Desired::check(stage, view).0.into_iter();
    found.map(|diagnostic| diagnostic.summary).collect()
}

fn changed(before: &Parsed, after: &Parsed) -> Vec<String> {
    let before = read(before);
    let desired = Desired { root: Some(certificate("main", "main")), ..read(after) };
    let mut view = View::of(desired, observation_of(host(&before)));
    view.before = Some(before);
    view.answers.now_ms = Some(NOW_MS);
    summaries(CheckStage::PlanChange, &view)
}

#[test]
fn accepts_a_chain_with_or_without_the_root() {
    assert_eq!(invalid(|_| {}), [""; 0]);
    let with_root = signed(|origin| origin.signed_chain.push(certificate("root", "root")));
    assert_eq!(read(&with_root), read(&signed(|_| {})));
}

#[test]
fn rejects_a_chain_that_clients_would_reject() {
    assert_eq!(
        invalid(|origin| origin.signed_chain.truncate(1)),
        ["signed_chain does not lead to parent_root"]
    );
    assert_eq!(invalid(|origin| origin.parent_root = None), ["signed_chain requires parent_root"]);
    assert_eq!(
        invalid(|origin| origin.signed_chain[1].path_length = Some(0)),
        ["CN=issuing may not certify this CA"]
    );
    let faults: [fn(&mut Certificate); 3] = [
        |certificate| certificate.is_ca = false,
        |certificate| {
            certificate.name_constraints.permitted.push(Subtree::Subject);
        },
        |certificate| certificate.allows_mutual_tls = false,
    ];
    for fault in faults {
        assert_eq!(
            invalid(|origin| fault(&mut origin.signed_chain[0])),
            ["CN=main cannot be a CA for etcd"]
        );
    }
}

#[test]
fn the_signed_certificate_must_be_current_and_for_this_ca() {
    assert_eq!(changed(&unsigned(), &signed(|_| {})), [""; 0]);
    let faults: [fn(&mut Certificate); 3] = [
        |certificate| certificate.public_key.clear(),
        |certificate| certificate.raw_subject.clear(),
        |certificate| certificate.key_id = Some("other".to_owned()),
    ];
    for fault in faults {
        let after = signed(|origin| fault(&mut origin.signed_chain[0]));
        assert_eq!(
            changed(&unsigned(), &after),
            ["The first certificate of signed_chain is not for this CA"]
        );
    }
    let recent = signed(|origin| origin.signed_chain[0].not_before_ms = NOW_MS);
    assert_eq!(changed(&unsigned(), &recent), [""; 0]);
    let expired = signed(|origin| origin.signed_chain[1].not_after_ms = 0);
    assert_eq!(changed(&unsigned(), &expired), ["CN=issuing is not currently valid"]);
}

#[test]
fn an_existing_ca_keeps_its_key() {
    assert_eq!(changed(&own_root(), &unsigned()), ["parent_root applies only to a new CA"]);
    assert_eq!(
        changed(&own_root(), &from_files()),
        ["import_certificate_file applies only to a new CA"]
    );
    assert_eq!(changed(&from_files(), &own_root()), [""; 0]);
    assert_eq!(changed(&from_files(), &unsigned()), [""; 0]);
}

#[test]
fn files_to_import_need_normalized_absolute_paths() {
    for path in ["pki/ca", "/etc//ca", "/etc/./ca", "/etc/../ca", "/etc/pki/"] {
        let (mut config, certificates) = from_files();
        config.import_certificate_file = path.into();
        config.import_key_file = path.into();
        let found = validate_with(&config, &certificates).into_iter();
        let found: Vec<_> = found
            .map(|diagnostic| format!("{}: {}", diagnostic.path.dotted(), diagnostic.summary))
            .collect();
        assert_eq!(
            found,
            ["import_certificate_file: Invalid path", "import_key_file: Invalid path"],
            "{path}"
        );
    }
}

#[test]
fn a_creation_checks_the_files_to_import_and_takes_no_chain() {
    let created = |config: &Parsed, host: HostFacts| {
        summaries(CheckStage::PlanCreation, &View::of(read(config), observation_of(host)))
    };
    let refused = ["Cannot import the CA on node 1 (10.0.1.10)"];
    assert_eq!(created(&from_files(), bare()), refused);
    for key_matches in [false, true] {
        let fact = CertificateFact { present: true, key_matches, ..CertificateFact::default() };
        let mut host = bare();
        host.certificates.insert("/etc/pki/ca.crt".to_owned(), fact);
        assert_eq!(created(&from_files(), host).is_empty(), key_matches);
    }
    assert_eq!(
        created(&signed(|_| {}), bare()),
        ["signed_chain cannot be set when the CA is created"]
    );
}

#[test]
fn a_new_chain_is_installed_once_and_restarts_step_ca() {
    let desired = read(&signed(|_| {}));
    let mut host = host(&desired);
    let plan = describe_plan(&desired, &observation_of(host.clone()));
    let (install, restart) = (
        plan.find("install the signed intermediate on node 1"),
        plan.find("restart step-ca on node 1"),
    );
    assert!(install.is_some() && install < restart, "{plan}");
    host.ca.as_mut().expect("a CA").intermediate_fingerprint = "main".to_owned();
    assert_eq!(describe_plan(&desired, &observation_of(host)), "");
}
