//! The guide for point-in-time recovery, on a cluster with authentication.

use std::{
    error::Error,
    fs,
    time::{SystemTime, UNIX_EPOCH},
};

use lab::{HostSpec, Release, bucket::Bucket};
use planner::{
    backup::delta::{Entry, RecoveryTarget},
    timestamp::rfc3339,
};
use serde_json::Value as Json;
use tests::{
    Outcome, Site,
    cluster::until,
    page::{code, demo_code},
};

use super::{Age, GUIDE as BACKUP_GUIDE, filled, found, guide, log_in, schedule};

pub(crate) const GUIDE: &str = "docs/guides/point-in-time-recovery.md";

/// A recovery point.
pub(crate) struct Point {
    pub(crate) revision: i64,
    pub(crate) time: String,
}

/// The timeline of each snapshot that deltas can be applied to, oldest first.
pub(crate) fn timelines(bucket: &Bucket) -> Vec<String> {
    let markers = found(&bucket.path("etcd/demo.deltas"), ".base").into_iter();
    let entries = markers.filter_map(|path| Entry::parse(path.file_name()?.to_str()?));
    entries.map(|entry| entry.timeline.to_string()).collect()
}

/// The quickstart with a schedule that saves deltas.
pub(crate) struct Scene {
    pub(crate) site: Site,
    pub(crate) bucket: Bucket,
    pub(crate) age: Age,
    /// The configuration without a restore.
    pub(crate) main: String,
}

impl Scene {
    pub(crate) fn new(name: &str, hosts: usize, cluster: &str) -> Result<Self, Box<dyn Error>> {
        let mut site =
            Site::prepared(name, vec![HostSpec::new(Release::Bookworm); hosts])?.with_helper()?;
        log_in(&mut site);
        let network = site.lab.network().ok_or("a network")?;
        let bucket = Bucket::start_at(network.gateway(lab::Family::V4))?;
        let age = Age::new(site.directory())?;
        let main = site.with(cluster)?;
        site.write("main.tf", &main)?;
        Ok(Self { site, bucket, age, main })
    }

    /// The schedule with the guide's block and more lines.
    pub(crate) fn schedule(&self, interval: &str, lines: &str) -> Result<String, Box<dyn Error>> {
        let block = code(GUIDE, "## Enable point-in-time recovery", "terraform")?
            .concat()
            .replace("1m", interval);
        let blocks = format!("\n\n{block}\n{lines}\n  s3 {{");
        Ok(schedule(&self.bucket, &self.age)?.replace("\n\n  s3 {", &blocks))
    }

    /// Saves a delta on a host, counted from 1, and returns once its time has passed.
    pub(crate) fn point(&self, host: usize) -> Result<Point, Box<dyn Error>> {
        let command = demo_code(GUIDE, "## Enable point-in-time recovery", "shell")?.concat();
        let command = command.replace("sudo ", "");
        let text = self.site.hosts()[host - 1].root_text(&["sh", "-ec", &command])?;
        let (revision, time) = text
            .strip_prefix("the recovery point is revision ")
            .and_then(|rest| rest.trim().split_once(" at "))
            .ok_or_else(|| text.clone())?;
        assert!(RecoveryTarget::time(time).is_some(), "{text}");
        until("the recovery point is in the past", || {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            rfc3339(i64::try_from(now.as_millis()).unwrap_or_default()).as_str() >= time
        })?;
        Ok(Point { revision: revision.parse()?, time: time.to_owned() })
    }

    /// Configures the guide's restore with these lines in place of its `to_time`.
    pub(crate) fn restore(&self, trigger: &str, target: &str) -> Outcome {
        let block = code(GUIDE, "## Restore to a time", "terraform")?.concat();
        let block = filled(&block, &self.bucket, &self.age)
            .replace("to_time  = \"2026-12-21T14:03:00Z\"", target)
            .replace("2026-12-21 the", trigger);
        self.site.write("main.tf", &self.main)?;
        self.site.write("main.tf", &self.site.with(&block)?)
    }

    /// The recovery windows that the data source lists.
    pub(crate) fn windows(&self) -> Result<Vec<Json>, Box<dyn Error>> {
        let list = guide("## List the backups", &self.bucket, &self.age)?;
        let list = list.lines().filter(|line| !line.contains("access_key"));
        let list =
            list.collect::<Vec<_>>().join("\n").replace("demo.backups", "demo.recovery_windows");
        self.site.write("list.tf", &list)?;
        self.site.run(&["apply", "-refresh-only", "-auto-approve"])?.expect_ok();
        let output = self.site.command(&["output", "-json", "backups"])?.output()?;
        Ok(serde_json::from_slice(&output.stdout)?)
    }
}

/// A shell function that writes a number of values of 1 MB to the first member.
const PUT: &str = "cd /etc/etcd/ssl; put() {
  for number in $(seq $1); do
    head -c 1000000 /dev/zero \
                   | /opt/bin/etcdctl --endpoints https://127.0.0.1:2379 --cacert \
                   main-root_ca.crt --cert etcd-demo-1-client.crt --key etcd-demo-1-client.key \
                   put large > /dev/null
  done
}";

#[test]
fn restores_to_a_time_and_to_the_latest_delta() -> Outcome {
    let scene = Scene::new("pitr", 3, "admin_user = \"root\"")?;
    let (site, member) = (&scene.site, scene.site.member(1));
    let rehearsal = code(BACKUP_GUIDE, "## 4. Test restores", "terraform")?.concat();
    let rehearsal = rehearsal.replace("secrets_version = 1", "").replace("Sun 04:00", "yearly");
    site.write("schedule.tf", &scene.schedule("15m", &rehearsal)?)?;
    site.apply()?.expect_ok();
    for words in ["user add root:secret", "user grant-role root root", "auth enable"] {
        member.etcdctl(&words.split(' ').collect::<Vec<_>>())?;
    }
    let etcdctl = |words: &str| {
        let words: Vec<&str> = words.split(' ').chain(["--user=root:secret"]).collect();
        member.etcdctl(&words)
    };
    let value = |key: &str| etcdctl(&format!("get {key} --print-value-only"));
    site.hosts()[0].root_text(&super::TAKE)?;

    // Any host continues the chain.
    let granted = etcdctl("lease grant 3000")?;
    let lease = granted.split(' ').nth(1).ok_or("a lease")?;
    etcdctl(&format!("put color green --lease={lease}"))?;
    let before = scene.point(1)?;
    etcdctl("del color")?;
    etcdctl("put later yes")?;
    let after = scene.point(2)?;
    let rehearsed =
        site.hosts()[0].root_text(&["/opt/etcd-node/current/etcd-node", "rehearse", "demo"])?;
    let expected = format!("the deltas were replayed to revision {}", after.revision);
    assert!(rehearsed.contains(&expected) && rehearsed.ends_with("with all 1 keys"), "{rehearsed}");
    site.expect_no_change()?;

    // Neither a time without a recovery point nor a corrupt delta stops a member.
    scene.restore("first", "to_time = \"2020-01-01T00:00:00Z\"")?;
    site.plan()?.expect_output("The target is outside every recovery window");
    scene.restore("first", &format!("to_time = \"{}\"", before.time))?;
    let pid = || member.host.root_text(&["systemctl", "show", "-P", "MainPID", "etcd-demo-1"]);
    let ending = format!("-{}-{}.delta.age", before.revision - 1, before.revision);
    let delta = found(&scene.bucket.path("etcd/demo.deltas"), &ending).remove(0);
    let (sealed, running) = (fs::read(&delta)?, pid()?);
    fs::write(&delta, &sealed[..sealed.len() - 1])?;
    let refused = site.apply()?;
    assert!(!refused.is_ok() && pid()? == running, "{refused}");
    fs::write(&delta, sealed)?;

    let restored = site.apply()?;
    restored.expect_ok();
    restored.expect_output(&format!("restored to exactly revision {},", before.revision));
    assert_eq!((value("color")?, value("later")?), ("green".to_owned(), String::new()));
    let attached = etcdctl(&format!("lease timetolive {lease} --keys"))?;
    assert!(attached.contains("TTL(3000s)") && attached.contains("[color]"), "{attached}");
    // With `--cluster`, etcd 3.5 can reject the token on a member that has not applied the login
    // yet.
    let hash = |number| -> Result<u64, Box<dyn Error>> {
        let words = ["endpoint", "hashkv", "-w", "json", "--user=root:secret"];
        let text = site.member(number).etcdctl(&words)?;
        let hashes: Json = serde_json::from_str(&text)?;
        Ok(hashes[0]["HashKV"]["hash"].as_u64().ok_or(text)?)
    };
    assert_eq!([hash(2)?, hash(3)?], [hash(1)?; 2]);

    // The restore and a compaction each start a new window.
    scene.point(3)?;
    etcdctl("put color red")?;
    let put: Json = serde_json::from_str(&etcdctl("put color blue --write-out=json")?)?;
    etcdctl(&format!("compact {}", put["header"]["revision"]))?;
    scene.point(1)?;
    let windows = scene.windows()?;
    assert_eq!(windows.len(), 3, "{windows:#?}");
    assert_eq!(windows[2]["to_revision"], after.revision);

    // A saved plan restores what is latest at its apply.
    etcdctl("put color black")?;
    let last = scene.point(1)?.revision;
    scene.restore("second", "")?;
    site.run(&["plan", "-no-color", "-out=plan"])?.expect_output(&format!(".db.age@{last}"));
    etcdctl("put color white")?;
    scene.point(1)?;
    site.run(&["apply", "-no-color", "plan"])?.expect_ok();
    assert_eq!(value("color")?, "white");
    assert_eq!(value("later")?, "");

    site.write("list.tf", "")?;
    site.write("schedule.tf", &schedule(&scene.bucket, &scene.age)?)?;
    site.apply()?.expect_ok();
    site.expect_no_change()?;
    let timers = member.host.root_text(&["systemctl", "list-timers", "--no-legend", "etcd-*"])?;
    assert!(timers.contains("etcd-backup-demo") && !timers.contains("etcd-delta-demo"), "{timers}");
    scene.site.down()
}

mod soak {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_large_backlog_is_replaced_by_a_snapshot_and_reported_as_a_gap() -> Outcome {
        let scene = Scene::new("backlog", 1, "# one member")?;
        let (site, host) = (&scene.site, &scene.site.hosts()[0]);
        site.write("schedule.tf", &scene.schedule("15m", "")?)?;
        site.apply()?.expect_ok();
        host.root_text(&[
            "systemctl",
            "stop",
            "etcd-*.timer",
            "etcd-delta-demo",
            "etcd-backup-demo",
        ])?;
        // The unit's sandbox must let the helper read the member's database.
        let save = |megabytes: u32| {
            let script = format!(
                "{PUT}; put {megabytes}; systemctl start etcd-delta-demo; cat \
                 /var/log/etcd-backups/demo.log"
            );
            host.root_text(&["sh", "-ec", &script])
        };
        let log = save(55)?;
        assert!(
            log.contains(
                "a gap between revisions 1 and 56, because the changes since revision 1 exceed"
            ),
            "{log}"
        );
        save(2)?;
        let windows = scene.windows()?;
        let ends: Vec<&Json> = windows.iter().map(|window| &window["to_revision"]).collect();
        assert_eq!(ends, [58, 1], "{windows:#?}");
        scene.site.down()
    }

    /// The backup ends only after its ping, to which nothing responds until the writes are done.
    #[test]
    fn a_chain_starts_although_the_writes_during_its_snapshot_exceed_one_delta() -> Outcome {
        let scene = Scene::new("busy", 1, "# one member")?;
        let (site, host) = (&scene.site, &scene.site.hosts()[0]);
        let gateway = site.lab.network().ok_or("a network")?.gateway(lab::Family::V4);
        let address = TcpListener::bind((gateway, 0))?.local_addr()?;
        let ping = format!("ping {{ success_url = \"http://{address}/\" }}");
        site.write("schedule.tf", &scene.schedule("15m", &ping)?)?;
        site.apply()?.expect_ok();
        let shell = |script: &str| host.root_text(&["sh", "-ec", &format!("{PUT}; {script}")]);
        shell("systemctl stop 'etcd-*.timer' etcd-delta-demo etcd-backup-demo; put 55")?;
        let monitor = TcpListener::bind(address)?;
        shell("systemctl start --no-block etcd-delta-demo")?;
        until("the snapshot exists", || timelines(&scene.bucket).len() == 2)?;
        shell("put 30")?;
        let buffers = "find -L /proc/$(systemctl show -P MainPID etcd-delta-demo)/fd -type f \
                       -links 0 -printf '%s\\n'";
        until("most of those writes are buffered", || {
            shell(buffers).is_ok_and(|sizes| {
                sizes.lines().flat_map(str::parse::<u64>).sum::<u64>() > 30_000_000
            })
        })?;
        shell("put 30")?;
        drop(monitor);
        shell("systemctl start etcd-delta-demo")?;
        let window = &scene.windows()?[0];
        assert_eq!([&window["from_revision"], &window["to_revision"]], [56, 116]);
        scene.restore("now", "")?;
        let restored = site.apply()?;
        restored.expect_ok();
        restored.expect_output("restored to revision 116 or later");
        scene.site.down()
    }
}
