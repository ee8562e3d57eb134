//! The lab on a developer's machine, which is itself a host with Debian 13 and systemd.

use std::path::Path;
use std::process::Command;

use lab::containers::base;
use lab::peers::provider::{Cli, Provider};
use lab::peers::{archive, program::Program};
use lab::{Access, Home, Host, HostSpec, Lab, Release, Spec, repository};

use super::{Outcome, name, text, until};

const PACKAGES: [&str; 6] =
    ["dbus-user-session", "debootstrap", "e2fsprogs", "iptables", "systemd-container", "uidmap"];
const ENVIRONMENT: &str = "set -e; export CARGO_MANIFEST_DIR=/var/repository/tests/lab \
                           ETCD_LAB_HOME=/var/lab ETCD_LAB_PROVIDER=/var/provider";

/// The machine has no uplink, so it gets the lab's binary and the base of its hosts.
fn machine(home: &Home, test: &str, access: Access) -> Outcome<Lab> {
    // The hosts' overlays cannot be stored on the machine's own overlay.
    let spec = HostSpec::new(Release::Trixie).with_packages(&PACKAGES).disk(16 << 30);
    let lab = Lab::up(home, &Spec::ephemeral(&name(test), vec![spec.access(access)]))?;
    let [_, base] = base::ensure(home, Release::Bookworm)?;
    let host = &lab.hosts()[0];
    let mut tar = Command::new("tar");
    tar.args(["--create", "--numeric-owner", "--exclude=*.deb", "--exclude=./dev/*", "--file"]);
    text(tar.arg(host.root_directory().join("var/base.tar")).arg("-C").arg(base).arg("."))?;
    copy(host, env!("CARGO_BIN_EXE_lab"), "usr/local/bin/lab")?;
    for path in ["examples/quickstart", "tests/lab/programs"] {
        copy(host, repository::root().join(path), &format!("var/repository/{path}"))?;
    }
    host.root_text(&["mkdir", "-p", "/var/lab/bases/bookworm"])?;
    Ok(lab)
}

const UNPACK_BASE: &str = "tar -xf /var/base.tar -C /var/lab/bases/bookworm";

fn copy(host: &Host, from: impl AsRef<Path>, to: &str) -> Outcome {
    let to = host.root_directory().join(to);
    std::fs::create_dir_all(to.parent().ok_or("a directory")?)?;
    text(Command::new("cp").arg("-rT").arg(from.as_ref()).arg(to)).map(drop)
}

/// Runs commands in a new login session, and returns all that they print.
fn shell(host: &Host, commands: &str) -> Outcome<String> {
    let output = host.ssh().arg(format!("exec 2>&1; {ENVIRONMENT}; {commands}")).output()?;
    let printed = String::from_utf8(output.stdout)?;
    if output.status.success() { Ok(printed) } else { Err(printed.into()) }
}

#[test]
fn hosts_boot_again_and_reach_each_other_behind_dockers_firewall() -> Outcome {
    let lab = machine(&Home::open()?, "docker", Access::Root)?;
    let host = &lab.hosts()[0];
    shell(host, UNPACK_BASE)?;
    if shell(host, "echo 1 > /proc/sys/net/bridge/bridge-nf-call-iptables").is_err() {
        lab::suite::note::skip("the kernel module br_netfilter is not loaded");
    }
    let rules = shell(host, "iptables -P FORWARD DROP; iptables -S")?;
    shell(host, "lab up --hosts 1; lab down; lab up --hosts 2; lab power-off 1; lab boot 1")?;
    let address = shell(host, "lab root 2 hostname -I")?;
    shell(host, &format!("lab root 1 -- timeout 10 bash -c ': < /dev/tcp/{}/22'", address.trim()))?;
    shell(host, "lab down")?;
    assert_eq!(shell(host, "iptables -S")?, rules);
    Ok(lab.down()?)
}

/// Copies what the demo would otherwise build or download.
fn copy_demo(home: &Home, host: &Host) -> Outcome {
    for name in ["etcd", "step", "step-ca"] {
        let binaries = Program::newest(name)?.ensure(home)?;
        copy(
            host,
            &binaries,
            &format!("var/lab/{}", binaries.strip_prefix(home.path())?.display()),
        )?;
    }
    copy(host, archive::ensure(home)?, "var/lab/archives")?;
    copy(host, Cli::Tofu.binary(home)?, "usr/local/bin/tofu")?;
    copy(host, Provider::exported().ok_or("run this with `cargo lab test`")?.binary, "var/provider")
}

#[test]
fn a_user_without_sudo_runs_the_demo_twice() -> Outcome {
    let home = Home::open()?;
    let lab = machine(&home, "rootless", Access::WithoutSudo("dev".to_owned()))?;
    let host = &lab.hosts()[0];
    let as_root = |commands: &str| host.root_text(&["sh", "-ec", commands]);
    copy_demo(&home, host)?;
    // A user namespace mounts these only if they are fully visible somewhere, as on a real machine.
    as_root("for type in proc sysfs; do mount --mkdir -t $type $type /mnt/$type; done")?;
    // The hosts outlive a login only while the user's systemd runs, as it does on a desktop.
    as_root("systemd-run --wait loginctl enable-linger dev")?;
    as_root("chown -R dev: /var/lab; : > /etc/subuid")?;

    let refusal = shell(host, "lab demo").expect_err("no range of IDs").to_string();
    let remedy = refusal.split('`').nth(1).and_then(|command| command.strip_prefix("sudo "));
    as_root(remedy.ok_or(refusal.as_str())?)?;
    shell(host, &format!("unshare --map-auto --map-root-user {UNPACK_BASE}"))?;
    for _ in 0..2 {
        let printed = shell(host, "lab demo")?;
        assert!(
            printed.contains("snapshot-count is 5") && printed.lines().count() < 80,
            "{printed}"
        );
        assert!(shell(host, "echo etcdctl put a b | lab ssh 1 -- sh -l")?.contains("OK"));
        shell(host, "lab power-off 3; lab boot 3")?;
        shell(host, "lab ssh 3 systemctl start etcd-demo-3")?;
        shell(host, "lab tofu -chdir=/var/lab/labs/demo/tofu plan -detailed-exitcode")?;
        shell(host, "lab power-off 2; lab demo --destroy")?;
        until("the namespaces end", || !host.root_directory().join("var/lab/holder.json").exists());
    }
    Ok(lab.down()?)
}
