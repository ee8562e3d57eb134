//! Tests against a real sshd on loopback, with a sample in place of the helper.
//!
//! Needs `sshd`, `ssh-keygen`, `ssh-agent` and `ssh-add` (openssh-server, openssh-client), so
//! only the lab runs them by default. Writes only to temporary directories. `tests/lab_hosts.rs`
//! covers sudo, mounts and reboots.

mod calls;
mod first_use;
mod host_keys;
mod logins;
mod private_keys;
mod proxy;
mod proxy_commands;
mod relays;
mod sshd;
mod starts;

use std::{
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use crate::{
    HelperSource, Identity, KnownHosts, Pool, Profile, SshTarget, loopback::sshd::Sshd, proto,
};

/// Longest wait for anything on loopback.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The sample helper, as a script that any architecture runs.
fn helpers() -> HelperSource {
    let this = std::env::current_exe().expect("the path of this test");
    let mut places = this.ancestors().map(|directory| directory.join("examples/sample_helper"));
    let sample: PathBuf = places
        .find(|path| path.is_file())
        .expect("sample_helper is missing: cargo build --release -p host --examples");
    HelperSource::script_for_this_machine(&format!("#!/bin/sh\nexec {} \"$@\"\n", sample.display()))
}

/// A pool that keeps the helper in the server's directory.
fn pool(sshd: &Sshd) -> Pool {
    Pool::with_cache(helpers(), "the tests", &sshd.cache())
}

/// The profile that every test server accepts.
fn profile(sshd: &Sshd) -> Profile {
    let mut profile = Profile::new(sshd::user());
    profile.identities.push(Identity::KeyFile {
        path: sshd.client_key("ed25519"),
        passphrase: None,
        certificate_files: Vec::new(),
    });
    profile.known_hosts.push(KnownHosts::File(sshd.known_hosts()));
    // The sudo in the server's directory asks for it only when the tests do not run as root.
    profile
}

fn target_with(sshd: &Sshd, change: impl FnOnce(&mut Profile)) -> SshTarget {
    let mut profile = profile(sshd);
    change(&mut profile);
    SshTarget {
        host: "127.0.0.1".to_owned(),
        port: sshd.port(),
        user: None,
        host_key: None,
        profile: Arc::new(profile),
    }
}

fn target(sshd: &Sshd) -> SshTarget {
    target_with(sshd, |_| {})
}

/// The operator, as the sample helper received it.
async fn observe(node: &crate::Node) -> String {
    let call = node.call("Observe", |mut client| async move {
        client.observe(proto::ObserveRequest::default()).await
    });
    call.await.expect("an answer").host.expect("the host").machine_id
}

/// Waits until `is_so`, or fails after [`TIMEOUT`].
async fn wait_until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !is_so().await {
        assert!(Instant::now() < deadline, "timed out waiting until: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}
