//! What `undo` refuses. No refusal changes a key.

use std::fs;

use tests::{Outcome, Run, cluster::until};

use super::{Asking, TAKE, client::Keys, command, newest_snapshot, run, scene};
use crate::backups::{found, schedule};

#[track_caller]
fn expect_refusal(run: &Run, words: &str) {
    assert_eq!(run.code, 1, "{run}");
    run.expect_output(words);
}

#[test]
fn managed_keys_gaps_other_clusters_and_a_full_database_are_refused() -> Outcome {
    let scene = scene("undo-limits", 1, "quota_backend_bytes = 33554432")?;
    let site = &scene.site;
    let host = &site.hosts()[0];
    let member = site.member(1);
    let keys = Keys::connect(&member)?;
    let line = |rest: &str| format!("undo demo {rest} --key-file identity.txt");
    let undo = |rest: &str| run(site, &line(&format!("{rest} --yes")));
    keys.put("/blue/pods/a", b"k8s\0")?;
    keys.put("/pg/main/initialize", "7318350215461298213")?;
    keys.put("/pg/main/config", "{}")?;
    keys.put("/plain/a", "1")?;
    keys.put("/huge", vec![1; (3 << 19) - 80])?;
    for number in 0..6 {
        keys.put(format!("/large/{number}"), vec![1; 1 << 20])?;
    }
    let revision = keys.delete("/")?;
    let target = format!("--to-revision {revision}");
    scene.point(1)?;

    let mut empty = command(site, &line(&target))?;
    expect_refusal(&empty.arg("").output()?.into(), "an empty prefix");
    expect_refusal(&undo(&format!("/blue/ {target}"))?, "keys of Kubernetes");
    let preview = undo(&format!("/blue/ {target} --dry-run"))?;
    preview.expect_ok();
    preview.expect_output("undo refuses to write 1 key: the prefix covers keys of Kubernetes");
    expect_refusal(
        &undo(&format!("/pg/main/config --deleted {}", revision + 1))?,
        "keys of Patroni",
    );
    expect_refusal(&undo(&format!("/pg/main/config {target}"))?, "keys of Patroni");
    expect_refusal(&undo(&format!("/misspelt/ {target}"))?, "no key below /misspelt/");
    expect_refusal(&undo(&format!("/huge {target}"))?, "1 too large for a transaction");
    expect_refusal(&undo("/plain/ --to-revision 1000")?, "etcd has only revisions 1 to");
    expect_refusal(&undo("/plain/ --deleted 2-1000")?, "the cluster's current revision");
    expect_refusal(&undo("/plain/ --deleted 2")?, "no key below /plain/ was deleted");
    let mut anonymous = command(site, "history demo /plain/ --key-file identity.txt")?;
    anonymous.env_remove("AWS_ACCESS_KEY_ID").env("HOME", site.directory());
    expect_refusal(&anonymous.output()?.into(), "Export AWS_ACCESS_KEY_ID");
    let mut read_only = command(site, &line(&format!("/plain/ {target} --yes")))?;
    read_only.env("ETCD_READ_ONLY", "true");
    expect_refusal(&read_only.output()?.into(), "read-only login");

    // A compaction before the next delta leaves a gap.
    keys.put("/plain/b", "1")?;
    let in_gap = keys.delete("/plain/b")?;
    keys.put("/filler", vec![1; 1 << 20])?;
    member.etcdctl(&["compact", &keys.delete("/filler")?.to_string(), "--physical"])?;
    scene.point(1)?;
    run(site, "history demo / --key-file identity.txt")?
        .expect_output("gap unknown: the changes after");
    let refused = undo(&format!("/plain/ --to-revision {in_gap}"))?;
    expect_refusal(&refused, "outside every recovery window");

    // Another cluster of this name has written to the folder.
    let own = newest_snapshot(&scene)?;
    let manifest = scene.bucket.path("etcd/demo").join(own.replace(".db.age", ".json"));
    let manifest = fs::read_to_string(manifest)?;
    let id = own.rsplit('/').next().and_then(|name| name.split('-').nth(1)).ok_or("an ID")?;
    let foreign = own.replace(id, "0123456789abcdef");
    let path = |name: &str| scene.bucket.path("etcd/demo").join(name);
    fs::copy(path(&own), path(&foreign))?;
    let foreign_manifest = path(&foreign.replace(".db.age", ".json"));
    fs::write(foreign_manifest, manifest.replace(id, "0123456789abcdef"))?;
    expect_refusal(&undo(&format!("/plain/ --from {foreign}"))?, "It is from another cluster");

    // Another run holds the cluster's lock.
    let lock = "flock $(find /run/etcd-node/locks -type f -path '*etcd_cluster*demo*')";
    host.root_text(&["sh", "-c", &format!("systemd-run --unit=holder {lock} sleep 300")])?;
    let is_locked = format!("! {} true", lock.replace("flock", "flock -n"));
    until("the lock is held", || host.root_text(&["sh", "-c", &is_locked]).is_ok())?;
    expect_refusal(&undo(&format!("/plain/ {target}"))?, "acquiring the lock");
    host.root_text(&["systemctl", "stop", "holder"])?;
    assert!(keys.get("/")?.is_empty());

    undo(&format!("/blue/ {target} --allow-managed-keys"))?.expect_ok();
    assert_eq!(keys.get("/")?.len(), 1);

    // The database fills up while the question is open.
    let asking = Asking::start(site, &line(&format!("/large/ {target}")))?;
    while run(site, &line(&format!("/large/ {target} --dry-run")))?.is_ok() {
        for _ in 0..3 {
            keys.put("/filler", vec![1; 1 << 20])?;
        }
    }
    expect_refusal(&asking.answer("y")?, "its quota is 32 MiB");
    assert_eq!(member.etcdctl(&["alarm", "list"])?, "");
    until("the database is full", || keys.put("/filler", vec![1; 1 << 20]).is_err())?;
    expect_refusal(&undo(&format!("/plain/ {target}"))?, "the alarm NOSPACE");
    assert!(keys.get("/large/")?.is_empty() && keys.get("/plain/")?.is_empty());
    scene.site.down()
}

#[test]
fn snapshots_alone_suffice_with_a_passphrase_but_not_without_a_bucket() -> Outcome {
    let scene = super::Scene::new("undo-snapshot", 1, "# one member")?;
    let site = &scene.site;
    let text = schedule(&scene.bucket, &scene.age)?;
    let recipients = text.lines().find(|line| line.contains("recipients")).ok_or("a line")?;
    let passphrase = "correct horse battery staple";
    let block = format!("passphrase {{\n value = \"{passphrase}\"\n}}");
    let local = format!(
        "resource \"etcd_backup_schedule\" \"local\" {{\n name = \"local\"\n cluster = \
         etcd_cluster.demo.cluster\n directory = \"/srv/backups\"\n{recipients}\n}}"
    );
    site.write("schedule.tf", &format!("{}\n{local}", text.replace(recipients, &block)))?;
    site.write("passphrase.txt", &format!("{passphrase}\r\n"))?;
    site.apply()?.expect_ok();
    let keys = Keys::connect(&site.member(1))?;
    keys.put("/a", "1")?;
    site.hosts()[0].root_text(&TAKE)?;
    let revision = keys.delete("/a")?;

    let line = format!("undo demo /a --from {} --yes", newest_snapshot(&scene)?);
    expect_refusal(&run(site, &line)?, "pass --passphrase-file");
    expect_refusal(&run(site, &format!("{line} --schedule local"))?, "has no bucket");
    site.member(1).etcdctl(&["compact", &(revision + 1).to_string(), "--physical"])?;
    let until = "history demo /a --until 1s".to_owned();
    for other in [until, format!("undo demo /a --to-revision {revision}")] {
        expect_refusal(&run(site, &other)?, "has no deltas");
    }
    let line = format!("{line} --passphrase-file passphrase.txt");
    let snapshot = found(&scene.bucket.path("etcd/demo"), ".db.age").pop().ok_or("a snapshot")?;
    let sealed = fs::read(&snapshot)?;
    let mut damaged = sealed.clone();
    *damaged.last_mut().ok_or("content")? ^= 1;
    fs::write(&snapshot, damaged)?;
    expect_refusal(&run(site, &line)?, "Nothing was written");
    fs::write(&snapshot, sealed)?;
    let state = fs::File::open(site.directory().join("terraform.tfstate"))?;
    Run::from(command(site, &format!("{line} --state -"))?.stdin(state).output()?).expect_ok();
    assert_eq!(keys.values("/a")?.into_values().collect::<Vec<_>>(), [b"1"]);
    scene.site.down()
}
