//! Connections through a local command.

use std::time::Duration;

use crate::{
    Error,
    loopback::{observe, pool, sshd::Sshd, target_with},
};

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn connects_through_a_proxy_command() {
    let gate = Sshd::start().await;
    let sshd = Sshd::start().await;
    let command = format!(
        "ssh -F none -o BatchMode=yes -o IdentityAgent=none -o UserKnownHostsFile={} -i {} -p {} \
         -W %h:%p %r@127.0.0.1",
        gate.known_hosts().display(),
        gate.client_key("ed25519").display(),
        gate.port()
    );
    let target = target_with(&sshd, |profile| profile.proxy_command = Some(command));
    let node = pool(&sshd).node(&target).await.expect("a tunnel");
    assert_eq!(observe(&node).await, "the tests");
    assert!(gate.log().contains("Accepted publickey"), "{}", gate.log());
}

#[tokio::test]
#[ignore = "needs sshd; runs in `cargo lab test`"]
async fn reports_how_a_proxy_command_failed() {
    let sshd = Sshd::start().await;
    for (command, expected, is_unreachable) in [
        (
            "sh -c 'echo TargetNotConnected >&2; exit 254'",
            "code 254; it printed: TargetNotConnected",
            true,
        ),
        (
            "sh -c 'echo Log in first >&2; exec sleep 60'",
            "within 2 s; it printed: Log in first",
            true,
        ),
        ("/nonexistent/tunnel %h", "not found", false),
    ] {
        let target = target_with(&sshd, |profile| {
            profile.proxy_command = Some(command.to_owned());
            profile.timing.connect = Duration::from_secs(2);
        });
        let error = pool(&sshd).node(&target).await.expect_err(command);
        assert!(
            matches!(error, Error::Proxy { .. }) && error.to_string().contains(expected),
            "{error}"
        );
        assert_eq!(error.is_unreachable(), is_unreachable, "{error}");
    }
}
