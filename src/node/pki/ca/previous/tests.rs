use property::assert_error;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

use super::*;
use crate::test_host::TestHost;

const COMMAND: &str = "/opt/bin/step-ca /ca/ca.json --password-file /ca/password";

/// A host with a CA whose ca.json is that of `step ca init`, after `edit`.
fn host(edit: impl Fn(&mut Json)) -> TestHost {
    let host = TestHost::new();
    let params = |name: &str| {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, name);
        params
    };
    let [root_key, key] =
        [(); 2].map(|()| KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key"));
    let root = params("root").self_signed(&root_key).expect("a root");
    host.write("/ca/root_ca_key", &root_key.serialize_pem());
    let issuer = Issuer::new(params("root"), root_key);
    let intermediate = params("intermediate").signed_by(&key, &issuer);
    host.write("/ca/root.crt", &root.pem());
    host.write("/ca/intermediate.crt", &intermediate.expect("signed").pem());
    host.write("/ca/key", &key.serialize_pem());
    host.write("/ca/password", "secret");
    let mut settings = json!({
        "root": "/ca/root.crt", "federatedRoots": null,
        "crt": "/ca/intermediate.crt", "key": "/ca/key",
        "address": ":9000", "insecureAddress": "", "dnsNames": ["10.0.1.10"],
        "db": {"type": "badgerv2"},
        "authority": {
            "claims": {"maxTLSCertDuration": "48h"},
            "provisioners": [{
                "type": "JWK", "name": "old", "claims": {"minTLSCertDuration": "1h"}
            }],
        },
    });
    edit(&mut settings);
    host.write("/ca/ca.json", &settings.to_string());
    host
}

fn obstacle(host: &TestHost, command: &str) -> String {
    describe(Previous::read(host.root(), command, "/ca")).obstacle
}

#[test]
fn copies_the_keys_and_the_effective_claims() {
    let host = host(|_| {});
    let fact = describe(Previous::read(host.root(), COMMAND, "/ca"));
    assert_eq!((fact.obstacle.as_str(), fact.port), ("", 9000));
    assert!(fact.has_root_key && fact.has_database);
    assert_eq!(fact.provisioners, ["old"]);
    let previous = Previous::read(host.root(), COMMAND, "/ca").expect("a CA");
    assert_eq!(
        previous.kept().provisioners[0]["claims"],
        json!({
            "minTLSCertDuration": "1h", "maxTLSCertDuration": "48h", "defaultTLSCertDuration": "24h"
        })
    );
    let place = host.root().at("/etc/step-ca-k8s");
    let files = previous.files(&place, "").expect("files");
    assert_eq!(files.len(), 7);
    let (last, root) = &files[6];
    assert_eq!(*last, ROOT);
    let root = String::from_utf8_lossy(root.expose());
    assert_eq!(x509::fingerprint(&root), fact.root_fingerprint);
    assert_error(previous.files(&place, "another root"), "its root is no longer");

    // Keys that are in place are never written again.
    host.write("/etc/step-ca-k8s/certs/root_ca.crt", &root);
    assert_eq!(previous.files(&place, "").expect("files").len(), 1);
}

#[test]
fn an_offline_root_key_is_no_obstacle() {
    let host = host(|_| {});
    host.write("/ca/root_ca_key", "moved to a safe");
    let fact = describe(Previous::read(host.root(), COMMAND, "/ca"));
    assert!(fact.obstacle.is_empty() && !fact.has_root_key, "{fact:?}");
}

#[test]
fn refuses_settings_that_the_new_ca_would_lose() {
    let authority = |name: &str, value: Json| json!({ name: value });
    let provisioner = |one: Json| authority("provisioners", json!([one]));
    for (setting, value, expected) in [
        ("crl", json!({"enabled": true}), "setting crl"),
        ("root", json!(["/ca/root.crt"]), "a single root"),
        ("crt", json!("ca.crt"), "not an absolute path"),
        ("key", json!("/ca/root_ca_key"), "is not the key of"),
        ("crt", json!("/ca/key"), "exactly one certificate"),
        ("authority", authority("enableAdmin", json!(true)), "setting enableAdmin"),
        ("authority", provisioner(json!({"type": "ACME"})), "only JWK"),
        ("authority", provisioner(json!(7)), "only JWK"),
        (
            "authority",
            provisioner(json!({"type": "JWK", "options": {"x509": {"templateFile": "leaf.tpl"}}})),
            "templates",
        ),
    ] {
        let found = obstacle(&host(|settings| settings[setting] = value.clone()), COMMAND);
        assert!(found.contains(expected), "{value}: {found}");
    }
}

#[test]
fn reads_only_command_lines_that_it_understands() {
    let host = host(|_| {});
    assert_eq!(obstacle(&host, "/usr/bin/step-ca --password-file=/ca/password /ca/ca.json"), "");
    assert_eq!(obstacle(&host, "/usr/bin/step-ca ./ca.json --password-file password"), "");
    for (command, expected) in [
        ("/usr/bin/docker run step-ca", "does not start step-ca"),
        ("/opt/bin/step-ca", "no configuration file"),
        ("/opt/bin/step-ca /ca/password", "not valid JSON"),
        ("/opt/bin/step-ca /ca/ca.json --token=secret", "option --token is"),
    ] {
        let found = obstacle(&host, command);
        assert!(found.contains(expected) && !found.contains("secret"), "{found}");
    }
}
