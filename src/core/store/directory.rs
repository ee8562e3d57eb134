//! Backups in a local directory that only its owner can write to.

use std::{
    fs,
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};

use formats::backup::{Listed, UNFINISHED};

use crate::error::{Error, ErrorKind};

/// A directory of backups. All of its operations block.
#[derive(Clone, Debug)]
pub struct Directory(PathBuf);

fn failed(doing: &str, path: &Path, error: &io::Error) -> Error {
    let kind = match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => ErrorKind::Full,
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => ErrorKind::Denied,
        io::ErrorKind::NotFound => ErrorKind::Missing,
        io::ErrorKind::AlreadyExists => ErrorKind::Exists,
        _ => ErrorKind::Other,
    };
    Error::new(kind, format!("{doing} {}", path.display()), error.to_string())
}

/// Creates the missing directories, and syncs each into its parent: a backup is only as durable as
/// its path.
fn create_directories(path: &Path) -> io::Result<()> {
    let missing: Vec<&Path> = path.ancestors().take_while(|path| !path.exists()).collect();
    let mut builder = fs::DirBuilder::new();
    builder.recursive(true).mode(0o700).create(path)?;
    let mut parents = missing.iter().filter_map(|path| path.parent());
    // The parent of a relative name is empty.
    parents.try_for_each(|parent| fs::File::open(Path::new(".").join(parent))?.sync_all())
}

impl Directory {
    /// Wraps a path without accessing it.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }

    /// The path of a file in the directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// Starts writing a file.
    pub fn file(&self, path: &str) -> Result<File, Error> {
        let path = self.0.join(path);
        let unfinished = path.with_added_extension(&UNFINISHED[1..]);
        if let Some(parent) = path.parent() {
            create_directories(parent).map_err(|error| failed("creating", parent, &error))?;
        }
        let mut options = fs::OpenOptions::new();
        let file = options.write(true).create(true).truncate(true).mode(0o600).open(&unfinished);
        let file = file.map_err(|error| failed("writing", &path, &error))?;
        Ok(File { open: file, path, unfinished })
    }

    /// Lists the files in the directory, recursively.
    pub fn list(&self) -> Result<Vec<Listed>, Error> {
        let mut files = Vec::new();
        let mut open = vec![self.0.clone()];
        while let Some(directory) = open.pop() {
            let entries = match fs::read_dir(&directory) {
                Ok(entries) => entries,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(failed("listing", &directory, &error)),
            };
            for entry in entries {
                let entry = entry.map_err(|error| failed("listing", &directory, &error))?;
                let path = entry.path();
                let metadata = entry.metadata();
                let metadata = metadata.map_err(|error| failed("listing", &path, &error))?;
                if metadata.is_dir() {
                    open.push(path);
                } else if let Some(name) = path.strip_prefix(&self.0).ok().and_then(Path::to_str) {
                    let written =
                        metadata.modified().ok().and_then(|at| at.duration_since(UNIX_EPOCH).ok());
                    let written_s =
                        written.map_or(0, |age| i64::try_from(age.as_secs()).unwrap_or(i64::MAX));
                    files.push(Listed { path: name.to_owned(), size: metadata.len(), written_s });
                }
            }
        }
        files.sort_by(|one, other| one.path.cmp(&other.path));
        Ok(files)
    }

    /// Deletes files, ignoring missing ones. Returns the first failure.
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

/// A file that is being written. It gets its final name only when it is complete.
#[derive(Debug)]
pub struct File {
    open: fs::File,
    path: PathBuf,
    unfinished: PathBuf,
}

impl File {
    /// Appends bytes.
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let written = self.open.write_all(bytes);
        written.map_err(|error| failed("writing", &self.path, &error))
    }

    /// Opens what has been written so far, and what follows, for reading.
    pub(crate) fn reader(&self) -> Result<fs::File, Error> {
        fs::File::open(&self.unfinished).map_err(|error| failed("reading", &self.path, &error))
    }

    /// Syncs the file and renames it to its final name.
    pub fn complete(self) -> Result<(), Error> {
        let done = self.open.sync_all().and_then(|()| fs::rename(&self.unfinished, &self.path));
        let synced = done.and_then(|()| match self.path.parent() {
            Some(parent) => fs::File::open(parent)?.sync_all(),
            None => Ok(()),
        });
        synced.map_err(|error| failed("writing", &self.path, &error))
    }
}

impl Drop for File {
    fn drop(&mut self) {
        // A completed file has already been renamed.
        let _ = fs::remove_file(&self.unfinished);
    }
}
