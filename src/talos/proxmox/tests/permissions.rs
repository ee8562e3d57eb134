//! Missing privileges, checked in advance and reported in errors.

use std::assert_matches;

use proxmox::{Action, ContentKind, ErrorKind, Missing};
use proxmox_server::{Account, Grant, Spec, Token};

use crate::support::{
    Outcome, client, client_with_token, describe, later, noise, source, spec, upload,
};

const ALL: [Action; 4] = [Action::List, Action::Upload, Action::Download, Action::Delete];

fn account() -> Account {
    Account::new("ci@pve")
        .grant("/storage/resources", &["Datastore.Audit", "Datastore.AllocateTemplate"])
        .token("main", "secret")
}

#[tokio::test]
async fn lists_missing_privileges_for_each_action() -> Outcome {
    let server = spec(Spec { accounts: vec![account()], ..Spec::default() });
    let client = client_with_token(&server, "ci@pve!main=secret");
    let missing = client.missing("pve01", "resources", &ALL).await?;
    let results: Vec<_> = missing.iter().map(ToString::to_string).collect();
    assert_eq!(
        results,
        ["Sys.AccessNetwork on /nodes/pve01", "Datastore.Allocate on /storage/resources",]
    );
    assert_eq!(client.missing("pve01", "local", &[Action::List]).await?.len(), 1);
    Ok(())
}

#[tokio::test]
async fn accepts_root_and_the_legacy_privileges() -> Outcome {
    let server = spec(Spec {
        accounts: vec![
            Account::new("old@pve")
                .grant("/", &["Sys.Audit", "Sys.Modify"])
                .grant("/storage/local", &["Datastore.AllocateTemplate"])
                .token("main", "secret"),
        ],
        ..Spec::default()
    });
    let old = client_with_token(&server, "old@pve!main=secret");
    assert_eq!(old.missing("pve01", "local", &[Action::Download]).await?, []);
    let server = crate::support::server();
    assert_eq!(client(&server).missing("pve01", "local", &ALL).await?, []);
    Ok(())
}

#[tokio::test]
async fn a_separated_token_and_its_user_both_need_the_privilege() -> Outcome {
    let mut account = account();
    account.tokens.push(Token {
        id: "small".to_owned(),
        secret: "secret".to_owned(),
        grants: Some(vec![Grant::new("/storage/resources", &["Datastore.Audit", "Sys.Audit"])]),
    });
    let server = spec(Spec { accounts: vec![account], ..Spec::default() });
    let client = client_with_token(&server, "ci@pve!small=secret");
    assert_eq!(client.privileges("/storage/resources").await?, ["Datastore.Audit"]);
    Ok(())
}

#[tokio::test]
async fn a_denied_request_names_privilege_and_path() -> Outcome {
    let server = spec(Spec {
        accounts: vec![
            Account::new("reader@pve")
                .grant("/storage", &["Datastore.Audit"])
                .token("main", "secret"),
        ],
        ..Spec::default()
    });
    server.put("pve01", "resources", "iso", "old.iso", b"old")?;
    let client = client_with_token(&server, "reader@pve!main=secret");
    let error = client
        .upload(&upload("pve01", "resources", "x.iso"), &source(b"content"), None)
        .await
        .expect_err("the token is read-only");
    let ErrorKind::Forbidden(Missing { privileges, path }) = error.kind() else {
        panic!("{}", describe(&error));
    };
    assert_eq!(privileges, &["Datastore.AllocateTemplate"]);
    assert_eq!(path, "/storage/resources");
    assert!(error.hint().contains("grant Datastore.AllocateTemplate on /storage/resources"));
    let error = client
        .delete("pve01", "resources", ContentKind::Iso, "old.iso", later())
        .await
        .expect_err("the token is read-only");
    assert!(
        describe(&error).contains("lacks Datastore.Allocate on /storage/resources"),
        "{}",
        describe(&error)
    );
    assert_eq!(server.files().len(), 1);
    // During a large upload, the 403 may be lost with the connection. The client still finds the
    // cause.
    let error = client
        .upload(&upload("pve01", "resources", "x.iso"), &source(&noise(32 << 20)), None)
        .await
        .expect_err("the token is read-only");
    assert_matches!(
            error.kind(),
            ErrorKind::Forbidden(Missing { privileges, .. })
                if privileges == &["Datastore.AllocateTemplate"],
        "{}",
        describe(&error));
    Ok(())
}
