//! Finds every etcd and step-ca on the host, managed or not.

use std::{
    collections::HashMap,
    ffi::OsStr,
    fs,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::Path,
};

use procfs::process::{Process, all_processes};

use super::v2_keys;
use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    proto::{EtcdProcess, ObserveResponse},
    state::ledger::{Ledger, Ownership},
    system::{
        account,
        port::{name_of, unit_of},
        unit::{self, unit_file},
    },
    takeover::jobs,
};

/// Running and stopped members, CA units, and the jobs of other tools.
pub(super) fn all(root: &Root, ledger: &Ledger) -> Result<ObserveResponse, Failed> {
    let mut processes = processes(root);
    let enabled = unit_file::enabled(root);
    for process in &mut processes {
        process.is_enabled = enabled.contains(&process.unit);
        process.environment_files = unit_file::values(root, &process.unit, "EnvironmentFile");
        process.environment_files.retain(|path| root.at(path).exists());
        let path = format!("/etc/systemd/system/{}", process.unit);
        let is_unmanaged = ledger.ownership(&path, "") == Ownership::Unknown;
        if is_unmanaged && !process.is_contained && !process.unit.is_empty() {
            process.dependents = unit::dependents(&process.unit)?;
            process.has_v2_keys = v2_keys::are_stored(Path::new(&format!("/proc/{}", process.pid)));
        }
    }
    let units = unit_file::named(root, "etcd").into_iter();
    let idle = units.filter(|unit| processes.iter().all(|process| process.unit != *unit));
    let cas = unit_file::named(root, "step").into_iter();
    let [jobs, backup_jobs, ca_backup_jobs] = jobs::names(root, ledger);
    Ok(ObserveResponse {
        stopped: idle.filter_map(|unit| stopped(root, unit)).collect(),
        ca_units: cas.filter(|unit| unit_file::command(root, unit, "step-ca").is_some()).collect(),
        jobs,
        backup_jobs,
        ca_backup_jobs,
        has_all_processes: true,
        processes,
        ..ObserveResponse::default()
    })
}

/// The etcd that a stopped service would start.
fn stopped(root: &Root, unit: String) -> Option<EtcdProcess> {
    let command = unit_file::command(root, &unit, "etcd")?;
    let mut variables = unit_file::environment(root, &unit);
    // A password must not reach the arguments either.
    variables.retain(|name, _| !name.contains("PASSWORD"));
    let arguments = unit_file::expand(&command, &variables);
    let variables = variables.into_iter();
    let environment = variables.filter(|(name, _)| is_option(name)).collect();
    let environment_files = unit_file::values(root, &unit, "EnvironmentFile");
    Some(EtcdProcess {
        unit,
        executable: command[0].clone(),
        environment_files,
        configuration: configuration_file(&arguments, &environment)
            .and_then(|path| configuration(&root.at(&path)))
            .unwrap_or_default(),
        arguments,
        environment,
        ..EtcdProcess::default()
    })
}

/// All running etcd processes.
fn processes(root: &Root) -> Vec<EtcdProcess> {
    let processes = all_processes().into_iter().flatten().flatten();
    processes.filter_map(|found| process(root, &found)).collect()
}

fn process(root: &Root, process: &Process) -> Option<EtcdProcess> {
    let pid = u32::try_from(process.pid).ok()?;
    let place = &Path::new("/proc").join(pid.to_string());
    let executable = process.exe().unwrap_or_default();
    // Check both names: etcd may be started through a versioned link, or be a renamed binary that
    // calls itself etcd.
    let name = executable.file_name().and_then(OsStr::to_str);
    let is_etcd = matches!(name, Some("etcd" | "etcd (deleted)")) || name_of(process) == "etcd";
    if !is_etcd {
        return None;
    }
    let arguments = words(&fs::read(place.join("cmdline")).unwrap_or_default());
    let environment = environment(&fs::read(place.join("environ")).unwrap_or_default());
    // A container has its own root directory.
    let of = |path: &Path| fs::metadata(path).map(|found| (found.dev(), found.ino())).ok();
    let is_contained = of(&place.join("root")) != of(Path::new("/"));
    let file = configuration_file(&arguments, &environment);
    let configuration = if !is_contained && let Some(file) = file {
        let base = if file.starts_with('/') { "root" } else { "cwd" };
        configuration(&place.join(base).join(file.trim_start_matches('/')))
    } else {
        None
    };
    let user = process.uid();
    let unit = unit_of(process);
    Some(EtcdProcess {
        pid,
        unit: if is_contained || is_dedicated(&unit, pid) { unit } else { String::new() },
        executable: executable.display().to_string(),
        user: user.map_or_default(|uid| account::user_name(root, uid)),
        arguments,
        environment,
        configuration: configuration.unwrap_or_default(),
        is_contained,
        ..EtcdProcess::default()
    })
}

/// Whether a unit is dedicated to this etcd. Units such as cron or supervisor run other processes
/// too, and must never be stopped on its behalf.
fn is_dedicated(name: &str, pid: u32) -> bool {
    name.contains("etcd")
        || unit::facts(&[name.to_owned()]).is_ok_and(|facts| facts[0].main_pid == pid)
}

/// Splits NUL-terminated strings. An empty one is kept, because it is the value of the flag before
/// it.
pub(super) fn words(bytes: &[u8]) -> Vec<String> {
    let words = bytes.trim_suffix(b"\0").split(|byte| *byte == 0);
    words.map(|word| OsStr::from_bytes(word).to_string_lossy().into_owned()).collect()
}

/// Whether a variable configures etcd. Some third-party images store passwords among those.
fn is_option(name: &str) -> bool {
    name.starts_with("ETCD_") && !name.contains("PASSWORD")
}

pub(super) fn environment(bytes: &[u8]) -> HashMap<String, String> {
    let variables = words(bytes).into_iter();
    let option = |variable: String| {
        let (name, value) = variable.split_once('=')?;
        is_option(name).then(|| (name.to_owned(), value.to_owned()))
    };
    variables.filter_map(option).collect()
}

/// The path in the last `--config-file`, or else in the environment.
fn configuration_file(
    arguments: &[String],
    environment: &HashMap<String, String>,
) -> Option<String> {
    let by_flag = arguments.iter().enumerate().rev().find_map(|(index, argument)| {
        match argument.strip_prefix('-')?.trim_start_matches('-') {
            "config-file" => arguments.get(index + 1).map(String::as_str),
            flag => flag.strip_prefix("config-file="),
        }
    });
    let by_variable = environment.get("ETCD_CONFIG_FILE").map(String::as_str);
    let mut paths = by_flag.into_iter().chain(by_variable);
    paths.find(|path| !path.is_empty()).map(str::to_owned)
}

/// The text of a configuration file. etcd also reads UTF-16.
fn configuration(path: &Path) -> Option<String> {
    Some(formats::text::decode(bounded::read(path).ok()?.bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_configuration_file_of_an_etcd() {
        let none = HashMap::new();
        let file = |line: &[u8]| configuration_file(&words(line), &none);
        for line in [
            &b"etcd\0--config-file\0/etc/a.yaml\0"[..],
            b"etcd\0--config-file=/etc/a.yaml\0",
            b"etcd\0-config-file=/etc/a.yaml\0",
            b"etcd\0--config-file=/b\0--wal-dir\0\0--config-file\0/etc/a.yaml\0",
        ] {
            assert_eq!(file(line).as_deref(), Some("/etc/a.yaml"));
        }
        assert_eq!(file(b"etcd\0--name\0a\0"), None);
        let by_variable = environment(b"ETCD_CONFIG_FILE=/b\0PATH=/bin\0ETCD_ROOT_PASSWORD=x\0");
        assert_eq!(by_variable.len(), 1);
        assert_eq!(configuration_file(&[], &by_variable).as_deref(), Some("/b"));
    }

    #[test]
    fn reads_a_stopped_member_as_systemd_would_start_it() {
        let host = crate::test_host::TestHost::new();
        host.write(
            "/usr/lib/systemd/system/etcd.service",
            "Environment=\"ETCD_NAME=a b\" \
             ETCD_PROXY=off\nEnvironmentFile=-/etc/default/%p\nExecStart=/bin/false\n",
        );
        host.write(
            "/etc/systemd/system/etcd.service.d/override.conf",
            "ExecStart=\nExecStart=/bin/bash -c \"GOMAXPROCS=$(nproc) /usr/bin/etcd \
             --wal-dir=${WAL} $MORE\"\n",
        );
        host.write("/etc/default/etcd", "ETCD_DATA_DIR=\"/d\"\nWAL=/w\nMORE='--a --b'\n");
        let member = stopped(host.root(), "etcd.service".to_owned()).expect("a member");
        assert_eq!(member.arguments, ["/usr/bin/etcd", "--wal-dir=/w", "--a", "--b"]);
        let expected = [("ETCD_NAME", "a b"), ("ETCD_PROXY", "off"), ("ETCD_DATA_DIR", "/d")];
        assert_eq!(
            member.environment,
            expected.map(|(name, value)| (name.to_owned(), value.to_owned())).into()
        );
    }

    #[test]
    fn finds_stopped_members_and_cas_by_their_units() {
        let host = crate::test_host::TestHost::new();
        let unit = |name: &str, text: &str| {
            host.write(&format!("/usr/lib/systemd/system/{name}.service"), text);
        };
        unit(
            "etcd-idle",
            "Environment=ETCD_NAME=a\nEnvironmentFile=-/etc/idle\nExecStart=/usr/bin/etcd \\\n \
             --data-dir /d\n",
        );
        host.write("/etc/idle", "ETCD_NAME=b\nETCD_ROOT_PASSWORD=x\n");
        unit("etcd-backup", "ExecStart=/usr/bin/etcdctl snapshot save x\n");
        host.write("/etc/systemd/system/etcd-old.service.before", "ExecStart=/usr/bin/etcd\n");
        unit("etcd-masked", "ExecStart=/usr/bin/etcd\n");
        host.write("/etc/systemd/system/step-ca.service", "ExecStart=/opt/bin/step-ca ca.json\n");
        std::os::unix::fs::symlink(
            "/dev/null",
            host.root().at("/etc/systemd/system/etcd-masked.service"),
        )
        .expect("linked");
        let root = host.root().clone();
        let found = crate::system::command::on_a_thread(move || {
            all(&root, &Ledger::load(&root).expect("a ledger")).expect("observed")
        });
        assert_eq!(found.ca_units, ["step-ca.service"]);
        let [member] = &found.stopped[..] else { panic!("{:?}", found.stopped) };
        assert_eq!(member.arguments, ["/usr/bin/etcd", "--data-dir", "/d"]);
        assert_eq!(member.environment, [("ETCD_NAME".to_owned(), "b".to_owned())].into());
    }
}
