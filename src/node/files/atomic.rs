//! Atomic file writes: readers see the old or the new content, never a mix.
//!
//! Ownership and mode are changed only through open file descriptors. In a directory that a service
//! user owns, a path may point elsewhere by the time it is used.

use std::{
    ffi::OsStr,
    fs::{self, File, OpenOptions, Permissions},
    io::{self, Write},
    os::unix::fs::{OpenOptionsExt, PermissionsExt, fchown, symlink},
    path::{Path, PathBuf},
    process,
    sync::atomic::{AtomicU64, Ordering},
};

use rustix::fs::{OFlags, XattrFlags, fsetxattr, lgetxattr};

use super::ownership::Ids;
use crate::failure::Failed;

/// The suffix of temporary files.
const TEMPORARY_SUFFIX: &str = ".etcd-node-new";

/// Writes `content` to a temporary file and renames it to `path`. Ownership and mode are set before
/// the rename, so no other user can ever read a key.
pub(crate) fn write(path: &Path, content: &[u8], ids: Ids, mode: u32) -> Result<(), Failed> {
    replace(path, |temporary| {
        let mut file =
            OpenOptions::new().write(true).create_new(true).mode(0o600).open(temporary)?;
        file.write_all(content)?;
        copy_label(path, &file);
        fchown(&file, Some(ids.uid), Some(ids.gid))?;
        file.set_permissions(Permissions::from_mode(mode))?;
        file.sync_all()
    })
    .map_err(|error| Failed::io("writing", path, &error))
}

/// Gives `file` the `SELinux` label of the file that it replaces, because the policy labels a
/// timer's new files differently. If the policy refuses, the file keeps the label that it was
/// given.
fn copy_label(replaced: &Path, file: &File) {
    const ATTRIBUTE: &str = "security.selinux";
    let mut label = [0_u8; 256];
    if let Ok(length) = lgetxattr(replaced, ATTRIBUTE, &mut label[..]) {
        let _ = fsetxattr(file, ATTRIBUTE, &label[..length], XattrFlags::empty());
    }
}

/// Creates or replaces the symbolic link `path`.
pub(crate) fn link(path: &Path, target: &str) -> Result<(), Failed> {
    replace(path, |temporary| symlink(target, temporary))
        .map_err(|error| Failed::io("linking", path, &error))
}

/// Calls `create` with a temporary path, and renames the result to `path`.
fn replace(path: &Path, create: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let (directory, name) = split(path)?;
    sweep(path);
    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    let temporary = directory.join(format!(".{name}.{}.{count}{TEMPORARY_SUFFIX}", process::id()));
    let result = create(&temporary)
        .and_then(|()| fs::rename(&temporary, path))
        .and_then(|()| sync_directory(directory));
    if result.is_err() {
        let _ = fs::remove_file(&temporary);
    }
    result
}

fn split(path: &Path) -> io::Result<(&Path, String)> {
    match (path.parent(), path.file_name()) {
        (Some(directory), Some(name)) => Ok((directory, name.to_string_lossy().into_owned())),
        _ => Err(io::Error::from(io::ErrorKind::InvalidInput)),
    }
}

/// Removes the temporary files for `path` that dead processes left behind.
pub(crate) fn sweep(path: &Path) {
    let Ok((directory, name)) = split(path) else {
        return;
    };
    let Ok(entries) = fs::read_dir(directory) else {
        return;
    };
    for entry in entries.flatten() {
        let writer = writer(&entry.file_name(), name.as_ref());
        if writer.is_some_and(|pid| !PathBuf::from(format!("/proc/{pid}")).exists()) {
            let _ = fs::remove_file(entry.path());
        }
    }
}

/// If `found` is a temporary file for `name`, returns the PID of its writer.
pub(crate) fn writer(found: &OsStr, name: &OsStr) -> Option<u32> {
    let rest = found.to_str()?.strip_prefix('.')?.strip_prefix(name.to_str()?)?;
    let middle = rest.strip_prefix('.')?.strip_suffix(TEMPORARY_SUFFIX)?;
    middle.split('.').next()?.parse().ok()
}

/// Makes renames in a directory durable.
pub(crate) fn sync_directory(directory: &Path) -> io::Result<()> {
    // Without the flag, opening a FIFO that a service user has planted would block.
    let flags = OFlags::DIRECTORY.bits().cast_signed();
    let mut options = OpenOptions::new();
    let directory = options.read(true).custom_flags(flags).open(directory)?;
    directory.sync_all()
}

/// Makes the creation, renaming or removal of `path` durable.
pub(crate) fn sync_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), sync_directory)
}

/// Renames durably, within one directory.
pub(crate) fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_parent(to)
}

/// Removes a file durably, so that it cannot return after the ledger has dropped it.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    fs::remove_file(path)?;
    sync_parent(path)
}

/// Creates a directory and its missing parents durably.
pub(crate) fn create_directories(path: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = path.ancestors().take_while(|path| !path.exists()).collect();
    fs::create_dir_all(path)?;
    missing.into_iter().try_for_each(sync_parent)
}

/// Sets a directory's ownership and mode, without following a symbolic link.
pub(crate) fn protect_directory(path: &Path, ids: Ids, mode: u32) -> Result<(), Failed> {
    open_without_links(path, OFlags::DIRECTORY)
        .and_then(|directory| protect(&directory, ids, mode))
        .map_err(|error| Failed::io("setting the permissions of", path, &error))
}

/// Sets a file's ownership and mode, without following a symbolic link.
pub(crate) fn protect_file(path: &Path, ids: Ids, mode: u32) -> Result<(), Failed> {
    open_without_links(path, OFlags::empty())
        .and_then(|file| protect(&file, ids, mode))
        .map_err(|error| Failed::io("setting the permissions of", path, &error))
}

fn open_without_links(path: &Path, more: OFlags) -> io::Result<File> {
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK | more).bits().cast_signed();
    OpenOptions::new().read(true).custom_flags(flags).open(path)
}

fn protect(file: &File, ids: Ids, mode: u32) -> io::Result<()> {
    fchown(file, Some(ids.uid), Some(ids.gid))?;
    file.set_permissions(Permissions::from_mode(mode))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use property::assert_error;

    use super::*;

    fn own() -> Ids {
        Ids::of(&fs::metadata("/proc/self").expect("our own process"))
    }

    #[test]
    fn replaces_a_file_and_leaves_no_temporary_files() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("conf");
        write(&path, b"one", own(), 0o640).expect("written");
        write(&path, b"two", own(), 0o400).expect("a read-only file is replaced");
        assert_eq!(fs::read(&path).expect("a file"), b"two");
        assert_eq!(fs::metadata(&path).expect("a file").mode() & 0o7777, 0o400);
        assert_eq!(fs::read_dir(directory.path()).expect("a directory").count(), 1);
    }

    #[test]
    fn a_failed_write_leaves_the_old_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("taken");
        fs::create_dir(&path).expect("a directory in the way");
        assert_error(write(&path, b"x", own(), 0o600), "Is a directory");
        assert!(path.is_dir());
        assert_eq!(fs::read_dir(directory.path()).expect("a directory").count(), 1);
    }

    #[test]
    fn removes_only_the_temporary_files_of_dead_processes() {
        let directory = tempfile::tempdir().expect("a directory");
        // This PID is above the kernel's limit of 2^22, so it cannot exist.
        let dead = directory.path().join(format!(".conf.4194305.0{TEMPORARY_SUFFIX}"));
        let living = directory.path().join(format!(".conf.{}.9{TEMPORARY_SUFFIX}", process::id()));
        let other = directory.path().join(".conf.swp");
        for path in [&dead, &living, &other] {
            fs::write(path, "").expect("a file");
        }
        write(&directory.path().join("conf"), b"x", own(), 0o600).expect("written");
        assert!(!dead.exists() && living.exists() && other.exists());
    }

    #[test]
    fn never_changes_the_mode_of_a_link_target() {
        let directory = tempfile::tempdir().expect("a directory");
        let (target, name) = (directory.path().join("target"), directory.path().join("data"));
        fs::create_dir(&target).expect("a directory");
        symlink(&target, &name).expect("a link");
        assert_error(protect_directory(&name, own(), 0o700), "Not a directory");
        assert_ne!(fs::metadata(&target).expect("untouched").mode() & 0o7777, 0o700);
    }
}
