//! Archives from a web server and from another host, both on loopback.

use std::io::Write;

use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpListener,
};

use super::super::tests::{header, release};
use super::*;
use crate::{files::digest, proto::Recompressed, test_host::TestHost};

const ETCD: &str = "/opt/etcd/3.5.35/etcd";

const STEP: (&str, &[u8]) = ("/opt/step", b"the server, the client and other text");

/// Installs on a new host that has only step, and returns the result and whether the host has etcd
/// afterwards.
async fn try_install_with(
    uploaded: &[u8],
    route: impl FnOnce(&mut InstallHeader),
) -> (Result<InstallResponse, Failed>, bool) {
    let host = TestHost::new();
    std::fs::create_dir_all(host.root().at(spool::DIRECTORY)).expect("the helper's directory");
    std::fs::write(host.root().at(STEP.0), STEP.1).expect("a binary");
    let mut header = header(&release(), "etcd_cluster/a");
    route(&mut header);
    let (sender, chunks) = channel();
    sender.try_send(Ok(uploaded.to_vec().into())).expect("room");
    drop(sender);
    let response = install(host.root().clone(), header, chunks, "test".to_owned()).await;
    let is_installed = std::fs::read(host.root().at(ETCD)).is_ok_and(|etcd| etcd == b"the server");
    (response, is_installed)
}

async fn install_with(
    uploaded: &[u8],
    route: impl FnOnce(&mut InstallHeader),
) -> (InstallResponse, bool) {
    let (response, is_installed) = try_install_with(uploaded, route).await;
    (response.expect("a response"), is_installed)
}

fn recompress(dictionary: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::with_ref_prefix(Vec::new(), 19, dictionary)?;
    encoder.include_checksum(true)?;
    let mut decoder = flate2::write::GzDecoder::new(encoder);
    decoder.write_all(&release())?;
    decoder.finish()?.finish()
}

fn with_step(sha256: String) -> Recompressed {
    Recompressed { dictionary_path: STEP.0.to_owned(), sha256 }
}

/// Serves one response, and installs from it with a password in the URL.
async fn install_from_server(status: &'static str, body: Vec<u8>) -> (InstallResponse, bool) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await?;
        let mut lines = BufReader::new(&mut stream).lines();
        while lines.next_line().await?.is_some_and(|line| !line.is_empty()) {}
        let head = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n", body.len());
        stream.write_all(&[head.into_bytes(), body].concat()).await
    });
    let url = format!("http://user:planted@{address}/etcd.tar.gz?key=planted");
    install_with(b"", |header| header.download_url = url).await
}

#[tokio::test]
async fn installs_a_download_only_if_its_checksum_matches() {
    let (response, is_installed) = install_from_server("200 OK", release()).await;
    assert!(is_installed && response.binaries.len() == 2, "{response:?}");

    for (status, body, reason) in [
        ("200 OK", [release(), vec![0]].concat(), "has SHA-256"),
        ("404 Not Found", release(), "404"),
    ] {
        let (response, is_installed) = install_from_server(status, body).await;
        assert!(!is_installed && response.binaries.is_empty(), "{response:?}");
        let error = response.transfer_error;
        assert!(error.contains(reason) && !error.contains("planted"), "{error}");
    }
}

#[tokio::test]
async fn a_cancelled_upload_is_no_checksum_mismatch() {
    let whole = release();
    let (result, is_installed) =
        try_install_with(&whole[..20], |header| header.size_bytes = whole.len() as u64).await;
    assert!(!is_installed);
    property::assert_error(result, "the upload was cancelled");
}

#[tokio::test]
async fn a_download_ends_at_its_limit() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let url = format!("http://{}/etcd.tar.gz", listener.local_addr().expect("an address"));
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await?;
        let mut lines = BufReader::new(&mut stream).lines();
        while lines.next_line().await?.is_some_and(|line| !line.is_empty()) {}
        stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\na").await?;
        std::future::pending::<io::Result<()>>().await
    });
    let limited = |header: &mut InstallHeader| {
        (header.download_url, header.download_limit_s) = (url, 1);
    };
    let (response, is_installed) = install_with(b"", limited).await;
    assert_eq!((response.transfer_error.as_str(), is_installed), ("timed out after 1 s", false));
}

#[tokio::test]
async fn shares_an_upload_with_hosts_that_have_the_token() {
    let share = |header: &mut InstallHeader| header.share_on = "127.0.0.1".to_owned();
    let (response, is_installed) = install_with(&release(), share).await;
    assert!(is_installed);
    let offer = response.shared.expect("an offer");

    let wrong = SharedArchive { token: "0".repeat(offer.token.len()), ..offer.clone() };
    let (response, is_installed) = install_with(b"", |header| header.peer = Some(wrong)).await;
    assert!(!is_installed && !response.transfer_error.is_empty(), "{response:?}");

    for _ in 0..=16 {
        let offer = Some(offer.clone());
        let (response, is_installed) = install_with(b"", |header| header.peer = offer).await;
        assert!(is_installed, "{response:?}");
    }
}

#[tokio::test]
async fn installs_an_upload_that_cannot_be_shared() {
    let share = |header: &mut InstallHeader| header.share_on = "no address".to_owned();
    let (response, is_installed) = install_with(&release(), share).await;
    assert!(is_installed && response.shared.is_none());
    assert!(response.transfer_error.contains("listening on"), "{response:?}");
}

#[tokio::test]
async fn peers_verify_a_recompressed_archive() {
    let stream = recompress(STEP.1).expect("a stream");
    let (response, is_installed) = install_with(&stream, |header| {
        header.share_on = "127.0.0.1".to_owned();
        header.recompressed = Some(with_step(String::new()));
    })
    .await;
    assert!(is_installed, "{response:?}");
    for (verified, is_accepted) in [(&stream, true), (&release(), false)] {
        let (_, is_installed) = install_with(b"", |header| {
            header.peer.clone_from(&response.shared);
            header.recompressed = Some(with_step(digest::bytes(verified)));
        })
        .await;
        assert_eq!(is_installed, is_accepted);
    }
}

#[tokio::test]
async fn rejects_an_unfinished_stream_and_another_dictionary() {
    let complete = recompress(STEP.1).expect("a stream");
    let other = recompress(b"text and other things, the client, the server").expect("a stream");
    for stream in [&complete[..complete.len() - 1], &other] {
        let recompressed = Some(with_step(String::new()));
        let (result, is_installed) =
            try_install_with(stream, |header| header.recompressed = recompressed).await;
        assert!(result.is_err() && !is_installed, "{result:?}");
    }
}
