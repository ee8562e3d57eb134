//! Trust on first use and host key aliases.

use std::assert_matches;

use crate::{
    Error, FirstUse, HostKeyError, KnownHosts, SshTarget,
    loopback::{
        pool,
        sshd::{Sshd, keygen},
        target_with,
    },
};

fn trusting(sshd: &Sshd, first_use: &FirstUse, text: String) -> SshTarget {
    target_with(sshd, |profile| {
        profile.first_use = Some(first_use.clone());
        profile.known_hosts = vec![KnownHosts::Text { name: "known_hosts".to_owned(), text }];
    })
}

async fn rejection(sshd: &Sshd, target: &SshTarget) -> HostKeyError {
    match pool(sshd).node(target).await {
        Err(Error::HostKey(error)) => (*error).clone(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn pins_the_key_only_after_a_successful_login() {
    let sshd = Sshd::start().await;
    let first_use = FirstUse::default();
    let target = trusting(&sshd, &first_use, String::new());
    let authorized = sshd.path().join("authorized_keys");
    let aside = sshd.path().join("aside");
    std::fs::rename(&authorized, &aside).expect("a writable directory");
    let error = pool(&sshd).node(&target).await.expect_err("no key is authorized");
    assert!(error.may_be_booting() && first_use.key().is_none(), "{error}");
    std::fs::rename(&aside, &authorized).expect("a writable directory");
    pool(&sshd).node(&target).await.expect("a first login");
    assert_eq!(first_use.key().map(|key| key.to_string()), Some(sshd.host_key("ed25519")));
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn enforces_a_pinned_key_of_any_type() {
    let sshd = Sshd::start().await;
    let first_use = FirstUse::default();
    first_use.pin(sshd.host_key("ecdsa").parse().expect("a key"));
    let target = trusting(&sshd, &first_use, String::new());
    pool(&sshd).node(&target).await.expect("the pinned key");

    let other = FirstUse::default();
    other.pin(keygen("ed25519", &sshd.path().join("other"), "").parse().expect("a key"));
    // Not even known hosts override a pin.
    let known = format!("{} {}", sshd.name(), sshd.host_key("ed25519"));
    let error = rejection(&sshd, &trusting(&sshd, &other, known)).await;
    assert_matches!(error, HostKeyError::ChangedSinceFirstUse { .. }, "{error}");
    assert_eq!(other.mismatch(), Some(error));
    assert_eq!(sshd.log().matches("Accepted publickey").count(), 1);
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_later_pin_rejects_the_pooled_connection() {
    let sshd = Sshd::start().await;
    let first_use = FirstUse::default();
    let target = trusting(&sshd, &first_use, String::new());
    let connections = pool(&sshd);
    connections.node(&target).await.expect("a first login");
    let stored: crate::HostKey =
        keygen("ed25519", &sshd.path().join("other"), "").parse().expect("a key");
    first_use.pin(stored.clone());
    assert!(first_use.mismatch().is_some());
    assert_eq!(first_use.key(), Some(stored));
    let error = connections.node(&target).await.expect_err("another key");
    assert_matches!(error, Error::HostKey(_), "{error}");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn rejects_a_key_that_known_hosts_contradict_or_revoke() {
    let sshd = Sshd::start().await;
    let first_use = FirstUse::default();
    let other = keygen("ed25519", &sshd.path().join("other"), "");
    let changed = trusting(&sshd, &first_use, format!("{} {other}", sshd.name()));
    assert_matches!(rejection(&sshd, &changed).await, HostKeyError::Changed { .. });
    assert!(first_use.key().is_none());
    first_use.pin(sshd.host_key("ed25519").parse().expect("a key"));
    let revoked = trusting(&sshd, &first_use, format!("@revoked * {}", sshd.host_key("ed25519")));
    assert_matches!(rejection(&sshd, &revoked).await, HostKeyError::Revoked { .. });
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn looks_up_an_alias_without_the_port() {
    let sshd = Sshd::start().await;
    let target = target_with(&sshd, |profile| {
        profile.host_key_alias = Some("compute.42".to_owned());
        let text = format!("compute.42 {}", sshd.host_key("ed25519"));
        profile.known_hosts = vec![KnownHosts::Text { name: "known_hosts".to_owned(), text }];
    });
    pool(&sshd).node(&target).await.expect("a known alias");
}
