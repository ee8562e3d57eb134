//! Following tasks to completion.

use std::{assert_matches, time::Duration};

use proxmox::{ContentKind, ErrorKind};
use proxmox_server::{Effect, Fault, TaskEnd};
use tokio::time::Instant;

use crate::support::{Outcome, client, describe, later, server, source, until, upload};

const ISO: ContentKind = ContentKind::Iso;

#[tokio::test]
async fn follows_a_slow_task_that_is_unknown_at_first() -> Outcome {
    let server = server();
    server.hide_tasks(3);
    server.slow_tasks(6);
    client(&server).upload(&upload("pve01", "local", "x.iso"), &source(b"content"), None).await?;
    assert_eq!(server.count("GET", "/status"), 1 + 3 + 6 + 1);
    Ok(())
}

#[tokio::test]
async fn a_task_that_stays_unknown_is_lost() {
    let server = server();
    server.hide_tasks(1000);
    let error = client(&server)
        .upload(&upload("pve01", "local", "x.iso"), &source(b"content"), None)
        .await
        .expect_err("the task is unknown");
    assert!(describe(&error).contains("has no task UPID:pve01:"), "{}", describe(&error));
}

#[tokio::test]
async fn a_failed_task_shows_the_end_of_its_log() -> Outcome {
    let server = server();
    server.put("pve01", "local", "iso", "x.iso", b"old")?;
    server.end_task("imgdel", TaskEnd::Late("unlink failed - Operation not permitted".to_owned()));
    let error = client(&server)
        .delete("pve01", "local", ISO, "x.iso", later())
        .await
        .expect_err("it fails");
    let ErrorKind::Task { upid, status, log } = error.kind() else {
        panic!("{}", describe(&error));
    };
    assert_eq!((upid.node(), upid.kind()), ("pve01", "imgdel"));
    assert_eq!(status, "unlink failed - Operation not permitted");
    assert_eq!(
        log,
        &[
            "Removed volume 'local:iso/x.iso'",
            "TASK ERROR: unlink failed - Operation not permitted"
        ]
    );
    assert!(
        describe(&error).starts_with("failed to delete local:iso/x.iso on node pve01 at https://"),
        "{}",
        describe(&error)
    );
    Ok(())
}

#[tokio::test]
async fn a_task_with_warnings_succeeds() -> Outcome {
    let server = server();
    server.end_task("imgcopy", TaskEnd::Late("WARNINGS: 1".to_owned()));
    client(&server).upload(&upload("pve01", "local", "x.iso"), &source(b"content"), None).await?;
    Ok(())
}

#[tokio::test]
async fn keeps_following_a_task_during_a_brief_outage() -> Outcome {
    let server = server();
    server.slow_tasks(3);
    let answer = Effect::Answer(596, "Connection timed out".to_owned());
    server.fault(Fault::once("/tasks/", answer).times(8));
    client(&server).upload(&upload("pve01", "local", "x.iso"), &source(b"content"), None).await?;
    Ok(())
}

#[tokio::test]
async fn a_deadline_reports_a_possible_partial_file() {
    let server = server();
    server.hold_tasks();
    let mut request = upload("pve01", "local", "x.iso");
    request.deadline = Instant::now() + Duration::from_secs(2);
    let error = client(&server)
        .upload(&request, &source(b"content"), None)
        .await
        .expect_err("the task does not end");
    assert_matches!(error.kind(), ErrorKind::Deadline { .. }, "{}", describe(&error));
    assert!(
        describe(&error).contains("an incomplete file may remain at local:iso/x.iso"),
        "{}",
        describe(&error)
    );
}

#[tokio::test]
async fn dropping_the_future_does_not_stop_the_task() -> Outcome {
    let server = server();
    server.hold_tasks();
    let sender = client(&server);
    let waiting = tokio::spawn(async move {
        let request = upload("pve01", "local", "x.iso");
        let source = source(b"content");
        sender.upload(&request, &source, None).await
    });
    until("the task is polled", || server.count("GET", "/tasks/") > 0).await;
    waiting.abort();
    assert!(waiting.await.is_err());
    server.release_tasks();
    let found = client(&server).read_back("pve01", "local", ISO, "x.iso", Some(7)).await?;
    assert_eq!(found.size_bytes, 7);
    Ok(())
}

#[tokio::test]
async fn does_not_delete_a_missing_file() -> Outcome {
    let server = server();
    let client = client(&server);
    assert!(!client.delete("pve01", "local", ISO, "x.iso", later()).await?);
    assert_eq!(server.count("DELETE", ""), 0);
    server.put("pve01", "local", "iso", "x.iso", b"old")?;
    assert!(client.delete("pve01", "local", ISO, "x.iso", later()).await?);
    assert!(server.files().is_empty());
    Ok(())
}
