//! A directory that only its owner writes to.

use std::{
    fs,
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};

use formats::backup::{Listed, UNFINISHED};

use crate::error::{Error, Kind};

/// A directory for backups. What it does blocks.
#[derive(Clone, Debug)]
pub struct Directory(PathBuf);

fn failed(doing: &str, path: &Path, error: &io::Error) -> Error {
    let kind = match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Kind::Full,
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => Kind::Denied,
        io::ErrorKind::NotFound => Kind::Missing,
        io::ErrorKind::AlreadyExists => Kind::Exists,
        _ => Kind::Other,
    };
    Error::new(
        kind,
        format!("{doing} {}", path.display()),
        error.to_string(),
    )
}

impl Directory {
    /// Nothing is looked at yet.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }

    /// Where a file of it lies.
    pub fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// Begins a file.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn file(&self, path: &str) -> Result<File, Error> {
        let path = self.0.join(path);
        let unfinished = path.with_added_extension(&UNFINISHED[1..]);
        if let Some(parent) = path.parent() {
            let mut builder = fs::DirBuilder::new();
            let made = builder.recursive(true).mode(0o700).create(parent);
            made.map_err(|error| failed("making", parent, &error))?;
        }
        let mut options = fs::OpenOptions::new();
        let file = options
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&unfinished);
        let file = file.map_err(|error| failed("writing", &path, &error))?;
        Ok(File {
            open: file,
            path,
            unfinished,
        })
    }

    /// Files below it.
    ///
    /// # Errors
    /// They cannot be listed.
    pub fn list(&self) -> Result<Vec<Listed>, Error> {
        let (mut files, mut open) = (Vec::new(), vec![self.0.clone()]);
        while let Some(directory) = open.pop() {
            let entries = match fs::read_dir(&directory) {
                Ok(entries) => entries,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(failed("listing", &directory, &error)),
            };
            for entry in entries {
                let entry = entry.map_err(|error| failed("listing", &directory, &error))?;
                let (path, facts) = (entry.path(), entry.metadata());
                let facts = facts.map_err(|error| failed("listing", &path, &error))?;
                if facts.is_dir() {
                    open.push(path);
                } else if let Some(name) = path.strip_prefix(&self.0).ok().and_then(Path::to_str) {
                    let written = facts
                        .modified()
                        .ok()
                        .and_then(|at| at.duration_since(UNIX_EPOCH).ok());
                    let written_s =
                        written.map_or(0, |age| i64::try_from(age.as_secs()).unwrap_or(i64::MAX));
                    files.push(Listed {
                        path: name.to_owned(),
                        size: facts.len(),
                        written_s,
                    });
                }
            }
        }
        files.sort_by(|one, other| one.path.cmp(&other.path));
        Ok(files)
    }

    /// Deletes files. One that is not there is no failure.
    ///
    /// # Errors
    /// The first that was not deleted.
    pub fn delete(&self, paths: &[String]) -> Result<(), Error> {
        for path in paths {
            let path = self.0.join(path);
            match fs::remove_file(&path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    return Err(failed("deleting", &path, &error));
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// A file under way. It has its name only when it is whole.
#[derive(Debug)]
pub struct File {
    open: fs::File,
    path: PathBuf,
    unfinished: PathBuf,
}

impl File {
    /// Writes what comes next.
    ///
    /// # Errors
    /// The disk is full, for example.
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let written = self.open.write_all(bytes);
        written.map_err(|error| failed("writing", &self.path, &error))
    }

    /// Gives it its name, once it is on the disk.
    ///
    /// # Errors
    /// It is not on the disk.
    pub fn complete(self) -> Result<(), Error> {
        let done = self
            .open
            .sync_all()
            .and_then(|()| fs::rename(&self.unfinished, &self.path));
        let synced = done.and_then(|()| match self.path.parent() {
            Some(parent) => fs::File::open(parent)?.sync_all(),
            None => Ok(()),
        });
        synced.map_err(|error| failed("writing", &self.path, &error))
    }
}

impl Drop for File {
    fn drop(&mut self) {
        // Gone already if it is whole.
        let _ = fs::remove_file(&self.unfinished);
    }
}
