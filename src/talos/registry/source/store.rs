//! Uniform access by name to the files of a directory or the entries of a tar file, without
//! extracting them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

use super::ImageError;
use crate::{
    content::{CHUNK_BYTES, Content},
    digest::{Digest, Hasher},
};

/// The size limit of a manifest or configuration, which is read into memory.
const MAX_IN_MEMORY_BYTES: u64 = 8 * 1024 * 1024;
/// The magic numbers of gzip, zstd, xz and bzip2.
const COMPRESSION_MAGIC: [&[u8]; 4] = [b"\x1f\x8b", b"\x28\xb5\x2f\xfd", b"\xfd7zXZ", b"BZh"];

/// The byte range of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Location {
    pub(super) path: PathBuf,
    pub(super) offset: u64,
    pub(super) size: u64,
}

impl Location {
    pub(super) fn content(&self) -> Content {
        Content::File { path: self.path.clone(), offset: self.offset }
    }

    fn reader(&self) -> io::Result<io::Take<File>> {
        let mut file = File::open(&self.path)?;
        file.seek(SeekFrom::Start(self.offset))?;
        Ok(file.take(self.size))
    }
}

/// A directory or a tar file.
#[derive(Debug)]
pub(super) struct Store {
    pub(super) path: PathBuf,
    parts: Parts,
}

#[derive(Debug)]
enum Parts {
    Directory,
    Archive(BTreeMap<String, Entry>),
}

#[derive(Debug)]
enum Entry {
    File {
        offset: u64,
        size: u64,
    },
    /// A link to the entry with this name.
    Link(String),
}

impl Store {
    pub(super) fn open(path: &Path) -> Result<Self, ImageError> {
        let failed = |source| ImageError::Read { path: path.to_owned(), source };
        let is_directory = path.metadata().map_err(failed)?.is_dir();
        let parts = if is_directory {
            Parts::Directory
        } else {
            let mut file = input::open(path, u64::MAX).map_err(failed)?;
            let mut start = Vec::new();
            (&mut file).take(6).read_to_end(&mut start).map_err(failed)?;
            if COMPRESSION_MAGIC.iter().any(|magic| start.starts_with(magic)) {
                return Err(ImageError::Compressed { path: path.to_owned() });
            }
            file.seek(SeekFrom::Start(0)).map_err(failed)?;
            Parts::Archive(entries(file).map_err(failed)?)
        };
        Ok(Self { path: path.to_owned(), parts })
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.locate(name).is_ok()
    }

    /// Locates the entry `name`, following links.
    pub(super) fn locate(&self, name: &str) -> Result<Location, ImageError> {
        let missing = || ImageError::Missing { path: self.path.clone(), name: name.to_owned() };
        match &self.parts {
            Parts::Directory => {
                // The name is untrusted and must not escape the directory.
                if name.split('/').any(|part| part == "..") || name.starts_with('/') {
                    return Err(missing());
                }
                let path = self.path.join(name);
                let metadata = path.metadata().ok().filter(std::fs::Metadata::is_file);
                let size = metadata.ok_or_else(missing)?.len();
                Ok(Location { path, offset: 0, size })
            }
            Parts::Archive(entries) => {
                let mut visited = BTreeSet::new();
                let mut name = strip_dot_slash(name);
                loop {
                    match entries.get(&name).ok_or_else(missing)? {
                        Entry::File { offset, size } => {
                            return Ok(Location {
                                path: self.path.clone(),
                                offset: *offset,
                                size: *size,
                            });
                        }
                        Entry::Link(target) => {
                            let target = target.clone();
                            if !visited.insert(std::mem::replace(&mut name, target)) {
                                return Err(missing());
                            }
                        }
                    }
                }
            }
        }
    }

    /// Reads a small entry into memory.
    pub(super) fn read_small(&self, name: &str) -> Result<Vec<u8>, ImageError> {
        let place = self.locate(name)?;
        if place.size > MAX_IN_MEMORY_BYTES {
            return Err(self.invalid_part(name, &format!("it is too large ({} bytes)", place.size)));
        }
        let mut bytes = Vec::new();
        place
            .reader()
            .and_then(|mut reader| reader.read_to_end(&mut bytes))
            .map_err(|source| self.failed(source))?;
        Ok(bytes)
    }

    /// Streams an entry, and returns its digest and first bytes.
    pub(super) fn digest(&self, place: &Location) -> Result<(Digest, Vec<u8>), ImageError> {
        let mut reader = place.reader().map_err(|source| self.failed(source))?;
        let mut hasher = Hasher::new();
        let mut chunk = vec![0; CHUNK_BYTES];
        let mut start = Vec::new();
        let mut left = place.size;
        loop {
            let read = reader.read(&mut chunk).map_err(|source| self.failed(source))?;
            if read == 0 {
                break;
            }
            left -= read as u64;
            if start.len() < 6 {
                start.extend_from_slice(&chunk[..read.min(6)]);
            }
            hasher.update(&chunk[..read]);
        }
        if left > 0 {
            return Err(self.failed(io::ErrorKind::UnexpectedEof.into()));
        }
        Ok((hasher.finish(), start))
    }

    pub(super) fn invalid_part(&self, name: &str, reason: &dyn std::fmt::Display) -> ImageError {
        ImageError::Part {
            path: self.path.clone(),
            name: name.to_owned(),
            reason: reason.to_string(),
        }
    }

    fn failed(&self, source: io::Error) -> ImageError {
        ImageError::Read { path: self.path.clone(), source }
    }
}

/// Indexes the files and links of a tar file, seeking over their content.
fn entries(file: File) -> io::Result<BTreeMap<String, Entry>> {
    let mut archive = tar::Archive::new(file);
    let mut entries = BTreeMap::new();
    for entry in archive.entries_with_seek()? {
        let entry = entry?;
        let name = strip_dot_slash(&String::from_utf8_lossy(&entry.path_bytes()));
        let kind = entry.header().entry_type();
        let link =
            entry.link_name_bytes().map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        let found = match (kind, link) {
            (tar::EntryType::Regular | tar::EntryType::Continuous, _) => {
                Entry::File { offset: entry.raw_file_position(), size: entry.size() }
            }
            (tar::EntryType::Link, Some(target)) => Entry::Link(strip_dot_slash(&target)),
            (tar::EntryType::Symlink, Some(target)) => Entry::Link(resolve_link(&name, &target)),
            _ => continue,
        };
        entries.insert(name, found);
    }
    Ok(entries)
}

/// Strips a leading `./`.
fn strip_dot_slash(name: &str) -> String {
    name.trim_start_matches("./").to_owned()
}

/// Resolves the target of the symbolic link `name` within the archive.
fn resolve_link(name: &str, target: &str) -> String {
    let mut parts: Vec<&str> = name.split('/').collect();
    parts.pop();
    for part in target.split('/') {
        match part {
            "." | "" => {}
            ".." => {
                parts.pop();
            }
            part => parts.push(part),
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::resolve_link;

    #[test]
    fn resolves_links_within_the_archive() {
        assert_eq!(resolve_link("a/layer.tar", "../b/layer.tar"), "b/layer.tar");
        assert_eq!(resolve_link("layer.tar", "./b/layer.tar"), "b/layer.tar");
        assert_eq!(resolve_link("a/b/c", "../../../../d"), "d");
    }
}
