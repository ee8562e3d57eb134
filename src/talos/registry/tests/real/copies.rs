//! Copies from one registry to another, and within one.

use std::assert_matches;

use registries::{Catalog, Factory};
use registry::{Body, Error, Image, Outcome, Progress};

use crate::support::{anonymous, layers, open, pulled, tag};

#[tokio::test]
async fn copies_an_index_with_all_platforms() {
    let (one, other) = (open().await, open().await);
    let registries = anonymous();
    let directory = tempfile::tempdir().expect("a directory");
    let (amd64, arm64) = (layers("amd64"), layers("arm64"));
    registries::layout(directory.path(), &[("amd64", &amd64), ("arm64", &arm64)]);
    let image = Image::open(directory.path()).await.expect("a valid layout");
    let from = tag(one.host(), "siderolabs/installer:v1");
    let silent = Progress::silent();
    registries.push(&image, &from, false, &silent).await.expect("the push succeeds");
    let to = tag(other.host(), "x/installer:mine");
    let copied = registries.copy(&from, &to, false, &silent).await.expect("copied");
    assert_eq!((copied.digest, copied.outcome), (image.digest(), Outcome::Created));
    let index = registries.read(&to).await.expect("a response");
    let Body::Index(index) = index.expect("it exists").body else {
        panic!("it is an index");
    };
    let arm64_at = to.repository().at(index.manifests[1].digest);
    let manifest = registries.read(&arm64_at).await.expect("a response");
    let Body::Image(manifest) = manifest.expect("it exists").body else {
        panic!("it is an image");
    };
    let bytes = pulled(&registries, to.repository(), &manifest.layers[1]).await;
    assert_eq!(bytes, arm64[1].compressed);
    let by_digest = from.repository().at(image.digest());
    let again = registries.copy(&by_digest, &to, false, &silent).await;
    assert_eq!(again.expect("it exists").outcome, Outcome::Adopted);
}

#[tokio::test]
async fn mounts_blobs_within_one_registry() {
    let server = open().await;
    let registries = anonymous();
    let directory = tempfile::tempdir().expect("a directory");
    registries::layout(directory.path(), &[("amd64", &layers("amd64"))]);
    let image = Image::open(directory.path()).await.expect("a valid layout");
    let from = tag(server.host(), "x/one:v1");
    let silent = Progress::silent();
    registries.push(&image, &from, false, &silent).await.expect("the push succeeds");
    let to = tag(server.host(), "x/two:v1");
    let before = server.count_lines("PATCH");
    registries.copy(&from, &to, false, &silent).await.expect("copied");
    assert_eq!(server.count_lines("PATCH"), before, "blobs were mounted");
    assert!(registries.find(&to).await.expect("a response").is_some());
}

#[tokio::test]
async fn copies_an_installer_from_an_image_factory() {
    let factory = Factory::start(&Catalog::default()).await;
    let own = open().await;
    let registries = anonymous();
    let url = format!("{}/schematics", factory.url());
    let client = reqwest::Client::builder().no_proxy().build();
    let post = client.expect("a client").post(url);
    let response = post.body("customization: {}\n").send().await;
    assert!(response.expect("a response").status().is_success());
    let id = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";
    let from = tag(&factory.host(), &format!("nocloud-installer/{id}:v1.11.5"));
    let to = tag(own.host(), "x/installer:v1.11.5");
    let copied = registries.copy(&from, &to, false, &Progress::silent()).await.expect("copied");
    let there = registries.find(&from).await.expect("a response");
    assert_eq!(Some(copied.digest), there.map(|found| found.digest));
    let unknown = tag(&factory.host(), &format!("nocloud-installer/{id}:v1.9.9"));
    let error = registries
        .copy(&unknown, &to, false, &Progress::silent())
        .await
        .expect_err("no such version");
    assert_matches!(error, Error::NotFound { .. }, "{error}");
}
