//! Hosts that return, and a copy beside the original, leave a cluster's backups alone.

use std::{error::Error, fs, path::PathBuf};

use property::assert_error;
use serde_json::json;
use tests::{
    Outcome,
    cluster::{Member, until},
    page::code,
    shell,
};

use super::{TAKE, filled, found, point_in_time::Scene};
use crate::operations::nodes::registered_hosts;

const GUIDE: &str = "docs/guides/when-hosts-die.md";
const ELAPSE: &str = "systemctl start etcd-backup-demo.service";
const LOG: &str = "tail -n 1 /var/log/etcd-backups/demo.log";

const LOCAL_SCHEDULE: &str = r#"
resource "etcd_backup_schedule" "local" {
  name       = "local"
  cluster    = etcd_cluster.demo.cluster
  schedule   = "yearly"
  recipients = ["age1…"]
  directory  = "/mnt/backups"
}
"#;

/// It survives the cluster, like the CA.
const CLIENT: &str = r#"
resource "etcd_client_certificate" "app" {
  name    = "app"
  cluster = etcd_cluster.demo.cluster
  nodes   = { "1" = { host = var.hosts[0] } }
}
"#;

fn snapshots(scene: &Scene) -> Vec<PathBuf> {
    found(&scene.bucket.path("etcd/demo"), ".db.age")
}

/// No timer fires by itself.
fn schedule(scene: &Scene) -> Result<String, Box<dyn Error>> {
    let text = super::schedule(&scene.bucket, &scene.age)?;
    Ok(text
        .lines()
        .filter(|line| !line.trim_start().starts_with("schedule "))
        .collect::<Vec<_>>()
        .join("\n")
        .replace("  s3 {", "  schedule = \"yearly\"\n  s3 {"))
}

#[test]
fn a_replaced_host_and_an_unmounted_disk_get_no_backup() -> Outcome {
    let scene = Scene::new("replaced", 4, "")?;
    let (site, hosts) = (&scene.site, scene.site.hosts());
    let use_hosts = |indexes: [usize; 3]| {
        let mut variables = site.quickstart();
        variables["hosts"] = json!(indexes.map(|index| hosts[index].address()));
        site.set(&variables)
    };
    use_hosts([0, 1, 2])?;
    site.write(
        "schedules.tf",
        &(schedule(&scene)? + &filled(LOCAL_SCHEDULE, &scene.bucket, &scene.age)),
    )?;
    site.apply()?.expect_ok();
    hosts[2].kill()?;
    site.member(1).await_leader()?;
    use_hosts([0, 1, 3])?;
    site.apply()?.expect_ok();

    let before = snapshots(&scene);
    hosts[2].boot()?;
    // The members reject its revoked certificate.
    shell(&hosts[2], &format!("if {ELAPSE}; then exit 1; fi"))?;
    assert_eq!(snapshots(&scene), before);

    let count = "find /mnt/backups -name '*.db.age' | wc -l";
    let copies = shell(&hosts[0], count)?;
    let log = shell(
        &hosts[0],
        "echo '/dev/lost /mnt/backups ext4 nofail 0 0' >> /etc/fstab
         if systemctl start etcd-backup-local.service; then exit 1; fi
         tail -n 1 /var/log/etcd-backups/local.log",
    )?;
    assert!(log.contains("/mnt/backups is listed in /etc/fstab but is not mounted"), "{log}");
    assert_eq!(shell(&hosts[0], count)?, copies);

    let log = shell(&hosts[1], &format!("systemctl stop etcd-demo-2; {ELAPSE}; {LOG}"))?;
    assert!(log.contains("leaves the run to the others"), "{log}");

    // Without quorum, only an operator can save the last copy of the data.
    shell(&hosts[3], "systemctl stop etcd-demo-3")?;
    shell(&hosts[0], &format!("if {ELAPSE}; then exit 1; fi"))?;
    assert_eq!(snapshots(&scene), before);
    hosts[0].root_text(&TAKE)?;
    assert_eq!(snapshots(&scene).len(), before.len() + 1);
    let manifest = found(&scene.bucket.path("etcd/demo"), ".json").pop().ok_or("a manifest")?;
    let manifest: serde_json::Value = serde_json::from_slice(&fs::read(manifest)?)?;
    assert_eq!(manifest["has_quorum"], false);
    scene.site.down()
}

/// Puts the only member on a host, counted from 0. The CA stays on the first one.
fn place(scene: &Scene, index: usize, restore: &str) -> Outcome {
    let nodes = format!("nodes = {{ \"1\" = {{ host = var.hosts[{index}] }} }}\n{restore}");
    let (before, after) = scene.main.rsplit_once("local.nodes\n").ok_or("the cluster's nodes")?;
    let before = before.trim_end().trim_end_matches('=').trim_end().trim_suffix("nodes");
    scene.site.write("main.tf", &format!("{before}{nodes}\n{after}"))
}

fn forget_cluster(scene: &Scene) -> Outcome {
    let addresses =
        ["etcd_cluster.demo", "etcd_backup_schedule.demo", "etcd_client_certificate.app"];
    scene.site.run(&[&["state", "rm"], addresses.as_slice()].concat())?.expect_ok();
    Ok(())
}

/// Follows the guide's recipe on the last host, and destroys the copy.
fn drill(scene: &Scene) -> Outcome {
    let (site, before) = (&scene.site, snapshots(scene));
    let host = &site.hosts()[3];
    let recipe = code(super::GUIDE, "## Run a recovery drill", "terraform")?.concat();
    let recipe = filled(&recipe, &scene.bucket, &scene.age);
    site.write("drill.tf", &recipe.replace("10.0.9.10", &host.address().to_string()))?;
    site.apply()?.expect_ok();
    let get = |endpoint: &str| {
        let tls = "--cacert drill-root_ca.crt --insecure-skip-tls-verify --cert \
                   etcd-demo-drill-1-client.crt --key etcd-demo-drill-1-client.key";
        shell(
            host,
            &format!(
                "cd /etc/etcd/ssl; /opt/bin/etcdctl --endpoints https://{endpoint}:2379 {tls} get \
                 color --print-value-only"
            ),
        )
    };
    assert_eq!(get("127.0.0.1")?, "green");
    assert_error(get(&site.hosts()[1].address().to_string()), "deadline exceeded");
    site.write("drill.tf", "")?;
    site.apply()?.expect_ok();
    assert_eq!(snapshots(scene), before);
    Ok(())
}

#[test]
fn a_recovery_supersedes_the_lost_cluster_and_a_drill_does_not() -> Outcome {
    let scene = Scene::new("superseded", 4, "")?;
    let (site, hosts) = (&scene.site, scene.site.hosts());
    let member = |index: usize| Member { host: &hosts[index], ..site.member(1) };
    let color = |index| member(index).etcdctl(&["get", "color", "--print-value-only"]);
    let restore = &code(GUIDE, "## All hosts are lost", "terraform")?[0];
    let restore = filled(restore, &scene.bucket, &scene.age);
    site.write("dependents.tf", &(schedule(&scene)? + CLIENT))?;
    place(&scene, 1, "")?;
    site.apply()?.expect_ok();
    member(1).etcdctl(&["put", "color", "green"])?;
    hosts[1].root_text(&TAKE)?;
    drill(&scene)?;

    // Without the state, the CA's register leads to the member that still runs.
    let state = site.directory().join("terraform.tfstate");
    let saved = fs::read(&state)?;
    forget_cluster(&scene)?;
    place(&scene, 2, &restore)?;
    site.plan()?.expect_output("Cluster demo is not lost");
    fs::write(&state, saved)?;

    hosts[1].kill()?;
    site.apply()?.expect_ok();
    assert_eq!(site.state("etcd_cluster.demo")?["incarnation"], 2);
    assert_eq!(registered_hosts(site)?, [3]);
    member(2).etcdctl(&["put", "color", "blue"])?;
    hosts[2].root_text(&TAKE)?;

    let before = snapshots(&scene);
    hosts[1].boot()?;
    until("the lost member serves", || color(1).is_ok())?;
    let metrics = "grep -rh ^etcd_backup_superseded /var/lib/etcd-node";
    let log = shell(&hosts[1], &format!("if {ELAPSE}; then exit 1; fi; {LOG}; {metrics}"))?;
    assert!(log.contains("etcd/demo/incarnations/") && log.ends_with("} 1"), "{log}");
    assert_eq!(snapshots(&scene), before);
    site.expect_no_change()?;

    // The state is lost with the next host. The client's host keeps its certificate.
    let certificate = || shell(&hosts[0], "cat /etc/etcd-client/ssl/etcd-demo-client.crt");
    let kept = certificate()?;
    hosts[1].kill()?;
    hosts[2].kill()?;
    forget_cluster(&scene)?;
    place(&scene, 3, &restore)?;
    site.apply()?.expect_ok();
    assert_eq!(color(3)?, "blue");
    assert_eq!(certificate()?, kept);
    site.expect_no_change()?;
    scene.site.down()
}
