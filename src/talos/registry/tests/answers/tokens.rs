//! Tokens that expire during a push, and tokens for repositories that do not exist yet.

use std::{assert_matches, time::Duration};

use registry::{Error, Keychain, Registries, Settings};

use crate::{
    artifact, client,
    server::{Answer, Server},
    tag,
};

/// A challenge, and the token that `server` then issues.
fn login(server: &Server, token: &str) -> [Answer; 2] {
    let challenge = format!("Bearer realm=\"http://{}/token\"", server.host());
    [
        Answer::status(401).header("www-authenticate", &challenge),
        Answer::status(200).body(&format!("{{\"token\":\"{token}\"}}")),
    ]
}

#[tokio::test]
async fn logs_in_again_if_the_token_expires_before_the_data_is_sent() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("x");
    std::fs::write(&path, b"content").expect("written");
    let upload = || Answer::status(202).header("location", &"/v2/x/y/blobs/uploads/1");
    // The tag, and one blob that exists and one that does not.
    let server = Server::of([404, 200, 404].map(Answer::status)).await;
    server.then([upload()]);
    server.then(login(&server, "fresh"));
    // The data, the digest, the tag again, and the manifest.
    server.then([upload()]);
    server.then([201, 404, 201].map(Answer::status));
    let pushed = artifact(&server.host(), &path).await;
    let requests = server.requests();
    assert!(pushed.is_ok(), "{pushed:?}: {requests:#?}");
    let patches = requests.iter().filter(|head| head.starts_with("PATCH "));
    let is_authorised: Vec<_> = patches.map(|head| head.contains("Bearer fresh")).collect();
    assert_eq!(is_authorised, [false, true]);
}

/// Quay grants no pull access to a repository that does not exist, and creates it when a push token
/// is requested (`endpoints/v2/v2auth.py`).
#[tokio::test]
async fn a_destination_that_denies_pull_access_is_read_with_push_access() {
    let server = Server::of([]).await;
    let host = server.host();
    let deny = || {
        server.then(login(&server, "no-access"));
        server.then([Answer::status(401)]);
    };
    deny();
    let read = client(&host).read(&tag(&host)).await;
    assert_matches!(read, Err(Error::Unauthorised { .. }));

    deny();
    server.then(login(&server, "push"));
    server.then([Answer::status(404)]);
    let read = client(&host).read_destination(&tag(&host)).await;
    assert_matches!(read, Ok(None));
    let requests = server.requests();
    let tokens = requests.iter().filter(|head| head.starts_with("GET /token"));
    let asks_to_push: Vec<_> = tokens.map(|head| head.contains("push")).collect();
    assert_eq!(asks_to_push, [false, false, true]);
}

#[tokio::test]
async fn retries_a_token_request_that_stalls_and_a_request_timeout() {
    let server = Server::of([]).await;
    let [challenge, _] = login(&server, "never sent");
    server.then([challenge, Answer::silence()]);
    server.then(login(&server, "second"));
    server.then([408, 404].map(Answer::status));
    let registries = Registries::new(Settings {
        keychain: Keychain::anonymous(),
        timeout: Duration::from_secs(2),
        initial_backoff: Duration::from_millis(1),
        ..Settings::default()
    });
    let read = registries.expect("valid settings").read(&tag(&server.host())).await;
    assert_matches!(read, Ok(None), "{read:?}: {:#?}", server.requests());
}
