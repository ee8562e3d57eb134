//! Uploads.

use std::{assert_matches, sync::Arc};

use parking_lot::Mutex;
use proxmox::{ContentKind, ErrorKind, Progress, Source, Watch};
use proxmox_server::Spec;

use crate::support::{
    Outcome, client, describe, noise, read, server, settings, sha256, source, spec, until, upload,
};

#[tokio::test]
async fn uploads_a_file_and_leaves_no_temporary_file() -> Outcome {
    let server = server();
    let directory = tempfile::tempdir()?;
    let path = directory.path().join("image");
    let bytes = noise((4 << 20) + 17);
    std::fs::write(&path, &bytes)?;
    let source = Source::file(&path, sha256(&bytes)).await?;
    assert_eq!(source.sha256(), sha256(&bytes));
    let volume =
        client(&server).upload(&upload("pve02", "local", "talos.iso"), &source, None).await?;
    assert_eq!(volume.volume_id, "local:iso/talos.iso");
    assert_eq!(volume.size_bytes, bytes.len() as u64);
    let there = server.path("pve02", "local", "iso", "talos.iso");
    assert!(read(&there) == bytes);
    assert_eq!(server.files().len(), 1);
    Ok(())
}

#[tokio::test]
async fn uploads_content_that_resembles_multipart() -> Outcome {
    let server = server();
    let tail = b"\r\n--upload\r\n\r\n--\r\nContent-Disposition: form-data\r\n\r\n--";
    for bytes in [&b""[..], b"\r\n", b"\n", b"x\r\n\r\n", tail] {
        let mut request = upload("pve01", "local", "x.iso");
        request.is_replacing = true;
        client(&server).upload(&request, &source(bytes), None).await?;
        assert_eq!(read(&server.path("pve01", "local", "iso", "x.iso")), bytes);
    }
    Ok(())
}

#[tokio::test]
async fn normalises_the_file_name() -> Outcome {
    let server = server();
    let volume = client(&server)
        .upload(&upload("pve01", "local", "dir/größe \"1\".ISO"), &source(b"content"), None)
        .await?;
    assert_eq!(volume.volume_id, "local:iso/gr__e__1_.ISO");
    Ok(())
}

#[tokio::test]
async fn rejects_an_invalid_name_without_a_request() {
    let server = server();
    let error = client(&server)
        .upload(&upload("pve01", "local", "image.raw.xz"), &source(b"content"), None)
        .await
        .expect_err("it is no boot image");
    assert_matches!(error.kind(), ErrorKind::Name { .. }, "{}", describe(&error));
    assert_eq!(server.calls(), []);
}

#[tokio::test]
async fn uploads_disk_images() -> Outcome {
    let server = server();
    let mut request = upload("pve01", "resources", "disk.qcow2");
    request.content = ContentKind::Import;
    let volume = client(&server).upload(&request, &source(b"disk"), None).await?;
    assert_eq!(
        (volume.volume_id.as_str(), volume.format.as_str()),
        ("resources:import/disk.qcow2", "qcow2")
    );
    Ok(())
}

#[tokio::test]
async fn overwrites_a_file_only_if_allowed() -> Outcome {
    let server = server();
    let path = server.put("pve01", "local", "iso", "x.iso", b"old")?;
    let client = client(&server);
    let mut request = upload("pve01", "local", "x.iso");
    let error = client.upload(&request, &source(b"content"), None).await.expect_err("it exists");
    assert_matches!(
        error.kind(),
        ErrorKind::Exists { size_bytes: Some(3), .. },
        "{}",
        describe(&error)
    );
    assert_eq!(read(&path), b"old");
    assert_eq!(server.count("POST", "/upload"), 0);
    request.is_replacing = true;
    client.upload(&request, &source(b"content"), None).await?;
    assert_eq!(read(&path), b"content");
    Ok(())
}

#[tokio::test]
async fn uploads_through_another_node() -> Outcome {
    let server = server();
    let mut settings = settings(&server);
    settings.node_endpoints.clear();
    let client = proxmox::Client::new(settings)?;
    client.upload(&upload("pve03", "local", "x.iso"), &source(b"content"), None).await?;
    assert_eq!(read(&server.path("pve03", "local", "iso", "x.iso")), b"content");
    assert!(server.calls().iter().all(|call| call.node == "pve01"));
    Ok(())
}

#[tokio::test]
async fn uses_the_nodes_own_endpoint_if_configured() -> Outcome {
    let server = server();
    client(&server).upload(&upload("pve03", "local", "x.iso"), &source(b"content"), None).await?;
    assert!(server.calls().iter().all(|call| call.node == "pve03"));
    Ok(())
}

#[tokio::test]
async fn waits_for_a_delayed_listing() -> Outcome {
    let server = server();
    server.lag_listings(5);
    client(&server)
        .upload(&upload("pve01", "resources", "x.iso"), &source(b"content"), None)
        .await?;
    Ok(())
}

#[tokio::test]
async fn reports_a_file_that_is_never_listed() {
    let server = server();
    server.lag_listings(1000);
    let error = client(&server)
        .upload(&upload("pve01", "resources", "x.iso"), &source(b"content"), None)
        .await
        .expect_err("it is not listed");
    assert_matches!(error.kind(), ErrorKind::NotListed { volume_id }
            if volume_id == "resources:iso/x.iso",
        "{}",
        describe(&error));
}

#[tokio::test]
async fn reports_progress_up_to_the_full_size() -> Outcome {
    let server = server();
    let reports: Arc<Mutex<Vec<Progress>>> = Arc::default();
    let watch: Watch = {
        let reports = Arc::clone(&reports);
        Arc::new(move |progress| reports.lock().push(progress))
    };
    let bytes = noise(2 << 20);
    client(&server)
        .upload(&upload("pve01", "local", "x.iso"), &source(&bytes), Some(watch))
        .await?;
    let reports = reports.lock();
    let last = reports.last().expect("something");
    assert_eq!((last.done_bytes, last.total_bytes), (2 << 20, 2 << 20));
    assert_eq!((last.node.as_str(), last.storage.as_str()), ("pve01", "local"));
    assert!(reports.is_sorted_by_key(|progress| progress.done_bytes));
    Ok(())
}

#[tokio::test]
async fn checks_the_storage_before_sending_data() {
    let server = server();
    server.set_available("local", 3);
    server.take_offline("isos", &[]);
    let client = client(&server);
    for (storage, content, expected) in [
        (
            "local",
            ContentKind::Iso,
            "7 bytes are needed on storage local of node pve01, but 3 are free",
        ),
        ("isos", ContentKind::Iso, "storage isos on node pve01 is unavailable: it is not active"),
        ("isos", ContentKind::Import, "storage isos does not allow content type import"),
        ("rbd-vm", ContentKind::Iso, "storage rbd-vm does not allow content type iso"),
        ("nothing", ContentKind::Iso, "storage nothing does not exist"),
    ] {
        let mut upload = upload("pve01", storage, "x.iso");
        if content == ContentKind::Import {
            upload.file_name = "x.qcow2".to_owned();
        }
        upload.content = content;
        let error =
            client.upload(&upload, &source(b"content"), None).await.expect_err("it cannot take it");
        assert!(describe(&error).contains(expected), "{}", describe(&error));
        assert!(describe(&error).starts_with("failed to upload x."), "{}", describe(&error));
    }
    assert_eq!(server.received_bytes(), 0);
}

type Change = fn(&proxmox_server::Server);

#[tokio::test]
async fn server_side_rejections_map_to_the_same_kinds() {
    let server = spec(Spec { has_message_in_body: true, ..Spec::default() });
    // The source is opened between the check and the upload, so it can change the server in
    // between.
    let server = Arc::new(server);
    let cases: [(Change, &str); 4] = [
        (
            |server| server.change_storage("local", |storage| storage.is_disabled = true),
            "storage local on node pve01 is unavailable: storage 'local' is disabled",
        ),
        (
            |server| {
                server.change_storage("local", |storage| {
                    storage.contents.retain(|kind| kind != "iso");
                });
            },
            "storage local does not allow content type iso: storage 'local' does not support \
             'iso' content",
        ),
        (
            |server| server.change_storage("local", |storage| storage.kind = "rbd".to_owned()),
            "can't upload to storage type 'rbd'",
        ),
        (
            |server| server.set_upload_space("pve01", 3),
            "not enough space: write to temporary file failed - No space left on device",
        ),
    ];
    for (change, expected) in cases {
        let kept = Arc::clone(&server);
        let source = Source::new(7, sha256(b"content"), move || {
            change(&kept);
            async { Ok(std::io::Cursor::new(b"content")) }
        });
        let error = client(&server)
            .upload(&upload("pve01", "local", "x.iso"), &source, None)
            .await
            .expect_err("it cannot take it");
        assert!(describe(&error).contains(expected), "{}", describe(&error));
        server.change_storage("local", |storage| {
            *storage = proxmox_server::Storage::new("local", "dir", &["iso", "import"]);
        });
    }
}

#[tokio::test]
async fn reports_the_final_size_of_a_file_that_another_upload_is_copying() -> Outcome {
    let (server, bytes) = (server(), noise(1000));
    let (request, source) = (upload("pve01", "local", "x.iso"), source(&bytes));
    let [first, second] = [client(&server), client(&server)];
    server.hold_tasks();
    let later = async {
        until("the copy task runs", || server.count("GET", "/tasks/UPID") > 0).await;
        let file = server.path("pve01", "local", "iso", "x.iso");
        std::fs::create_dir_all(file.parent().expect("a directory")).expect("a storage");
        std::fs::write(file, &bytes[..400]).expect("a storage");
        let refused = second.upload(&request, &source, None);
        let release = async {
            until("it waits", || server.count("GET", "/cluster/tasks") > 1).await;
            server.release_tasks();
        };
        tokio::join!(refused, release).0
    };
    let (uploaded, refused) = tokio::join!(first.upload(&request, &source, None), later);
    uploaded?;
    let error = refused.expect_err("the file exists");
    assert_matches!(
        error.kind(),
        ErrorKind::Exists { size_bytes: Some(1000), .. },
        "{}",
        describe(&error)
    );
    Ok(())
}
