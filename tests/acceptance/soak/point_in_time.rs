//! Point-in-time recovery for Kubernetes, and with lost hosts, a KMS key and retention.

use std::{fs, path::Path};

use cloud::Cloud;
use lab::{Home, peers::program::Program};
use serde_json::Value as Json;
use tests::{
    Outcome,
    cluster::until,
    page::{code, demo_code},
};

use super::api_servers::{self, ask, prepare, serve, with_output};
use crate::{
    backups::{
        TAKE, found, peak_heap_kib,
        point_in_time::{GUIDE, Scene, timelines},
        undo,
    },
    operations::nodes::on,
};

#[test]
fn an_api_server_gets_a_deleted_namespace_back() -> Outcome {
    let scene = Scene::new("pitr-kubernetes", 3, "")?;
    let (site, host) = (&scene.site, &scene.site.hosts()[0]);
    let output = demo_code(api_servers::GUIDE, "## On the hosts of members", "terraform")?.concat();
    site.write("output.tf", &output)?;
    site.write("schedule.tf", &scene.schedule("1m", "")?)?;
    site.apply()?.expect_ok();
    let flags = site.command(&["output", "-json", "apiserver_flags"])?.output()?;
    let flags: Json = serde_json::from_slice(&flags.stdout)?;
    let programs = Program::newest("kubernetes")?.ensure_any(&Home::open()?)?;
    let manifest =
        prepare(host, &programs, &code(api_servers::GUIDE, "## With kubeadm", "yaml")?.concat())?;
    serve(host, &with_output(&manifest, flags[host.address().to_string()].as_array())?)?;

    let (namespace, prices) =
        ("api/v1/namespaces/shop", "api/v1/namespaces/shop/configmaps/prices");
    ask(host, "api/v1/namespaces", &["--json", r#"{"metadata": {"name": "shop"}}"#])?;
    let body = r#"{"metadata": {"name": "prices"}, "data": {"tea": "3"}}"#;
    let original: Json =
        serde_json::from_str(&ask(host, "api/v1/namespaces/shop/configmaps", &["--json", body])?)?;
    let before = scene.point(1)?;

    // What kubectl and the namespace controller do.
    for path in [namespace, prices] {
        ask(host, path, &["--request", "DELETE"])?;
    }
    let finalized = r#"{"metadata": {"name": "shop"}, "spec": {"finalizers": []}}"#;
    ask(host, &format!("{namespace}/finalize"), &["--request", "PUT", "--json", finalized])?;
    until("the namespace is deleted", || ask(host, namespace, &[]).is_err())?;
    scene.point(2)?;

    // The guide's search shows the creation, the update and the deletion, and `undo` refuses.
    let search = demo_code(GUIDE, "## Restore to a revision", "shell")?.concat();
    let changes = undo::run(site, &search)?.text;
    assert!(changes.contains(" put ") && changes.contains(" delete "), "{changes}");
    let command = format!("undo demo / --to-revision {} --key-file identity.txt", before.revision);
    undo::run(site, &command)?.expect_output("covers keys of Kubernetes");

    // The API server keeps running. The list comes from its watch cache, which must notice the
    // restore.
    scene.restore("namespace", &format!("to_time = \"{}\"", before.time))?;
    site.apply()?.expect_ok();
    until("the namespace is back", || {
        ask(host, "api/v1/namespaces?resourceVersion=0", &[])
            .is_ok_and(|list| list.contains("\"shop\""))
    })?;
    let restored: Json = serde_json::from_str(&ask(host, namespace, &[])?)?;
    assert_eq!(restored["status"]["phase"], "Active");
    assert_eq!(serde_json::from_str::<Json>(&ask(host, prices, &[])?)?, original);
    ask(host, prices, &["--request", "DELETE"])?;
    scene.site.down()
}

#[test]
fn the_chain_survives_lost_hosts_and_restores_on_new_ones() -> Outcome {
    let mut scene = Scene::new("pitr-hosts", 4, "")?;
    // The CA outlives the hosts of the cluster.
    let ca = format!("{{ host = \"{}\" }}", scene.site.hosts()[3].address());
    scene.main = scene.main.replace("local.nodes[\"1\"]", &ca);
    let site = &scene.site;
    on(site, &[1, 2, 3])?;
    let network = site.lab.network().ok_or("a network")?;
    let kms = Cloud::start_at(network.gateway(lab::Family::V4));
    let endpoint = format!("kms_endpoint = \"{}\"", kms.endpoint());
    let recipients = format!("recipients = [\"{}\"]", scene.age.recipient);
    let schedule = scene.schedule("1m", "rehearsal {\n node = \"3\"\n schedule = \"yearly\"\n}")?;
    let lines = schedule.lines().map(|line| {
        let is_key = line.split_whitespace().eq(recipients.split(' '));
        if is_key {
            format!("kms_key_id = \"{}\"\n{endpoint}", cloud::KEY)
        } else {
            line.to_owned()
        }
    });
    site.write("schedule.tf", &lines.collect::<Vec<_>>().join("\n"))?;
    site.write("main.tf", &scene.main)?;
    site.apply()?.expect_ok();
    // The snapshots are counted below, whatever the time of day is.
    for host in &site.hosts()[..3] {
        host.root_text(&["systemctl", "stop", "etcd-backup-demo.timer"])?;
    }
    let (second, third) = (site.member(2), &site.hosts()[2]);
    second.etcdctl(&["put", "color", "green"])?;
    scene.point(1)?;
    let rehearsed = third.root_text(&["/opt/etcd-node/current/etcd-node", "rehearse", "demo"])?;
    assert!(rehearsed.contains("the deltas were replayed to revision 2"), "{rehearsed}");

    // The first host dies. The timer of the second takes over, and the third finds its delta.
    site.hosts()[0].kill()?;
    second.await_leader()?;
    second.etcdctl(&["put", "color", "red"])?;
    second.etcdctl(&["put", "color", "blue"])?;
    until("the third host exports the new recovery point", || {
        let metrics = third.root_text(&["cat", "/var/lib/etcd-node/metrics/backup-demo.prom"]);
        let expected = "etcd_backup_recovery_point_revision{cluster=\"demo\",schedule=\"demo\"} 4";
        metrics.is_ok_and(|metrics| metrics.contains(expected))
    })?;
    assert_eq!(found(&scene.bucket.path("etcd/demo"), ".db.age").len(), 1);

    // Both commands decrypt with KMS, and `undo` needs only a majority of the hosts.
    undo::run(site, "history demo color --values")?.expect_output("color = red");
    undo::run(site, "undo demo color --to-revision 2 --overwrite --yes")?.expect_ok();
    assert_eq!(second.etcdctl(&["get", "color", "--print-value-only"])?, "green");
    second.etcdctl(&["put", "color", "blue"])?;

    for host in &site.hosts()[1..3] {
        host.kill()?;
    }
    site.run(&["state", "rm", "etcd_backup_schedule.demo", "etcd_cluster.demo"])?.expect_ok();
    site.write("schedule.tf", "")?;
    on(site, &[4])?;
    scene.restore(
        "new",
        &format!("to_revision = 3\ngone_nodes = [\"1\", \"2\", \"3\"]\n{endpoint}"),
    )?;
    site.apply()?.expect_ok();
    let member = tests::cluster::Member { host: &site.hosts()[3], ..site.member(1) };
    assert_eq!(member.etcdctl(&["get", "color", "--print-value-only"])?, "red");
    site.expect_no_change()?;
    scene.site.down()
}

#[test]
fn retention_keeps_the_snapshot_that_a_chain_needs() -> Outcome {
    let scene = Scene::new("pitr-retention", 1, "")?;
    let (site, member) = (&scene.site, scene.site.member(1));
    let retention = "retention {\n node = \"1\"\n days = 1\n keep_last = 1\n}";
    site.write("schedule.tf", &scene.schedule("15m", retention)?)?;
    site.apply()?.expect_ok();
    member.etcdctl(&["put", "color", "green"])?;
    scene.point(1)?;
    member.etcdctl(&["put", "color", "red"])?;
    scene.point(1)?;

    // Copies of the first snapshot, its marker and the first delta, as if the cluster had been idle
    // for years.
    let (snapshots, deltas) =
        (scene.bucket.path("etcd/demo"), scene.bucket.path("etcd/demo.deltas"));
    let first = |folder: &Path, ending| found(folder, ending).remove(0);
    let originals = [
        first(&snapshots, ".db.age"),
        first(&snapshots, ".json"),
        first(&deltas, ".base"),
        first(&deltas, "-1-1.delta.age"),
    ];
    let mut copies = Vec::new();
    for (year, at_ms) in [("2020", 1_577_836_800_000_i64), ("2021", 1_609_459_200_000)] {
        for original in &originals {
            let name = original.file_name().and_then(|name| name.to_str()).ok_or("a name")?;
            let name = format!("{year}0101T000000Z{}", &name["20200101T000000Z".len()..]);
            let folder = if original.starts_with(&snapshots) {
                snapshots.join(year).join("01")
            } else {
                original.with_file_name("")
            };
            fs::create_dir_all(&folder)?;
            fs::copy(original, folder.join(&name))?;
            if original == &originals[1] {
                // A restore refuses a manifest whose time differs from its name.
                let mut manifest: serde_json::Value = serde_json::from_slice(&fs::read(original)?)?;
                manifest["taken_ms"] = at_ms.into();
                fs::write(folder.join(&name), manifest.to_string())?;
            }
            copies.push(folder.join(name));
        }
    }
    for original in &originals[..3] {
        fs::remove_file(original)?;
    }
    site.hosts()[0].root_text(&TAKE)?;
    let left: Vec<bool> = copies.iter().map(|copy| copy.exists()).collect();
    assert_eq!(left, [[false; 4], [true; 4]].concat(), "{copies:#?}");

    scene.restore("old", "to_revision = 2")?;
    let restored = site.apply()?;
    restored.expect_ok();
    restored.expect_output("2021/01/20210101T000000Z");
    assert_eq!(member.etcdctl(&["get", "color", "--print-value-only"])?, "green");
    scene.site.down()
}

#[test]
fn a_forced_new_cluster_and_a_rolled_back_disk_start_new_timelines() -> Outcome {
    let scene = Scene::new("pitr-timelines", 3, "")?;
    let (site, member) = (&scene.site, scene.site.member(1));
    site.write("schedule.tf", &scene.schedule("15m", "")?)?;
    site.apply()?.expect_ok();
    let put = |color: &str| member.etcdctl(&["put", "color", color]).map(drop);

    // The survivor misses revision 2, and then continues at a higher one.
    member.host.root_text(&["systemctl", "stop", "etcd-demo-1"])?;
    until("the others accept writes", || site.member(2).etcdctl(&["get", "color"]).is_ok())?;
    site.member(2).etcdctl(&["put", "color", "lost"])?;
    assert_eq!(scene.point(2)?.revision, 2);
    for (number, host) in (2..).zip(&site.hosts()[1..]) {
        let lose = format!(
            "systemctl stop etcd-demo-{number}; \
             rm -r /var/lib/etcd-members/etcd-demo-{number}/member"
        );
        host.root_text(&["sh", "-ec", &lose])?;
    }
    site.write(
        "main.tf",
        &site.with("restore {\n from = \"member:1\"\n trigger = \"quorum\"\n}")?,
    )?;
    site.apply()?.expect_ok();
    put("green")?;
    put("red")?;
    let red = scene.point(1)?.revision;
    assert!(red > 1_000_000_000, "{red}");
    let windows = scene.windows()?;
    assert_eq!(windows.last().ok_or("a window")?["to_revision"], 2, "{windows:#?}");
    assert_eq!(windows[0]["to_revision"], red, "{windows:#?}");

    // All disks go back to that revision, with the same members.
    let on_all = |commands: &str| -> Outcome {
        for (number, host) in (1..).zip(site.hosts()) {
            host.root_text(&["systemctl", "stop", &format!("etcd-demo-{number}")])?;
        }
        for (number, host) in (1..).zip(site.hosts()) {
            let script = format!(
                "cd /var/lib/etcd-members/etcd-demo-{number}; {commands}; \
                 systemctl start --no-block etcd-demo-{number}"
            );
            host.root_text(&["sh", "-ec", &script])?;
        }
        until("the cluster serves", || member.etcdctl(&["get", "color"]).is_ok())
    };
    on_all("cp -a member /root/member")?;
    put("undone")?;
    put("undone")?;
    assert_eq!(scene.point(1)?.revision, red + 2);
    on_all("rm -r member; cp -a /root/member member")?;
    scene.point(1)?;
    for color in ["blue", "black", "white"] {
        put(color)?;
    }
    scene.point(1)?;
    scene.restore("both", &format!("to_revision = {}", red + 1))?;
    site.plan()?.expect_output("The revision exists in several histories");
    scene.restore("latest", "")?;
    site.apply()?.expect_ok();
    let color: Json =
        serde_json::from_str(&member.etcdctl(&["get", "color", "--write-out=json"])?)?;
    assert_eq!(
        (&color["kvs"][0]["mod_revision"], &color["kvs"][0]["version"]),
        (&(red + 3).into(), &5.into())
    );
    scene.site.down()
}

#[test]
fn a_snapshot_without_room_for_its_local_copy_stays_on_the_timeline() -> Outcome {
    let scene = Scene::new("pitr-full", 1, "")?;
    let (site, host) = (&scene.site, &scene.site.hosts()[0]);
    site.write("schedule.tf", &scene.schedule("15m", "directory = \"/srv/backups\"")?)?;
    site.apply()?.expect_ok();
    scene.point(1)?;
    let mut expected = timelines(&scene.bucket);
    expected.push(expected.last().ok_or("a marker")?.clone());

    host.root_text(&["mount", "-t", "tmpfs", "-o", "size=1M", "full", "/srv/backups"])?;
    // A later revision gives the marker a name of its own.
    site.member(1).etcdctl(&["put", "color", "green"])?;
    host.root_text(&TAKE)?;
    let log = host.root_text(&["cat", "/var/log/etcd-backups/demo.log"])?;
    assert!(log.contains("The local copy was skipped"), "{log}");
    assert_eq!(timelines(&scene.bucket), expected, "{log}");
    scene.site.down()
}

#[test]
fn a_large_delta_needs_little_memory() -> Outcome {
    let scene = Scene::new("pitr-memory", 1, "")?;
    let (site, member) = (&scene.site, scene.site.member(1));
    site.write("schedule.tf", &scene.schedule("15m", "")?)?;
    site.apply()?.expect_ok();
    let script = "systemctl stop etcd-delta-demo.timer; cd /etc/etcd/ssl
        for key in $(seq 45); \
                  do
          head -c 1000000 /dev/urandom | /opt/bin/etcdctl --endpoints https://127.0.0.1:2379 \
                  --cacert main-root_ca.crt \\
            --cert etcd-demo-1-client.crt --key etcd-demo-1-client.key put $key > /dev/null
        done";
    member.host.root_text(&["sh", "-ec", script])?;
    let delta = ["/opt/etcd-node/current/etcd-node", "delta", "demo", "--now"];
    let peak_kib = peak_heap_kib(member.host, &delta)?;
    // The delta is nearly the largest that the timer saves. It would not fit beside the 20 MiB of
    // the upload's parts.
    assert!(peak_kib < 64 << 10, "{peak_kib} KiB");
    scene.restore("large", "to_revision = 40")?;
    site.apply()?.expect_ok();
    let keys = member.etcdctl(&["get", "", "--prefix", "--keys-only"])?;
    assert_eq!(keys.split_whitespace().count(), 39);
    scene.site.down()
}
