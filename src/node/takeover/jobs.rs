//! Finds and disables the jobs that other tools run for etcd or its certificates. Nothing is
//! deleted.

use std::{os::unix::fs::MetadataExt, time::Duration};

use crate::{
    failure::Failed,
    files::{atomic, bounded, digest, ownership::Ids, root::Root},
    proto::{Outcome, control_unit_request::Verb},
    state::ledger::{Ledger, Ownership},
    system::unit::{self, unit_file},
};

/// Directories of crontabs.
const CRONTAB_DIRECTORIES: [&str; 3] =
    ["/etc/cron.d", "/var/spool/cron/crontabs", "/var/spool/cron"];

/// Directories in which cron runs every executable file.
const SCRIPT_DIRECTORIES: [&str; 4] =
    ["/etc/cron.hourly", "/etc/cron.daily", "/etc/cron.weekly", "/etc/cron.monthly"];

/// A job that contains one of these concerns etcd or its certificates.
const KEYWORDS: [&str; 3] = ["etcd", "step ca", "step-renew"];

/// Jobs are stored in the state, and any user of the host can write a crontab.
const MAX_JOBS: usize = 100;

/// The number of paths in a command that are read as scripts.
const MAX_SCRIPTS: usize = 4;

const EXECUTABLE: u32 = 0o111;

#[derive(Clone, Copy, PartialEq)]
enum Backup {
    Cluster,
    Ca,
}

enum Job {
    Unit,
    Script,
    /// A crontab, and the index of a line in it.
    Line(String, usize),
}

/// The names of all jobs, of those that appear to back a cluster up, and of those that back a CA
/// up. A name never includes the whole command, which may contain a password.
pub(crate) fn names(root: &Root, ledger: &Ledger) -> [Vec<String>; 3] {
    let jobs = all(root, ledger);
    let names = |purpose| {
        jobs.iter()
            .filter(|(name, job)| backs_up(root, name, job) == Some(purpose))
            .map(|(name, _)| name.clone())
            .collect()
    };
    [jobs.iter().map(|(name, _)| name.clone()).collect(), names(Backup::Cluster), names(Backup::Ca)]
}

/// A job takes backups if its name or command mentions a backup or a snapshot, or a script that it
/// names saves one.
fn backs_up(root: &Root, name: &str, job: &Job) -> Option<Backup> {
    // Any user can name any path in a crontab, and merely opening a device can have effects.
    let text = |path: &str| {
        let path = root.at(path);
        let found = path.symlink_metadata();
        let is_script = found.is_ok_and(|found| found.is_file() && found.len() > 0);
        is_script.then(|| bounded::text(&path)).flatten().unwrap_or_default()
    };
    let command = match job {
        Job::Unit => {
            let service = name.replace(".timer", ".service");
            format!("{name} {}", unit_file::values(root, &service, "ExecStart").join(" "))
        }
        Job::Script => name.to_owned(),
        Job::Line(path, index) => text(path).lines().nth(*index).unwrap_or_default().to_owned(),
    };
    let words = command.split([' ', '\t', '"', '\'', ';']);
    let mut scripts = words.filter(|word| word.starts_with('/')).take(MAX_SCRIPTS);
    let is_named = ["backup", "snapshot"].iter().any(|word| command.contains(word));
    // etcd-ansible backs its CA up with ca-backup-check.py.
    if command.contains("ca-backup") {
        return Some(Backup::Ca);
    }
    let is_backup = !command.contains("step ca renew")
        && (is_named || scripts.any(|path| text(path).contains("snapshot save")));
    is_backup.then_some(Backup::Cluster)
}

fn all(root: &Root, ledger: &Ledger) -> Vec<(String, Job)> {
    let is_unmanaged = |unit: &String| {
        ledger.ownership(&format!("/etc/systemd/system/{unit}"), "") == Ownership::Unknown
    };
    let units = unit_file::enabled(root)
        .into_iter()
        .filter(|unit| is_unmanaged(unit) && is_job(root, unit));
    let mut found: Vec<_> = units.map(|unit| (unit, Job::Unit)).collect();
    let paths = |directory: &'static str| {
        let names = unit_file::names_in(root, directory).into_iter();
        names.map(move |name| format!("{directory}/{name}"))
    };
    for path in SCRIPT_DIRECTORIES.into_iter().flat_map(paths) {
        let runs = bounded::read(&root.at(&path)).is_ok_and(|script| {
            script.found.mode() & EXECUTABLE != 0
                && String::from_utf8_lossy(&script.bytes).lines().any(is_about_etcd)
        });
        found.extend(runs.then_some((path, Job::Script)));
    }
    for path in ["/etc/crontab".to_owned()]
        .into_iter()
        .chain(CRONTAB_DIRECTORIES.into_iter().flat_map(paths))
    {
        let text = bounded::text(&root.at(&path)).unwrap_or_default();
        let jobs = text.lines().enumerate().filter_map(|(index, line)| {
            // The hash distinguishes a later job on the same line. Four digits are too few to
            // reveal a password.
            let name = format!(
                "{path}:{} ({}, {})",
                index + 1,
                subject(line)?,
                &digest::bytes(line.as_bytes())[..4]
            );
            Some((name, Job::Line(path.clone(), index)))
        });
        found.extend(jobs);
    }
    found.truncate(MAX_JOBS);
    found
}

fn is_about_etcd(line: &str) -> bool {
    !line.trim_start().starts_with('#') && KEYWORDS.iter().any(|word| line.contains(word))
}

/// Whether a unit is a timer for etcd or a certificate renewal service. A member never is.
fn is_job(root: &Root, unit: &str) -> bool {
    let commands = |service: &str| unit_file::values(root, service, "ExecStart").concat();
    match unit.strip_suffix(".timer") {
        Some(stem) => is_about_etcd(stem) || is_about_etcd(&commands(&format!("{stem}.service"))),
        None => commands(unit).contains("step ca renew"),
    }
}

/// A short label for a crontab line; `None` if it is not an etcd job.
fn subject(line: &str) -> Option<&str> {
    let is_timed =
        line.trim_start().starts_with(|first: char| first.is_ascii_digit() || "*@".contains(first));
    let keyword = KEYWORDS.into_iter().find(|word| is_timed && line.contains(word))?;
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/._-".contains(letter);
    let is_path =
        |word: &&str| word.starts_with('/') && word.len() < 100 && word.chars().all(is_plain);
    let mut paths = line.split_whitespace().filter(is_path);
    Some(paths.find(|path| path.contains(keyword)).unwrap_or(keyword))
}

/// Disables a job. Does nothing if no job has this name.
pub(crate) fn retire(root: &Root, name: &str) -> Result<Outcome, Failed> {
    let mut jobs = all(root, &Ledger::load(root)?).into_iter();
    let Some((_, job)) = jobs.find(|(other, _)| other == name) else {
        return Ok(Outcome::NotNeeded);
    };
    let read = |path: &str| {
        let path = root.at(path);
        bounded::read(&path).map_err(|error| Failed::io("reading", &path, &error))
    };
    match job {
        // Disable it last: it is found only while it is enabled, so an interrupted run can be
        // repeated.
        Job::Unit => {
            for verb in [Verb::Stop, Verb::Disable] {
                unit::apply_verb(name, verb, false, Duration::from_mins(2))?;
            }
        }
        Job::Script => {
            let found = read(name)?.found;
            atomic::protect_file(&root.at(name), Ids::of(&found), found.mode() & 0o666)?;
        }
        Job::Line(path, index) => {
            let table = read(&path)?;
            let mut lines: Vec<&[u8]> =
                table.bytes.split_inclusive(|byte| *byte == b'\n').collect();
            // Comment it out in place, so that later jobs keep their line numbers and names.
            lines.insert(index.min(lines.len()), b"# retired by terraform-provider-etcd: ");
            atomic::write(
                &root.at(&path),
                &lines.concat(),
                Ids::of(&table.found),
                table.found.mode() & 0o777,
            )?;
        }
    }
    Ok(Outcome::Updated)
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt};

    use super::*;
    use crate::test_host::TestHost;

    fn listed(host: &TestHost) -> Vec<String> {
        names(host.root(), &Ledger::load(host.root()).expect("a ledger"))[0].clone()
    }

    #[test]
    fn a_backup_is_recognized_by_its_command_or_its_script() {
        let host = TestHost::new();
        let table = "@daily root /opt/ca-backup-check.py --config /etc/etcd/ca.yaml\n@daily root \
                     /opt/etcd-nightly\n@daily root etcdctl snapshot save x\n";
        host.write("/etc/crontab", table);
        host.write("/opt/etcd-nightly", "etcdctl snapshot save /srv/x\n");
        let [jobs, backups, ca_backups] =
            names(host.root(), &Ledger::load(host.root()).expect("a ledger"));
        assert_eq!(ca_backups.len(), 1);
        assert_eq!((jobs.len(), &backups[..]), (3, &jobs[1..]));
    }

    #[test]
    fn cron_jobs_are_retired_individually() {
        let host = TestHost::new();
        let table = "# for etcd\nHOME=/var/lib/etcd\n0 3 * * * root /opt/backup-etcd.sh\n1 * * * \
                     * root date\n@daily root etcdctl --user etcd:secret defrag\n";
        host.write("/etc/cron.d/a", table);
        host.write("/etc/cron.daily/b", "etcdctl defrag\n");
        fs::set_permissions(host.root().at("/etc/cron.daily/b"), fs::Permissions::from_mode(0o755))
            .expect("set");
        let jobs = [
            "/etc/cron.daily/b",
            "/etc/cron.d/a:3 (/opt/backup-etcd.sh, 858c)",
            "/etc/cron.d/a:5 (etcd, 917b)",
        ];
        assert_eq!(listed(&host), jobs);
        for job in &jobs[..2] {
            assert_eq!(retire(host.root(), job).ok(), Some(Outcome::Updated));
        }
        for other in [jobs[1], "/etc/cron.d/a:4 (etcd)", "ssh.service"] {
            assert_eq!(retire(host.root(), other).ok(), Some(Outcome::NotNeeded));
        }
        assert_eq!(listed(&host), jobs[2..]);
        assert_eq!(
            host.read("/etc/cron.d/a"),
            table.replace("0 3", "# retired by terraform-provider-etcd: 0 3")
        );
    }

    #[test]
    fn timers_and_renewal_services_are_jobs_but_members_are_not() {
        let host = TestHost::new();
        for (stem, enabled, command) in [
            ("etcd", "service", "/usr/bin/etcd"),
            ("renew", "service", "/usr/bin/step ca renew --daemon a b"),
            ("save", "timer", "/usr/bin/etcdctl snapshot save x"),
            ("trim", "timer", "/sbin/fstrim"),
        ] {
            host.write(
                &format!("/etc/systemd/system/{stem}.service"),
                &format!("ExecStart={command}\n"),
            );
            host.write(
                &format!("/etc/systemd/system/multi-user.target.wants/{stem}.{enabled}"),
                "",
            );
        }
        assert_eq!(listed(&host), ["renew.service", "save.timer"]);
    }

    #[test]
    fn a_latin1_comment_does_not_hide_a_crontab() {
        let host = TestHost::new();
        let table = b"# M\xfcller\n0 3 * * * root /opt/backup-etcd.sh\n";
        fs::write(host.root().at("/etc/crontab"), table).expect("a file");
        assert_eq!(listed(&host), ["/etc/crontab:2 (/opt/backup-etcd.sh, 858c)"]);
    }
}
