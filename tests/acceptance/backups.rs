//! Backups go to a real S3 server from one host at a time, and can be restored with stock tools
//! only.

mod etcd_ansible;
mod passphrase;

pub(crate) mod point_in_time;
mod stores;

use std::{
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::UNIX_EPOCH,
};

use cloud::{Cloud, Fault};
use lab::{
    Home, Host, HostSpec, Release,
    bucket::{self, Bucket},
    program::Program,
    repository,
};
use planner::backup::BackupName;
use tests::{
    Desk, Outcome, Site,
    cluster::{Member, until, while_writing},
    page::code,
};

use crate::nodes::on;

pub(crate) const GUIDE: &str = "docs/guides/backup-and-restore.md";
pub(crate) const BY_HAND: &str = "docs/guides/restore-without-the-provider.md";
const SCHEDULE: &str = "etcd_backup_schedule.demo";
/// Takes a backup immediately.
pub(crate) const TAKE: [&str; 4] = [
    "/opt/etcd-node/current/etcd-node",
    "backup",
    "demo",
    "--now",
];
const SERVICE: &str = "etcd-backup-demo.service";

/// The stock `age` tool, with a new identity.
pub(crate) struct Age {
    pub(crate) programs: PathBuf,
    pub(crate) recipient: String,
}

impl Age {
    pub(crate) fn new(directory: &Path) -> Result<Self, Box<dyn Error>> {
        let programs = Program::newest("age")?.ensure(&Home::open()?)?;
        let identity = directory.join("identity.txt");
        let generated = Command::new(programs.join("age-keygen"))
            .arg("-o")
            .arg(&identity)
            .output()?;
        assert!(generated.status.success());
        let text = fs::read_to_string(&identity)?;
        let recipient = text
            .lines()
            .find_map(|line| line.strip_prefix("# public key: "));
        Ok(Self {
            recipient: recipient.ok_or("a recipient")?.to_owned(),
            programs,
        })
    }

    /// A file encrypted for another recipient.
    fn sealed_for_another(&self, directory: &Path) -> Result<Vec<u8>, Box<dyn Error>> {
        let directory = directory.join("another");
        fs::create_dir_all(&directory)?;
        let other = Self::new(&directory)?;
        let mut age = Command::new(self.programs.join("age"));
        let sealed = age
            .args(["-r", &other.recipient])
            .arg(directory.join("identity.txt"))
            .output()?;
        Ok(sealed.stdout)
    }

    /// Restores a backup by the guide's procedure without the provider.
    fn open(&self, backup: &Path, directory: &Path) -> Outcome {
        let name = backup.file_name().ok_or("a name")?;
        fs::copy(backup, directory.join(name))?;
        let manifest = backup.with_extension("").with_extension("json");
        fs::copy(
            &manifest,
            directory.join(manifest.file_name().ok_or("a name")?),
        )?;
        let commands = code(BY_HAND, "## Decrypt and restore", "shell")?.concat()
            + &code(BY_HAND, "## Verify a backup", "shell")?.concat();
        let etcd = Program::newest("etcd")?.ensure(&Home::open()?)?;
        let path = format!(
            "{}:{}:/usr/bin:/bin",
            self.programs.display(),
            etcd.display()
        );
        let mut shell = Command::new("/bin/sh");
        let done = shell
            .args(["-ec", &commands])
            .current_dir(directory)
            .env("PATH", path)
            .output()?;
        assert!(
            done.status.success(),
            "{}",
            String::from_utf8_lossy(&done.stderr)
        );
        let printed = String::from_utf8(done.stdout)?;
        let manifest: serde_json::Value = serde_json::from_slice(&fs::read(manifest)?)?;
        for (field, file) in [("object_sha256", "20"), ("snapshot_sha256", "snapshot.db")] {
            let sha256 = manifest[field].as_str().ok_or(field)?;
            assert!(printed.contains(&format!("{sha256}  {file}")), "{printed}");
        }
        Ok(())
    }
}

/// The code in a section of the guide, with this test's bucket, recipient and cluster substituted.
pub(crate) fn guide(heading: &str, bucket: &Bucket, age: &Age) -> Result<String, Box<dyn Error>> {
    Ok(filled(
        &code(GUIDE, heading, "terraform")?.concat(),
        bucket,
        age,
    ))
}

fn filled(text: &str, bucket: &Bucket, age: &Age) -> String {
    let ours = format!(
        "endpoint = \"{}\"\n    prefix = \"etcd\"\n    access_key_id = \"{}\"\n    secret_access_key = \"{}\"",
        bucket.endpoint(),
        bucket::KEY,
        bucket::SECRET,
    );
    let recipient = text
        .split('"')
        .find(|word| word.starts_with("age1"))
        .unwrap_or("age1");
    let text = text
        .replace(recipient, &age.recipient)
        .replace("acme-etcd", bucket.name());
    let text = text.replace("region = \"eu-central-1\"", &ours);
    text.replace("k8s", "demo")
}

pub(crate) fn schedule(bucket: &Bucket, age: &Age) -> Result<String, Box<dyn Error>> {
    // No timer interferes, whenever the test runs.
    let lines = "\n  schedule = \"monthly\"\n  secrets_version     = 1\n  deletion_protection = false\n\n  s3 {";
    Ok(guide("## 3. Schedule backups", bucket, age)?.replace("\n\n  s3 {", lines))
}

/// The backup files in the bucket with this suffix, oldest first.
fn backups(bucket: &Bucket, ending: &str) -> Vec<PathBuf> {
    found(&bucket.path("etcd/demo"), ending)
}

/// The backup files in any directory.
pub(crate) fn found(directory: &Path, ending: &str) -> Vec<PathBuf> {
    let (mut found, mut open) = (Vec::new(), vec![directory.to_owned()]);
    while let Some(directory) = open.pop() {
        for entry in fs::read_dir(&directory).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() {
                open.push(path);
            } else if path.to_string_lossy().ends_with(ending) {
                found.push(path);
            }
        }
    }
    found.sort();
    found
}

/// Gives the CLI the access key of the lab's buckets.
pub(crate) fn log_in(desk: &mut Desk) {
    desk.environment.extend([
        ("AWS_ACCESS_KEY_ID", bucket::KEY.into()),
        ("AWS_SECRET_ACCESS_KEY", bucket::SECRET.into()),
    ]);
}

fn run_service(host: &Host) -> bool {
    host.root_text(&["systemctl", "start", SERVICE]).is_ok()
}

#[test]
fn a_backup_is_restorable_with_stock_tools() -> Outcome {
    let host = HostSpec::new(Release::Bookworm);
    let watched = host
        .clone()
        .with_packages(&["prometheus", "prometheus-node-exporter"]);
    let mut site = Site::prepared("backup", vec![watched, host.clone(), host])?;
    log_in(&mut site);
    let network = site.lab.network().ok_or("a network")?;
    let bucket = Bucket::start_at(network.gateway(lab::Family::V4))?;
    let age = Age::new(site.directory())?;
    let cluster = fs::read_to_string(site.directory().join("main.tf"))?;
    let rehearsal = code(GUIDE, "## 4. Test restores", "terraform")?.concat();
    let deadman = Cloud::start_at(network.gateway(lab::Family::V4));
    deadman.put("rehearsal", Vec::new());
    let ping = format!(
        "ping {{\n rehearsal_url = \"{}/ping/rehearsal\"\n }}",
        deadman.endpoint()
    );
    let rehearsal = rehearsal
        .replace("secrets_version = 1", &ping)
        .replace("Sun 04:00", "yearly");
    let schedule =
        schedule(&bucket, &age)?.replace("\n\n  s3 {", &format!("\n\n{rehearsal}\n  s3 {{"));
    site.write("main.tf", &(cluster.clone() + &schedule))?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    assert_eq!(site.state(SCHEDULE)?["status"], "ready");
    let hosts = site.hosts();

    // The apply also ran a restore test of the first backup. The next one detects a flipped bit.
    let rehearsed = backups(&bucket, ".rehearsed");
    assert_eq!(rehearsed.len(), 1);
    assert!(
        fs::read_to_string(&rehearsed[0])?
            .contains("a temporary member served the data at revision 1, with all 0 keys")
    );
    let endpoint = format!("endpoint = \"{}\"\n prefix = \"etcd\"", bucket.endpoint());
    let list = code(GUIDE, "## List the backups", "terraform")?
        .concat()
        .replace("k8s", "demo")
        .replace("acme-etcd", bucket.name());
    site.write(
        "list.tf",
        &list.replace("region = \"eu-central-1\"", &endpoint),
    )?;
    let plan = site.plan()?;
    plan.expect_says("rehearsal_failed = false + rehearsed_at = \"20");
    plan.expect_says("revision_at_least = 1");
    let only = |ending| backups(&bucket, ending).pop().ok_or("a backup");
    let (backup, manifest) = (only(".db.age")?, only(".json")?);
    let (sealed, logged) = (fs::read(&backup)?, fs::read_to_string(&manifest)?);
    let mut flipped = sealed.clone();
    flipped[sealed.len() / 2] ^= 1;
    let id = site.state("etcd_cluster.demo")?["id"].clone();
    let of_another = logged.replace(id.as_str().ok_or("an id")?, "fedcba9876543210");
    let with_more_keys = logged.replace("\"keys\": 0", "\"keys\": 7");
    let rehearse = ["systemctl", "start", "etcd-rehearsal-demo.service"];
    let good = (sealed.as_slice(), logged.as_str());
    for ((sealed, logged), why) in [
        ((flipped.as_slice(), good.1), "decrypt"),
        ((&sealed[..sealed.len() / 2], good.1), ""),
        (
            (age.sealed_for_another(site.directory())?.as_slice(), good.1),
            "not encrypted to this identity",
        ),
        (
            (good.0, of_another.as_str()),
            "the backup belongs to a different cluster",
        ),
        (
            (good.0, with_more_keys.as_str()),
            "has 0 keys, but the manifest records 7",
        ),
    ] {
        fs::write(&backup, sealed)?;
        fs::write(&manifest, logged)?;
        assert!(hosts[0].root_text(&rehearse).is_err());
        let plan = site.plan()?;
        plan.expect_says("the newest backup cannot be restored: ");
        plan.expect_says(why);
        plan.expect_says("rehearsal_failed = true");
        // systemd limits how often a unit starts.
        hosts[0].root_text(&["systemctl", "reset-failed"])?;
    }
    site.write("list.tf", "")?;
    fs::write(&backup, good.0)?;
    fs::write(&manifest, good.1)?;
    hosts[0].root_text(&rehearse)?;
    assert_eq!(deadman.log(), ["GetObject ping/rehearsal"; 2]);
    site.expect_no_change()?;

    // Prometheus accepts the rules, and the host exports the metrics that they use.
    let watched = &hosts[0];
    fs::copy(
        repository::root().join("docs/monitoring/alerts.yaml"),
        watched.root_directory().join("root/alerts.yaml"),
    )?;
    watched.root_text(&["promtool", "check", "rules", "/root/alerts.yaml"])?;
    fs::write(
        watched.root_directory().join("root/cases.yaml"),
        include_str!("alerts.yaml"),
    )?;
    watched.root_text(&["promtool", "test", "rules", "/root/cases.yaml"])?;
    let link = code("docs/guides/see-your-clusters.md", "## 8.", "shell")?.concat();
    let link = link.replace("sudo ", "").replace("k8s", "demo");
    watched.root_text(&["sh", "-ec", &link])?;
    let read = ["curl", "--silent", "http://127.0.0.1:9100/metrics"];
    until("the exporter reports the rehearsal", || {
        let restored =
            "etcd_backup_rehearsal_timestamp_seconds{cluster=\"demo\",schedule=\"demo\"}";
        let read = watched.root_text(&read);
        read.is_ok_and(|text| text.contains(restored))
    })?;

    // The apply took the first backup. It contains the cluster's data, and only our key decrypts
    // it.
    site.member(1).etcdctl(&["put", "color", "green"])?;
    let first = backups(&bucket, ".json");
    assert_eq!(first.len(), 1, "{first:?}");
    hosts[1].root_text(&TAKE)?;
    let sealed = backups(&bucket, ".db.age").pop().ok_or("a backup")?;
    age.open(&sealed, site.directory())?;
    let snapshot = fs::metadata(site.directory().join("snapshot.db"))?;
    assert!(fs::metadata(&sealed)?.len() < snapshot.len() / 4);
    let restored = fs::read(site.directory().join("restored/member/snap/db"))?;
    assert!(restored.windows(5).any(|bytes| bytes == b"green"));

    // Three hosts start at the same time. One takes the backup, and all of them record it.
    fs::remove_dir_all(bucket.path("etcd"))?;
    std::thread::scope(|scope| {
        let runs: Vec<_> = hosts
            .iter()
            .map(|host| scope.spawn(|| run_service(host)))
            .collect();
        for run in runs {
            assert!(run.join().expect("a run does not panic"));
        }
    });
    assert_eq!(backups(&bucket, ".json").len(), 1);
    site.expect_no_change()?;

    // The credentials on the hosts are readable only by root, and are not in the state.
    let secrets = [
        "stat",
        "-c",
        "%U %a",
        "/etc/etcd-node/secrets/backup-demo.json",
    ];
    assert_eq!(hosts[2].root_text(&secrets)?, "root 400");
    let state = fs::read_to_string(site.directory().join("terraform.tfstate"))?;
    assert!(!state.contains(bucket::SECRET));

    // The plan reports recipients that no longer include the restore test's identity.
    fs::create_dir(site.directory().join("next"))?;
    let next = Age::new(&site.directory().join("next"))?;
    site.write(
        "main.tf",
        &(cluster.clone() + &schedule.replacen(&age.recipient, &next.recipient, 1)),
    )?;
    site.plan()?.expect_says("matches none of the recipients");
    // An additional recipient is proven by another restore test.
    let both = format!("{}\", \"{}", age.recipient, next.recipient);
    site.write(
        "main.tf",
        &(cluster.clone() + &schedule.replacen(&age.recipient, &both, 1)),
    )?;
    let pings = deadman.log().len();
    site.apply()?.expect_ok();
    assert_eq!(deadman.log().len(), pings + 1);

    // The plan reports both the deleted bucket and the disabled timer.
    let moved = bucket.path("").with_extension("away");
    fs::rename(bucket.path(""), &moved)?;
    assert!(!run_service(&hosts[0]) && !run_service(&hosts[0]));
    hosts[1].root_text(&["systemctl", "disable", "--now", "etcd-backup-demo.timer"])?;
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_says("backups are failing: ");
    plan.expect_says("NoSuchBucket");
    plan.expect_says("etcd-backup-demo.timer is inactive");
    let failed = site.apply()?;
    assert!(!failed.is_ok());
    failed.expect_says("NoSuchBucket");
    fs::rename(&moved, bucket.path(""))?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;

    // A removed host keeps no files of the schedule. Backups remain after the schedule is
    // destroyed.
    let kept = backups(&bucket, ".json").len();
    site.write("main.tf", &cluster)?;
    let removed = site.apply()?;
    removed.expect_ok();
    removed.expect_says("Backups of cluster demo are kept");
    assert_eq!(backups(&bucket, ".json").len(), kept);
    let left = "ls -d /etc/systemd/system/etcd-[br]* /etc/etcd-node/backup* /etc/etcd-node/secrets /var/log/etcd-backups \
                2>/dev/null || true";
    until("nothing of the schedule is left", || {
        hosts.iter().all(|host| {
            host.root_text(&["sh", "-c", left])
                .is_ok_and(|text| text.is_empty())
        })
    })?;
    site.down()
}

#[test]
fn restores_a_cluster_in_place_and_on_new_hosts() -> Outcome {
    let site = Site::prepared("restore", vec![HostSpec::new(Release::Bookworm); 4])?;
    on(&site, &[1, 2, 3])?;
    let network = site.lab.network().ok_or("a network")?;
    let bucket = Bucket::start_at(network.gateway(lab::Family::V4))?;
    let age = Age::new(site.directory())?;
    // The CA outlives the hosts of the cluster.
    let ca = format!("{{ host = \"{}\" }}", site.hosts()[3].address());
    let backed_up = site.with("")?.replace("local.nodes[\"1\"]", &ca) + &schedule(&bucket, &age)?;
    let neighbour = "resource \"etcd_cluster\" \"events\" {\n name = \"events\"\n issuer = etcd_step_ca.main.issuer\n nodes = \
                     local.nodes\n client_port = 2479\n peer_port = 2480\n}\n";
    site.write("neighbour.tf", neighbour)?;
    site.write("main.tf", &backed_up)?;
    site.apply()?.expect_ok();
    let member = site.member(1);
    member.etcdctl(&["put", "color", "green"])?;
    site.hosts()[2].root_text(&TAKE)?;
    member.etcdctl(&["put", "color", "red"])?;
    member.etcdctl(&["put", "later", "yes"])?;

    let restore = guide("## 5. Restore", &bucket, &age)?;

    // No member is stopped for a wrong key, a flipped bit, or a truncated or empty object.
    let pid = |cluster: &str| {
        member.host.root_text(&[
            "systemctl",
            "show",
            "-P",
            "MainPID",
            &format!("etcd-{cluster}-1"),
        ])
    };
    let pids = (pid("demo")?, pid("events")?);
    site.write("main.tf", &site.with(&restore)?)?;
    let backup = backups(&bucket, ".db.age").pop().ok_or("a backup")?;
    let sealed = fs::read(&backup)?;
    let mut flipped = sealed.clone();
    flipped[sealed.len() / 2] ^= 1;
    for damaged in [
        &age.sealed_for_another(site.directory())?,
        &flipped,
        &sealed[..sealed.len() / 2],
        &[],
    ] {
        fs::write(&backup, damaged)?;
        let refused = site.apply()?;
        refused.expect_says("Nothing was changed. Choose another backup");
        let mut titles = refused.text.lines().filter(|line| line.contains("Error: "));
        assert!(titles.all(|title| !title.contains("lost")), "{refused}");
        assert_eq!(pid("demo")?, pids.0);
    }
    fs::write(&backup, sealed)?;

    // In place: the plan states the data loss, and nothing changes until all hosts have the
    // snapshot.
    let plan = site.plan()?;
    assert_eq!(plan.code, 2, "{plan}");
    plan.expect_says("stop all members and restore backup 20");
    plan.expect_says("Cluster demo will be restored from 20");
    let events = Member {
        cluster: "events",
        port: 2479,
        ..site.member(1)
    };
    while_writing(&[events], || {
        site.apply()?.expect_ok();
        Ok(())
    })?;
    assert_eq!(pid("events")?, pids.1);
    assert!(member.etcdctl(&["get", "color"])?.ends_with("green"));
    assert_eq!(member.etcdctl(&["get", "later"])?, "");
    let status = member.etcdctl(&["endpoint", "status", "--write-out=json"])?;
    let status: serde_json::Value = serde_json::from_str(&status)?;
    let revision = status[0]["Status"]["header"]["revision"]
        .as_i64()
        .ok_or("a revision")?;
    assert!(
        revision > 1_000_000_000,
        "the revision must be bumped for watchers: {revision}"
    );
    let watched = member
        .etcdctl(&["watch", "color", "--rev=5"])
        .expect_err("its revision is gone");
    assert!(watched.to_string().contains("compacted"), "{watched}");
    assert!(member.etcdctl(&["member", "list"])?.lines().count() == 3);
    site.expect_no_change()?;
    member.etcdctl(&["put", "later", "again"])?;
    site.expect_no_change()?;

    // From the bucket alone: a new cluster of the same name accepts the previous cluster's clients.
    let scope = site.state("etcd_cluster.demo")?["certificate_scope"].clone();
    site.hosts()[0].root_text(&TAKE)?;
    for host in &site.hosts()[..3] {
        host.kill()?;
    }
    let forget = code(GUIDE, "## 5. Restore", "shell")?
        .concat()
        .replace("k8s", "demo");
    let forget = forget
        .split_whitespace()
        .skip(1)
        .chain(["etcd_cluster.events", "etcd_snapshot.demo"]);
    site.run(&forget.collect::<Vec<_>>())?.expect_ok();
    site.write("neighbour.tf", "")?;
    on(&site, &[4])?;
    let member = Member {
        host: &site.hosts()[3],
        ..member
    };
    site.write("main.tf", &backed_up)?;
    let recreated = site.with(&restore.replace("trigger ", "# trigger "))?;
    site.write(
        "main.tf",
        &recreated.replace("# trigger ", "gone_nodes = [\"3\"] #"),
    )?;
    site.plan()?
        .expect_says("The CA main serves another cluster named demo");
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

#[test]
fn snapshots_are_taken_on_demand_and_before_destroy() -> Outcome {
    let mut site = Site::prepared("snapshot", vec![HostSpec::new(Release::Bookworm)])?;
    log_in(&mut site);
    let (bucket, age, kms) = (
        Bucket::start()?,
        Age::new(site.directory())?,
        Cloud::start(),
    );
    let former = fs::read_to_string(site.directory().join("main.tf"))?;
    site.apply()?.expect_ok();
    let member = site.member(1);
    member.etcdctl(&["put", "color", "green"])?;

    // The machine that runs the CLI has the credentials, and the hosts need none.
    let s3 = format!(
        "s3 {{\n bucket = \"{}\"\n endpoint = \"{}\"\n access_key_id = \"{}\"\n secret_access_key = \"{}\"\n }}",
        bucket.name(),
        bucket.endpoint(),
        bucket::KEY,
        bucket::SECRET,
    );
    let snapshot = |day: &str| {
        format!(
            "resource \"etcd_snapshot\" \"now\" {{\n cluster = etcd_cluster.demo.cluster\n triggers = {{ day = \"{day}\" }}\n \
             kms_key_id = \"alias/backups\"\n kms_endpoint = \"{}\"\n {s3}\n}}\n",
            kms.endpoint()
        )
    };
    site.write("main.tf", &(former.clone() + &snapshot("monday")))?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    let first = site.state("etcd_snapshot.now")?["path"].clone();
    let first = first.as_str().ok_or("a path")?;
    member.etcdctl(&["put", "color", "red"])?;
    site.write("main.tf", &(former.clone() + &snapshot("tuesday")))?;
    site.apply()?.expect_ok();
    assert_ne!(site.state("etcd_snapshot.now")?["path"], first);

    // A snapshot that stays on a host needs no credentials.
    let on_host = format!(
        "resource \"etcd_snapshot\" \"here\" {{\n cluster = etcd_cluster.demo.cluster\n node = \"1\"\n recipients = [\"{}\"]\n}}\n",
        age.recipient
    );
    site.write("main.tf", &(former.clone() + &on_host))?;
    site.apply()?.expect_ok();
    let path = site.state("etcd_snapshot.here")?["path"].clone();
    let path = format!(
        "/var/lib/etcd/backups/demo/{}",
        path.as_str().ok_or("a path")?
    );
    let facts = site.hosts()[0].root_text(&["stat", "-c", "%U %a", &path])?;
    assert_eq!(facts, "root 600");

    // A KMS key decrypts it without an identity.
    let restore = format!(
        "restore {{\n from = \"{first}\"\n trigger = \"monday\"\n kms_endpoint = \"{}\"\n {s3}\n }}",
        kms.endpoint()
    );
    site.write("main.tf", &former)?;
    site.write("main.tf", &site.with(&restore)?)?;
    site.apply()?.expect_ok();
    assert!(member.etcdctl(&["get", "color"])?.ends_with("green"));
    member.etcdctl(&["put", "color", "blue"])?;

    // A cluster is not destroyed without its final snapshot, which is sufficient to restore it.
    let last = |directory: &str| {
        let recipient = &age.recipient;
        format!(
            "final_snapshot {{\n directory = \"{directory}\"\n recipients = [\"{recipient}\"]\n }}"
        )
    };
    site.write("main.tf", &former)?;
    site.write("main.tf", &site.with(&last("/dev/null/kept"))?)?;
    site.apply()?.expect_ok();
    let refused = site.destroy()?;
    assert!(!refused.is_ok());
    refused.expect_says("Cluster demo was not destroyed: the final snapshot failed");
    // Neither a local copy nor one from an earlier attempt substitutes for a failed upload.
    let id = site.state("etcd_cluster.demo")?["id"].clone();
    let earlier = BackupName {
        taken_s: UNIX_EPOCH.elapsed()?.as_secs().try_into()?,
        cluster_id: id.as_str().ok_or("an id")?.to_owned(),
        schedule: "final".to_owned(),
    };
    for path in [earlier.snapshot(), earlier.manifest()] {
        kms.put(&format!("demo/{path}"), vec![0]);
    }
    kms.fail("PutObject", Fault::Error(403, "AccessDenied"));
    let both = format!(
        "{{\n s3 {{\n bucket = \"acme\"\n endpoint = \"{}\"\n }}",
        kms.endpoint()
    );
    site.write("main.tf", &former)?;
    site.write("main.tf", &site.with(&last("beside").replace('{', &both))?)?;
    site.apply()?.expect_ok();
    let refused = site.destroy()?;
    refused.expect_says("Cluster demo was not destroyed: the final snapshot failed");
    refused.expect_says("AccessDenied");
    site.write("main.tf", &former)?;
    site.write("main.tf", &site.with(&last("kept"))?)?;
    site.apply()?.expect_ok();
    assert!(member.etcdctl(&["get", "color"])?.ends_with("blue"));
    let removed = site.destroy()?;
    removed.expect_ok();
    removed.expect_says("The final snapshot of cluster demo was saved");
    removed.expect_says("It is stored in /");
    let kept = found(&site.directory().join("kept"), ".db.age")
        .pop()
        .ok_or("a snapshot")?;
    let restore = format!(
        "restore {{\n from = \"{}\"\n identity = file(\"identity.txt\")\n }}",
        kept.display()
    );
    site.write("main.tf", &former)?;
    site.write("main.tf", &site.with(&restore)?)?;
    site.apply()?.expect_ok();
    assert!(member.etcdctl(&["get", "color"])?.ends_with("blue"));
    site.down()
}
