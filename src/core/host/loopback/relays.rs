//! Fetching the helper from another host. The sample helper offers bytes that are not a helper.

use std::{fs, net::Ipv4Addr};

use crate::loopback::{observe, pool, sshd::Sshd, target};

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn uploads_the_helper_if_another_host_serves_different_bytes() {
    let first = Sshd::start().await;
    let second = Sshd::start().await;
    let pool = pool(&first);
    for sshd in [&first, &second] {
        pool.relay_helper(&target(sshd), Ipv4Addr::LOCALHOST.into());
    }
    let source = pool.node(&target(&first)).await.expect("a helper");
    assert_eq!(observe(&source).await, "the tests");
    // Both servers use this directory.
    fs::remove_dir_all(first.cache()).expect("a cache");

    let node = pool.node(&target(&second)).await.expect("a helper");
    assert_eq!(node.version(), "sample");
    assert_eq!(observe(&source).await, "the tests, after sharing");
    assert_eq!(second.log().matches("Starting session").count(), 1);
}
