//! Only the current hosts of a CA back up its keys.

use std::fs;

use property::assert_error;
use tests::{Outcome, page::code};

use super::{filled, found, point_in_time::Scene};
use crate::operations::maintenance::HELPER;

#[test]
fn a_replaced_host_uploads_nothing_and_a_current_one_refills_the_bucket() -> Outcome {
    let scene = Scene::new("ca-hosts", 3, "")?;
    let (site, hosts) = (&scene.site, scene.site.hosts());
    let schedule =
        code("docs/guides/backup-and-restore.md", "## Back up the CA", "terraform")?.concat();
    let schedule = filled(&schedule, &scene.bucket, &scene.age)
        .replace("  s3 {", "  schedule = \"yearly\"\n  secrets_version = 1\n  s3 {");
    let (without_cluster, _) =
        scene.main.split_once("resource \"etcd_cluster\"").ok_or("a cluster")?;
    let apply_with_standby = |node: u8| -> Outcome {
        let nodes = format!("{{ \"2\" = local.nodes[\"{node}\"], \"1\" =");
        site.write("main.tf", &(without_cluster.replace("{ \"1\" =", &nodes) + &schedule))?;
        site.apply()?.expect_ok();
        Ok(())
    };
    let folder = scene.bucket.path("etcd/ca-main");
    let backups = || found(&folder, ".db.age");
    let elapse = |index: usize| hosts[index].root_text(&["systemctl", "start", "etcd-backup-ca"]);
    let force = |index: usize| hosts[index].root_text(&[HELPER, "backup", "ca", "--now"]);
    apply_with_standby(2)?;
    hosts[1].kill()?;
    apply_with_standby(3)?;
    force(0)?;

    let before = backups();
    hosts[1].boot()?;
    assert_error(elapse(1), "control process exited");
    let refusal = force(1).expect_err("a replaced host").to_string();
    assert!(refusal.contains("ca-main/incarnations/"), "{refusal}");
    assert_eq!(backups(), before);

    // After a partition, the active node cannot know whether another has taken over.
    force(2)?;
    let before = backups();
    elapse(0)?;
    assert_eq!(backups(), before);

    fs::remove_dir_all(&folder)?;
    elapse(2)?;
    assert_error(force(1), "it is superseded");
    assert_eq!(backups().len(), 1);
    site.expect_no_change()?;
    scene.site.down()
}
