//! Interrupted transfers and their cleanup.

use std::{
    assert_matches, io,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use proxmox::{ErrorKind, Leftover, Source};
use proxmox_server::{Account, Effect, Fault, Spec, TaskEnd};
use tokio::io::AsyncReadExt as _;

use crate::support::{
    Outcome, client, client_with_token, describe, noise, read, server, sha256, source, spec, until,
    upload,
};

const SIZE: usize = 6 << 20;

#[tokio::test]
async fn an_interrupted_upload_fails_and_leaves_nothing() -> Outcome {
    let server = server();
    server.fault(Fault::once("/upload", Effect::CutAfter(1 << 20)));
    let error = client(&server)
        .upload(&upload("pve01", "local", "x.iso"), &source(&noise(SIZE)), None)
        .await
        .expect_err("it is cut");
    let ErrorKind::Interrupted { sent_bytes, total_bytes, .. } = error.kind() else {
        panic!("{}", describe(&error));
    };
    assert!(*sent_bytes >= 1 << 19 && *total_bytes == SIZE as u64);
    assert_eq!(*error.left(), Leftover::Nothing);
    until("the server has cleaned up", || server.open_uploads() == 0).await;
    assert!(server.files().is_empty(), "{:?}", server.files());
    Ok(())
}

#[tokio::test]
async fn restarts_an_interrupted_upload_up_to_the_limit() -> Outcome {
    let server = server();
    let bytes = noise(SIZE);
    server.fault(Fault::once("/upload", Effect::CutAfter(1 << 20)).times(2));
    let mut request = upload("pve01", "local", "x.iso");
    request.restarts = 2;
    client(&server).upload(&request, &source(&bytes), None).await?;
    assert_eq!(server.count("POST", "/upload"), 3);
    assert!(read(&server.path("pve01", "local", "iso", "x.iso")) == bytes);
    until("the server has cleaned up", || server.files().len() == 1).await;

    server.forget_calls();
    server.fault(Fault::once("/upload", Effect::CutAfter(1 << 20)).times(99));
    request.file_name = "y.iso".to_owned();
    let error = client(&server)
        .upload(&request, &source(&bytes), None)
        .await
        .expect_err("it is cut each time");
    assert_matches!(error.kind(), ErrorKind::Interrupted { .. }, "{}", describe(&error));
    assert_eq!(server.count("POST", "/upload"), 3);
    Ok(())
}

#[tokio::test]
async fn waits_for_the_first_copy_task_after_a_lost_response() -> Outcome {
    let server = server();
    server.slow_tasks(3);
    server.fault(Fault::once("/upload", Effect::CutAnswer));
    let mut request = upload("pve01", "local", "x.iso");
    request.restarts = 1;
    let bytes = noise(SIZE);
    client(&server).upload(&request, &source(&bytes), None).await?;
    assert!(read(&server.path("pve01", "local", "iso", "x.iso")) == bytes);
    let calls = server.calls();
    let place = |method: &str, path: &str| {
        calls.iter().position(|call| call.method == method && call.path.contains(path))
    };
    assert!(place("GET", "/cluster/tasks") > place("POST", "/upload"));
    assert_eq!(server.count("POST", "/upload"), 2);
    Ok(())
}

#[tokio::test]
async fn a_token_without_sys_audit_waits_for_its_own_copy_task() -> Outcome {
    let privileges = ["Datastore.Allocate", "Datastore.AllocateTemplate", "Datastore.Audit"];
    let account =
        Account::new("ci@pve").grant("/storage/local", &privileges).token("main", "secret");
    let server = spec(Spec { accounts: vec![account], ..Spec::default() });
    server.hold_tasks();
    server.fault(Fault::once("/upload", Effect::CutAnswer));
    let mut request = upload("pve01", "local", "x.iso");
    request.restarts = 1;
    let (client, source) = (client_with_token(&server, "ci@pve!main=secret"), source(&noise(SIZE)));
    let release = async {
        until("the task is polled twice", || server.count("GET", "/tasks/UPID") > 1).await;
        let uploads = server.count("POST", "/upload");
        server.release_tasks();
        uploads
    };
    let (uploaded, while_held) = tokio::join!(client.upload(&request, &source, None), release);
    uploaded?;
    assert_eq!((while_held, server.count("POST", "/upload")), (1, 2));
    Ok(())
}

#[tokio::test]
async fn reports_leftovers_after_a_lost_response() {
    let server = server();
    server.fault(Fault::once("/upload", Effect::CutAnswer));
    let error = client(&server)
        .upload(&upload("pve01", "local", "x.iso"), &source(b"content"), None)
        .await
        .expect_err("the answer is lost");
    assert_matches!(error.kind(), ErrorKind::Interrupted { .. }, "{}", describe(&error));
    // The copy task may have finished by now, or may not have started.
    let whole = Leftover::Remains("local:iso/x.iso".to_owned());
    assert!([whole, Leftover::Nothing].contains(error.left()), "{}", describe(&error));
}

#[tokio::test]
async fn a_copy_that_fails_halfway_leaves_nothing_on_newer_versions() {
    let server = server();
    server
        .end_task("imgcopy", TaskEnd::Halfway("cp: error writing: Input/output error".to_owned()));
    let error = client(&server)
        .upload(&upload("pve01", "local", "x.iso"), &source(&noise(SIZE)), None)
        .await
        .expect_err("it fails");
    let ErrorKind::Task { status, log, .. } = error.kind() else {
        panic!("{}", describe(&error));
    };
    assert_eq!(status, "import failed: cp: error writing: Input/output error");
    assert!(log.iter().any(|line| line == "calculating checksum...OK, checksum verified"));
    assert_eq!(*error.left(), Leftover::Nothing);
    assert!(server.files().is_empty());
}

#[tokio::test]
async fn a_copy_that_fails_halfway_is_removed_on_older_versions() -> Outcome {
    let server = spec(Spec { is_removing_failed_copies: false, ..Spec::default() });
    let halfway = || TaskEnd::Halfway("cp: error writing: Input/output error".to_owned());
    server.end_task("imgcopy", halfway());
    let client = client(&server);
    let error = client
        .upload(&upload("pve01", "local", "x.iso"), &source(&noise(SIZE)), None)
        .await
        .expect_err("it fails");
    assert_eq!(*error.left(), Leftover::Removed("local:iso/x.iso".to_owned()));
    assert!(describe(&error).contains("the partial file at local:iso/x.iso was deleted"));
    assert!(server.files().is_empty());

    // Overwriting an existing file cannot be undone.
    server.put("pve01", "local", "iso", "old.iso", b"old")?;
    server.end_task("imgcopy", halfway());
    let mut request = upload("pve01", "local", "old.iso");
    request.is_replacing = true;
    let error = client.upload(&request, &source(&noise(SIZE)), None).await.expect_err("it fails");
    assert_eq!(*error.left(), Leftover::Remains("local:iso/old.iso".to_owned()));
    assert_eq!(read(&server.path("pve01", "local", "iso", "old.iso")).len(), SIZE / 2);
    Ok(())
}

#[tokio::test]
async fn reports_a_previous_file_lost_by_a_failed_copy() -> Outcome {
    let server = server();
    server.put("pve01", "local", "iso", "x.iso", b"old")?;
    server
        .end_task("imgcopy", TaskEnd::Halfway("cp: error writing: Input/output error".to_owned()));
    let mut request = upload("pve01", "local", "x.iso");
    request.is_replacing = true;
    let error =
        client(&server).upload(&request, &source(&noise(SIZE)), None).await.expect_err("it fails");
    assert_eq!(*error.left(), Leftover::Lost("local:iso/x.iso".to_owned()));
    Ok(())
}

#[tokio::test]
async fn a_checksum_mismatch_leaves_the_storage_unchanged() -> Outcome {
    let server = server();
    let path = server.put("pve01", "local", "iso", "x.iso", b"old")?;
    let lying = Source::new(7, sha256(b"content"), || async { Ok(io::Cursor::new(b"CONTENT")) });
    let mut request = upload("pve01", "local", "x.iso");
    request.is_replacing = true;
    let error =
        client(&server).upload(&request, &lying, None).await.expect_err("the checksum differs");
    let ErrorKind::Checksum { got, expected } = error.kind() else {
        panic!("{}", describe(&error));
    };
    assert_eq!((got, expected), (&sha256(b"CONTENT"), &sha256(b"content")));
    assert_eq!(*error.left(), Leftover::Nothing);
    assert_eq!(read(&path), b"old");
    assert_eq!(server.files().len(), 1);
    Ok(())
}

#[tokio::test]
async fn reports_a_disk_that_fills_up_during_the_copy() {
    let server = server();
    let client = client(&server);
    let kept = Arc::new(server);
    let filling = Arc::clone(&kept);
    let source = Source::new(7, sha256(b"content"), move || {
        filling.set_available("local", 3);
        async { Ok(io::Cursor::new(b"content")) }
    });
    let error = client
        .upload(&upload("pve01", "local", "x.iso"), &source, None)
        .await
        .expect_err("it is full");
    assert_matches!(error.kind(), ErrorKind::NoSpace { .. }, "{}", describe(&error));
    assert!(error.hint().contains("/var/tmp"));
}

#[tokio::test]
async fn a_short_or_unreadable_source_is_not_retried() {
    let server = server();
    let client = client(&server);
    let early = Source::new(SIZE as u64, "00".repeat(32), || async {
        Ok(tokio::io::repeat(0).take(1 << 20))
    });
    let error = client
        .upload(&upload("pve01", "local", "x.iso"), &early, None)
        .await
        .expect_err("it ends early");
    assert_matches!(error.kind(), ErrorKind::Source { .. }, "{}", describe(&error));
    let ErrorKind::Source { source } = error.kind() else {
        unreachable!("matched above");
    };
    assert_eq!(source.to_string(), format!("it ends {} bytes early", SIZE - (1 << 20)));
    let opened = Arc::new(AtomicU32::new(0));
    let counted = Arc::clone(&opened);
    let missing = Source::new(7, "00".repeat(32), move || {
        counted.fetch_add(1, Ordering::SeqCst);
        async { Err::<tokio::io::Empty, _>(io::Error::from(io::ErrorKind::NotFound)) }
    });
    let mut request = upload("pve01", "local", "x.iso");
    request.restarts = 3;
    let error = client
        .upload(&request, &Source::clone(&missing), None)
        .await
        .expect_err("the file is missing");
    assert_matches!(error.kind(), ErrorKind::Source { .. }, "{}", describe(&error));
    assert_eq!(opened.load(Ordering::SeqCst), 1);
    until("the server has cleaned up", || server.files().is_empty()).await;
}

#[tokio::test]
async fn a_stalled_upload_times_out() {
    let server = server();
    server.fault(Fault::once("/upload", Effect::Silence));
    let mut settings = crate::support::settings(&server);
    settings.stall_timeout = std::time::Duration::from_millis(100);
    let client = proxmox::Client::new(settings).expect("valid settings");
    let error = client
        .upload(&upload("pve01", "local", "x.iso"), &source(&noise(32 << 20)), None)
        .await
        .expect_err("the server does not read");
    let ErrorKind::Interrupted { sent_bytes, total_bytes, message } = error.kind() else {
        panic!("{}", describe(&error));
    };
    assert!(sent_bytes < total_bytes, "{message}");
}

#[tokio::test]
async fn dropping_an_upload_leaves_nothing() {
    let server = server();
    let sender = client(&server);
    let endless = Source::new(8 << 30, "00".repeat(32), || async { Ok(tokio::io::repeat(7)) });
    let sending = tokio::spawn(async move {
        sender.upload(&upload("pve01", "local", "x.iso"), &endless, None).await
    });
    until("bytes come in", || server.received_bytes() > 1 << 20).await;
    sending.abort();
    drop(sending.await);
    until("the server has cleaned up", || server.open_uploads() == 0 && server.files().is_empty())
        .await;
}
