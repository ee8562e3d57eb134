//! Two members from Debian 12's package of etcd 3.4.

use std::{error::Error, fs, process::Command};

use lab::{Family, HostSpec, Release, bucket::Bucket, peers::provider::Cli};
use tests::{Outcome, Run, cluster::until, shell};

use crate::{
    backups::{Age, log_in, schedule},
    lifecycle::killed::Kill,
    migration::scene::{MOVED, NEW_PORT, Scene, path},
    operations::actions::{ACTIONS, invoke},
};

const ROOT: &str = "admin_user = \"root\"";

const RBAC: &str = r#"resource "etcd_rbac" "demo" {
  cluster = etcd_cluster.demo.cluster
  user "old" {
    roles            = ["root"]
    password         = "secret"
    password_version = "1"
  }
}"#;

fn packaged(name: &str) -> Result<Scene, Box<dyn Error>> {
    let plain = HostSpec::new(Release::Bookworm);
    let old = plain.clone().with_packages(&["etcd-server"]);
    let scene = Scene::new(name, vec![old.clone(), old, plain], "https", 2)?;
    scene.certify()?;
    for host in scene.old_hosts() {
        let variables = scene
            .options(host)
            .into_iter()
            .map(|(name, value)| format!("ETCD_{}={value}", name.to_uppercase().replace('-', "_")));
        let variables: Vec<String> = variables.collect();
        fs::write(path(host, "/etc/default/etcd"), variables.join("\n") + "\n")?;
        // The package starts a cluster of one at boot.
        shell(
            host,
            "systemctl stop etcd; rm -rf /var/lib/etcd/default; systemctl start --no-block etcd",
        )?;
    }
    scene.await_old()?;
    Ok(scene)
}

#[test]
fn two_members_of_etcd_3_4_are_joined_rolled_back_and_migrated() -> Outcome {
    let scene = packaged("migrate-debian")?;
    let version = |port| scene.get(&format!("{}/version", scene.urls(scene.hosts(), port)[0]), "");
    assert_eq!(version(2379)?["etcdserver"], "3.4.23");

    let join = scene.join();
    scene.while_writing(NEW_PORT, || {
        scene.reach(Some(&join), None)?;
        scene.expect_voters(NEW_PORT, 2, 3)?;
        scene.reach(None, Some(Kill::Steps))?;
        scene.await_old()?;
        scene.expect_voters(2379, 2, 0)
    })?;
    scene.while_writing(NEW_PORT, || {
        scene.reach(Some(&join), Some(Kill::Steps))?;
        scene.reach(Some(&format!("{join}\n{MOVED}")), Some(Kill::Steps))?;
        scene.expect_voters(NEW_PORT, 0, 3)
    })?;
    until("the cluster version is 3.5", || {
        version(NEW_PORT).is_ok_and(|version| version["etcdcluster"] == "3.5.0")
    })?;
    scene.site.down()
}

#[test]
fn nothing_that_root_does_harms_members_of_etcd_3_4() -> Outcome {
    if !lab::peers::cli::has_newest_terraform_or_skip() {
        return Ok(());
    }
    let mut scene = packaged("migrate-mixed")?;
    scene.site.cli = Cli::NewestTerraform;
    log_in(&mut scene.site);
    let bucket = Bucket::start_at(scene.lab.network().ok_or("a network")?.gateway(Family::V4))?;
    scene.init()?;
    let (join, age) = (format!("{}\n{ROOT}", scene.join()), Age::new(scene.directory())?);
    let starts = || {
        let id =
            |host| shell(host, "systemctl is-active etcd; systemctl show -P InvocationID etcd");
        scene.old_hosts().iter().map(id).collect::<Result<Vec<_>, _>>()
    };
    let started = starts()?;
    scene.while_writing(NEW_PORT, || {
        scene.configure(Some(&join))?;
        scene.plan()?.expect_output("`etcdctl auth status` crashes");
        scene.write(
            "schedule.tf",
            &schedule(&bucket, &age)?.replace("  s3 {", "  point_in_time_recovery {}\n  s3 {"),
        )?;
        scene.reach(Some(&join), None)?;
        scene.expect_voters(NEW_PORT, 2, 3)?;
        run_commands(&scene)?;
        scene.write("actions.tf", &ACTIONS.replace("RECIPIENT", &age.recipient))?;
        invoke(&scene, "etcd_snapshot.demo")?.expect_ok();
        for action in ["compact", "defragment", "reissue_certificates", "restart"] {
            let refused = invoke(&scene, &format!("etcd_{action}.demo"))?;
            assert!(!refused.is_ok(), "{refused}");
            refused.expect_output("migration is unfinished");
        }
        scene.write("actions.tf", "")?;

        scene.write("rbac.tf", RBAC)?;
        let refused = scene.plan()?;
        assert_eq!(refused.code, 1, "{refused}");
        refused.expect_output("cannot change while a member runs etcd 3.4");
        assert_eq!(starts()?, started, "an old member crashed");

        scene.reach(Some(&format!("{join}\n{MOVED}")), None)?;
        let members = scene.etcdctl(NEW_PORT, "--user old:secret member list")?;
        assert_eq!(members.lines().count(), 3, "{members}");
        Ok(())
    })?;
    scene.reach(Some(ROOT), None)?;
    scene.site.down()
}

/// Runs the commands of the CLI that query members.
fn run_commands(scene: &Scene) -> Outcome {
    let (provider, host) = (tests::workdir::provider(&lab::Home::open()?)?, &scene.hosts()[0]);
    for (words, expected) in [
        (["status", "demo"], "3.5."),
        (["doctor", "demo"], "demo"),
        (["backup", "demo"], ".db.age"),
        (["discover", &host.address().to_string()], "by the Debian package"),
    ] {
        let mut command = Command::new(&provider.binary);
        command.current_dir(scene.directory()).args(words).args(["--user", host.user()]);
        command.arg("--identity").arg(host.private_key_file());
        command.arg("--known-hosts").arg(host.known_hosts_file());
        let run = Run::from(command.output()?);
        // On a busy machine, `doctor` rightly warns of the disk, and of nothing else.
        let mut findings = run.text.lines().filter(|line| !line.starts_with(' '));
        if run.code != 1 || !findings.all(|line| line.contains("WAL fsync takes")) {
            run.expect_ok();
            run.expect_output(expected);
        }
    }
    Ok(())
}

#[test]
fn etcd_3_4_is_joined_only_without_authentication_and_keeps_its_users() -> Outcome {
    let scene = packaged("migrate-auth")?;
    scene.enable_authentication()?;
    let join = format!("{}\n{ROOT}", scene.join());
    scene.expect_refusal(&join, "runs etcd 3.4.23 with authentication")?;
    scene.etcdctl(2379, "--user root:secret auth disable")?;
    scene.expect_voters(2379, 2, 0)?;
    scene.reach(Some(&join), None)?;
    scene.reach(Some(&format!("{join}\n{MOVED}")), None)?;
    scene.etcdctl(NEW_PORT, "auth enable")?;
    assert!(scene.etcdctl(NEW_PORT, "put key value").is_err());
    scene.etcdctl(NEW_PORT, "--user root:secret put key value")?;
    scene.expect_no_change()?;
    scene.site.down()
}
