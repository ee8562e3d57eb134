//! Authentication with tokens and tickets.

use std::{
    assert_matches,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use proxmox::{Client, ContentKind, Credentials, ErrorKind, Secret, Source};
use proxmox_server::{Account, Effect, Fault, ROOT, ROOT_PASSWORD, Server, Spec};

use crate::support::{
    Outcome, client, client_with_token, describe, later, noise, server, settings, sha256, source,
    spec, upload,
};

fn with_password(server: &Server, user: &str, password: &str) -> Client {
    let mut settings = settings(server);
    settings.credentials = Credentials::UserPassword {
        user: user.to_owned(),
        password: Secret::new(password.to_owned()),
    };
    Client::new(settings).expect("valid settings")
}

#[tokio::test]
async fn one_ticket_serves_reads_and_writes_on_all_nodes() -> Outcome {
    let server = server();
    let client = with_password(&server, ROOT, ROOT_PASSWORD);
    let requests = ["pve01", "pve02", "pve03"].map(|node| client.storage_status(node, "local"));
    for request in futures::future::join_all(requests).await {
        request?;
    }
    // The upload needs no CSRF token, but the delete does.
    let source = source(b"content");
    client.upload(&upload("pve02", "local", "x.iso"), &source, None).await?;
    let iso = ContentKind::Iso;
    assert!(client.delete("pve02", "local", iso, "x.iso", later()).await?);
    assert_eq!(server.count("POST", "/access/ticket"), 1);
    Ok(())
}

#[tokio::test]
async fn renews_an_expired_ticket_for_reads_and_uploads() -> Outcome {
    let server = server();
    let client = with_password(&server, ROOT, ROOT_PASSWORD);
    client.list("pve01", "local", None).await?;
    server.expire_tickets();
    client.list("pve01", "local", None).await?;
    assert_eq!(server.count("POST", "/access/ticket"), 2);
    // It expires between the checks before an upload and the upload itself.
    let bytes = noise(3 << 20);
    let server = Arc::new(server);
    let opened = Arc::new(AtomicU32::new(0));
    let expiring = Source::new(bytes.len() as u64, sha256(&bytes), {
        let (server, opened) = (Arc::clone(&server), Arc::clone(&opened));
        move || {
            if opened.fetch_add(1, Ordering::SeqCst) == 0 {
                server.expire_tickets();
            }
            let bytes = bytes.clone();
            async move { Ok(std::io::Cursor::new(bytes)) }
        }
    });
    client.upload(&upload("pve01", "local", "x.iso"), &expiring, None).await?;
    assert_eq!(opened.load(Ordering::SeqCst), 2);
    assert_eq!(server.count("POST", "/access/ticket"), 3);
    Ok(())
}

#[tokio::test]
async fn reports_expiry_if_the_renewed_ticket_is_rejected() {
    let server = server();
    let refused = Effect::Answer(401, "permission denied - invalid PVE ticket".to_owned());
    server.fault(Fault::once("/content", refused).times(2));
    let error = with_password(&server, ROOT, ROOT_PASSWORD)
        .list("pve01", "local", None)
        .await
        .expect_err("no ticket is taken");
    assert_matches!(error.kind(), ErrorKind::Expired { .. }, "{}", describe(&error));
    assert_eq!(server.count("POST", "/access/ticket"), 2);
}

#[tokio::test]
async fn does_not_retry_a_wrong_password() {
    let server = server();
    let error = with_password(&server, ROOT, "wrong")
        .list("pve01", "local", None)
        .await
        .expect_err("it is wrong");
    assert_matches!(error.kind(), ErrorKind::Unauthorized { .. }, "{}", describe(&error));
    assert!(describe(&error).starts_with("failed to log in at"), "{}", describe(&error));
    assert!(describe(&error).contains("authentication failure"), "{}", describe(&error));
    assert!(!describe(&error).contains("wrong"), "{}", describe(&error));
    assert_eq!(server.count("POST", "/access/ticket"), 1);
}

#[tokio::test]
async fn reports_two_factor_authentication() {
    let mut account = Account::new("human@pve").password("secret");
    account.has_second_factor = true;
    let server = spec(Spec { accounts: vec![account], ..Spec::default() });
    let error = with_password(&server, "human@pve", "secret")
        .nodes()
        .await
        .expect_err("the provider has no second factor");
    assert_matches!(error.kind(), ErrorKind::SecondFactor, "{}", describe(&error));
    assert!(error.hint().contains("API token"));
}

#[tokio::test]
async fn distinguishes_expired_from_invalid_tokens() {
    let server = server();
    let good = client(&server);
    assert!(good.nodes().await.is_ok());
    server.expire_token("root@pam!lab");
    let error = good.nodes().await.expect_err("it has expired");
    assert_matches!(error.kind(), ErrorKind::Expired { .. }, "{}", describe(&error));
    let error =
        client_with_token(&server, "root@pam!other=secret").nodes().await.expect_err("it is wrong");
    assert_matches!(error.kind(), ErrorKind::Unauthorized { .. }, "{}", describe(&error));
    assert!(describe(&error).contains("no such token 'other'"), "{}", describe(&error));
}

#[tokio::test]
async fn debug_output_and_errors_hide_secrets() {
    let server = server();
    let password = with_password(&server, ROOT, "hunter2");
    let token = client_with_token(&server, "root@pam!lab=hunter2");
    for client in [password, token] {
        let error = client.nodes().await.expect_err("it is wrong");
        let printed = format!("{client:?} {error:?} {} {}", describe(&error), error.hint());
        assert!(!printed.contains("hunter2"), "{printed}");
    }
}
