//! The provider is killed after every step of a creation; the next apply resumes from there.

use std::{
    collections::BTreeSet,
    fs,
    io::Read,
    path::Path,
    process::{Child, Stdio},
    time::{Duration, Instant},
};

use base64::Engine as _;
use lab::{HostSpec, Release};
use tests::{
    Outcome, Site,
    cluster::until,
    plugin::{kill_provider, providers},
};

/// An upper bound on the steps of a creation.
const MOST_KILLS: usize = 60;

/// When a provider is killed.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kill {
    /// After each step.
    Steps,
    /// After each step, and again whenever a later stage writes the files of a member or restarts
    /// it.
    Stages,
    /// In the middle of each kind of call to a host.
    Calls,
}

/// The matching events in a provider log.
fn events(log: &Path, kill: Kill) -> BTreeSet<String> {
    let text = fs::read_to_string(log).unwrap_or_default();
    let events = text.lines().filter_map(|line| event(line, kill));
    // A creation has finished when it unlocks, and needs an import if the provider is killed then.
    events.filter(|event| event != "Unlock").collect()
}

/// The step or call that a log line records.
pub(crate) fn event(line: &str, kill: Kill) -> Option<String> {
    let (mark, field) = match kill {
        Kill::Steps | Kill::Stages => ("step done", "step="),
        Kill::Calls => ("calling", "call="),
    };
    let (_, rest) = line.split_once(mark)?;
    let value = rest.split_once(field)?.1;
    let value = match value.strip_prefix('"') {
        Some(quoted) => quoted.split('"').next(),
        None => value.split_whitespace().next(),
    };
    value.map(str::to_owned)
}

/// Runs an apply and kills the provider at the first event not in `known` that follows `before`.
/// Returns whether it was killed.
pub(crate) fn apply_and_kill(
    site: &Site,
    log: &Path,
    kill: Kill,
    known: &mut BTreeSet<String>,
    before: &mut dyn FnMut() -> Outcome,
) -> Result<bool, Box<dyn std::error::Error>> {
    let _ = fs::remove_file(log);
    let mut child: Child = site.start(&["apply", "-auto-approve", "-no-color"], log)?;
    let end = Instant::now() + Duration::from_mins(5);
    loop {
        let done = events(log, kill);
        if let Some(new) = done.difference(known).next().cloned() {
            let comes_again = new.starts_with("restart") || new.starts_with("write");
            if !(matches!(kill, Kill::Stages) && comes_again) {
                known.insert(new);
            }
            before()?;
            // It may have exited in the meantime.
            let _ = kill_provider(&child);
            child.wait()?;
            return Ok(true);
        }
        if let Some(status) = child.try_wait()? {
            let mut text = String::new();
            if let Some(mut output) = child.stderr.take() {
                output.read_to_string(&mut text)?;
            }
            assert!(status.success(), "an apply that was not killed: {text}");
            return Ok(false);
        }
        assert!(Instant::now() < end, "an apply takes more than five minutes");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Applies until done, killing the provider repeatedly. Returns the number of kills.
pub(crate) fn apply_with_kills(
    site: &Site,
    kill: Kill,
) -> Result<usize, Box<dyn std::error::Error>> {
    apply_with_recorded_kills(site, kill, &mut BTreeSet::new())
}

/// Like [`apply_with_kills`], and adds the events at which it killed to `known`.
pub(crate) fn apply_with_recorded_kills(
    site: &Site,
    kill: Kill,
    known: &mut BTreeSet<String>,
) -> Result<usize, Box<dyn std::error::Error>> {
    let log = site.directory().join("provider.log");
    let mut kills = 0;
    while apply_and_kill(site, &log, kill, known, &mut || Ok(()))? {
        kills += 1;
        assert!(kills < MOST_KILLS, "the apply does not converge: {known:?}");
    }
    Ok(kills)
}

#[test]
fn killing_the_cli_stops_the_provider_and_the_helper() -> Outcome {
    let site = Site::prepared("orphan", vec![HostSpec::new(Release::Bookworm)])?;
    let host = &site.hosts()[0];
    let log = site.directory().join("provider.log");
    let mut cli = site.start(&["apply", "-auto-approve", "-no-color"], &log)?;
    until("the creation has started", || !events(&log, Kill::Steps).is_empty())?;
    let started = providers(&cli);
    assert!(!started.is_empty(), "the CLI runs a provider");
    cli.kill()?;
    cli.wait()?;
    until("the provider has exited", || {
        let is_there = |id: &String| Path::new("/proc").join(id).exists();
        !started.iter().any(is_there)
    })?;
    // A timer may run one for a moment.
    until("no helper is left on the host", || {
        host.root_text(&["pgrep", "-x", "etcd-node"]).is_err()
    })?;
    let plan = site.plan()?;
    assert!(!plan.text.contains("tainted") && !plan.text.contains("replaced"), "{plan}");
    site.apply()?.expect_ok();
    assert_eq!(site.state("etcd_cluster.demo")?["status"], "ready");
    site.expect_no_change()?;
    site.down()
}

/// Removes the cluster and kills the provider during the removal.
fn destroy_and_kill(site: &Site, log: &Path) -> Outcome {
    let _ = fs::remove_file(log);
    let arguments = ["destroy", "-auto-approve", "-no-color", "-target=etcd_cluster.demo"];
    let mut command = site.command(&arguments)?;
    let log_at = command.env("TF_LOG_PROVIDER", "debug").env("TF_LOG_PATH", log);
    let mut cli = log_at.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    until("the removal has started", || {
        let text = fs::read_to_string(log).unwrap_or_default();
        text.contains("call=Remove") || text.contains("call=\"Remove\"")
    })?;
    kill_provider(&cli)?;
    cli.wait()?;
    Ok(())
}

/// Each of these takes minutes. The default suite has the simulation, which interrupts each change
/// at every call.
mod soak {
    use super::*;

    #[test]
    fn a_restore_that_is_killed_at_every_call_is_completed() -> Outcome {
        let site = Site::running("saved-anew")?;
        let (member, host) = (site.member(1), &site.hosts()[0]);
        member.etcdctl(&["put", "color", "green"])?;
        member.etcdctl(&["snapshot", "save", "/root/snapshot.db"])?;
        let snapshot = host.root_text(&["base64", "-w0", "/root/snapshot.db"])?;
        let snapshot = base64::engine::general_purpose::STANDARD.decode(snapshot)?;
        fs::write(site.directory().join("snapshot.db"), snapshot)?;
        member.etcdctl(&["put", "color", "red"])?;
        let restore = "restore {\n from = \"./snapshot.db\"\n trigger = \"now\"\n }";
        site.write("main.tf", &site.with(restore)?)?;
        let kills = apply_with_kills(&site, Kill::Calls)?;
        assert!(kills >= 8, "it was killed {kills} times");
        assert!(member.etcdctl(&["get", "color"])?.ends_with("green"));
        assert_eq!(member.etcdctl(&["member", "list"])?.lines().count(), 3);
        site.expect_no_change()?;
        site.down()
    }

    #[test]
    fn a_creation_that_is_killed_after_every_step_is_completed() -> Outcome {
        let site = Site::prepared("killed", vec![HostSpec::new(Release::Bookworm); 3])?;
        let kills = apply_with_kills(&site, Kill::Steps)?;
        assert!(kills > 8, "it was killed {kills} times");
        let health = site.member(1).etcdctl(&["endpoint", "health", "--cluster"])?;
        assert_eq!(health.matches("is healthy").count(), 3, "{health}");
        assert_eq!(site.state("etcd_cluster.demo")?["status"], "ready");
        site.expect_no_change()?;
        site.destroy()?.expect_ok();
        site.down()
    }

    #[test]
    fn a_removal_that_is_killed_is_completed_or_undone_by_a_creation() -> Outcome {
        let site = Site::running("unmade")?;
        let log = site.directory().join("provider.log");
        destroy_and_kill(&site, &log)?;
        // The hosts finish it meanwhile. An apply waits for them, and starts over if nothing is
        // left.
        let mut applies = 0;
        until("an apply recreates it", || {
            applies += 1;
            site.apply().is_ok_and(|apply| apply.is_ok())
        })?;
        assert!(applies <= 3, "{applies} applies");
        assert_eq!(site.state("etcd_cluster.demo")?["status"], "ready");
        site.expect_no_change()?;
        destroy_and_kill(&site, &log)?;
        site.destroy()?.expect_ok();
        for host in site.hosts() {
            host.root_text(&["test", "!", "-e", "/var/lib/etcd-node"])?;
        }
        site.down()
    }
}
