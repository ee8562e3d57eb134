//! Trees in which a service's user may exchange any name at any moment, for a link say.
//!
//! Root works on what it holds open, never on joined paths: a path says only where something was.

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
use crate::{failure::Failed, proto::failure::Kind, secret::Secret};

/// Names nothing in a call about what is held open itself.
const ITSELF: &str = "";

/// What a new file system has of its own: a directory that holds nothing else is empty.
pub(crate) const LOST_AND_FOUND: &str = "lost+found";
/// Where data is kept that was set aside: beside its directory, or in it.
pub(crate) const KEPT: &str = "deleted";

/// Directories below each other that are held open at once: a process may have a thousand files open, and data of etcd
/// has three levels.
const LEVELS: usize = 64;

/// Entries that a walk looks at. Data of etcd has some hundred; a program that moves directories to where the walk comes
/// next would keep it, and the lock that it holds, without end.
const ENTRIES: usize = 1_000_000;

/// A directory that is held open.
pub(crate) struct Tree {
    directory: File,
    /// For messages alone.
    path: PathBuf,
}

/// Something in a tree, held open without a right to read it.
struct Entry {
    held: OwnedFd,
    found: Stat,
    path: PathBuf,
}

impl Entry {
    fn is_directory(&self) -> bool {
        FileType::from_raw_mode(self.found.st_mode) == FileType::Directory
    }
}

impl Tree {
    /// Opens a directory, and no link in its place. Those above it must be root's.
    pub(crate) fn open(path: &Path) -> Result<Self, Failed> {
        Self::at(CWD, path.as_os_str(), path).map_err(|error| match std::fs::read_link(path) {
            Ok(target) => linked(path, &target),
            Err(_) => Failed::io("opening the directory", path, &error),
        })
    }

    /// Opens a directory that another user may have put where it is: no part of its path is a link.
    pub(crate) fn reach(root: &Root, path: &str) -> Result<Self, Failed> {
        root.wanted(path)?;
        let mut held = Self::open(&root.at(""))?;
        for part in Path::new(path.trim_start_matches('/')) {
            let below = held.path.join(part);
            held = Self::at(&held.directory, part, &below).map_err(|error| {
                if std::fs::read_link(&below).is_ok() {
                    unfollowed(&below)
                } else {
                    Failed::io("opening the directory", &below, &error)
                }
            })?;
        }
        Ok(held)
    }

    /// Reads a file in it that has no other name.
    pub(crate) fn read(&self, name: &OsStr) -> Result<Secret, Failed> {
        let path = self.path.join(name);
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let file = openat(&self.directory, name, flags, Mode::empty()).map_err(|error| {
            if error == Errno::LOOP {
                unfollowed(&path)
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
        Err(Failed::new(Kind::Conflict, shown, message).hint("Put a copy of it in its place."))
    }

    /// Whether a name is in it.
    pub(crate) fn has(&self, name: &OsStr) -> bool {
        self.entry(name).is_some()
    }

    /// Tries whether what is in it can be moved to another directory, with a directory that holds nothing: two mounts of
    /// one disk are two file systems for that.
    pub(crate) fn try_hand(&self, to: &Self) -> io::Result<()> {
        let name = format!(".trial-{}", std::process::id());
        rustix::fs::mkdirat(&self.directory, &name, Mode::RWXU)?;
        let moved = rustix::fs::renameat(&self.directory, &name, &to.directory, &name);
        let place = if moved.is_ok() { to } else { self };
        unlinkat(&place.directory, &name, AtFlags::REMOVEDIR)?;
        Ok(moved?)
    }

    /// Waits until the disk has its names.
    pub(crate) fn sync(&self) -> Result<(), Failed> {
        let synced = self.directory.sync_all();
        synced.map_err(|error| self.failed("writing", error))
    }

    /// The same as [`Self::open`]; `None` where there is nothing.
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
        Ok(Self {
            directory: directory.into(),
            path: path.to_owned(),
        })
    }

    fn failed(&self, doing: &str, error: impl Into<io::Error>) -> Failed {
        Failed::io(doing, &self.path, &error.into())
    }

    /// Names in it.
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

    /// Whether it holds anything but what its file system came with.
    pub(crate) fn is_populated(&self) -> bool {
        let names = self.names().unwrap_or_default();
        names.iter().any(|name| name != LOST_AND_FOUND)
    }

    /// The same without what was set aside in it.
    pub(crate) fn holds_data(&self) -> bool {
        let names = self.names().unwrap_or_default();
        names
            .iter()
            .any(|name| name != KEPT && name != LOST_AND_FOUND)
    }

    /// What a name is just now; `None` if it went away: etcd removes old logs as it runs.
    fn entry(&self, name: &OsStr) -> Option<Entry> {
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let held = openat(&self.directory, name, flags, Mode::empty()).ok()?;
        let found = rustix::fs::fstat(&held).ok()?;
        Some(Entry {
            held,
            found,
            path: self.path.join(name),
        })
    }

    /// Shows everything below it, as deep as data lies, without leaving its file system.
    fn walk(&self, show: &mut impl FnMut(&Entry) -> Result<(), Failed>) -> Result<(), Failed> {
        self.walk_entries(ENTRIES, show)
    }

    fn walk_entries(
        &self,
        most: usize,
        show: &mut impl FnMut(&Entry) -> Result<(), Failed>,
    ) -> Result<(), Failed> {
        let mut left = most;
        self.walk_levels(LEVELS, &mut |entry| {
            left = left.checked_sub(1).ok_or_else(|| {
                let path = self.path.display().to_string();
                let message =
                    format!("{path} holds more than {most} files, or they move all the time");
                Failed::new(Kind::Conflict, path, message)
                    .hint("Stop the member on this host, and look what is there besides its data.")
            })?;
            show(entry)
        })
    }

    fn walk_levels(
        &self,
        levels: usize,
        show: &mut impl FnMut(&Entry) -> Result<(), Failed>,
    ) -> Result<(), Failed> {
        let own = self.directory.metadata();
        let own = own.map_err(|error| self.failed("looking at", error))?.dev();
        for name in self.names()? {
            let Some(entry) = self.entry(&name) else {
                continue;
            };
            show(&entry)?;
            if entry.is_directory() && entry.found.st_dev == own && levels > 0 {
                let below = Self::at(&entry.held, OsStr::new("."), &entry.path);
                below
                    .map_err(|error| Failed::io("opening the directory", &entry.path, &error))?
                    .walk_levels(levels - 1, show)?;
            }
        }
        Ok(())
    }

    /// The same without files that have several names: one of them may lie where others keep theirs.
    fn walk_own(&self, show: &mut impl FnMut(&Entry) -> Result<(), Failed>) -> Result<(), Failed> {
        self.walk(&mut |entry| {
            if entry.is_directory() || entry.found.st_nlink == 1 {
                show(entry)?;
            }
            Ok(())
        })
    }

    /// The first path below it, as seen from there, that does not belong to its user.
    pub(crate) fn stranger(&self) -> Option<PathBuf> {
        let own = self.directory.metadata().ok()?.uid();
        let mut found = None;
        // What cannot be read now is skipped.
        let _ = self.walk_own(&mut |entry| {
            if entry.found.st_uid != own && found.is_none() {
                found = entry.path.strip_prefix(&self.path).map(Path::to_owned).ok();
            }
            Ok(())
        });
        found
    }

    /// Gives everything below it that has another user to `ids`; answers whether there was any.
    pub(crate) fn give(&self, ids: Ids) -> Result<bool, Failed> {
        let mut given = false;
        self.walk_own(&mut |entry| {
            if entry.found.st_uid == ids.uid {
                return Ok(());
            }
            given = true;
            let (user, group) = (Uid::from_raw(ids.uid), Gid::from_raw(ids.gid));
            let flags = AtFlags::EMPTY_PATH;
            chownat(&entry.held, ITSELF, Some(user), Some(group), flags)
                .map_err(|error| Failed::io("changing the owner of", &entry.path, &error.into()))
        })?;
        Ok(given)
    }

    /// Refuses a tree with a file system of its own somewhere below: that would neither move nor go with
    /// the rest.
    pub(crate) fn refuse_mounts(&self) -> Result<(), Failed> {
        let own = self.directory.metadata();
        let own = own.map_err(|error| self.failed("looking at", error))?.dev();
        self.walk(&mut |entry| {
            // Files of an overlay may have the number of the layer that they lie in.
            if entry.is_directory() && entry.found.st_dev != own {
                return Err(mounted(&entry.path));
            }
            Ok(())
        })
    }

    /// Removes what has a name in it, with everything below. What lies too deep to be held open comes up first.
    pub(crate) fn remove(&self, name: &OsStr) -> Result<(), Failed> {
        let mut left = vec![name.to_owned()];
        while let Some(name) = left.pop() {
            self.remove_levels(&name, LEVELS, &mut |deep, name| {
                let random = Secret::random(16);
                let new_name = OsStr::from_bytes(random.expose());
                deep.hand(name, self, new_name)?;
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
            Errno::BUSY => mounted(&path),
            error => Failed::io("removing", &path, &error.into()),
        })
    }

    /// Removes a file of ours somewhere below it, with what a killed run left of it. Where its user has put
    /// something else in the place of a directory, there is none.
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

    /// Removes a directory in it that holds nothing and is no mount.
    pub(crate) fn remove_if_empty(&self, name: &OsStr) -> Result<(), Failed> {
        match unlinkat(&self.directory, name, AtFlags::REMOVEDIR) {
            Ok(()) | Err(Errno::NOENT | Errno::NOTEMPTY | Errno::EXIST | Errno::BUSY) => Ok(()),
            Err(error) => Err(Failed::io("removing", &self.path.join(name), &error.into())),
        }
    }

    /// A directory in it that is root's alone, made where there is none. One that its user made becomes
    /// root's before anything is put there.
    pub(crate) fn private(&self, name: &str) -> Result<Self, Failed> {
        let path = self.path.join(name);
        match rustix::fs::mkdirat(&self.directory, name, Mode::RWXU) {
            Err(error) if error != Errno::EXIST => {
                return Err(Failed::io("making", &path, &error.into()));
            }
            _ => {}
        }
        let tree = Self::at(&self.directory, OsStr::new(name), &path).map_err(|error| {
            Failed::io("opening the directory", &path, &error)
                .hint("Data is set aside there. Look what is in its place, and move it away.")
        })?;
        let root = record::root_ids();
        fchown(&tree.directory, Some(root.uid), Some(root.gid))
            .and_then(|()| {
                tree.directory
                    .set_permissions(Permissions::from_mode(0o700))
            })
            .map_err(|error| tree.failed("protecting", error))?;
        Ok(tree)
    }

    /// A name that nothing in it has yet: two in one second are two.
    pub(crate) fn unused(&self, wanted: &str) -> String {
        let mut name = wanted.to_owned();
        let mut count = 1;
        while self.entry(OsStr::new(&name)).is_some() {
            count += 1;
            name = format!("{wanted}-{count}");
        }
        name
    }

    /// Moves what has a name in it to another name in another directory.
    pub(crate) fn hand(&self, name: &OsStr, to: &Self, new_name: &OsStr) -> io::Result<()> {
        rustix::fs::renameat(&self.directory, name, &to.directory, new_name)?;
        Ok(())
    }
}

fn mounted(path: &Path) -> Failed {
    let shown = path.display();
    let message = format!("{shown} is a mount, which neither moves nor goes with its directory");
    Failed::new(Kind::Conflict, shown.to_string(), message).hint(format!(
        "Run `umount {shown}` on this host and take it out of /etc/fstab, then do this again."
    ))
}

fn unfollowed(path: &Path) -> Failed {
    let shown = path.display();
    let message = format!("{shown} is a link, and another user could change its target");
    Failed::new(Kind::Conflict, shown.to_string(), message).hint(format!(
        "Put what it leads to in its place on this host (`readlink -f {shown}` names that), then do this again."
    ))
}

fn linked(path: &Path, target: &Path) -> Failed {
    let (shown, target) = (path.display(), target.display());
    let message = format!("{shown} is a link to {target}, and a link is not followed");
    Failed::new(Kind::Conflict, shown.to_string(), message).hint(format!(
        "Run `rm {shown}` on this host, then do this again. What is in {target} stays."
    ))
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::symlink};

    use super::*;

    fn made() -> (tempfile::TempDir, PathBuf) {
        let home = tempfile::tempdir().expect("a directory");
        let data = home.path().join("data");
        fs::create_dir_all(data.join("member/wal")).expect("made");
        fs::write(data.join("member/wal/0.wal"), "x").expect("written");
        (home, data)
    }

    fn owner(path: &Path) -> u32 {
        fs::symlink_metadata(path).expect("there").uid()
    }

    #[test]
    fn everything_below_gets_the_user_of_the_directory() {
        let (_home, data) = made();
        let wal = data.join("member/wal");
        fs::write(data.join("twice"), "x").expect("written");
        fs::hard_link(data.join("twice"), wal.join("twice")).expect("linked");
        let tree = Tree::open(&data).expect("a directory");
        assert_eq!(tree.stranger(), None);
        let own = fs::symlink_metadata(&data).expect("there");
        let ids = |uid| Ids {
            uid,
            gid: own.gid(),
        };
        assert!(!tree.give(ids(own.uid())).expect("nothing to do"));
        // Only root may give files away: the test has what systemd and its lab need.
        assert!(tree.give(ids(12345)).expect("given"));
        assert_eq!(owner(&wal.join("0.wal")), 12345);
        assert_eq!(owner(&wal.join("twice")), own.uid());
        assert_eq!(tree.stranger(), Some(PathBuf::from("member")));
    }

    #[test]
    fn a_walk_ends_however_much_there_is() {
        let (_home, data) = made();
        let tree = Tree::open(&data).expect("a directory");
        let mut seen = 0;
        let mut count = |_: &Entry| {
            seen += 1;
            Ok(())
        };
        tree.walk_entries(3, &mut count).expect("three entries");
        let failed = tree.walk_entries(2, &mut count).expect_err("a third one");
        assert!(failed.0.message.contains("more than 2 files"), "{failed:?}");
        assert_eq!(seen, 5);
    }

    #[test]
    fn a_key_is_removed_where_it_lies_and_not_where_a_link_leads() {
        let (home, data) = made();
        let key = Path::new("secrets/key");
        let there = |path: &Path| path.join(key).exists();
        for place in [&data, &home.path().join("theirs")] {
            fs::create_dir_all(place.join("secrets")).expect("made");
            fs::write(place.join(key), "x").expect("written");
        }
        let half = data.join("secrets/.key.1.0.etcd-node-new");
        fs::write(&half, "x").expect("written");
        let tree = Tree::open(&data).expect("a directory");
        tree.remove_below(key).expect("removed");
        assert!(!there(&data) && !half.exists());
        fs::remove_dir(data.join("secrets")).expect("removed");
        symlink(home.path().join("theirs/secrets"), data.join("secrets")).expect("a link");
        tree.remove_below(key).expect("nothing of ours");
        assert!(there(&home.path().join("theirs")));
    }

    #[test]
    fn no_tree_is_too_deep_to_be_removed() {
        let (_home, data) = made();
        let mut held = Tree::open(&data).expect("a directory");
        let name = OsStr::new("deeper");
        for _ in 0..3000 {
            rustix::fs::mkdirat(&held.directory, name, Mode::RWXU).expect("made");
            held = Tree::at(&held.directory, name, &data).expect("a directory");
        }
        let tree = Tree::open(&data).expect("a directory");
        tree.refuse_mounts().expect("there is none");
        tree.remove(name).expect("removed");
        assert_eq!(tree.names().expect("readable"), ["member"]);
    }

    #[test]
    fn a_directory_that_is_exchanged_for_a_link_leads_nowhere() {
        let (home, data) = made();
        let theirs = home.path().join("theirs");
        fs::create_dir_all(theirs.join("wal")).expect("made");
        fs::write(theirs.join("wal/0.wal"), "theirs").expect("written");
        let tree = Tree::open(&data).expect("a directory");
        let mut seen = Vec::new();
        let exchange = &mut |entry: &Entry| {
            let inode = entry.found.st_ino;
            seen.push(inode);
            // What its user does between the check and the work on it.
            if entry.path.ends_with("data/member") {
                fs::rename(&entry.path, home.path().join("away")).expect("renamed");
                symlink(&theirs, &entry.path).expect("a link");
            }
            Ok(())
        };
        tree.walk(exchange).expect("walked");
        let inode = |path: &str| fs::metadata(home.path().join(path)).expect("there").ino();
        assert_eq!(seen, ["away", "away/wal", "away/wal/0.wal"].map(inode));
        tree.remove("member".as_ref()).expect("removed");
        assert_eq!(tree.names().expect("read"), Vec::<OsString>::new());
        assert!(theirs.join("wal/0.wal").exists());
        symlink(&theirs, data.join("deleted")).expect("a link");
        assert!(tree.private("deleted").is_err());
        let refused = Tree::open(&data.join("deleted")).err();
        let hint = refused.map(|failed| failed.0.hint).unwrap_or_default();
        assert!(hint.starts_with("Run `rm "), "{hint}");
    }
}
