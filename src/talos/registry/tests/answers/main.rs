//! Responses that a real registry does not produce on demand: rate limits, immutable tags,
//! redirects, and malformed or hostile responses.

mod server;
mod tokens;

use std::{assert_matches, time::Duration};

use registry::{
    Credentials, Descriptor, Digest, Error, Keychain, Progress, Reference, Registries, Repository,
    Secret, Settings,
};
use server::{Answer, Server};

fn client(host: &str) -> Registries {
    let credentials =
        Credentials::Basic { user: "ops".to_owned(), password: Secret::new("hunter2") };
    Registries::new(Settings {
        keychain: Keychain::anonymous().with(host, credentials),
        retries: 2,
        initial_backoff: Duration::from_millis(1),
        max_backoff: Duration::from_secs(1),
        timeout: Duration::from_secs(2),
        ..Settings::default()
    })
    .expect("valid settings")
}

fn tag(host: &str) -> Reference {
    format!("{host}/x/y:v1").parse().expect("a reference")
}

fn repository(host: &str) -> Repository {
    format!("{host}/x/y").parse().expect("a repository")
}

/// The response to a HEAD request for an existing tag.
fn found(content: &str) -> Answer {
    Answer::status(200).header("docker-content-digest", &Digest::of(content.as_bytes()))
}

async fn artifact(host: &str, path: &std::path::Path) -> Result<registry::Pushed, Error> {
    let artifact = registry::Artifact {
        path: path.to_owned(),
        known: None,
        artifact_type: "application/vnd.example.x".to_owned(),
        media_type: "application/octet-stream".to_owned(),
        file_name: "x".to_owned(),
        annotations: std::collections::BTreeMap::new(),
    };
    client(host).push_artifact(&artifact, &tag(host), false, &Progress::silent()).await
}

#[tokio::test]
async fn honours_retry_after() {
    let busy = || Answer::status(429).header("retry-after", &0);
    let server = Server::of([busy(), busy(), found("a")]).await;
    let found = client(&server.host()).find(&tag(&server.host())).await;
    assert_eq!(found.expect("after two pauses").map(|found| found.digest), Some(Digest::of(b"a")));
    assert_eq!(server.requests().len(), 3);
}

#[tokio::test]
async fn fails_if_retry_after_is_too_long() {
    let server = Server::of([Answer::status(429).header("retry-after", &3600)]).await;
    let error = client(&server.host()).find(&tag(&server.host())).await;
    let error = error.expect_err("too long");
    assert_matches!(
            error, Error::RateLimited { retry_after: Some(pause), .. } if pause.as_secs() == 3600,
        "{error}");
    assert!(error.to_string().contains("3600 s"), "{error}");
}

#[tokio::test]
async fn reports_a_persistent_server_error() {
    let server = Server::of([502, 503, 500].map(Answer::status)).await;
    let error = client(&server.host()).find(&tag(&server.host())).await;
    let error = error.expect_err("three faults");
    assert_matches!(error, Error::Server { status: 500, .. }, "{error}");
    assert!(error.is_unreachable() && error.is_transient());
}

#[tokio::test]
async fn times_out_on_a_stalled_server() {
    let server = Server::of([Answer::silence()]).await;
    let registries = Registries::new(Settings {
        keychain: Keychain::anonymous(),
        retries: 0,
        timeout: Duration::from_millis(200),
        ..Settings::default()
    });
    let registries = registries.expect("valid settings");
    let error = registries.find(&tag(&server.host())).await;
    let error = error.expect_err("nothing comes");
    assert_matches!(error, Error::TimedOut { .. }, "{error}");
}

#[tokio::test]
async fn distinguishes_an_immutable_tag_from_a_denied_write() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("x");
    std::fs::write(&path, b"content").expect("written");
    let before = |last: Answer| {
        vec![
            // The tag, both blobs, the tag again.
            Answer::status(404),
            Answer::status(200),
            Answer::status(200),
            Answer::status(404),
            last,
        ]
    };
    let immutable = r#"{"errors":[{"code":"PRECONDITION","message":"configured as immutable"}]}"#;
    let server = Server::of(before(Answer::status(412).body(immutable))).await;
    let error = artifact(&server.host(), &path).await;
    let error = error.expect_err("the tag is immutable");
    assert_matches!(error, Error::Immutable { .. }, "{error}");
    assert!(error.hint().expect("a hint").contains("another tag"));
    let denied = r#"{"errors":[{"code":"DENIED","message":"requested access is denied"}]}"#;
    let server = Server::of(before(Answer::status(403).body(denied))).await;
    let error = artifact(&server.host(), &path).await;
    let error = error.expect_err("the write is denied");
    assert_matches!(error, Error::Denied { .. }, "{error}");
    let last = server.requests().pop().expect("five requests");
    assert!(last.starts_with("PUT /v2/x/y/manifests/v1 "), "{last}");
}

#[tokio::test]
async fn detects_a_concurrent_push_before_writing_the_tag() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("x");
    std::fs::write(&path, b"content").expect("written");
    let other = r#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[]}"#;
    let index = "application/vnd.oci.image.index.v1+json";
    let server = Server::of([
        Answer::status(404),
        Answer::status(200),
        Answer::status(200),
        found(other),
        Answer::status(200).header("content-type", &index).body(other),
    ])
    .await;
    let error = artifact(&server.host(), &path).await;
    let error = error.expect_err("another push came first");
    assert_matches!(error, Error::OtherContent { .. }, "{error}");
    let requests = server.requests();
    assert!(!requests.iter().any(|request| request.starts_with("PUT")));
}

#[tokio::test]
async fn does_not_send_credentials_to_a_redirect_target() {
    let store = Server::of([Answer::status(200).body("content")]).await;
    let basic = Answer::status(401).header("www-authenticate", &"Basic realm=\"x\"");
    let place = format!("http://{}/stored", store.host());
    let server = Server::of([basic, Answer::status(307).header("location", &place)]).await;
    let mut bytes = Vec::new();
    let descriptor = Descriptor::of("x", b"content");
    client(&server.host())
        .pull_blob(&repository(&server.host()), &descriptor, &mut bytes, &Progress::silent())
        .await
        .expect("it is where the registry says");
    assert_eq!(bytes, b"content");
    let received = server.requests();
    assert!(!received[0].contains("authorization"), "{}", received[0]);
    let shown = "authorization: Basic b3BzOmh1bnRlcjI=";
    assert!(received[1].contains(shown), "{}", received[1]);
    let stored = store.requests();
    assert!(!stored[0].contains("authorization"), "{}", stored[0]);
}

#[tokio::test]
async fn does_not_send_credentials_to_an_external_upload_location() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("x");
    std::fs::write(&path, b"content").expect("written");
    let store = Server::of([]).await;
    let place = format!("http://{}/upload?state=a%2Fb", store.host());
    store.then([
        Answer::status(202).header("location", &place),
        Answer::status(201),
        Answer::status(202).header("location", &place),
        Answer::status(201),
    ]);
    let basic = Answer::status(401).header("www-authenticate", &"Basic realm=\"x\"");
    let accepted = || Answer::status(202).header("location", &place);
    let server = Server::of([
        basic,
        Answer::status(404),
        Answer::status(404),
        accepted(),
        Answer::status(404),
        accepted(),
        Answer::status(404),
        Answer::status(201),
    ])
    .await;
    artifact(&server.host(), &path).await.expect("the push succeeds");
    let stored = store.requests();
    assert!(stored[0].starts_with("PATCH /upload?state=a%2Fb "));
    assert!(stored[1].starts_with("PUT /upload?state=a%2Fb&digest=sha256%3A"));
    let shown = stored.iter().any(|request| request.contains("authorization"));
    assert!(!shown, "{stored:?}");
}

#[tokio::test]
async fn ignores_a_challenge_from_a_redirect_target() {
    let challenge = "Bearer realm=\"http://127.0.0.1:1/token\"";
    let outsider = Server::of([Answer::status(401).header("www-authenticate", &challenge)]).await;
    let place = format!("http://{}/x", outsider.host());
    let server = Server::of([Answer::status(307).header("location", &place)]).await;
    let error = client(&server.host()).read(&tag(&server.host())).await;
    let error = error.expect_err("not authenticated");
    assert_matches!(error, Error::Unauthorised { .. }, "{error}");
}

#[tokio::test]
async fn detects_digest_mismatches() {
    let wrong = || Answer::status(200).body("c0ntent");
    let server = Server::of([wrong()]).await;
    let registries = client(&server.host());
    let descriptor = Descriptor::of("x", b"content");
    let error = registries
        .pull_blob(&repository(&server.host()), &descriptor, &mut Vec::new(), &Progress::silent())
        .await
        .expect_err("another content");
    assert_matches!(error, Error::DigestMismatch { .. }, "{error}");
    server.then([Answer::status(200).body("content and more")]);
    let error = registries
        .pull_blob(&repository(&server.host()), &descriptor, &mut Vec::new(), &Progress::silent())
        .await
        .expect_err("too much");
    assert_matches!(error, Error::DigestMismatch { .. }, "{error}");
    server.then([found("another")]);
    let at = repository(&server.host()).at(Digest::of(b"content"));
    let error = registries.find(&at).await.expect_err("another digest");
    assert_matches!(error, Error::DigestMismatch { .. }, "{error}");
}

#[tokio::test]
async fn reads_the_manifest_without_a_digest_header() {
    let text = r#"{"schemaVersion":2,"manifests":[]}"#;
    let server = Server::of([Answer::status(200), Answer::status(200).body(text)]).await;
    let found = client(&server.host()).find(&tag(&server.host())).await;
    let found = found.expect("a response").expect("it exists");
    assert_eq!(found.digest, Digest::of(text.as_bytes()));
}

#[tokio::test]
async fn rejects_a_server_that_is_not_a_registry() {
    let page = || Answer::status(200).body("<html>welcome</html>");
    let server = Server::of([page()]).await;
    let error = client(&server.host()).read(&tag(&server.host())).await;
    let error = error.expect_err("a page");
    assert_matches!(error, Error::Manifest { .. }, "{error}");
}
