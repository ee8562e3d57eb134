//! An unprivileged local user who can run processes, choose their names and listen on free ports.

use lab::{HostSpec, Release};
use property::assert_error;
use tests::{Outcome, Site, cluster::until};

/// Listens on etcd's port, under a process name that clears the operator's screen and prints other
/// text.
const SQUAT: &str = r#"
use Socket;
$0 = "\e[2J\e[1mApply";
socket(my $port, PF_INET, SOCK_STREAM, 0) or die;
bind($port, sockaddr_in(2379, INADDR_ANY)) or die;
listen($port, 1) or die;
sleep 600;
"#;

#[test]
fn a_local_user_cannot_inject_output_or_block_renewals() -> Outcome {
    let site = Site::prepared("local-user", vec![HostSpec::new(Release::Bookworm)])?;
    let host = &site.hosts()[0];
    host.root_text(&["useradd", "--create-home", "eve"])?;
    let squat = ["systemd-run", "--unit=squatter", "--uid=eve", "perl", "-e"];
    host.root_text(&[&squat[..], &[SQUAT]].concat())?;
    until("eve listens", || {
        host.root_text(&["ss", "-Hltn", "sport = :2379"]).is_ok_and(|text| !text.is_empty())
    })?;
    let plan = site.plan()?;
    assert_eq!(plan.code, 1, "{plan}");
    plan.expect_output("[2J [1mApply is listening on it (unit squatter.service)");
    assert!(!plan.text.contains('\u{1b}'), "{:?}", plan.text);
    host.root_text(&["systemctl", "stop", "squatter"])?;
    site.apply()?.expect_ok();

    // Any user who can open a lock file can hold the lock, which would block all renewals.
    host.root_text(&["test", "-d", "/run/etcd-node/locks"])?;
    for script in [
        "ls /run/etcd-node/locks",
        "flock --nonblock /run/etcd-node/locks true",
        "flock --nonblock /run/etcd-node/locks/host.lock true",
        "cat /etc/etcd/ssl/*.key /etc/etcd/*.yaml",
        "ls /var/lib/etcd-members/etcd-demo-1",
    ] {
        let argv = ["runuser", "-u", "eve", "--", "sh", "-ec", script];
        assert_error(host.root_text(&argv), "Permission denied");
    }
    for role in ["peer", "server", "client"] {
        let service = format!("step-renew-demo-{role}.service");
        host.root_text(&["systemctl", "start", &service])?;
    }
    site.expect_no_change()?;
    site.down()
}
