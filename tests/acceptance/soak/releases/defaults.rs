//! An installation without `version` and `data_dir` gets the patch release and leaves the directory
//! of kubeadm, but only once its mirror has the archives.

use std::{
    fs,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use lab::{Home, HostSpec, Release, release::Earlier};
use tests::{Outcome, Site, cluster::while_writing, page::demo_code, shell};

use super::{RENEW, RESTART_MEMBERS, Scene, starts};
use crate::soak::patroni::{self, PACKAGES, expect_progress, leadership, localize};

const BACKUPS: &str = r#"
resource "etcd_backup_schedule" "local" {
  name       = "local"
  cluster    = etcd_cluster.demo.cluster
  nodes      = etcd_cluster.demo.nodes
  recipients = ["age1…"]
  directory  = "/var/lib/etcd/backups"
  schedule   = "monthly"
}
"#;

/// Writes the release's quickstart without its `version`, and with these lines instead.
fn configure(scene: &Scene<'_>, earlier: &Earlier, lines: &str) -> Outcome {
    scene.install(earlier)?;
    let path = scene.user.home().join("main.tf");
    let text = fs::read_to_string(&path)?;
    let version = text.lines().find(|line| line.contains("\"3.7.3\"")).ok_or("a version")?;
    fs::write(path, text.replace(version, lines))?;
    shell(&scene.site.hosts()[0], "touch /usr/bin/kubeadm").map(drop)
}

fn check_upgrade(release: &str) -> Outcome {
    let earlier = Earlier::ensure(&Home::open()?, release)?;
    let plain = HostSpec::new(Release::Bookworm);
    let database = plain.clone().with_packages(&PACKAGES);
    let site =
        Site::new("release-defaults", vec![database.clone(), database, plain.clone(), plain])?;
    let [primary, replica, third, _] = site.hosts() else { return Err("four hosts".into()) };
    let scene = Scene::new(&site)?;
    configure(&scene, &earlier, "http_gateway = true")?;
    let certificate = demo_code("docs/guides/patroni.md", "## Issue certificates", "terraform")?;
    scene.write("patroni.tf", &localize(&certificate.concat(), &site, &site.hosts()[..2]))?;
    scene.write("backups.tf", BACKUPS)?;
    scene.follow("tofu init && tofu apply")?;
    patroni::start(&site)?;
    let elected = leadership(&site, primary)?;
    let listed = "find /var/lib/etcd/backups -name '*.age' -printf '%f\\n' || true";
    let mut backups = String::new();
    for host in &site.hosts()[..3] {
        backups += &shell(host, listed)?;
    }
    assert_ne!(backups, "");

    scene.user.install()?;
    let members = [1, 2, 3].map(|number| site.member(number));
    // The timers of 0.7.0 cannot renew between the upgrades of the CA and of their resource.
    let is_over = AtomicBool::new(release == "0.7.0");
    let renew = "/opt/etcd-node/current/etcd-node renew --force --issuer \
                 /etc/etcd/issuers/main.json --certificate /etc/etcd/ssl/etcd-demo-3-client.crt \
                 --key /etc/etcd/ssl/etcd-demo-3-client.key";
    let renewals = thread::scope(|scope| {
        let renewer = scope.spawn(|| {
            let mut results = Vec::new();
            while !is_over.load(Ordering::Relaxed) && results.len() < 600 {
                results.push(shell(third, renew).map_err(|error| error.to_string()));
                thread::sleep(Duration::from_secs(1));
            }
            results
        });
        let applied = while_writing(&members, || {
            let applied = scene.user.follow("tofu init -upgrade && tofu apply");
            is_over.store(true, Ordering::Relaxed);
            let applied = applied?;
            applied.expect_ok();
            applied.expect_output(RESTART_MEMBERS.split(';').next().unwrap_or_default());
            Ok(())
        });
        is_over.store(true, Ordering::Relaxed);
        applied.map(|()| renewer.join().expect("the renewer does not panic"))
    })?;
    // A renewal may meet the restart of step-ca, and its timer then repeats it.
    let failed: Vec<_> = renewals.iter().filter(|result| result.is_err()).collect();
    assert!(failed.len() <= 3 && renewals.last().is_none_or(Result::is_ok), "{failed:?}");

    scene.follow("tofu plan -detailed-exitcode")?;
    assert_eq!(starts(&site, &[1, 2, 3])?, [2; 3]);
    expect_progress(&site, primary, replica, "upgraded")?;
    assert_eq!(leadership(&site, primary)?, elected);
    for (member, number) in members.iter().zip(1..) {
        assert!(member.etcdctl(&["endpoint", "status"])?.contains("3.5.37"));
        let moved = format!("test -d /var/lib/etcd-members/etcd-demo-{number}/member");
        shell(member.host, &format!("{moved}; test ! -e /var/lib/etcd/etcd-demo-{number}"))?;
        shell(member.host, RENEW)?;
    }
    for host in [primary, replica] {
        assert!(shell(host, "/opt/bin/step-ca version")?.contains("0.31.0"));
    }
    let running = shell(primary, "readlink /proc/$(systemctl show -P MainPID step-ca)/exe")?;
    assert!(running.contains("0.31.0"), "{running}");
    let known = scene.follow("terraform-provider-etcd backups demo")?;
    for name in backups.lines() {
        known.expect_output(name.split('.').next().unwrap_or(name));
    }
    drop(scene);
    site.down()
}

#[test]
fn an_installation_of_0_8_0_is_upgraded_with_one_restart() -> Outcome {
    check_upgrade("0.8.0")
}

#[test]
fn an_installation_of_0_7_0_is_upgraded_with_one_restart() -> Outcome {
    check_upgrade("0.7.0")
}

#[test]
fn a_dead_host_is_replaced_from_a_mirror_without_the_new_archives() -> Outcome {
    let earlier = Earlier::ensure(&Home::open()?, "0.8.0")?;
    let site = Site::new("release-air-gap", vec![HostSpec::new(Release::Bookworm); 4])?;
    let scene = Scene::new(&site)?;
    configure(&scene, &earlier, "")?;
    scene.follow(
        "for release in etcd/v3.5.35 step/v0.30.2 step-ca/v0.30.2; do mkdir -p old/$release && \
         cp \"$ETCD_DOWNLOAD_MIRROR\"/$release/* old/$release; done",
    )?;
    let offline = |commands: &str| {
        scene.follow(&format!("export ETCD_DOWNLOAD_MIRROR=$PWD/old && {commands}"))
    };
    offline("tofu init && tofu apply")?;
    site.member(1).etcdctl(&["put", "color", "green"])?;

    // The second host also has the CA's standby.
    site.hosts()[1].kill()?;
    scene.user.install()?;
    scene.write("terraform.tfvars", r#"hosts = ["10.0.1.10", "10.0.1.21", "10.0.1.12"]"#)?;
    offline("tofu init -upgrade && tofu apply && tofu plan -detailed-exitcode")?;
    assert_eq!(starts(&site, &[1, 3])?, [1; 2]);
    let installed = shell(&site.hosts()[3], "ls -d /opt/etcd/*/ /opt/step/*/ /opt/step-ca/*/")?;
    let installed: Vec<_> = installed.lines().collect();
    assert_eq!(installed, ["/opt/etcd/3.5.35/", "/opt/step-ca/0.30.2/", "/opt/step/0.30.2/"]);
    offline("terraform-provider-etcd status || true")?.expect_output("set version = \"3.5.37\"");

    scene.follow("tofu apply && tofu plan -detailed-exitcode")?;
    assert_eq!(starts(&site, &[1, 3])?, [2; 2]);
    assert!(site.member(3).etcdctl(&["get", "color"])?.contains("green"));
    drop(scene);
    site.down()
}
