//! Opens, creates and copies the files of an open directory.

use std::{
    fs::File,
    io,
    os::{
        fd::AsRawFd as _,
        unix::fs::{MetadataExt as _, fchown},
    },
    path::{Path, PathBuf},
    process::Stdio,
};

use rustix::fs::{FileType, Mode, OFlags, openat};

use super::{MAX_DEPTH, Tree};
use crate::failure::Failed;

impl Tree {
    /// The path at which it was opened, for messages.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// A path that leads to this directory while it is open, whatever happens to its ancestors.
    pub(crate) fn by_descriptor(&self) -> PathBuf {
        PathBuf::from(format!("/proc/self/fd/{}", self.directory.as_raw_fd()))
    }

    /// The directory as the standard input of a command.
    pub(crate) fn to_stdio(&self) -> io::Result<Stdio> {
        self.directory.try_clone().map(Stdio::from)
    }

    /// Waits for an exclusive lock, which lasts while the directory is open.
    pub(crate) fn lock(&self) -> Result<(), Failed> {
        self.directory.lock().map_err(|error| self.failed("locking", error))
    }

    pub(crate) fn subdirectory(&self, name: &str) -> Result<Self, Failed> {
        let path = self.path.join(name);
        Self::at(&self.directory, name.as_ref(), &path)
            .map_err(|error| Failed::io("opening the directory", &path, &error))
    }

    pub(crate) fn rename(&self, name: &str, to: &Self, new_name: &str) -> Result<(), Failed> {
        self.move_entry(name.as_ref(), to, new_name.as_ref())
            .map_err(|error| Failed::io("moving", &self.path.join(name), &error))
    }

    pub(crate) fn open_file(&self, name: &str) -> Result<File, Failed> {
        self.open_regular(name, OFlags::RDONLY)
    }

    pub(crate) fn open_file_to_write(&self, name: &str) -> Result<File, Failed> {
        self.open_regular(name, OFlags::RDWR)
    }

    /// Creates a private file that belongs to the directory's owner.
    pub(crate) fn create_file(&self, name: &str) -> Result<File, Failed> {
        let file = self.open_regular(name, OFlags::RDWR | OFlags::CREATE | OFlags::EXCL)?;
        let owned = self.directory.metadata();
        let owned = owned.and_then(|own| fchown(&file, Some(own.uid()), Some(own.gid())));
        owned.map_err(|error| Failed::io("creating", &self.path.join(name), &error))?;
        Ok(file)
    }

    /// Refuses a link, and a file with several hard links, which may be another user's.
    fn open_regular(&self, name: &str, flags: OFlags) -> Result<File, Failed> {
        let flags = flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let open = || {
            let file = File::from(openat(&self.directory, name, flags, Mode::RUSR | Mode::WUSR)?);
            let found = file.metadata()?;
            if !found.is_file()
                || (found.nlink() > 1 && found.uid() != self.directory.metadata()?.uid())
            {
                return Err(io::Error::other("it is not a regular file of this directory's user"));
            }
            Ok(file)
        };
        open().map_err(|error| Failed::io("opening", &self.path.join(name), &error))
    }

    /// The total length of the files below it.
    pub(crate) fn size_bytes(&self) -> Result<u64, Failed> {
        let mut total = 0;
        self.walk(&mut |entry| {
            total += entry.found.st_size.unsigned_abs();
            Ok(())
        })?;
        Ok(total)
    }

    /// Copies its directories and regular files into the empty directory `to`, and syncs them.
    pub(crate) fn copy_into(&self, to: &Self) -> Result<(), Failed> {
        self.copy_levels(to, MAX_DEPTH)
    }

    fn copy_levels(&self, to: &Self, levels: usize) -> Result<(), Failed> {
        for name in self.names()? {
            let Some((entry, name)) = self.entry(&name).zip(name.to_str()) else { continue };
            match FileType::from_raw_mode(entry.found.st_mode) {
                FileType::Directory if levels > 0 => {
                    let below = to.private_subdirectory(name)?;
                    self.subdirectory(name)?.copy_levels(&below, levels - 1)?;
                }
                FileType::RegularFile => {
                    let mut copy = to.create_file(name)?;
                    io::copy(&mut self.open_file(name)?, &mut copy)
                        .and_then(|_| copy.sync_all())
                        .map_err(|error| Failed::io("writing", &to.path.join(name), &error))?;
                }
                _ => {}
            }
        }
        to.sync()
    }
}
