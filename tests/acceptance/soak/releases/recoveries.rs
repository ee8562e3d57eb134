//! Restores and recoveries that an earlier release has made, or has left unfinished.

use lab::{Home, HostSpec, Release, release::Earlier};
use tests::{Outcome, Site, cluster::Member, page::code};

use super::Scene;
use crate::backups::{TAKE, found, schedule};

#[test]
fn a_cluster_that_0_5_0_recovered_twice_is_recovered_with_and_without_its_state() -> Outcome {
    let earlier = Earlier::ensure(&Home::open()?, "0.5.0")?;
    let site = Site::new("recovered", vec![HostSpec::new(Release::Bookworm); 6])?;
    let (scene, hosts) = (Scene::new(&site)?, site.hosts());
    let etcdctl = |index: usize, command: &str| {
        let member = Member { host: &hosts[index], ..site.member(1) };
        member.etcdctl(&command.split(' ').collect::<Vec<_>>())
    };
    // The CA stays on the first host.
    let apply_on = |index: usize, block: &str| {
        let address = hosts[index].address();
        scene.follow(&format!("ssh-keyscan {address} >> .ssh/known_hosts"))?;
        let body = format!("admin_user = \"root\"\nnodes = {{ 1 = {{ host = \"{address}\" }} }}");
        scene.write(
            "override.tf",
            &format!("resource \"etcd_cluster\" \"demo\" {{\n{body}\n{block}}}"),
        )?;
        scene.apply()
    };
    let restore = code("docs/guides/when-hosts-die.md", "## All hosts are lost", "terraform")?;
    let recover_on = |index: usize| {
        hosts[index - 1].kill()?;
        apply_on(index, &restore[0])?;
        apply_on(index, "")
    };
    let write_on = |index: usize| -> Outcome {
        etcdctl(index, &format!("put host {index}"))?;
        etcdctl(index, &format!("user add user{index} --no-password"))?;
        Ok(hosts[index].root_text(&TAKE).map(drop)?)
    };
    scene.install(&earlier)?;
    std::fs::write(scene.user.home().join("schedule.tf"), schedule(&scene.bucket, &scene.age)?)?;
    scene.follow("tofu init")?;
    apply_on(1, "")?;
    for command in ["user add root --no-password", "user grant-role root root", "auth enable"] {
        etcdctl(1, command)?;
    }
    for index in [1, 2] {
        write_on(index)?;
        recover_on(index + 1)?;
    }
    write_on(3)?;
    // Only the saved users lack this one, because the snapshot without it is lost.
    etcdctl(3, "user delete user1")?;
    hosts[3].root_text(&TAKE)?;
    std::fs::remove_file(
        found(&scene.bucket.path("etcd/demo"), ".db.age").pop().ok_or("a backup")?,
    )?;

    scene.user.install()?;
    scene.follow("tofu init -upgrade")?;
    for index in [4, 5] {
        recover_on(index)?;
        assert_eq!(etcdctl(index, "get host --print-value-only")?, "3");
        assert_eq!(etcdctl(index, "user list")?, "root\nuser2\nuser3");
        scene.follow("tofu state rm etcd_cluster.demo etcd_backup_schedule.demo")?;
    }
    drop(scene);
    site.down()
}

#[test]
fn a_restore_that_0_7_0_left_unfinished_is_completed() -> Outcome {
    let earlier = Earlier::ensure(&Home::open()?, "0.7.0")?;
    let site = Site::new("unfinished", vec![HostSpec::new(Release::Bookworm); 4])?;
    let (scene, member) = (Scene::new(&site)?, site.member(1));
    scene.install(&earlier)?;
    scene.follow("tofu init")?;
    scene.apply()?;
    let granted = member.etcdctl(&["lease", "grant", "500"])?;
    member.etcdctl(&[
        "put",
        "lock",
        "held",
        "--lease",
        granted.split(' ').nth(1).ok_or("an ID")?,
    ])?;
    member.etcdctl(&["put", "color", "green"])?;
    member.etcdctl(&["snapshot", "save", "/root/snapshot.db"])?;
    let snapshot = std::fs::read(member.host.root_directory().join("root/snapshot.db"))?;
    std::fs::write(scene.user.home().join("snapshot.db"), snapshot)?;
    member.etcdctl(&["put", "color", "red"])?;

    // The data of the last member cannot be moved aside, after all members have stopped.
    let obstacle = site.hosts()[2].root_directory().join("var/lib/etcd/deleted");
    std::fs::write(&obstacle, "")?;
    let block = "restore {\n from = \"./snapshot.db\"\n trigger = \"1\"\n}";
    scene.write("override.tf", &format!("resource \"etcd_cluster\" \"demo\" {{\n{block}\n}}"))?;
    let failed = scene.user.follow("tofu apply")?;
    assert!(!failed.is_ok() && member.etcdctl(&["get", "color"]).is_err(), "{failed}");
    std::fs::remove_file(obstacle)?;

    scene.user.install()?;
    scene.follow("tofu init -upgrade")?;
    scene.apply()?;
    let keys = member.etcdctl(&["get", "", "--prefix"])?;
    assert!(keys.starts_with("color\ngreen"), "{keys}");
    for number in 1..=3 {
        let member = site.member(number);
        assert_eq!(member.etcdctl(&["get", "", "--prefix"])?, keys);
        let left = member.host.root_text(&["find", "/var/lib/etcd", "-name", "restor*"])?;
        assert!(left.lines().all(|path| path.contains("/deleted/")), "{left}");
    }
    drop(scene);
    site.down()
}
