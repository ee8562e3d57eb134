//! Faults of hosts in the middle of a creation: a clear error, nothing tainted, and the next apply
//! completes it.

use std::{
    fs,
    time::{Duration, Instant},
};

use lab::{Access, Host, HostSpec, Release};
use property::assert_error;
use tests::{Outcome, Run, Site};

fn three() -> Vec<HostSpec> {
    vec![HostSpec::new(Release::Bookworm); 3]
}

/// The apply failed as expected, nothing is tainted, and the next apply completes after the fix.
fn fails_then_completes(
    site: &Site,
    failed: &Run,
    messages: &[&str],
    repair: impl FnOnce() -> Outcome,
) -> Outcome {
    assert_ne!(failed.code, 0, "{failed}");
    for words in messages {
        failed.expect_output(words);
    }
    repair()?;
    let plan = site.plan()?;
    assert!(!plan.text.contains("tainted") && !plan.text.contains("replaced"), "{plan}");
    site.apply()?.expect_ok();
    assert_eq!(site.state("etcd_cluster.demo")?["status"], "ready");
    site.expect_no_change()
}

#[test]
fn an_archive_with_another_checksum_is_not_installed() -> Outcome {
    let site = Site::prepared("checksum", three())?;
    let mirror = tempfile::tempdir()?;
    let release = "etcd/v3.5.37";
    for folder in [release, "step-ca/v0.31.0", "step/v0.31.1"] {
        fs::create_dir_all(mirror.path().join(folder))?;
        for entry in fs::read_dir(site.archives().join(folder))?.flatten() {
            fs::copy(entry.path(), mirror.path().join(folder).join(entry.file_name()))?;
        }
    }
    let archive = mirror.path().join(release).join("etcd-v3.5.37-linux-amd64.tar.gz");
    let right = fs::read(&archive)?;
    fs::write(&archive, "something else")?;
    let mut variables = site.quickstart();
    variables["download_mirror"] = mirror.path().display().to_string().into();
    site.set(&variables)?;
    let failed = site.apply()?;
    fails_then_completes(&site, &failed, &["SHA-256 of", "download.sha256sums"], || {
        assert_error(site.hosts()[0].root_text(&["ls", "/opt/etcd"]), "No such file");
        Ok(fs::write(&archive, right)?)
    })?;
    site.down()
}

/// Occupies the peer port with another process.
fn squat(host: &Host) -> Outcome {
    let listen = "import socket,time\ns=socket.socket()\ns.bind(('0.0.0.0',2380))\ns.listen()\n\
                  time.sleep(600)";
    let with_python = host.root(&["which", "python3"])?.status.success();
    let command: &[&str] = if with_python {
        &["systemd-run", "--unit=squatter", "python3", "-c", listen]
    } else {
        &[
            "systemd-run",
            "--unit=squatter",
            // It keeps listening after other hosts connect.
            "systemd-socket-activate",
            "--accept",
            "-l",
            "2380",
            "cat",
        ]
    };
    host.root_text(command)?;
    tests::cluster::until("the port is in use", || {
        host.root_text(&["ss", "-Hltn", "sport = :2380"]).is_ok_and(|text| !text.is_empty())
    })
}

#[test]
fn a_port_that_is_taken_is_found_at_plan() -> Outcome {
    let site = Site::prepared("port", three())?;
    let host = &site.hosts()[1];
    squat(host)?;
    let plan = site.plan()?;
    fails_then_completes(
        &site,
        &plan,
        &["Port 2380 on", "is already in use", "squatter.service", "Nothing was changed"],
        || {
            host.root_text(&["systemctl", "stop", "squatter"])?;
            Ok(())
        },
    )?;
    site.down()
}

#[test]
fn a_full_disk_leaves_nothing_half_done() -> Outcome {
    let mut hosts = three();
    hosts[1] = HostSpec::new(Release::Bookworm).disk(1 << 30);
    let site = Site::prepared("disk", hosts)?;
    let host = &site.hosts()[1];
    // The data and the ledger are stored below /var.
    host.fill_disk(64 << 10)?;
    let plan = site.plan()?;
    fails_then_completes(
        &site,
        &plan,
        &["Not enough free space in /var/lib/etcd-members on", &host.address().to_string()],
        || Ok(host.free_disk()?),
    )?;
    site.down()
}

/// Plans, injects a host fault, and applies the saved plan.
fn between_plan_and_apply(
    name: &str,
    happens: impl FnOnce(&Host) -> Outcome,
    messages: &[&str],
    repair: impl FnOnce(&Host) -> Outcome,
) -> Outcome {
    let spec =
        HostSpec::new(Release::Bookworm).disk(1 << 30).access(Access::Sudo("ops".to_owned()));
    let site = Site::prepared(name, vec![spec])?;
    let host = &site.hosts()[0];
    site.run(&["plan", "-out=saved", "-no-color"])?.expect_ok();
    happens(host)?;
    let failed = site.run(&["apply", "-no-color", "saved"])?;
    failed.expect_output(&host.address().to_string());
    fails_then_completes(&site, &failed, messages, || repair(host))?;
    site.down()
}

#[test]
fn a_disk_that_fills_after_the_plan_is_reported() -> Outcome {
    between_plan_and_apply(
        "late-disk",
        |host| Ok(host.fill_disk(64 << 10)?),
        &["Not enough free space in /var/lib/etcd-members on", "Free some space or"],
        |host| Ok(host.free_disk()?),
    )
}

#[test]
fn a_port_taken_after_the_plan_is_reported() -> Outcome {
    between_plan_and_apply(
        "late-port",
        squat,
        &["Port 2380 on", "squatter.service", "Stop that process"],
        |host| {
            host.root_text(&["systemctl", "stop", "squatter"])?;
            Ok(())
        },
    )
}

#[test]
fn sudo_lost_after_the_plan_is_reported() -> Outcome {
    between_plan_and_apply(
        "late-sudo",
        |host| {
            host.root_text(&["mv", "/etc/sudoers.d/lab", "/root/lab"])?;
            Ok(())
        },
        &["sudo", "NOPASSWD", "Hint: "],
        |host| {
            host.root_text(&["mv", "/root/lab", "/etc/sudoers.d/lab"])?;
            Ok(())
        },
    )
}

#[test]
fn apply_waits_for_a_temporarily_unreachable_host() -> Outcome {
    let site = Site::prepared("away", three())?;
    let log = site.directory().join("provider.log");
    let mut child = site.start(&["apply", "-auto-approve", "-no-color"], &log)?;
    let end = Instant::now() + Duration::from_mins(2);
    while !fs::read_to_string(&log).unwrap_or_default().contains("prepare the host of node 3") {
        assert!(
            Instant::now() < end && child.try_wait()?.is_none(),
            "the creation has not started"
        );
        std::thread::sleep(Duration::from_millis(5));
    }
    let host = &site.hosts()[2];
    host.kill()?;
    host.boot()?;
    let output = child.wait_with_output()?;
    let text = String::from_utf8_lossy(&output.stderr);
    // Either the host returned within the apply's timeout, or the next apply resumes.
    if !output.status.success() {
        assert!(text.contains("next apply"), "{text}");
        site.apply()?.expect_ok();
    }
    assert_eq!(site.state("etcd_cluster.demo")?["status"], "ready");
    site.expect_no_change()?;
    site.down()
}

#[test]
fn unmanaged_data_is_never_taken_over() -> Outcome {
    let site = Site::prepared("foreign", three())?;
    let data = "/var/lib/etcd-members/etcd-demo-2";
    site.hosts()[1].root_text(&["mkdir", "-p", &format!("{data}/member/wal")])?;
    site.hosts()[1].root_text(&["touch", &format!("{data}/member/wal/0.wal")])?;
    let plan = site.plan()?;
    fails_then_completes(
        &site,
        &plan,
        &["is not managed by this provider", data, "Nothing was changed"],
        || {
            site.hosts()[1].root_text(&["rm", "-r", "/var/lib/etcd-members"])?;
            Ok(())
        },
    )?;
    site.down()
}
