//! Backups go to a real S3 server from one host at a time, and can be restored with stock tools
//! only.

mod ca_hosts;
mod etcd_ansible;
mod etcdutl;
mod frozen_chains;
mod history;
mod passphrase;

pub(crate) mod point_in_time;
mod policy;
mod restore;
mod snapshots;
mod stores;
pub(crate) mod undo;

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
    peers::program::Program,
};
use planner::backup::BackupName;
use property::assert_error;
use tests::{
    Outcome, Site, Workdir,
    cluster::{Member, until, while_writing},
    page::{code, demo_code},
};

use crate::operations::nodes::on;

pub(crate) const GUIDE: &str = "docs/guides/backup-and-restore.md";
pub(crate) const BY_HAND: &str = "docs/guides/backup-and-restore.md";
const SCHEDULE: &str = "etcd_backup_schedule.demo";
/// Takes a backup immediately.
pub(crate) const TAKE: [&str; 4] = ["/opt/etcd-node/current/etcd-node", "backup", "demo", "--now"];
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
        let generated =
            Command::new(programs.join("age-keygen")).arg("-o").arg(&identity).output()?;
        assert!(generated.status.success());
        let text = fs::read_to_string(&identity)?;
        let recipient = text.lines().find_map(|line| line.strip_prefix("# public key: "));
        Ok(Self { recipient: recipient.ok_or("a recipient")?.to_owned(), programs })
    }

    /// A file encrypted for another recipient.
    fn sealed_for_another(&self, directory: &Path) -> Result<Vec<u8>, Box<dyn Error>> {
        let directory = directory.join("another");
        fs::create_dir_all(&directory)?;
        let other = Self::new(&directory)?;
        let mut age = Command::new(self.programs.join("age"));
        let sealed =
            age.args(["-r", &other.recipient]).arg(directory.join("identity.txt")).output()?;
        Ok(sealed.stdout)
    }

    /// Restores a backup by the guide's procedure without the provider.
    fn open(&self, backup: &Path, directory: &Path) -> Outcome {
        let name = backup.file_name().ok_or("a name")?;
        fs::copy(backup, directory.join(name))?;
        let manifest = backup.with_extension("").with_extension("json");
        fs::copy(&manifest, directory.join(manifest.file_name().ok_or("a name")?))?;
        let commands = code(BY_HAND, "### Decrypt and restore", "shell")?.concat()
            + &code(BY_HAND, "### Verify a backup", "shell")?.concat();
        let etcd = Program::newest("etcd")?.ensure(&Home::open()?)?;
        let path = format!("{}:{}:/usr/bin:/bin", self.programs.display(), etcd.display());
        let mut shell = Command::new("/bin/sh");
        let done =
            shell.args(["-ec", &commands]).current_dir(directory).env("PATH", path).output()?;
        assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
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
    Ok(filled(&code(GUIDE, heading, "terraform")?.concat(), bucket, age))
}

/// Any text in the style of the guide, with the same substitutions.
pub(crate) fn filled(text: &str, bucket: &Bucket, age: &Age) -> String {
    let ours = format!(
        "endpoint = \"{}\"\n    prefix = \"etcd\"\n    access_key_id = \"{}\"\n    \
         secret_access_key = \"{}\"",
        bucket.endpoint(),
        bucket::KEY,
        bucket::SECRET,
    );
    let recipient = text.split('"').find(|word| word.starts_with("age1")).unwrap_or("age1");
    // The cluster's name comes first, because a random recipient can contain it.
    text.replace("k8s", "demo")
        .replace(recipient, &age.recipient)
        .replace("acme-etcd", bucket.name())
        .replace("region = \"eu-central-1\"", &ours)
}

pub(crate) fn schedule(bucket: &Bucket, age: &Age) -> Result<String, Box<dyn Error>> {
    // No timer interferes, whenever the test runs.
    let lines = "\n  schedule = \"monthly\"\n  secrets_version     = 1\n  deletion_protection = \
                 false\n\n  s3 {";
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
pub(crate) fn log_in(workdir: &mut Workdir) {
    workdir.environment.extend([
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
    let watched = host.clone().with_packages(&["prometheus", "prometheus-node-exporter"]);
    let mut site = Site::prepared("backup", vec![watched, host.clone(), host])?.with_helper()?;
    log_in(&mut site);
    let network = site.lab.network().ok_or("a network")?;
    let bucket = Bucket::start_at(network.gateway(lab::Family::V4))?;
    let age = Age::new(site.directory())?;
    let cluster = fs::read_to_string(site.directory().join("main.tf"))?;
    let rehearsal = code(GUIDE, "## 4. Test restores", "terraform")?.concat();
    let deadman = Cloud::start_at(network.gateway(lab::Family::V4));
    deadman.put("rehearsal", Vec::new());
    let ping = format!("ping {{\n rehearsal_url = \"{}/ping/rehearsal\"\n }}", deadman.endpoint());
    let rehearsal = rehearsal.replace("secrets_version = 1", &ping).replace("Sun 04:00", "yearly");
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
    let list = demo_code(GUIDE, "## List the backups", "terraform")?
        .concat()
        .replace("acme-etcd", bucket.name());
    site.write("list.tf", &list.replace("region = \"eu-central-1\"", &endpoint))?;
    let plan = site.plan()?;
    plan.expect_output("rehearsal_failed = false + rehearsed_at = \"20");
    plan.expect_output("revision_at_least = 1");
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
        ((good.0, of_another.as_str()), "the backup belongs to a different cluster"),
        ((good.0, with_more_keys.as_str()), "has 0 keys, but the manifest records 7"),
    ] {
        fs::write(&backup, sealed)?;
        fs::write(&manifest, logged)?;
        assert_error(hosts[0].root_text(&rehearse), "control process exited");
        let plan = site.plan()?;
        plan.expect_output("the newest backup cannot be restored: ");
        plan.expect_output(why);
        plan.expect_output("rehearsal_failed = true");
        // systemd limits how often a unit starts.
        hosts[0].root_text(&["systemctl", "reset-failed"])?;
    }
    site.write("list.tf", "")?;
    fs::write(&backup, good.0)?;
    fs::write(&manifest, good.1)?;
    hosts[0].root_text(&rehearse)?;
    assert_eq!(deadman.log(), ["GetObject ping/rehearsal"; 2]);
    site.expect_no_change()?;

    // The exporter reads the metrics that the alerts use.
    let watched = &hosts[0];
    let exporter =
        code("docs/guides/monitoring.md", "## Prometheus and Grafana", "shell")?.concat();
    watched.root_text(&["sh", "-ec", &exporter])?;
    let read = ["curl", "--silent", "http://127.0.0.1:9100/metrics"];
    until("the exporter reports the rehearsal", || {
        let restored =
            "etcd_backup_rehearsal_timestamp_seconds{cluster=\"demo\",schedule=\"demo\"}";
        let read = watched.root_text(&read);
        let interval = "etcd_backup_interval_seconds{cluster=\"demo\",schedule=\"demo\"}";
        read.is_ok_and(|text| text.contains(restored) && text.contains(interval))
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
        let runs: Vec<_> = hosts.iter().map(|host| scope.spawn(|| run_service(host))).collect();
        for run in runs {
            assert!(run.join().expect("a run does not panic"));
        }
    });
    assert_eq!(backups(&bucket, ".json").len(), 1);
    site.expect_no_change()?;

    // The credentials on the hosts are readable only by root, and are not in the state.
    let secrets = ["stat", "-c", "%U %a", "/etc/etcd-node/secrets/backup-demo.json"];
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
    site.plan()?.expect_output("matches none of the recipients");
    // An additional recipient is proven by another restore test.
    let both = format!("{}\", \"{}", age.recipient, next.recipient);
    site.write("main.tf", &(cluster.clone() + &schedule.replacen(&age.recipient, &both, 1)))?;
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
    plan.expect_output("backups are failing: ");
    plan.expect_output("NoSuchBucket");
    plan.expect_output("etcd-backup-demo.timer is inactive");
    let failed = site.apply()?;
    assert!(!failed.is_ok());
    failed.expect_output("NoSuchBucket");
    fs::rename(&moved, bucket.path(""))?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;

    // A removed host keeps no files of the schedule. Backups remain after the schedule is
    // destroyed.
    let kept = backups(&bucket, ".json").len();
    site.write("main.tf", &cluster)?;
    let removed = site.apply()?;
    removed.expect_ok();
    removed.expect_output("Backups of etcd cluster demo are kept");
    assert_eq!(backups(&bucket, ".json").len(), kept);
    let left = "ls -d /etc/systemd/system/etcd-[br]* /etc/etcd-node/backup* \
                /etc/etcd-node/secrets /var/log/etcd-backups 2>/dev/null || true";
    until("nothing of the schedule is left", || {
        hosts
            .iter()
            .all(|host| host.root_text(&["sh", "-c", left]).is_ok_and(|text| text.is_empty()))
    })?;
    site.down()
}

/// Runs a command on a host, and returns the peak of its anonymous resident memory, sampled every
/// 50 ms.
pub(crate) fn peak_heap_kib(host: &Host, command: &[&str]) -> Result<u64, Box<dyn Error>> {
    let script = "\"$@\" >&2 &
        while grep RssAnon /proc/$!/status; do sleep 0.05; done > /root/memory
        wait $!
        tr -dc '0-9\\n' < /root/memory | sort -n | tail -1";
    let words = [&["sh", "-ec", script, "sh"][..], command].concat();
    Ok(host.root_text(&words)?.parse()?)
}
