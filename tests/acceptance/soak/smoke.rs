//! `tests/smoke/real-machine.sh`, on a host that stands in for a real machine.

use std::{error::Error, fs, path::Path, process::Command};

use lab::{Access, Home, Host, HostSpec, Release, peers::provider::Cli, repository};
use tests::{
    Outcome, Run, Site,
    footprint::{difference, footprint},
};

/// Where the host has the script and its inputs.
const KIT: &str = "/srv/kit";
const HELPER: &str = "/opt/etcd-node/current/etcd-node";
const CONSENT: &str = "--modify-this-machine";
const TOFU: &str = "./tofu";
/// A CLI whose applies succeed without restoring anything.
const TOFU_WITHOUT_RESTORE: &str = "#!/bin/sh\nunset TF_VAR_restore_from\nexec ./tofu \"$@\"\n";
const EXIT_USAGE: i32 = 64;
const EXIT_REFUSED: i32 = 69;

/// A host like a runner of GitHub: its user has passwordless sudo.
fn machine() -> Vec<HostSpec> {
    vec![HostSpec::new(Release::Bookworm).access(Access::Sudo("runner".to_owned()))]
}

fn copy(from: &Path, to: &Path) -> Outcome {
    let output = Command::new("cp").arg("-rLT").arg(from).arg(to).output()?;
    Run::from(output).expect_ok();
    Ok(())
}

/// The host has no uplink, so it gets a mirror along with the script, the provider and the CLI.
fn install_kit(site: &Site) -> Outcome {
    let host = &site.hosts()[0];
    let kit = host.root_directory().join(KIT.trim_start_matches('/'));
    fs::create_dir_all(&kit)?;
    copy(&repository::root().join("tests/smoke"), &kit.join("smoke"))?;
    copy(site.binary(), &kit.join("provider"))?;
    copy(&Cli::Tofu.binary(&Home::open()?)?, &kit.join("tofu"))?;
    copy(site.archives(), &kit.join("mirror"))?;
    // The footprint does not cover /tmp, so the script gets a temporary directory that it covers.
    host.root_text(&["install", "-d", "-o", host.user(), &format!("{KIT}/tmp")])?;
    host.root_text(&["chmod", "-R", "a+rX", KIT])?;
    // The first login and the first use of sudo create files of their own.
    Run::from(host.ssh().arg("sudo true").output()?).expect_ok();
    Ok(())
}

/// The footprint, and the content of the file that the script edits.
fn observe(host: &Host) -> Result<Vec<String>, Box<dyn Error>> {
    let mut lines = footprint(host)?;
    let authorized_keys = format!("/home/{}/.ssh/authorized_keys", host.user());
    lines.push(host.root_text(&["cat", &authorized_keys])?);
    Ok(lines)
}

/// Runs the script as the host's user, and fails the test unless the host is then as it was before.
fn run_without_trace(host: &Host, options: &str, cli: &str) -> Result<Run, Box<dyn Error>> {
    let before = observe(host)?;
    let command = format!(
        "cd {KIT} && TMPDIR={KIT}/tmp ETCD_DOWNLOAD_SHA256SUMS=mirror/SHA256SUMS \
         smoke/real-machine.sh {options} --mirror mirror ./provider {cli}"
    );
    let run = Run::from(host.ssh().arg(command).output()?);
    let changes = difference(&before, &observe(host)?);
    assert!(changes.is_empty(), "the script has changed the host: {changes:#?}\n{run}");
    Ok(run)
}

fn expect_refusal(host: &Host, findings: &[&str]) -> Outcome {
    let run = run_without_trace(host, CONSENT, TOFU)?;
    assert_eq!(run.code, EXIT_REFUSED, "{run}");
    for finding in findings {
        run.expect_output(finding);
    }
    Ok(())
}

#[test]
fn the_script_passes_twice_and_leaves_nothing_behind() -> Outcome {
    let site = Site::new("smoke", machine())?;
    let host = &site.hosts()[0];
    install_kit(&site)?;

    let unconfirmed = run_without_trace(host, "", TOFU)?;
    assert_eq!(unconfirmed.code, EXIT_USAGE, "{unconfirmed}");
    unconfirmed.expect_output(&format!("Refusing to run without {CONSENT}"));

    for _ in 0..2 {
        let run = run_without_trace(host, CONSENT, TOFU)?;
        run.expect_ok();
        run.expect_output("smoke test passed");
    }
    site.down()
}

#[test]
fn the_script_reports_a_failure_and_cleans_up() -> Outcome {
    let site = Site::new("smoke-failure", machine())?;
    let host = &site.hosts()[0];
    install_kit(&site)?;

    // The plan fails after it has uploaded the helper, because the mirror lacks this version.
    let unplanned = run_without_trace(host, &format!("{CONSENT} --etcd-version 3.5.20"), TOFU)?;
    assert_eq!(unplanned.code, 1, "{unplanned}");
    unplanned.expect_output("No release archive was found for etcd 3.5.20");

    let cli = format!("{KIT}/tofu-without-restore");
    let install = r#"printf %s "$1" > "$2" && chmod 755 "$2""#;
    host.root_text(&["sh", "-c", install, "sh", TOFU_WITHOUT_RESTORE, &cli])?;
    let unrestored = run_without_trace(host, CONSENT, &cli)?;
    assert_eq!(unrestored.code, 1, "{unrestored}");
    unrestored.expect_output(r#"the key before-backup has the value "", expected "original""#);
    site.down()
}

#[test]
fn the_script_refuses_a_machine_with_a_cluster() -> Outcome {
    let site = Site::prepared("smoke-refusal", machine())?;
    let host = &site.hosts()[0];
    install_kit(&site)?;

    host.root_text(&[
        "install",
        "-D",
        "/dev/null",
        "/var/lib/etcd-members/default/member/snap/db",
    ])?;
    expect_refusal(host, &["file: /var/lib/etcd-members/default/member/snap/db"])?;
    host.root_text(&["rm", "-r", "/var/lib/etcd-members"])?;

    site.apply()?.expect_ok();
    // A run of these timers would change the footprint.
    host.root_text(&["systemctl", "stop", "step-renew-*"])?;
    let findings = [
        "ledger: /var/lib/etcd-node/ledger.json",
        "unit: etcd-demo-1.service",
        "process: etcd",
        "listener: 127.0.0.1:2379",
    ];
    expect_refusal(host, &findings)?;
    host.root_text(&[HELPER, "etcdctl", "demo", "--", "endpoint", "health"])?;
    site.down()
}
