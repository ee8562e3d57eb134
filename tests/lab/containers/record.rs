//! The record of a lab in its directory, which lets another process use or remove the lab.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::containers::bridge::Network;
use crate::containers::host;
use crate::process::Process;

const FILE: &str = "lab.json";
/// Layout of the record and the directory. A directory of another format is removed by the lab that
/// created it.
pub(crate) const FORMAT: u32 = 1;

/// The record could not be read, written or removed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to access {}", path.display())]
    File { path: PathBuf, source: io::Error },
    /// The record is malformed.
    #[error("failed to read the record {}", path.display())]
    Parse { path: PathBuf, source: serde_json::Error },
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) format: u32,
    /// The process that the lab is tied to, or `None` for a persistent lab.
    pub(crate) owner: Option<Process>,
    /// Process that is creating the lab; `None` when it is complete.
    pub(crate) maker: Option<Process>,
    pub(crate) network: Option<Network>,
    pub(crate) hosts: Vec<host::Record>,
}

impl Record {
    pub(crate) fn new(owner: Option<Process>, maker: Option<Process>) -> Self {
        Self { format: FORMAT, owner, maker, network: None, hosts: Vec::new() }
    }

    /// The record in `directory`; `None` if there is none.
    pub(crate) fn load(directory: &Path) -> Result<Option<Self>, Error> {
        let path = directory.join(FILE);
        match fs::read(&path) {
            Ok(text) => serde_json::from_slice(&text)
                .map(Some)
                .map_err(|source| Error::Parse { path, source }),
            Err(source) if source.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(Error::File { path, source }),
        }
    }

    pub(crate) fn save(&self, directory: &Path) -> Result<(), Error> {
        let path = directory.join(FILE);
        let text = serde_json::to_vec_pretty(self)
            .map_err(|source| Error::Parse { path: path.clone(), source })?;
        write_whole(&path, &text)
    }

    /// Removes `directory`, starting with its record. The next cleanup removes any directory
    /// without one.
    pub(crate) fn remove(directory: &Path) -> Result<(), Error> {
        for result in [fs::remove_file(directory.join(FILE)), fs::remove_dir_all(directory)] {
            match result {
                Err(source) if source.kind() != io::ErrorKind::NotFound => {
                    return Err(Error::File { path: directory.to_owned(), source });
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Whether the process that the lab depends on has exited.
    pub(crate) fn is_leftover(&self) -> bool {
        [&self.owner, &self.maker].into_iter().flatten().any(|process| !process.is_alive())
    }
}

/// Replaces a file atomically.
pub(crate) fn write_whole(path: &Path, content: &[u8]) -> Result<(), Error> {
    let new = path.with_extension("new");
    fs::write(&new, content)
        .and_then(|()| fs::rename(&new, path))
        .map_err(|source| Error::File { path: path.to_owned(), source })
}
