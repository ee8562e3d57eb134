//! Calls over the channel: responses, failures, uploads, and lost or stalled connections.

use std::{assert_matches, time::Duration};

use aws_lc_rs::digest;
use tokio::io::AsyncReadExt;

use crate::{
    Node, NodeError, NodeErrorKind, SshTarget,
    loopback::{TIMEOUT, observe, pool, proxy::Proxy, sshd::Sshd, target, target_with},
    proto,
};

async fn unanswered(node: Node) -> NodeError {
    let request = proto::LockRequest::default();
    let call = node.call("Lock", |mut client| async move { client.lock(request).await });
    let answer = tokio::time::timeout(TIMEOUT, call).await.expect("the end is noticed in time");
    answer.expect_err("the sample never answers")
}

fn through(sshd: &Sshd, proxy: &Proxy) -> SshTarget {
    let mut target = target_with(sshd, |profile| {
        profile.timing.connect = Duration::from_secs(5);
        profile.timing.keepalive_interval = Duration::from_millis(200);
        profile.timing.keepalive_timeout = Duration::from_millis(400);
        let text = format!("* {}", sshd.host_key("ed25519"));
        profile.known_hosts = vec![crate::KnownHosts::Text { name: "text".into(), text }];
    });
    target.port = proxy.port();
    target
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_response_beyond_the_limit_is_refused_with_its_cause() {
    let sshd = Sshd::start().await;
    let node = pool(&sshd).node(&target(&sshd)).await.expect("a helper");
    let with_log = |log_lines| {
        let request = proto::ObserveRequest { log_lines, ..proto::ObserveRequest::default() };
        node.call("Observe", |mut client| async move { client.observe(request).await })
    };
    let response = with_log(4000).await.expect("below the limit");
    assert_eq!(response.log.len(), 4000);
    let error = with_log(4096).await.map(drop).expect_err("beyond the limit");
    assert_eq!(
        error.to_string(),
        "reading the current state on 127.0.0.1 failed: the response exceeds the limit of 4 MiB; \
         the host may have too many clusters"
    );
    assert!(!error.is_transient());
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_failure_is_typed_and_has_a_hint() {
    let sshd = Sshd::start().await;
    let node = pool(&sshd).node(&target(&sshd)).await.expect("a helper");
    let request = proto::UnlockRequest { name: "etcd_cluster/k8s".into(), token: String::new() };
    let call = node.call("Unlock", |mut client| async move { client.unlock(request).await });
    let error = call.await.expect_err("it is held");
    let failure = error.failure().expect("the helper's account");
    assert_eq!(failure.kind(), proto::failure::Kind::Locked);
    assert_eq!(
        error.to_string(),
        "releasing the lock on 127.0.0.1 failed: the lock is held (etcd_cluster/k8s)"
    );
    assert_eq!(error.hint(), "wait for somebody to finish.");
    assert!(error.is_transient() && !error.is_lost());

    let request = proto::RemoveRequest::default();
    let call = node.call("Remove", |mut client| async move { client.remove(request).await });
    let error = call.await.expect_err("the sample has no such call");
    assert_matches!(error.kind, NodeErrorKind::Status(_));
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_call_to_an_unresponsive_helper_times_out() {
    let sshd = Sshd::start().await;
    let node = pool(&sshd).node(&target(&sshd)).await.expect("a helper");
    let request = proto::LockRequest::default();
    let limit = Duration::from_millis(200);
    let call =
        node.call_within(limit, "Lock", |mut client| async move { client.lock(request).await });
    let error = call.await.expect_err("the sample never answers");
    assert!(error.is_lost() && error.is_transient(), "{error}");
    assert_eq!(observe(&node).await, "the tests", "others are answered");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn an_archive_arrives_whole() {
    let sshd = Sshd::start().await;
    let node = pool(&sshd).node(&target(&sshd)).await.expect("a helper");
    let archive: Vec<u8> = (0..5_000_000_u32).map(|index| (index % 251) as u8).collect();
    let header = proto::InstallHeader { directory: "/opt/x".into(), ..Default::default() };
    let answer = node.install(header, &archive[..]).await.expect("it is taken");
    let expected = hex::encode(digest::digest(&digest::SHA256, &archive));
    assert_eq!(answer.binaries[0].sha256, expected);
    assert_eq!(answer.binaries[0].path, "/opt/x in 21", "the header and pieces of 256 KiB");
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn an_unreadable_archive_is_not_installed() {
    let sshd = Sshd::start().await;
    let node = pool(&sshd).node(&target(&sshd)).await.expect("a helper");
    let first_part = vec![1; 300_000];
    let broken = (&first_part[..]).chain(Broken);
    let error = node.install(proto::InstallHeader::default(), broken).await;
    let error = error.expect_err("the archive is broken");
    assert_matches!(error.kind, NodeErrorKind::Archive(_));
    observe(&node).await;
}

/// A file on a disk that fails.
struct Broken;

impl tokio::io::AsyncRead for Broken {
    fn poll_read(
        self: std::pin::Pin<&mut Self>,
        _: &mut std::task::Context<'_>,
        _: &mut tokio::io::ReadBuf<'_>,
    ) -> std::task::Poll<std::io::Result<()>> {
        std::task::Poll::Ready(Err(std::io::Error::other("the disk is broken")))
    }
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn reconnects_after_a_connection_is_lost_during_a_call() {
    let sshd = Sshd::start().await;
    let proxy = Proxy::start(sshd.port()).await;
    let pool = pool(&sshd);
    let target = through(&sshd, &proxy);
    let node = pool.node(&target).await.expect("a helper");
    let call = tokio::spawn(unanswered(node));
    proxy.cut();
    let error = call.await.expect("no panic");
    assert!(error.is_lost() && error.is_transient(), "{error:?}");
    proxy.reconnect();
    let node = pool.node(&target).await.expect("another connection");
    observe(&node).await;
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn a_connection_that_stalls_during_a_call_times_out() {
    let sshd = Sshd::start().await;
    let proxy = Proxy::start(sshd.port()).await;
    let pool = pool(&sshd);
    let target = through(&sshd, &proxy);
    let call = tokio::spawn(unanswered(pool.node(&target).await.expect("a helper")));
    proxy.stall();
    let error = call.await.expect("no panic");
    assert!(error.is_lost(), "{error:?}");
    proxy.reconnect();
    observe(&pool.node(&target).await.expect("another connection")).await;
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn detects_a_dead_idle_connection_on_next_use() {
    let sshd = Sshd::start().await;
    let proxy = Proxy::start(sshd.port()).await;
    let mut target = through(&sshd, &proxy);
    let mut profile = (*target.profile).clone();
    // Timers pause while a machine is suspended, so those of this connection never fire in this
    // test.
    profile.timing.keepalive_interval = Duration::from_hours(1);
    profile.timing.keepalive_timeout = Duration::from_hours(2);
    target.profile = profile.into();
    let pool = pool(&sshd);
    let node = pool.node(&target).await.expect("a helper");
    proxy.stall();
    node.sleep_for(Duration::from_hours(2));
    proxy.reconnect();
    let node = pool.node(&target).await.expect("another connection");
    observe(&node).await;
    assert_eq!(sshd.log().matches("Accepted publickey").count(), 2);
}
