//! Reads the state of units from `systemctl show`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    os::{fd::AsRawFd, unix::fs::MetadataExt},
    path::Path,
    sync::Arc,
};

use formats::unit_state::ActiveState;

use super::{Batch, check_name};
use crate::{
    clock,
    failure::Failed,
    files::{digest, record, root::Root},
    proto::UnitFact,
    system::{account, command},
};

/// All of these exist in systemd 239, which can print timestamps only as text.
const PROPERTIES: &str = "--property=Id,LoadState,ActiveState,SubState,UnitFileState,Result,\
                          MainPID,ActiveEnterTimestamp,NeedDaemonReload,DropInPaths,NRestarts,\
                          NextElapseUSecRealtime,NextElapseUSecMonotonic,ExecStart,User,Job,\
                          InvocationID";

/// The facts of each unit, in the requested order.
pub(crate) fn facts(names: &[String]) -> Result<Vec<UnitFact>, Failed> {
    static SHOW: Batch<Arc<BTreeMap<String, String>>> = Batch::new();
    if names.is_empty() {
        return Ok(Vec::new());
    }
    for name in names {
        check_name(name)?;
    }
    let blocks = SHOW.run(names, |all| show(all).map(Arc::new))?;
    let fact = |name: &String| {
        let mut fact = parse(name, &blocks[name], clock::now_ms(), clock::monotonic_us());
        (fact.executable, fact.executable_sha256) = executable(fact.main_pid);
        let deleted = fact.drop_ins.iter().filter(|path| !Path::new(path).exists());
        fact.deleted_drop_ins = deleted.cloned().collect();
        if !fact.executable.is_empty() {
            fact.runs_as = runs_as(fact.main_pid);
            fact.has_other_arguments = has_other_arguments(&fact) == Some(true);
        }
        fact
    };
    Ok(names.iter().map(fact).collect())
}

/// The `Name=value` lines of one unit, for properties that are too rarely needed for [`facts`].
pub(crate) fn properties(unit: &str, names: &str) -> Result<String, Failed> {
    check_name(unit)?;
    let names = format!("--property={names}");
    command::run("systemctl", &["show", "--no-pager", &names, "--", unit])
}

/// The block of `systemctl show` for each unit.
fn show(names: &[String]) -> Result<BTreeMap<String, String>, Failed> {
    let names: BTreeSet<String> = names.iter().cloned().collect();
    let mut arguments = vec!["show", "--no-pager", PROPERTIES, "--"];
    arguments.extend(names.iter().map(String::as_str));
    let text = command::run("systemctl", &arguments)?;
    let blocks: Vec<&str> = text.split("\n\n").collect();
    if blocks.len() != names.len() {
        return Err(Failed::internal(
            "systemctl",
            format!("systemctl show returned {} of {} units", blocks.len(), names.len()),
        ));
    }
    Ok(names.into_iter().zip(blocks.into_iter().map(str::to_owned)).collect())
}

/// Parses one block of `systemctl show`.
pub(super) fn parse(name: &str, block: &str, now_ms: i64, monotonic_us: i64) -> UnitFact {
    let values: BTreeMap<&str, &str> =
        block.lines().filter_map(|line| line.split_once('=')).collect();
    let get = |key: &str| values.get(key).copied().unwrap_or_default();
    let text = |key: &str| get(key).to_owned();
    let state = match ActiveState::parse(get("ActiveState")) {
        // A pending job of a stopped unit can only be a start.
        state if state.is_stopped() && !matches!(get("Job"), "" | "0") => ActiveState::Activating,
        state => state,
    };
    let is_active = matches!(state, ActiveState::Active | ActiveState::Reloading);
    let next_real_ms = clock::from_systemd(get("NextElapseUSecRealtime"));
    let next_elapse_ms = match clock::span_us(get("NextElapseUSecMonotonic")) {
        _ if next_real_ms != 0 => next_real_ms,
        // Round to seconds, so that two reads of the same timer agree.
        Some(next_us) if is_active => {
            (now_ms + (next_us - monotonic_us) / 1000 + 500) / 1000 * 1000
        }
        _ => 0,
    };
    UnitFact {
        name: name.to_owned(),
        load_state: text("LoadState"),
        active_state: state.to_string(),
        sub_state: text("SubState"),
        unit_file_state: text("UnitFileState"),
        result: text("Result"),
        main_pid: get("MainPID").parse().unwrap_or(0),
        active_since_ms: if is_active {
            clock::from_systemd(get("ActiveEnterTimestamp"))
        } else {
            0
        },
        needs_reload: get("NeedDaemonReload") == "yes",
        executable: String::new(),
        executable_sha256: String::new(),
        drop_ins: get("DropInPaths").split_whitespace().map(str::to_owned).collect(),
        restarts: get("NRestarts").parse().unwrap_or(0),
        next_elapse_ms,
        exec_start: block.lines().filter_map(command).collect(),
        user: text("User"),
        invocation_id: text("InvocationID"),
        ..UnitFact::default()
    }
}

/// `None` if the process has exited or is being executed.
fn has_other_arguments(fact: &UnitFact) -> Option<bool> {
    let running = fs::read_to_string(format!("/proc/{}/cmdline", fact.main_pid)).ok()?;
    let (_, actual) = running.split_once('\0')?;
    let (_, expected) = fact.exec_start.first()?.split_once(' ')?;
    Some(actual.replace('\0', " ").trim_end() != expected)
}

/// The user of a process; empty if it has exited.
fn runs_as(pid: u32) -> String {
    fs::metadata(format!("/proc/{pid}"))
        .map_or_default(|process| account::user_name(&Root::host(), process.uid()))
}

/// Extracts the command line from `ExecStart={ path=/bin/a ; argv[]=/bin/a -b ; ignore_errors=no ;
/// … }`.
fn command(line: &str) -> Option<String> {
    let (_, rest) = line.strip_prefix("ExecStart=")?.split_once("argv[]=")?;
    let (words, _) = rest.split_once(" ; ")?;
    Some(words.to_owned())
}

/// The path and hash of a process's binary; empty if it has exited.
fn executable(pid: u32) -> (String, String) {
    if pid == 0 {
        return Default::default();
    }
    let link = format!("/proc/{pid}/exe");
    let path = fs::read_link(&link).map_or_default(|path| path.display().to_string());
    if is_manager(&path) {
        return Default::default();
    }
    // Read through /proc, because the file at the path may have been replaced.
    (path, hash_if_root_owned(Path::new(&link)).unwrap_or_default())
}

/// Hashes a binary only if root owns it. A compromised service could run one that takes days to
/// hash.
fn hash_if_root_owned(path: &Path) -> Option<String> {
    let binary = File::open(path).ok()?;
    let is_root_owned = binary.metadata().ok()?.uid() == record::root_ids().uid;
    let held = format!("/proc/self/fd/{}", binary.as_raw_fd());
    is_root_owned.then(|| digest::binary(Path::new(&held)).ok())?
}

/// Whether a newly forked process is still systemd, and has not yet executed the service's binary.
fn is_manager(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    let name = name.strip_suffix(" (deleted)").unwrap_or(name);
    matches!(name, "systemd" | "systemd-executor" | "init")
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::chown;

    use super::*;

    #[test]
    fn parses_a_service_as_systemd_247_prints_it() {
        let block = "Id=etcd-k8s-1.service\nLoadState=loaded\nActiveState=active\n\
                     SubState=running\nUnitFileState=enabled\nResult=success\nMainPID=4711\n\
                     NRestarts=2\nActiveEnterTimestamp=Sat 2026-11-21 03:59:59 UTC\n\
                     NeedDaemonReload=yes\n\
                     DropInPaths=/etc/systemd/system/etcd-k8s-1.service.d/a.conf /run/b.conf";
        let fact = parse("etcd-k8s-1.service", block, 0, 0);
        assert_eq!(fact.main_pid, 4711);
        assert_eq!(fact.restarts, 2);
        assert_eq!(fact.active_since_ms, 1_795_233_599_000);
        assert!(fact.needs_reload);
        assert_eq!(fact.drop_ins.len(), 2);
        assert_eq!(fact.next_elapse_ms, 0);
    }

    #[test]
    fn recognizes_a_process_that_has_not_executed_its_binary_yet() {
        for path in [
            "/usr/lib/systemd/systemd",
            "/lib/systemd/systemd (deleted)",
            "/usr/lib/systemd/systemd-executor",
            "/sbin/init",
        ] {
            assert!(is_manager(path), "{path}");
        }
        for path in ["/opt/etcd/3.5.35/etcd", "/opt/etcd/3.5.35/etcd (deleted)", ""] {
            assert!(!is_manager(path), "{path}");
        }
    }

    #[test]
    #[ignore = "needs root; runs in `cargo lab test`"]
    fn only_root_owned_binaries_are_hashed() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("program");
        fs::write(&path, "program").expect("written");
        assert_eq!(hash_if_root_owned(&path), Some(digest::bytes(b"program")));
        // Only root can chown, and the lab runs this test as root.
        chown(&path, Some(12345), None).expect("given");
        assert_eq!(hash_if_root_owned(&path), None);
    }

    #[test]
    fn a_queued_start_counts_as_activating() {
        let state = |block| parse("a.service", block, 0, 0).active_state;
        assert_eq!(state("ActiveState=inactive\nJob=1207"), "activating");
        assert_eq!(state("ActiveState=failed\nJob=1207"), "activating");
        assert_eq!(state("ActiveState=inactive\nJob=0"), "inactive");
        assert_eq!(state("ActiveState=failed"), "failed");
        assert_eq!(state("ActiveState=active\nJob=1207"), "active");
    }

    #[test]
    fn reports_each_command_line_and_the_user() {
        let block = "User=etcd\nExecStart={ path=/opt/bin/etcd ; argv[]=/opt/bin/etcd \
                     --config-file=/etc/etcd/a.yaml ; ignore_errors=no ; start_time=[n/a] ; \
                     stop_time=[n/a] ; pid=0 ; code=(null) ; status=0/0 }\nExecStart={ \
                     path=/bin/sleep ; argv[]=/bin/sleep 1000 ; ignore_errors=no }";
        let fact = parse("a.service", block, 0, 0);
        assert_eq!(
            fact.exec_start,
            ["/opt/bin/etcd --config-file=/etc/etcd/a.yaml", "/bin/sleep 1000"]
        );
        assert_eq!(fact.user, "etcd");
        let timer = parse("a.timer", "ActiveState=active", 0, 0);
        assert_eq!((timer.exec_start.len(), timer.user.as_str()), (0, ""));
    }

    #[test]
    fn reports_the_next_run_of_a_timer() {
        let calendar = "ActiveState=active\nNextElapseUSecRealtime=Sat 2026-11-21 03:59:59 \
                        UTC\nNextElapseUSecMonotonic=infinity";
        assert_eq!(parse("a.timer", calendar, 0, 0).next_elapse_ms, 1_795_233_599_000);
        let monotonic =
            "ActiveState=active\nNextElapseUSecRealtime=\nNextElapseUSecMonotonic=1min 40s";
        // 60 of the 100 seconds since boot have passed.
        let fact = parse("a.timer", monotonic, 1_000_000_123, 60_000_000);
        assert_eq!(fact.next_elapse_ms, 1_000_040_000);
        let off = "ActiveState=inactive\nNextElapseUSecRealtime=\nNextElapseUSecMonotonic=infinity";
        assert_eq!(parse("a.timer", off, 0, 0).next_elapse_ms, 0);
    }
}
