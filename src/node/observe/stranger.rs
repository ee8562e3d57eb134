//! Every etcd that runs here, ours or not, and what is done for it by the clock.

use std::{
    collections::HashMap,
    ffi::OsStr,
    fs,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::Path,
};

use crate::{account, bounded, port::unit_of, proto::EtcdProcess, root::Root, unit};

/// Where cron has its jobs.
const CRON: [&str; 3] = ["/etc/cron.d", "/var/spool/cron/crontabs", "/var/spool/cron"];

/// Words that a job has which does something for etcd or its certificates.
const ABOUT: [&str; 3] = ["etcd", "step ca", "step-renew"];

/// All processes of a program that is called etcd.
pub(super) fn processes(root: &Root) -> Vec<EtcdProcess> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let found = processes.filter_map(|entry| {
        let pid = entry.file_name().to_str()?.parse().ok()?;
        process(root, pid, &entry.path())
    });
    found.collect()
}

fn process(root: &Root, pid: u32, place: &Path) -> Option<EtcdProcess> {
    let text = |name: &str| fs::read_to_string(place.join(name)).unwrap_or_default();
    let executable = fs::read_link(place.join("exe")).unwrap_or_default();
    // One is started by a link with its version, another is a binary of some other name that calls itself etcd.
    let name = executable.file_name().and_then(OsStr::to_str);
    let is_etcd = matches!(name, Some("etcd" | "etcd (deleted)")) || text("comm").trim() == "etcd";
    if !is_etcd {
        return None;
    }
    let arguments = words(&fs::read(place.join("cmdline")).unwrap_or_default());
    let environment = environment(&fs::read(place.join("environ")).unwrap_or_default());
    // A container has a root directory of its own.
    let of = |path: &Path| {
        fs::metadata(path)
            .map(|found| (found.dev(), found.ino()))
            .ok()
    };
    let is_contained = of(&place.join("root")) != of(Path::new("/"));
    let own_root = place.join("root");
    let file = configuration_file(&arguments, &environment);
    let configuration = file.filter(|_| !is_contained).and_then(|file| {
        let path = own_root.join(file.trim_start_matches('/'));
        String::from_utf8(bounded::read(&path).ok()?.bytes).ok()
    });
    let user = fs::metadata(place).map(|found| found.uid());
    let unit = unit_of(&text("cgroup"));
    Some(EtcdProcess {
        pid,
        unit: if is_contained || runs_only(&unit, pid) {
            unit
        } else {
            String::new()
        },
        executable: executable.display().to_string(),
        user: user
            .map(|uid| account::user_name(root, uid))
            .unwrap_or_default(),
        arguments,
        environment,
        configuration: configuration.unwrap_or_default(),
        is_contained,
    })
}

/// Whether a unit exists for this etcd. One such as cron or supervisor runs other things too, and must never be stopped for it.
fn runs_only(name: &str, pid: u32) -> bool {
    name.contains("etcd")
        || unit::facts(&[name.to_owned()]).is_ok_and(|facts| facts[0].main_pid == pid)
}

/// Words that end with a zero byte each.
fn words(bytes: &[u8]) -> Vec<String> {
    let words = bytes
        .split(|byte| *byte == 0)
        .filter(|word| !word.is_empty());
    words
        .map(|word| OsStr::from_bytes(word).to_string_lossy().into_owned())
        .collect()
}

/// Variables that are options of etcd. Images of others keep a password beside them.
fn environment(bytes: &[u8]) -> HashMap<String, String> {
    let variables = words(bytes).into_iter();
    let option = |variable: String| {
        let (name, value) = variable.split_once('=')?;
        let is_option = name.starts_with("ETCD_") && !name.contains("PASSWORD");
        is_option.then(|| (name.to_owned(), value.to_owned()))
    };
    variables.filter_map(option).collect()
}

fn configuration_file(
    arguments: &[String],
    environment: &HashMap<String, String>,
) -> Option<String> {
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        let option = argument.trim_start_matches('-');
        if option == "config-file" {
            return arguments.next().cloned();
        }
        if let Some(file) = option.strip_prefix("config-file=") {
            return Some(file.to_owned());
        }
    }
    environment.get("ETCD_CONFIG_FILE").cloned()
}

/// Files of cron that speak of etcd or of certificates. Their lines may hold passwords.
pub(super) fn jobs(root: &Root) -> Vec<String> {
    let mut found = Vec::new();
    for directory in CRON {
        let entries = fs::read_dir(root.at(directory))
            .into_iter()
            .flatten()
            .flatten();
        for entry in entries {
            let content = bounded::read(&entry.path()).map(|content| content.bytes);
            let text = String::from_utf8(content.unwrap_or_default()).unwrap_or_default();
            let mut lines = text.lines().map(str::trim);
            let is_job =
                |line: &str| !line.starts_with('#') && ABOUT.iter().any(|word| line.contains(word));
            if lines.any(is_job) {
                found.push(format!(
                    "{directory}/{}",
                    entry.file_name().to_string_lossy()
                ));
            }
        }
    }
    found.sort();
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_file_that_an_etcd_is_configured_by() {
        let none = HashMap::new();
        let file = |line: &[u8]| configuration_file(&words(line), &none);
        for line in [
            &b"etcd\0--config-file\0/etc/a.yaml\0"[..],
            b"etcd\0--config-file=/etc/a.yaml\0",
            b"etcd\0-config-file=/etc/a.yaml\0",
        ] {
            assert_eq!(file(line).as_deref(), Some("/etc/a.yaml"));
        }
        assert_eq!(file(b"etcd\0--name\0a\0"), None);
        let by_variable = environment(b"ETCD_CONFIG_FILE=/b\0PATH=/bin\0ETCD_ROOT_PASSWORD=x\0");
        assert_eq!(by_variable.len(), 1);
        assert_eq!(configuration_file(&[], &by_variable).as_deref(), Some("/b"));
    }

    #[test]
    fn finds_jobs_of_other_tools() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        fs::create_dir_all(root.at("/etc/cron.d")).expect("made");
        let text = "# for etcd\n0 3 * * * root /opt/bin/backup-etcd.sh\n1 * * * * root date\n";
        fs::write(root.at("/etc/cron.d/backup"), text).expect("written");
        assert_eq!(jobs(&root), ["/etc/cron.d/backup"]);
    }
}
