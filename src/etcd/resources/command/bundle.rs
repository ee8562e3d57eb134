//! The support bundle of `doctor`: an archive that can be attached to a bug report.
//!
//! It must have no secret and no key name, so everything in it is chosen by a list. A file is
//! included only if the provider has written all of it: a unit that an operator has edited may have
//! a password in its environment, and an adopted one comes from another tool.

use std::{fmt::Write as _, io, path::Path};

use flate2::{Compression, write::GzEncoder};
use formats::etcd::member::CONFIGURATION_SUFFIX;
use futures::future::join_all;
use host::proto::{FileFact, FileQuery, ObserveRequest};
use planner::{etcd_status::Timestamp, undo::Period};
use tempfile::NamedTempFile;

use super::{
    BINARY, Failure, VERSION,
    logs::{self, Host},
};
use crate::{
    clock::now_ms,
    etcd_status::{HostAccess, Survey},
};

const LOG_PERIOD: &str = "24h";
const LOG_LINES: u32 = 5000;
/// The directory in the archive.
const ROOT: &str = "etcd-support";
const UNIT_DIRECTORY: &str = "/etc/systemd/system/";
/// The descriptions of CAs and of backup jobs, whose secrets are in other files.
const JSON_FILES: [&str; 2] = ["/etc/etcd/issuers/", "/etc/etcd-node/backup-"];
/// An option in `extra_options` with one of these in its name loses its value.
const SECRET_OPTIONS: [&str; 3] = ["password", "secret", "token"];

/// A file that appears at its path only when it is complete, and never replaces another one.
pub(super) struct Bundle<'a> {
    path: &'a Path,
    file: NamedTempFile,
    /// The path and the content of each entry.
    entries: Vec<(String, String)>,
}

impl<'a> Bundle<'a> {
    /// Fails before any host is asked if the file cannot be written.
    pub(super) fn create(path: &'a Path) -> Result<Self, Failure> {
        if path.symlink_metadata().is_ok() {
            return Err(format!("{} exists already. Pass another name", path.display()).into());
        }
        let file = NamedTempFile::new_in(path.parent().unwrap_or(path));
        let file = file
            .map_err(|error| format!("{} cannot be written: {}", path.display(), error.kind()))?;
        Ok(Self { path, file, entries: Vec::new() })
    }

    pub(super) fn add(&mut self, name: &str, text: &str) {
        self.entries.push((format!("{ROOT}/{name}"), host::redact(text)));
    }

    /// Adds the versions, the units, the configuration files and the logs of a cluster's hosts.
    pub(super) async fn add_hosts(
        &mut self,
        access: &HostAccess,
        survey: &Survey,
        name: &str,
    ) -> Result<(), Failure> {
        let hosts = logs::hosts(survey, name);
        let period = Period::parse(LOG_PERIOD, None, now_ms() / 1000)?;
        let (logs, found) = tokio::join!(
            logs::read(access, &hosts, &period, LOG_LINES),
            join_all(hosts.iter().map(|host| inspect(access, host)))
        );
        self.add("logs.txt", &presentation::logs::text(&logs.entries));
        let mut omissions = logs.notes;
        let mut versions = format!("{BINARY} {VERSION}, at {}\n", Timestamp(now_ms()));
        for cluster in survey.fleet().clusters.iter().filter(|cluster| cluster.name == name) {
            for member in cluster.members.iter().filter(|member| !member.version.is_empty()) {
                let _ = writeln!(
                    versions,
                    "node {}: etcd {}, {}",
                    member.node, member.version, member.role
                );
            }
        }
        for (Host { node, .. }, found) in hosts.iter().zip(found) {
            let Inspection { system, units, files } = match found {
                Ok(found) => found,
                Err(why) => {
                    omissions.push(format!("The files of {} could not be read: {why}.", node.host));
                    continue;
                }
            };
            let _ = writeln!(versions, "{}: {system}", node.host);
            let port = node.port.map_or_default(|port| format!("-{port}"));
            let directory = format!("hosts/{}{port}", node.host.replace(['/', ':'], "_"));
            self.add(&format!("{directory}/units.txt"), &units);
            for file in files {
                match content(&file) {
                    Some(text) => self.add(&format!("{directory}{}", file.path), &text),
                    None => omissions.push(format!(
                        "{} of {} is missing, edited or adopted, so it is omitted.",
                        file.path, node.host
                    )),
                }
            }
        }
        self.add("versions.txt", &versions);
        self.add(
            "omitted.txt",
            &omissions.iter().flat_map(|line| [line, "\n"]).collect::<String>(),
        );
        Ok(())
    }

    pub(super) fn finish(self) -> Result<(), Failure> {
        let Self { path, file, entries } = self;
        let write = || -> io::Result<()> {
            let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
            for (name, text) in &entries {
                let mut header = tar::Header::new_gnu();
                header.set_size(text.len() as u64);
                header.set_mode(0o644);
                header.set_mtime(now_ms().unsigned_abs() / 1000);
                archive.append_data(&mut header, name, text.as_bytes())?;
            }
            archive.into_inner()?.finish()?.persist_noclobber(path)?;
            Ok(())
        };
        Ok(write().map_err(|error| format!("{} was not written: {error}", path.display()))?)
    }
}

struct Inspection {
    system: String,
    /// The state of each unit.
    units: String,
    files: Vec<FileFact>,
}

async fn inspect(access: &HostAccess, host: &Host<'_>) -> Result<Inspection, String> {
    if let Some(reason) = host.unreachable {
        return Err(reason.to_owned());
    }
    let target = (access.route)(host.node).map_err(|bad| bad.cause)?;
    let observe =
        async |request| access.observe(&target, request).await.map_err(|error| error.reason);
    let owners = Vec::from_iter(host.owners.iter().cloned());
    let mut request = ObserveRequest { owners, ..ObserveRequest::default() };
    let mut paths = Vec::new();
    for owner in observe(request.clone()).await?.owners {
        if host.owners.contains(&owner.owner) {
            paths.extend(owner.paths.into_iter().filter(|path| is_configuration(path)));
            request.units.extend(owner.units);
        }
    }
    request.units.sort();
    request.units.dedup();
    paths.extend(request.units.iter().map(|unit| format!("{UNIT_DIRECTORY}{unit}")));
    paths.sort();
    paths.dedup();
    request.files = paths.into_iter().map(|path| FileQuery { path, content: true }).collect();
    let response = observe(request).await?;
    let mut units = String::new();
    for unit in &response.units {
        let _ = writeln!(units, "{} {} {}", unit.name, unit.active_state, unit.unit_file_state);
    }
    let host = response.host.unwrap_or_default();
    let system = format!(
        "{} {} on {}, systemd {}",
        host.os_id, host.os_version, host.architecture, host.systemd_version
    );
    Ok(Inspection { system, units, files: response.files })
}

fn is_configuration(path: &str) -> bool {
    let is_json = Path::new(path).extension().is_some_and(|extension| extension == "json");
    path.ends_with(CONFIGURATION_SUFFIX)
        || (is_json && JSON_FILES.iter().any(|start| path.starts_with(start)))
}

fn content(file: &FileFact) -> Option<String> {
    let is_intact = file.is_created && file.sha256 == file.recorded_sha256;
    let text = file.content.as_ref().filter(|_| is_intact)?;
    let line = |line: &str| match line.split_once(": ") {
        Some((name, _))
            if file.path.ends_with(CONFIGURATION_SUFFIX)
                && SECRET_OPTIONS.iter().any(|word| name.contains(word)) =>
        {
            format!("{name}: (omitted)\n")
        }
        _ => format!("{line}\n"),
    };
    Some(text.lines().map(line).collect())
}
