//! A bucket and a state in which an earlier release has recovered a cluster twice.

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
