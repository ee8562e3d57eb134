//! Downloads by a node.

use std::{assert_matches, sync::Arc};

use parking_lot::Mutex;
use proxmox::{Client, ContentKind, Download, Error, ErrorKind, Volume, Watch};
use proxmox_server::{Files, TaskEnd};

use crate::support::{Outcome, client, describe, later, noise, read, server, sha256};

fn download(url: String) -> Download {
    Download {
        node: "pve02".to_owned(),
        storage: "local".to_owned(),
        content: ContentKind::Iso,
        file_name: "x.iso".to_owned(),
        url,
        sha256: None,
        size_bytes: None,
        deadline: later(),
    }
}

async fn fetch(client: &Client, request: &Download) -> Result<Volume, Error> {
    client.download_url(request, None).await
}

#[tokio::test]
async fn downloads_verifies_and_reports_progress() -> Outcome {
    let server = server();
    server.slow_tasks(3);
    let bytes = noise(1 << 20);
    let files = Files::new(&bytes).await?;
    let mut request = download(files.url("x.iso"));
    request.sha256 = Some(sha256(&bytes));
    request.size_bytes = Some(bytes.len() as u64);
    let reports: Arc<Mutex<Vec<u64>>> = Arc::default();
    let watch: Watch = {
        let reports = Arc::clone(&reports);
        Arc::new(move |progress| {
            reports.lock().push(progress.done_bytes);
        })
    };
    let volume = client(&server).download_url(&request, Some(watch)).await?;
    assert_eq!(volume.volume_id, "local:iso/x.iso");
    assert!(read(&server.path("pve02", "local", "iso", "x.iso")) == bytes);
    let reports = reports.lock();
    assert!(reports.iter().all(|done| *done <= bytes.len() as u64), "{reports:?}");
    Ok(())
}

#[tokio::test]
async fn keeps_an_identical_file_and_rejects_a_different_one() -> Outcome {
    let server = server();
    let client = client(&server);
    let path = server.put("pve02", "local", "iso", "x.iso", b"content")?;
    let files = Files::new(b"CONTENT").await?;
    let mut request = download(files.url("x.iso"));
    request.sha256 = Some(sha256(b"content"));
    fetch(&client, &request).await?;
    assert_eq!(read(&path), b"content");
    for sha256 in [None, Some(sha256(b"CONTENT"))] {
        request.sha256 = sha256;
        let error = fetch(&client, &request).await.expect_err("another file is there");
        assert_matches!(
                error.kind(), ErrorKind::Exists { volume_id, .. } if volume_id == "local:iso/x.iso",
            "{}",
            describe(&error));
        assert!(
            describe(&error).starts_with("failed to download x.iso to storage local on node pve02"),
            "{}",
            describe(&error)
        );
        assert_eq!(read(&path), b"content");
    }
    Ok(())
}

#[tokio::test]
async fn discards_a_download_with_the_wrong_checksum() -> Outcome {
    let server = server();
    let files = Files::new(b"CONTENT").await?;
    let mut request = download(files.url("x.iso"));
    request.sha256 = Some(sha256(b"content"));
    let error = fetch(&client(&server), &request).await.expect_err("the checksum differs");
    assert_matches!(error.kind(), ErrorKind::Checksum { .. }, "{}", describe(&error));
    assert!(server.files().is_empty());
    Ok(())
}

#[tokio::test]
async fn reports_a_bad_url() -> Outcome {
    let server = server();
    let files = Files::new(b"").await?;
    let error = fetch(&client(&server), &download(files.url("missing")))
        .await
        .expect_err("nothing is there");
    assert!(
        describe(&error).contains("download failed: ERROR 404: Not Found."),
        "{}",
        describe(&error)
    );
    let mut request = download(files.url("x"));
    request.url = "ftp://127.0.0.1/x".to_owned();
    let error = fetch(&client(&server), &request).await.expect_err("it is no such URL");
    let ErrorKind::Parameter { fields, .. } = error.kind() else {
        panic!("{}", describe(&error));
    };
    assert!(fields.contains_key("url"));
    Ok(())
}

#[tokio::test]
async fn an_interrupted_download_leaves_nothing() -> Outcome {
    let server = server();
    let files = Files::new(&noise(1 << 20)).await?;
    server.end_task("download", TaskEnd::Halfway("Read error at byte 524288".to_owned()));
    let error =
        fetch(&client(&server), &download(files.url("x.iso"))).await.expect_err("it breaks");
    assert_matches!(error.kind(), ErrorKind::Task { .. }, "{}", describe(&error));
    assert!(server.files().is_empty());
    Ok(())
}
