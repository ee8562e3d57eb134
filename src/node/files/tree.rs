//! Symlink-safe access to directory trees in which a service user can replace any entry at any
//! time.
//!
//! All operations use open file descriptors. Paths are used only in messages.

mod files;

use std::{
    ffi::{OsStr, OsString},
    fs::{File, Permissions},
    io,
    os::{
        fd::{AsFd, OwnedFd},
        unix::{
            ffi::OsStrExt,
            fs::{MetadataExt, PermissionsExt, fchown},
        },
    },
    path::{Path, PathBuf},
};

use rustix::{
    fs::{AtFlags, CWD, Dir, FileType, Gid, Mode, OFlags, Stat, Uid, chownat, openat, unlinkat},
    io::Errno,
};

use super::{atomic, bounded, ownership::Ids, record, root::Root};
use crate::{failure::Failed, files::flags, proto::failure::Kind, secret::Secret};

/// The empty path, which refers to the file descriptor itself.
const ITSELF: &str = "";

/// A directory that contains only this counts as empty.
pub(crate) const LOST_AND_FOUND: &str = "lost+found";
/// The directory for data that was moved aside. It is beside the data directory, or inside it.
pub(crate) const SET_ASIDE_DIRECTORY: &str = "deleted";

/// The maximum number of nested directories held open. A process may open about 1,000 files, and
/// etcd's data has three levels.
const MAX_DEPTH: usize = 64;

/// The maximum number of entries in one walk. etcd's data has a few hundred. Without a limit, a
/// process that keeps moving directories ahead of the walk could make it hold its lock forever.
const MAX_ENTRIES: usize = 1_000_000;

/// An open directory.
pub(crate) struct Tree {
    directory: File,
    /// Only for messages.
    path: PathBuf,
}

/// A directory entry, opened with `O_PATH`.
struct Entry {
    held: OwnedFd,
    found: Stat,
    path: PathBuf,
}

impl Entry {
    /// The type of `st_dev` differs between systems.
    fn is_on(&self, device: u64) -> bool {
        i128::from(self.found.st_dev) == i128::from(device)
    }

    fn is_directory(&self) -> bool {
        FileType::from_raw_mode(self.found.st_mode) == FileType::Directory
    }
}

impl Tree {
    /// Opens a directory, unless it is a symbolic link. Its ancestors must be owned by root.
    pub(crate) fn open(path: &Path) -> Result<Self, Failed> {
        Self::at(CWD, path.as_os_str(), path).map_err(|error| match std::fs::read_link(path) {
            Ok(target) => link_error(path, &target),
            Err(_) => Failed::io("opening the directory", path, &error),
        })
    }

    /// Opens a directory whose ancestors another user may control. No component may be a symbolic
    /// link.
    pub(crate) fn open_without_links(root: &Root, path: &str) -> Result<Self, Failed> {
        root.checked_path(path)?;
        let mut held = Self::open(&root.at(""))?;
        for part in Path::new(path.trim_start_matches('/')) {
            let below = held.path.join(part);
            held = Self::at(&held.directory, part, &below).map_err(|error| {
                if std::fs::read_link(&below).is_ok() {
                    untrusted_link(&below)
                } else {
                    Failed::io("opening the directory", &below, &error)
                }
            })?;
        }
        Ok(held)
    }

    /// Reads a file in this directory, unless it has other hard links.
    pub(crate) fn read(&self, name: &OsStr) -> Result<Secret, Failed> {
        let path = self.path.join(name);
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let file = openat(&self.directory, name, flags, Mode::empty()).map_err(|error| {
            if error == Errno::LOOP {
                untrusted_link(&path)
            } else {
                Failed::io("reading", &path, &error.into())
            }
        })?;
        let content = bounded::content(file.into());
        let content = content.map_err(|error| Failed::io("reading", &path, &error))?;
        if content.found.nlink() == 1 {
            return Ok(Secret::new(content.bytes));
        }
        let shown = path.display().to_string();
        let message =
            format!("{shown} has more than one hard link, and may be another user's file");
        Err(Failed::new(Kind::Conflict, shown, message).hint("Replace it with a copy."))
    }

    pub(crate) fn has(&self, name: &OsStr) -> bool {
        self.entry(name).is_some()
    }

    /// Tests whether entries can be renamed into `to`, using an empty directory. A rename fails
    /// between two mounts, even of the same disk.
    pub(crate) fn check_rename_to(&self, to: &Self) -> io::Result<()> {
        let name = format!(".trial-{}", std::process::id());
        rustix::fs::mkdirat(&self.directory, &name, Mode::RWXU)?;
        let moved = rustix::fs::renameat(&self.directory, &name, &to.directory, &name);
        let place = if moved.is_ok() { to } else { self };
        unlinkat(&place.directory, &name, AtFlags::REMOVEDIR)?;
        Ok(moved?)
    }

    /// Flushes the directory to disk.
    pub(crate) fn sync(&self) -> Result<(), Failed> {
        let synced = self.directory.sync_all();
        synced.map_err(|error| self.failed("writing", error))
    }

    /// Like [`Self::open`], but returns `None` if the path does not exist.
    pub(crate) fn find(path: &Path) -> Result<Option<Self>, Failed> {
        match Self::at(CWD, path.as_os_str(), path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(_) => Self::open(path).map(Some),
            found => Ok(found.ok()),
        }
    }

    fn at(parent: impl AsFd, name: &OsStr, path: &Path) -> io::Result<Self> {
        let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let directory = openat(parent, name, flags, Mode::empty())?;
        Ok(Self { directory: directory.into(), path: path.to_owned() })
    }

    fn failed(&self, doing: &str, error: impl Into<io::Error>) -> Failed {
        Failed::io(doing, &self.path, &error.into())
    }

    pub(crate) fn names(&self) -> Result<Vec<OsString>, Failed> {
        let read = || -> io::Result<Vec<OsString>> {
            let mut names = Vec::new();
            for entry in Dir::read_from(&self.directory)? {
                let name = OsStr::from_bytes(entry?.file_name().to_bytes()).to_owned();
                if name != "." && name != ".." {
                    names.push(name);
                }
            }
            Ok(names)
        };
        read().map_err(|error| self.failed("reading", error))
    }

    /// Whether it contains anything other than `lost+found`.
    pub(crate) fn is_populated(&self) -> bool {
        let names = self.names().unwrap_or_default();
        names.iter().any(|name| name != LOST_AND_FOUND)
    }

    /// Like [`Self::is_populated`], but also ignores data that was moved aside.
    pub(crate) fn holds_data(&self) -> bool {
        let names = self.names().unwrap_or_default();
        names.iter().any(|name| name != SET_ASIDE_DIRECTORY && name != LOST_AND_FOUND)
    }

    /// Opens an entry. Returns `None` if it no longer exists: a running etcd deletes old WAL files.
    fn entry(&self, name: &OsStr) -> Option<Entry> {
        let flags = flags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let held = openat(&self.directory, name, flags, Mode::empty()).ok()?;
        let found = rustix::fs::fstat(&held).ok()?;
        Some(Entry { held, found, path: self.path.join(name) })
    }

    /// Visits all descendants up to the depth limit, without crossing file systems.
    fn walk(&self, visit: &mut impl FnMut(&Entry) -> Result<(), Failed>) -> Result<(), Failed> {
        self.walk_entries(MAX_ENTRIES, visit)
    }

    fn walk_entries(
        &self,
        limit: usize,
        visit: &mut impl FnMut(&Entry) -> Result<(), Failed>,
    ) -> Result<(), Failed> {
        let mut left = limit;
        self.walk_levels(MAX_DEPTH, &mut |entry| {
            left = left.checked_sub(1).ok_or_else(|| {
                let path = self.path.display().to_string();
                let message =
                    format!("{path} contains more than {limit} files, or its files keep moving");
                Failed::new(Kind::Conflict, path, message).hint(
                    "Stop the member on this host, and check the directory for files that are not \
                     etcd data.",
                )
            })?;
            visit(entry)
        })
    }

    fn walk_levels(
        &self,
        levels: usize,
        visit: &mut impl FnMut(&Entry) -> Result<(), Failed>,
    ) -> Result<(), Failed> {
        let own = self.directory.metadata();
        let own = own.map_err(|error| self.failed("reading the metadata of", error))?.dev();
        for name in self.names()? {
            let Some(entry) = self.entry(&name) else {
                continue;
            };
            visit(&entry)?;
            if entry.is_directory() && entry.is_on(own) && levels > 0 {
                let below = Self::at(&entry.held, OsStr::new("."), &entry.path);
                below
                    .map_err(|error| Failed::io("opening the directory", &entry.path, &error))?
                    .walk_levels(levels - 1, visit)?;
            }
        }
        Ok(())
    }

    /// Like [`Self::walk`], but skips files with several hard links, which may also be another
    /// user's files.
    fn walk_skipping_hard_links(
        &self,
        visit: &mut impl FnMut(&Entry) -> Result<(), Failed>,
    ) -> Result<(), Failed> {
        self.walk(&mut |entry| {
            if entry.is_directory() || entry.found.st_nlink == 1 {
                visit(entry)?;
            }
            Ok(())
        })
    }

    /// The relative path of the first descendant that the directory's user does not own.
    pub(crate) fn first_misowned_path(&self) -> Option<PathBuf> {
        let own = self.directory.metadata().ok()?.uid();
        let mut found = None;
        // Unreadable entries are skipped.
        let _ = self.walk_skipping_hard_links(&mut |entry| {
            if entry.found.st_uid != own && found.is_none() {
                found = entry.path.strip_prefix(&self.path).map(Path::to_owned).ok();
            }
            Ok(())
        });
        found
    }

    /// Changes the ownership of all descendants that `ids.uid` does not own. Returns whether there
    /// were any.
    pub(crate) fn change_owner(&self, ids: Ids) -> Result<bool, Failed> {
        let mut changed = false;
        self.walk_skipping_hard_links(&mut |entry| {
            if entry.found.st_uid == ids.uid {
                return Ok(());
            }
            changed = true;
            let user = Uid::from_raw(ids.uid);
            let group = Gid::from_raw(ids.gid);
            let flags = flags::EMPTY_PATH;
            chownat(&entry.held, ITSELF, Some(user), Some(group), flags)
                .map_err(|error| Failed::io("changing the owner of", &entry.path, &error.into()))
        })?;
        Ok(changed)
    }

    /// Changes the ownership of the directory and all of its descendants.
    pub(crate) fn give_to(&self, ids: Ids) -> Result<(), Failed> {
        self.change_owner(ids)?;
        fchown(&self.directory, Some(ids.uid), Some(ids.gid))
            .map_err(|error| self.failed("changing the owner of", error))
    }

    /// Fails if the tree contains a mount point, which could not be moved or deleted with it.
    pub(crate) fn check_no_mounts(&self) -> Result<(), Failed> {
        let own = self.directory.metadata();
        let own = own.map_err(|error| self.failed("reading the metadata of", error))?.dev();
        self.walk(&mut |entry| {
            // Compare only directories: on overlayfs, files may report the device of their layer.
            if entry.is_directory() && !entry.is_on(own) {
                return Err(mount_error(&entry.path));
            }
            Ok(())
        })
    }

    /// Removes an entry recursively. Directories beyond the depth limit are first moved to the top.
    pub(crate) fn remove(&self, name: &OsStr) -> Result<(), Failed> {
        let mut left = vec![name.to_owned()];
        while let Some(name) = left.pop() {
            self.remove_levels(&name, MAX_DEPTH, &mut |deep, name| {
                let random = Secret::random(16);
                let new_name = OsStr::from_bytes(random.expose());
                deep.move_entry(name, self, new_name)?;
                left.push(new_name.to_owned());
                Ok(())
            })?;
        }
        Ok(())
    }

    fn remove_levels(
        &self,
        name: &OsStr,
        levels: usize,
        raise: &mut impl FnMut(&Self, &OsStr) -> io::Result<()>,
    ) -> Result<(), Failed> {
        let path = self.path.join(name);
        let unlink = |flags| match unlinkat(&self.directory, name, flags) {
            Err(error) if error != Errno::NOENT => Err(error),
            _ => Ok(()),
        };
        let mut removed = unlink(AtFlags::empty());
        if removed == Err(Errno::ISDIR) && levels == 0 {
            return raise(self, name).map_err(|error| Failed::io("moving", &path, &error));
        }
        if removed == Err(Errno::ISDIR) {
            let below = Self::at(&self.directory, name, &path)
                .map_err(|error| Failed::io("opening the directory", &path, &error))?;
            for name in below.names()? {
                below.remove_levels(&name, levels - 1, raise)?;
            }
            removed = unlink(AtFlags::REMOVEDIR);
        }
        removed.map_err(|error| match error {
            Errno::BUSY => mount_error(&path),
            error => Failed::io("removing", &path, &error.into()),
        })
    }

    /// Removes a managed file at a relative path, and its leftover temporary files. Does nothing if
    /// a parent is no longer a directory.
    pub(crate) fn remove_below(&self, path: &Path) -> Result<(), Failed> {
        let mut held: Option<Self> = None;
        for part in path.parent().into_iter().flat_map(Path::iter) {
            let above = held.as_ref().unwrap_or(self);
            match Self::at(&above.directory, part, &above.path.join(part)) {
                Ok(found) => held = Some(found),
                Err(error)
                    if matches!(
                        error.kind(),
                        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
                    ) =>
                {
                    return Ok(());
                }
                Err(error) => return Err(above.failed("opening a directory in", error)),
            }
        }
        let directory = held.as_ref().unwrap_or(self);
        let Some(name) = path.file_name() else {
            return Ok(());
        };
        for found in directory.names()? {
            if found == name || atomic::writer(&found, name).is_some() {
                directory.remove(&found)?;
            }
        }
        Ok(())
    }

    /// Removes a subdirectory if it is empty and not a mount point.
    pub(crate) fn remove_if_empty(&self, name: &OsStr) -> Result<(), Failed> {
        match unlinkat(&self.directory, name, AtFlags::REMOVEDIR) {
            Ok(()) | Err(Errno::NOENT | Errno::NOTEMPTY | Errno::EXIST | Errno::BUSY) => Ok(()),
            Err(error) => Err(Failed::io("removing", &self.path.join(name), &error.into())),
        }
    }

    /// Opens or creates a subdirectory that only root can access. If the service user created it,
    /// root takes ownership before it is used.
    pub(crate) fn private_subdirectory(&self, name: &str) -> Result<Self, Failed> {
        let path = self.path.join(name);
        match rustix::fs::mkdirat(&self.directory, name, Mode::RWXU) {
            Err(error) if error != Errno::EXIST => {
                return Err(Failed::io("creating", &path, &error.into()));
            }
            _ => {}
        }
        let tree = Self::at(&self.directory, OsStr::new(name), &path).map_err(|error| {
            Failed::io("opening the directory", &path, &error).hint(
                "Deleted data is moved to this path. Check what is there, and move it out of the \
                 way.",
            )
        })?;
        let root = record::root_ids();
        fchown(&tree.directory, Some(root.uid), Some(root.gid))
            .and_then(|()| tree.directory.set_permissions(Permissions::from_mode(0o700)))
            .map_err(|error| tree.failed("setting the permissions of", error))?;
        Ok(tree)
    }

    /// Returns `base`, with a numeric suffix if that name is taken.
    pub(crate) fn unused_name(&self, base: &str) -> String {
        let mut name = base.to_owned();
        let mut count = 1;
        while self.entry(OsStr::new(&name)).is_some() {
            count += 1;
            name = format!("{base}-{count}");
        }
        name
    }

    /// Moves an entry into another directory.
    pub(crate) fn move_entry(&self, name: &OsStr, to: &Self, new_name: &OsStr) -> io::Result<()> {
        rustix::fs::renameat(&self.directory, name, &to.directory, new_name)?;
        Ok(())
    }
}

fn mount_error(path: &Path) -> Failed {
    let shown = path.display();
    let message = format!(
        "{shown} is a mount point and cannot be moved or deleted with its parent directory"
    );
    Failed::new(Kind::Conflict, shown.to_string(), message).hint(format!(
        "Run `umount {shown}` on this host, remove it from /etc/fstab, and try again."
    ))
}

fn untrusted_link(path: &Path) -> Failed {
    let shown = path.display();
    let message = format!("{shown} is a symbolic link whose target another user could change");
    Failed::new(Kind::Conflict, shown.to_string(), message).hint(format!(
        "Replace the link with its target on this host (see `readlink -f {shown}`), and try again."
    ))
}

fn link_error(path: &Path, target: &Path) -> Failed {
    let shown = path.display();
    let target = target.display();
    let message = format!("{shown} is a symbolic link to {target}, which is not followed");
    Failed::new(Kind::Conflict, shown.to_string(), message).hint(format!(
        "Run `rm {shown}` on this host, and try again. The contents of {target} are not affected."
    ))
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::symlink};

    use property::assert_error;

    use super::*;

    fn sample_tree() -> (tempfile::TempDir, PathBuf) {
        let home = tempfile::tempdir().expect("a directory");
        let data = home.path().join("data");
        fs::create_dir_all(data.join("member/wal")).expect("created");
        fs::write(data.join("member/wal/0.wal"), "x").expect("written");
        (home, data)
    }

    fn owner(path: &Path) -> u32 {
        fs::symlink_metadata(path).expect("there").uid()
    }

    #[test]
    #[ignore = "needs root; runs in `cargo lab test`"]
    fn chown_is_recursive_and_skips_hard_links() {
        let (_home, data) = sample_tree();
        let wal = data.join("member/wal");
        fs::write(data.join("twice"), "x").expect("written");
        fs::hard_link(data.join("twice"), wal.join("twice")).expect("linked");
        let tree = Tree::open(&data).expect("a directory");
        assert_eq!(tree.first_misowned_path(), None);
        let own = fs::symlink_metadata(&data).expect("there");
        let ids = |uid| Ids { uid, gid: own.gid() };
        assert!(!tree.change_owner(ids(own.uid())).expect("nothing to do"));
        // Only root can chown, and the lab runs this test as root.
        assert!(tree.change_owner(ids(12345)).expect("given"));
        assert_eq!(owner(&wal.join("0.wal")), 12345);
        assert_eq!(owner(&wal.join("twice")), own.uid());
        assert_eq!(tree.first_misowned_path(), Some(PathBuf::from("member")));
    }

    #[test]
    fn a_walk_stops_at_the_entry_limit() {
        let (_home, data) = sample_tree();
        let tree = Tree::open(&data).expect("a directory");
        let mut visited = 0;
        let mut count = |_: &Entry| {
            visited += 1;
            Ok(())
        };
        tree.walk_entries(3, &mut count).expect("three entries");
        let failed = tree.walk_entries(2, &mut count).expect_err("a third one");
        assert!(failed.0.message.contains("more than 2 files"), "{failed:?}");
        assert_eq!(visited, 5);
    }

    #[test]
    fn removing_a_file_does_not_follow_links() {
        let (home, data) = sample_tree();
        let key = Path::new("secrets/key");
        let exists = |path: &Path| path.join(key).exists();
        for place in [&data, &home.path().join("theirs")] {
            fs::create_dir_all(place.join("secrets")).expect("created");
            fs::write(place.join(key), "x").expect("written");
        }
        let half = data.join("secrets/.key.1.0.etcd-node-new");
        fs::write(&half, "x").expect("written");
        let tree = Tree::open(&data).expect("a directory");
        tree.remove_below(key).expect("removed");
        assert!(!exists(&data) && !half.exists());
        fs::remove_dir(data.join("secrets")).expect("removed");
        symlink(home.path().join("theirs/secrets"), data.join("secrets")).expect("a link");
        tree.remove_below(key).expect("there is no managed file");
        assert!(exists(&home.path().join("theirs")));
    }

    #[test]
    fn removes_trees_of_any_depth() {
        let (_home, data) = sample_tree();
        let mut held = Tree::open(&data).expect("a directory");
        let name = OsStr::new("deeper");
        for _ in 0..3000 {
            rustix::fs::mkdirat(&held.directory, name, Mode::RWXU).expect("created");
            held = Tree::at(&held.directory, name, &data).expect("a directory");
        }
        let tree = Tree::open(&data).expect("a directory");
        tree.check_no_mounts().expect("there is none");
        tree.remove(name).expect("removed");
        assert_eq!(tree.names().expect("readable"), ["member"]);
    }

    #[test]
    fn a_directory_swapped_for_a_link_is_not_followed() {
        let (home, data) = sample_tree();
        let theirs = home.path().join("theirs");
        fs::create_dir_all(theirs.join("wal")).expect("created");
        fs::write(theirs.join("wal/0.wal"), "theirs").expect("written");
        let tree = Tree::open(&data).expect("a directory");
        let mut visited = Vec::new();
        let exchange = &mut |entry: &Entry| {
            let inode = entry.found.st_ino;
            visited.push(inode);
            // The service user swaps the directory between the check and its use.
            if entry.path.ends_with("data/member") {
                fs::rename(&entry.path, home.path().join("away")).expect("renamed");
                symlink(&theirs, &entry.path).expect("a link");
            }
            Ok(())
        };
        tree.walk(exchange).expect("walked");
        let inode = |path: &str| fs::metadata(home.path().join(path)).expect("there").ino();
        assert_eq!(visited, ["away", "away/wal", "away/wal/0.wal"].map(inode));
        tree.remove("member".as_ref()).expect("removed");
        assert_eq!(tree.names().expect("read"), Vec::<OsString>::new());
        assert!(theirs.join("wal/0.wal").exists());
        symlink(&theirs, data.join("deleted")).expect("a link");
        assert_error(tree.private_subdirectory("deleted"), "Not a directory");
        let refused = Tree::open(&data.join("deleted")).err();
        let hint = refused.map_or_default(|failed| failed.0.hint);
        assert!(hint.starts_with("Run `rm "), "{hint}");
    }
}
