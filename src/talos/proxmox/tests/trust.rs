//! TLS trust.

use std::assert_matches;

use proxmox::{Client, ErrorKind, Trust};
use proxmox_server::Server;

use crate::support::{Outcome, describe, fingerprint, server, settings};

fn trusting(server: &Server, trust: Trust) -> Client {
    let mut settings = settings(server);
    settings.trust = trust;
    Client::new(settings).expect("valid settings")
}

#[tokio::test]
async fn trusts_a_ca_pinned_fingerprints_or_any_certificate() -> Outcome {
    let server = server();
    let pins = ["pve01", "pve02", "pve03"].map(|node| fingerprint(&server, node));
    for trust in [
        Trust::CaPem(server.ca_pem().to_owned()),
        Trust::Fingerprints(pins.to_vec()),
        Trust::Insecure,
    ] {
        let client = trusting(&server, trust);
        for node in ["pve01", "pve02", "pve03"] {
            client.storage_status(node, "local").await?;
        }
    }
    Ok(())
}

#[tokio::test]
async fn reports_the_actual_fingerprint_and_does_not_retry() {
    let server = server();
    let client = trusting(&server, Trust::Fingerprints(vec![fingerprint(&server, "pve02")]));
    let error = client.storage_status("pve01", "local").await.expect_err("it is another");
    let presented = fingerprint(&server, "pve01");
    assert_matches!(
        error.kind(),
        ErrorKind::Fingerprint { presented: found } if *found == presented,
        "{}",
        describe(&error)
    );
    assert!(describe(&error).contains(server.fingerprint("pve01")));
    assert!(!error.is_transient());
    assert_eq!(server.calls(), []);
}

#[tokio::test]
async fn reports_the_fingerprint_of_an_untrusted_certificate() {
    let server = server();
    let other = crate::support::server();
    for trust in [Trust::SystemRoots, Trust::CaPem(other.ca_pem().to_owned())] {
        let error = trusting(&server, trust).nodes().await.expect_err("the CA is not trusted");
        let presented = fingerprint(&server, "pve01");
        assert_matches!(
            error.kind(),
            ErrorKind::Certificate { presented: found, .. } if *found == presented,
            "{}",
            describe(&error)
        );
        assert!(error.hint().contains("/etc/pve/pve-root-ca.pem"));
    }
}

#[test]
fn rejects_invalid_settings_before_connecting() {
    let server = server();
    let settings = settings(&server);
    let refused = |change: &dyn Fn(&mut proxmox::Settings)| {
        let mut settings = settings.clone();
        change(&mut settings);
        let error = Client::new(settings).expect_err("it cannot work");
        assert_matches!(error.kind(), ErrorKind::Settings { .. }, "{}", describe(&error));
        describe(&error)
    };
    assert!(refused(&|settings| settings.endpoint = "pve01:8006".to_owned()).contains("https://"));
    assert!(
        refused(&|settings| settings.endpoint = "http://pve01".to_owned()).contains("https://")
    );
    assert!(refused(&|settings| settings.trust = Trust::CaPem("x".to_owned())).contains("PEM"));
    refused(&|settings| settings.trust = Trust::Fingerprints(Vec::new()));
}

#[tokio::test]
async fn an_endpoint_may_have_a_path_and_a_slash() -> Outcome {
    let server = server();
    let mut settings = settings(&server);
    settings.endpoint = format!("{}/api2/json/", server.endpoint("pve01"));
    settings.node_endpoints.clear();
    Client::new(settings)?.nodes().await?;
    assert_eq!(server.calls()[0].path, "/nodes");
    Ok(())
}
