//! Tests of the hints for connection errors.

use super::*;

fn hint_for_host_key_algorithm(offered: &str) -> String {
    let source = Arc::new(russh::Error::NoCommonAlgo {
        kind: russh::AlgorithmKind::Key,
        ours: vec!["ssh-ed25519".to_owned()],
        theirs: vec![offered.to_owned()],
    });
    Error::Handshake { host: "10.0.1.10".to_owned(), port: 22, source }.hint()
}

#[test]
fn a_failed_negotiation_suggests_an_authority_only_if_the_host_offers_certificates() {
    let hint = hint_for_host_key_algorithm("ssh-ed25519-cert-v01@openssh.com");
    assert!(hint.contains("add a `@cert-authority` line"), "{hint}");
    let hint = hint_for_host_key_algorithm("ssh-dss");
    assert!(hint.starts_with("the SSH server offers no supported algorithm"), "{hint}");
}
