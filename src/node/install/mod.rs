//! Installs binaries from a release archive. They are verified, renamed into place, and shared
//! between owners.

mod archive;
mod permissions;
pub(crate) mod transfer;

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, UTIME_NOW, utimensat};

use crate::{
    ensure,
    failure::Failed,
    files::{
        atomic,
        digest::{self, Identity},
        root::Root,
    },
    proto::{InstallHeader, InstallResponse, InstalledBinary, Link, Outcome},
    state::{
        ledger::{Ledger, SharedKind},
        lock,
    },
};

pub(crate) use archive::{Chunks, Sender, channel};
pub(crate) use permissions::linked_directory;

/// How long to wait for another resource that is installing the same archive.
const LOCK_TIMEOUT: Duration = Duration::from_mins(10);

pub(crate) fn install(
    root: &Root,
    header: &InstallHeader,
    chunks: Chunks,
    operator: &str,
) -> Result<InstallResponse, Failed> {
    let directory = root.checked_path(&header.directory)?;
    check(header)?;
    let _lock =
        lock::take(root, &lock::name_of("install", &header.directory), operator, LOCK_TIMEOUT)?;
    let links = header.binaries.iter().flat_map(|binary| &binary.links);
    let paths = links.map(|link| link.path.as_str());
    let mut written =
        ensure::PathsToRelabel::missing(root, paths.chain([header.directory.as_str()]));
    if let Some(binaries) = present(root, header)? {
        track(root, header, &binaries, operator, |_| Ok(()))?;
        written.relabel(root);
        let outcome =
            if permissions::repair(root, header)? { Outcome::Updated } else { Outcome::NotNeeded };
        return Ok(InstallResponse {
            outcome: outcome.into(),
            binaries,
            ..InstallResponse::default()
        });
    }
    if header.only_if_present {
        return Ok(InstallResponse {
            outcome: Outcome::NotNeeded.into(),
            binaries: Vec::new(),
            ..InstallResponse::default()
        });
    }
    let scratch = Scratch::new(&directory)?;
    archive::unpack(root, header, chunks, &scratch.0)?;
    let binaries = header
        .binaries
        .iter()
        .map(|binary| {
            let path = scratch.0.join(&binary.name);
            let sha256 =
                digest::file(&path).map_err(|error| Failed::io("reading", &path, &error))?;
            Ok(InstalledBinary { path: path_of(header, &binary.name), sha256 })
        })
        .collect::<Result<Vec<_>, Failed>>()?;
    let existed = directory.exists();
    check_not_unmanaged(root, header, &binaries)?;
    track(root, header, &binaries, operator, |ledger| {
        check_not_replacing(ledger, header, &binaries)?;
        Ok(())
    })?;
    let moved = move_into_place(root, &scratch.0, &directory, &binaries);
    moved.map_err(|error| Failed::io("installing to", &directory, &error))?;
    for binary in &binaries {
        written.add(&binary.path);
    }
    // Relabel the binaries before their identities are recorded, because a new label changes a
    // file's ctime.
    written.relabel(root);
    confirm(root, header, &binaries, operator)?;
    permissions::repair(root, header)?;
    let outcome = if existed { Outcome::Updated } else { Outcome::Added };
    Ok(InstallResponse { outcome: outcome.into(), binaries, ..InstallResponse::default() })
}

fn path_of(header: &InstallHeader, name: &str) -> String {
    format!("{}/{name}", header.directory)
}

fn check(header: &InstallHeader) -> Result<(), Failed> {
    let is_sum = header.archive_sha256.len() == 64
        && header.archive_sha256.chars().all(|digit| matches!(digit, '0'..='9' | 'a'..='f'));
    if !is_sum {
        return Err(Failed::invalid(
            &header.directory,
            format!("{:?} is not a SHA-256 in lowercase hex", header.archive_sha256),
        ));
    }
    let plain = |name: &str| !name.is_empty() && !name.starts_with('.') && !name.contains('/');
    match header.binaries.iter().find(|binary| binary.member.is_empty() || !plain(&binary.name)) {
        Some(binary) => Err(Failed::invalid(
            &binary.name,
            format!("{:?} is not a valid binary name", binary.name),
        )),
        None if header.binaries.is_empty() => {
            Err(Failed::invalid(&header.directory, "the request lists no binaries"))
        }
        None => Ok(()),
    }
}

/// Returns the installed binaries if all are present, come from this archive, and are unmodified.
fn present(root: &Root, header: &InstallHeader) -> Result<Option<Vec<InstalledBinary>>, Failed> {
    let ledger = Ledger::load(root)?;
    let Some(known) = ledger.shared.get(&header.directory) else {
        return Ok(None);
    };
    if known.kind != SharedKind::Binaries {
        return Err(Failed::unmanaged(&header.directory));
    }
    if known.sha256 != header.archive_sha256 {
        return Ok(None);
    }
    let binaries = header.binaries.iter().map(|binary| {
        let path = path_of(header, &binary.name);
        let sha256 = digest::binary(&root.at(&path)).ok()?;
        let recorded = ledger.shared.get(&path)?;
        (recorded.sha256 == sha256).then_some(InstalledBinary { path, sha256 })
    });
    Ok(binaries.collect())
}

/// Fails if an unmanaged directory is in the way. If its binaries are identical, it is adopted: its
/// ledger was probably lost.
fn check_not_unmanaged(
    root: &Root,
    header: &InstallHeader,
    binaries: &[InstalledBinary],
) -> Result<(), Failed> {
    let is_known = Ledger::load(root)?.shared.contains_key(&header.directory);
    if is_known || !root.at(&header.directory).exists() {
        return Ok(());
    }
    let is_same = |binary: &InstalledBinary| {
        digest::file(&root.at(&binary.path)).is_ok_and(|sha256| sha256 == binary.sha256)
    };
    if binaries.iter().all(is_same) { Ok(()) } else { Err(Failed::unmanaged(&header.directory)) }
}

/// A new owner may repair binaries that others use, but not replace them with different ones. An
/// existing owner may, because its mirror may have served the wrong archive.
fn check_not_replacing(
    ledger: &Ledger,
    header: &InstallHeader,
    binaries: &[InstalledBinary],
) -> Result<(), Failed> {
    for binary in binaries {
        let other = ledger
            .shared
            .get(&binary.path)
            .filter(|known| !known.sha256.is_empty() && known.sha256 != binary.sha256)
            .filter(|known| !known.owners.contains(&header.owner))
            .and_then(|known| known.owners.first());
        if let Some(other) = other {
            return Err(Failed::conflict(&binary.path, other).hint(
                "Use the same release archive for all clusters of this version. If the other \
                 cluster has the wrong archive, its plan reports that; apply it first.",
            ));
        }
    }
    Ok(())
}

/// Records the directory, binaries and links in the ledger before they exist, and creates the
/// links.
fn track(
    root: &Root,
    header: &InstallHeader,
    binaries: &[InstalledBinary],
    operator: &str,
    check: impl FnOnce(&Ledger) -> Result<(), Failed>,
) -> Result<(), Failed> {
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    let before = ledger.clone();
    ledger.owner_mut(&header.owner, &header.id)?;
    check(&ledger)?;
    let owner = &header.owner;
    let sum = header.archive_sha256.clone();
    ledger.share(root, owner, &header.directory, SharedKind::Binaries, Some(sum));
    for binary in binaries {
        let sha256 = Some(binary.sha256.clone());
        ledger.share(root, owner, &binary.path, SharedKind::File, sha256);
    }
    let mut links = Vec::new();
    for link in header.binaries.iter().flat_map(|binary| &binary.links) {
        let link = Link { shared: true, ..link.clone() };
        if ensure::track_link(root, &mut ledger, owner, &link)? {
            links.push(link);
        }
    }
    if ledger != before {
        ledger.save(root)?;
    }
    for link in links {
        ensure::create_link(root, &link)?;
    }
    Ok(())
}

fn confirm(
    root: &Root,
    header: &InstallHeader,
    binaries: &[InstalledBinary],
    operator: &str,
) -> Result<(), Failed> {
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    ledger.confirm(&header.owner, &header.directory);
    for binary in binaries {
        ledger.confirm(&header.owner, &binary.path);
        if let Some(shared) = ledger.shared.get_mut(&binary.path) {
            shared.identity = Identity::of(&root.at(&binary.path)).ok();
        }
    }
    ledger.save(root)
}

/// Renames the new binaries into place. Running processes keep their old files.
fn move_into_place(
    root: &Root,
    scratch: &Path,
    directory: &Path,
    binaries: &[InstalledBinary],
) -> std::io::Result<()> {
    if !directory.exists() {
        let parent = directory.parent().unwrap_or(directory);
        atomic::create_directories(parent)?;
        atomic::sync_directory(scratch)?;
        fs::rename(scratch, directory)?;
        for binary in binaries {
            touch(&root.at(&binary.path))?;
        }
        return atomic::sync_directory(parent);
    }
    for binary in binaries {
        let to = root.at(&binary.path);
        if digest::file(&to).ok().as_ref() != Some(&binary.sha256) {
            let name = to.file_name().unwrap_or_default();
            fs::rename(scratch.join(name), &to)?;
            touch(&to)?;
        }
    }
    atomic::sync_directory(directory)
}

/// fapolicyd caches a file's path until its modification time changes, and its rules do not allow
/// the temporary path.
fn touch(path: &Path) -> std::io::Result<()> {
    let now = Timespec { tv_sec: 0, tv_nsec: UTIME_NOW };
    let times = Timestamps { last_access: now, last_modification: now };
    Ok(utimensat(CWD, path, &times, AtFlags::empty())?)
}

/// A temporary directory on the target's file system. It is deleted on drop unless it was renamed.
struct Scratch(PathBuf);

impl Scratch {
    const SUFFIX: &str = ".etcd-node-new";

    /// Creates it in the nearest existing ancestor, so that a failure leaves no new parent
    /// directories.
    fn new(directory: &Path) -> Result<Self, Failed> {
        use std::os::unix::fs::PermissionsExt;
        // Include the parent's name: step and step-ca may have the same version and be installed
        // concurrently.
        let parts: Vec<_> =
            directory.iter().rev().take(2).map(|part| part.to_string_lossy()).collect();
        let name = parts.join("-");
        for ancestor in directory.ancestors().skip(1).filter(|path| path.is_dir()).take(2) {
            Self::sweep(ancestor, &name);
        }
        let parent = directory
            .ancestors()
            .skip(1)
            .find(|path| path.is_dir())
            .unwrap_or_else(|| Path::new("/"));
        let path = parent.join(format!(".{name}.{}{}", std::process::id(), Self::SUFFIX));
        fs::create_dir(&path)
            .and_then(|()| fs::set_permissions(&path, fs::Permissions::from_mode(0o755)))
            .map_err(|error| Failed::io("creating", &path, &error))?;
        Ok(Self(path))
    }

    /// Removes the temporary directories of killed runs.
    fn sweep(parent: &Path, name: &str) {
        for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
            let found = entry.file_name().to_string_lossy().into_owned();
            let writer = found
                .strip_prefix(&format!(".{name}."))
                .and_then(|rest| rest.strip_suffix(Self::SUFFIX))
                .and_then(|pid| pid.parse::<u32>().ok());
            // One with this process's PID is a leftover too, because the lock excludes concurrent
            // installs.
            let is_left = writer.is_some_and(|pid| {
                pid == std::process::id() || !Path::new(&format!("/proc/{pid}")).exists()
            });
            if is_left {
                let _ = fs::remove_dir_all(entry.path());
            }
        }
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

#[cfg(test)]
mod tests;
