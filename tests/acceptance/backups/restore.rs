//! Restores from a bucket.

use super::*;

#[test]
fn restores_a_cluster_in_place_and_on_new_hosts() -> Outcome {
    let hosts = vec![HostSpec::new(Release::Bookworm); 4];
    let site = Site::prepared_with_default_versions("restore", hosts)?.with_helper()?;
    on(&site, &[1, 2, 3])?;
    let network = site.lab.network().ok_or("a network")?;
    let bucket = Bucket::start_at(network.gateway(lab::Family::V4))?;
    let age = Age::new(site.directory())?;
    // The CA outlives the hosts of the cluster.
    let ca = format!("{{ host = \"{}\" }}", site.hosts()[3].address());
    let backed_up = site.with("")?.replace("local.nodes[\"1\"]", &ca) + &schedule(&bucket, &age)?;
    let neighbour = "resource \"etcd_cluster\" \"events\" {\n name = \"events\"\n issuer = \
                     etcd_step_ca.main.issuer\n nodes = local.nodes\n client_port = 2479\n \
                     peer_port = 2480\n}\n";
    site.write("neighbour.tf", neighbour)?;
    site.write("main.tf", &backed_up)?;
    site.apply()?.expect_ok();
    let member = site.member(1);
    member.etcdctl(&["put", "color", "green"])?;
    let granted = member.etcdctl(&["lease", "grant", "600"])?;
    member.etcdctl(&[
        "put",
        "leader",
        "1",
        "--lease",
        granted.split(' ').nth(1).ok_or("an ID")?,
    ])?;
    site.hosts()[2].root_text(&TAKE)?;
    member.etcdctl(&["put", "color", "red"])?;
    member.etcdctl(&["put", "later", "yes"])?;

    let restore = guide("## 5. Restore", &bucket, &age)?;

    // No member is stopped for a wrong key, a flipped bit, or a truncated or empty object.
    let pid = |cluster: &str| {
        member.host.root_text(&["systemctl", "show", "-P", "MainPID", &format!("etcd-{cluster}-1")])
    };
    let pids = (pid("demo")?, pid("events")?);
    site.write("main.tf", &site.with(&restore)?)?;
    let backup = backups(&bucket, ".db.age").pop().ok_or("a backup")?;
    let sealed = fs::read(&backup)?;
    let mut flipped = sealed.clone();
    flipped[sealed.len() / 2] ^= 1;
    for damaged in
        [&age.sealed_for_another(site.directory())?, &flipped, &sealed[..sealed.len() / 2], &[]]
    {
        fs::write(&backup, damaged)?;
        let refused = site.apply()?;
        refused.expect_output("Choose another backup");
        let mut titles = refused.text.lines().filter(|line| line.contains("Error: "));
        assert!(titles.all(|title| !title.contains("lost")), "{refused}");
        assert_eq!(pid("demo")?, pids.0);
    }
    fs::write(&backup, sealed)?;

    // In place: the plan states the data loss, and nothing changes until all hosts have the
    // snapshot.
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_output("stop all members and restore backup latest");
    plan.expect_output("Cluster demo will be restored from 20");
    let earlier = backups(&bucket, ".db.age").len();
    let events = Member { cluster: "events", port: 2479, ..site.member(1) };
    while_writing(&[events], || {
        site.apply()?.expect_ok();
        Ok(())
    })?;
    assert_eq!(pid("events")?, pids.1);
    assert!(member.etcdctl(&["get", "color"])?.ends_with("green"));
    assert_eq!(member.etcdctl(&["get", "later"])?, "");
    assert_eq!(member.etcdctl(&["get", "leader"])?, "");
    assert_eq!(backups(&bucket, ".db.age").len(), earlier + 1, "the restore ends with a backup");
    let status = member.etcdctl(&["endpoint", "status", "--write-out=json"])?;
    let status: serde_json::Value = serde_json::from_str(&status)?;
    let revision = status[0]["Status"]["header"]["revision"].as_i64().ok_or("a revision")?;
    assert!(revision > 1_000_000_000, "the revision must be bumped for watchers: {revision}");
    let watched = member.etcdctl(&["watch", "color", "--rev=5"]).expect_err("its revision is gone");
    assert!(watched.to_string().contains("compacted"), "{watched}");
    assert_eq!(member.etcdctl(&["member", "list"])?.lines().count(), 3);
    site.expect_no_change()?;
    member.etcdctl(&["put", "later", "again"])?;
    site.expect_no_change()?;

    // From the bucket alone: a new cluster of the same name accepts the previous cluster's clients.
    let scope = site.state("etcd_cluster.demo")?["certificate_scope"].clone();
    site.hosts()[0].root_text(&TAKE)?;
    for host in &site.hosts()[..3] {
        host.kill()?;
    }
    site.run(&[
        "state",
        "rm",
        "etcd_backup_schedule.demo",
        "etcd_cluster.demo",
        "etcd_cluster.events",
        "etcd_snapshot.demo",
    ])?
    .expect_ok();
    site.write("neighbour.tf", "")?;
    on(&site, &[4])?;
    let member = Member { host: &site.hosts()[3], ..member };
    site.write("main.tf", &backed_up)?;
    let recreated = site.with(&restore.replace("trigger ", "# trigger "))?;
    site.write("main.tf", &recreated.replace("# trigger ", "gone_nodes = [\"3\"] #"))?;
    site.plan()?.expect_output("The CA main serves another cluster named demo");
    site.write(
        "main.tf",
        &recreated.replace("# trigger ", "gone_nodes = [\"1\", \"2\", \"3\"] #"),
    )?;
    let created = site.apply()?;
    created.expect_ok();
    assert!(member.etcdctl(&["get", "color"])?.ends_with("green"));
    assert!(member.etcdctl(&["get", "later"])?.ends_with("again"));
    assert_eq!(site.state("etcd_cluster.demo")?["certificate_scope"], scope);
    site.expect_no_change()?;
    site.down()
}

mod soak {
    use super::*;

    #[test]
    fn a_creation_resumes_after_a_restore_that_left_only_the_wal() -> Outcome {
        let site = Site::prepared("half", vec![HostSpec::new(Release::Bookworm)])?;
        site.apply()?.expect_ok();
        let (host, member) = (&site.hosts()[0], site.member(1));
        member.etcdctl(&["put", "color", "green"])?;
        member.etcdctl(&["snapshot", "save", "/root/snapshot.db"])?;
        let snapshot = fs::read(host.root_directory().join("root/snapshot.db"))?;
        let copy = "resource \"etcd_cluster\" \"copy\" {\n name = \"copy\"\n issuer = \
                    etcd_step_ca.main.issuer\n nodes = local.nodes\n client_port = 2479\n \
                    peer_port = 2480\n wal_dir = \"/srv/wal\"\n restore {\n from = \
                    \"./snapshot.db\"\n }\n}\n";
        site.write("copy.tf", copy)?;

        // A truncated snapshot ends the creation on a host that has everything but the data.
        let file = site.directory().join("snapshot.db");
        fs::write(&file, &snapshot[..snapshot.len() / 2])?;
        site.apply()?.expect_output("the snapshot is corrupt");
        // The state after a power cut between the restore's two renames.
        let reboot = "cd /srv/wal/etcd-copy-1.wal; mkdir wal; chown --reference=. wal; systemctl \
                      start --no-block etcd-copy-1";
        host.root_text(&["sh", "-ec", reboot])?;
        until("systemd retries the unit", || {
            host.root_text(&["systemctl", "show", "-P", "SubState", "etcd-copy-1"])
                .is_ok_and(|state| state.contains("auto-restart"))
        })?;

        fs::write(&file, snapshot)?;
        site.apply()?.expect_ok();
        let restored = Member { cluster: "copy", port: 2479, ..member };
        assert!(restored.etcdctl(&["get", "color"])?.ends_with("green"));
        site.expect_no_change()?;
        site.down()
    }
}
