//! The guide "Bring back deleted keys", and the limits that it lists.

mod accidents;
mod client;
mod limits;

use std::{
    error::Error,
    fs,
    io::{Read as _, Write as _},
    process::{Child, Command, Stdio},
};

use lab::Home;
use serde_json::Value as Json;
use tests::{Outcome, Run, Site, page::demo_code, workdir};

use self::client::Keys;
use super::{TAKE, found, point_in_time::Scene};

const GUIDE: &str = "docs/guides/undo.md";

/// A command of the provider's binary. Its temporary files go to the site's directory `tmp`.
fn command(site: &Site, line: &str) -> Result<Command, Box<dyn Error>> {
    let line = line.trim_prefix("terraform-provider-etcd ");
    let mut command = Command::new(workdir::provider(&Home::open()?)?.binary);
    command.current_dir(site.directory()).args(line.split_whitespace());
    command.args(["--ssh-config", "none"]);
    let temporary = site.directory().join("tmp");
    fs::create_dir_all(&temporary)?;
    command.envs(site.environment.iter().cloned()).env("TMPDIR", temporary);
    command.env_remove("SSH_AUTH_SOCK");
    Ok(command)
}

pub(crate) fn run(site: &Site, line: &str) -> Result<Run, Box<dyn Error>> {
    Ok(command(site, line)?.output()?.into())
}

/// A run that waits for the answer to its question.
struct Asking {
    child: Child,
    shown: String,
}

impl Asking {
    fn start(site: &Site, line: &str) -> Result<Self, Box<dyn Error>> {
        let mut command = command(site, line)?;
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn()?;
        let mut shown = Vec::new();
        while !shown.ends_with(b"[y/N] ") {
            let mut byte = [0];
            if child.stdout.as_mut().ok_or("a pipe")?.read(&mut byte)? == 0 {
                return Err(Run::from(child.wait_with_output()?).to_string().into());
            }
            shown.extend(byte);
        }
        Ok(Self { child, shown: String::from_utf8(shown)? })
    }

    fn answer(mut self, answer: &str) -> Result<Run, Box<dyn Error>> {
        writeln!(self.child.stdin.take().ok_or("a pipe")?, "{answer}")?;
        Ok(self.child.wait_with_output()?.into())
    }
}

/// A cluster whose schedule saves a delta only on request.
fn scene(name: &str, hosts: usize, cluster: &str) -> Result<Scene, Box<dyn Error>> {
    let scene = Scene::new(name, hosts, cluster)?;
    scene.site.write("schedule.tf", &scene.schedule("15m", "")?)?;
    scene.site.apply()?.expect_ok();
    Ok(scene)
}

fn newest_snapshot(scene: &Scene) -> Result<String, Box<dyn Error>> {
    let folder = scene.bucket.path("etcd/demo");
    let path = found(&folder, ".db.age").pop().ok_or("a snapshot")?;
    Ok(path.strip_prefix(folder)?.display().to_string())
}

fn processes(site: &Site) -> Result<Vec<String>, Box<dyn Error>> {
    let show = ["systemctl", "show", "-P", "MainPID", "etcd-demo-?.service"];
    site.hosts().iter().map(|host| Ok(host.root_text(&show)?)).collect()
}

#[test]
fn a_deleted_prefix_returns_under_a_watch_and_nothing_else_changes() -> Outcome {
    let scene = scene("undo", 3, "admin_user = \"root\"")?;
    let site = &scene.site;
    let member = site.member(1);
    let keys = Keys::connect(&member)?;
    let large: Vec<u8> =
        (0..=255).cycle().take((3 << 19) - 2 * "/routes/large".len() - 104).collect();
    keys.put_all((1..=40).map(|number| format!("/routes/{number}")))?;
    keys.put(b"/routes/\x00\xff\x1b[2J", b"\xfe\x00")?;
    keys.put("/routes/gone", "before the snapshot")?;
    keys.put("/routes0", "beside the prefix")?;
    site.hosts()[0].root_text(&TAKE)?;
    let snapshot = newest_snapshot(&scene)?;
    keys.delete("/routes/gone")?;
    keys.put("/routes/17", "s3cret")?;
    keys.put("/routes/empty", "")?;
    keys.put("/routes/large", &large)?;
    keys.put_with_lease("/routes/leader")?;
    let mut expected = keys.values("/routes/")?;
    let before = scene.point(1)?;

    let revision = keys.delete("/routes/")?;
    let (revision, deletion) = (revision.to_string(), (revision + 1).to_string());
    keys.put("/routes/2", "newer")?;
    keys.put("/routes/new", "created later")?;
    keys.put("/other", "a later write")?;
    for words in ["user add root:secret", "user grant-role root root", "auth enable"] {
        member.etcdctl(&words.split(' ').collect::<Vec<_>>())?;
    }
    scene.point(2)?;
    let untouched = keys.get("/")?;
    let running = processes(site)?;
    let mut watch = keys.watch()?;
    let printed = |heading| {
        let blocks = demo_code(GUIDE, heading, "shell")?.concat();
        let blocks = blocks
            .replace("88411", &revision)
            .replace("88412", &deletion)
            .replace("PATH", &snapshot);
        let blocks = blocks.replace("2026-12-21T14:03:00Z", &before.time);
        Ok::<_, Box<dyn Error>>(blocks.lines().map(str::to_owned).collect::<Vec<_>>())
    };

    let history = &printed("## 1. Find the change")?[0];
    let with_deltas = printed("## Go further back")?;
    for line in [history, &with_deltas[0]] {
        let changes = run(site, line)?;
        changes.expect_output(r"44 keys, /routes/\x00\xff\x1b[2J to /routes/leader");
        changes.expect_output("undo demo /routes/ --deleted REVISION");
        assert!(!changes.text.contains("s3cret") && !changes.text.contains("/other"), "{changes}");
    }
    let listed = command(site, &format!("{history} --json --values"))?.output()?.stdout;
    let listed: Json = serde_json::from_slice(&listed)?;
    let last = listed["changes"].as_array().and_then(|all| all.last()).ok_or("changes")?;
    assert_eq!([&last["key"], &last["value_base64"]], ["/routes/new", "Y3JlYXRlZCBsYXRlcg=="]);

    for preview in &with_deltas[1..3] {
        run(site, preview)?.expect_output("undo writes 42 keys");
    }
    run(site, &with_deltas[3])?.expect_output("/routes/gone");
    let commands = printed("## 2. Write the keys back")?;
    assert_eq!(Asking::start(site, &commands[0])?.answer("")?.code, 1);
    run(site, &commands[0])?.expect_output("Pass --yes");
    assert!(keys.get("/")? == untouched, "the keys differ");

    // A client writes one of the keys while the question is open.
    let asking = Asking::start(site, &commands[0])?;
    assert!(asking.shown.contains("1 with a lease, and skipped"), "{}", asking.shown);
    keys.put("/routes/3", "meanwhile")?;
    let done = asking.answer("y")?;
    done.expect_ok();
    done.expect_output("Wrote 41 keys");
    expected.remove(b"/routes/leader".as_slice());
    expected.insert(b"/routes/new".into(), b"created later".into());
    let mut kept = expected.clone();
    kept.insert(b"/routes/2".into(), b"newer".into());
    kept.insert(b"/routes/3".into(), b"meanwhile".into());
    assert!(keys.values("/routes/")? == kept, "the keys differ");
    let now = keys.get("/")?;
    assert!(untouched.iter().all(|(key, content)| now[key] == *content));
    let mut seen = keys.await_puts(&mut watch, 42)?;
    seen.sort();
    assert!(seen.iter().eq(now.keys().filter(|key| !untouched.contains_key(*key))));

    run(site, &commands[0])?.expect_output("Nothing to write");
    let asking = Asking::start(site, &commands[1])?;
    keys.put("/routes/3", "once more")?;
    asking.answer("yes")?.expect_output("1 changed by a client meanwhile");
    expected.insert(b"/routes/3".into(), b"once more".into());
    assert!(keys.values("/routes/")? == expected, "the keys differ");

    assert_eq!(processes(site)?, running);
    assert_eq!(fs::read_dir(site.directory().join("tmp"))?.count(), 0);
    let logs = "cat /var/lib/etcd-node/log.jsonl; journalctl -o cat";
    let logs = site.hosts().iter().map(|host| host.root_text(&["sh", "-c", logs]));
    let logs = logs.collect::<Result<String, _>>()?;
    let position = |words: &str| logs.find(words).ok_or_else(|| format!("{words} is not logged"));
    assert!(
        position("started: undo of 42 keys below /routes/")?
            < position("done: undo of 41 keys below /routes/")?
    );
    assert!(!logs.contains("s3cret") && !logs.contains("AGE-SECRET-KEY"));
    site.expect_no_change()?;
    scene.site.down()
}

mod soak {
    use super::*;

    #[test]
    fn a_killed_run_of_100_000_keys_leaves_no_file_and_is_repeated() -> Outcome {
        let scene = scene("undo-many", 1, "extra_options = { max-txn-ops = \"100\" }")?;
        let site = &scene.site;
        let keys = Keys::connect(&site.member(1))?;
        for batch in 0..1000 {
            keys.put_all((0..100).map(|number| format!("/many/{batch}/{number}")))?;
        }
        let expected = keys.values("/many/")?;
        site.hosts()[0].root_text(&TAKE)?;
        let snapshot = newest_snapshot(&scene)?;
        keys.delete("/many/")?;

        let line = format!("undo demo /many/ --from {snapshot} --key-file identity.txt --yes");
        let mut watch = keys.watch()?;
        let mut child = command(site, &line)?.stdout(Stdio::null()).spawn()?;
        keys.await_puts(&mut watch, 1)?;
        child.kill()?;
        child.wait()?;
        drop(watch);
        let audit = site.hosts()[0].root_text(&["cat", "/var/lib/etcd-node/log.jsonl"])?;
        assert!(audit.contains("started: undo of 100000 keys below /many/"), "{audit}");
        let mut watch = keys.watch()?;
        let child = command(site, &line)?.stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
        // The killed run may still write the 2,100 keys of its last call.
        keys.await_puts(&mut watch, 2200)?;
        Run::from(Command::new("kill").args(["-INT", &child.id().to_string()]).output()?)
            .expect_ok();
        Run::from(child.wait_with_output()?).expect_output("Repeat the command");
        drop(watch);
        assert!(keys.values("/many/")?.len() < expected.len());
        assert_eq!(fs::read_dir(site.directory().join("tmp"))?.count(), 0);
        run(site, &line)?.expect_ok();
        assert!(keys.values("/many/")? == expected, "the keys differ");
        scene.site.down()
    }

    #[test]
    fn a_restore_stops_a_waiting_run_and_its_lost_writes_can_be_brought_back() -> Outcome {
        let scene = scene("undo-restored", 1, "# one member")?;
        let site = &scene.site;
        let keys = Keys::connect(&site.member(1))?;
        let early = scene.point(1)?;
        keys.put("/a", "1")?;
        let revision = keys.delete("/a")?;
        scene.point(1)?;
        let line = format!("undo demo /a --to-revision {revision} --key-file identity.txt");
        let asking = Asking::start(site, &line)?;
        scene.restore("first", &format!("to_time = \"{}\"", early.time))?;
        site.apply()?.expect_ok();
        asking.answer("y")?.expect_output("Nothing was written");
        let keys = Keys::connect(&site.member(1))?;
        assert!(keys.get("/a")?.is_empty());

        run(site, &format!("{line} --yes"))?.expect_ok();
        assert_eq!(keys.get("/a")?.len(), 1);
        scene.site.down()
    }
}
