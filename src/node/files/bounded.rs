//! Files that a service's user owns, read by root.
//!
//! Their owner can make them a link, a pipe that never ends, or larger than the memory of the host. So only
//! a regular file is read, and no more of it than anything of its kind has.

use std::{
    fs::{File, Metadata, OpenOptions},
    io::{self, Read},
    os::unix::fs::OpenOptionsExt,
    path::Path,
};

use rustix::fs::OFlags;

/// Largest file that is read. A chain of certificates has a few thousand bytes.
const LIMIT: u64 = 1 << 20;

/// A file with what is known of it: both are of the same moment, whatever its name is by now.
pub(crate) struct Content {
    pub(crate) bytes: Vec<u8>,
    pub(crate) found: Metadata,
}

/// Reads a regular file.
///
/// # Errors
/// Also for a link, anything else that is no file, and one that is too large.
pub(crate) fn read(path: &Path) -> io::Result<Content> {
    // A pipe without a writer would hold up its opening.
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
    let opened = OpenOptions::new().read(true).custom_flags(flags).open(path);
    content(opened.map_err(|error| {
        if error.raw_os_error() == Some(rustix::io::Errno::LOOP.raw_os_error()) {
            io::Error::other("it is a link, and a link is not followed")
        } else {
            error
        }
    })?)
}

/// The same as text; `None` if it cannot be read. cron and systemd accept comments that are not UTF-8.
pub(crate) fn text(path: &Path) -> Option<String> {
    Some(String::from_utf8_lossy(&read(path).ok()?.bytes).into_owned())
}

/// The same of what is open already.
pub(crate) fn content(file: File) -> io::Result<Content> {
    let found = file.metadata()?;
    if !found.is_file() {
        return Err(io::Error::other("it is no regular file"));
    }
    // With room for all of it at once, no copy of a key is left behind in memory.
    let size = usize::try_from(found.len().min(LIMIT)).unwrap_or_default();
    let mut bytes = Vec::with_capacity(size + 1);
    // It may grow while it is read.
    file.take(LIMIT + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > LIMIT {
        return Err(io::Error::other("it is larger than 1 MiB"));
    }
    Ok(Content { bytes, found })
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::symlink};

    use rustix::fs::{CWD, FileType, Mode, mknodat};

    use super::*;

    #[test]
    fn only_a_regular_file_of_a_sane_size_is_read() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = |name: &str| directory.path().join(name);
        let why = |name: &str| match read(&path(name)) {
            Ok(content) => format!("{} bytes", content.bytes.len()),
            Err(error) => error.to_string(),
        };
        fs::write(path("key"), "x").expect("written");
        assert_eq!(why("key"), "1 bytes");
        symlink(path("key"), path("link")).expect("a link");
        assert_eq!(why("link"), "it is a link, and a link is not followed");
        mknodat(CWD, path("pipe"), FileType::Fifo, Mode::RUSR, 0).expect("a pipe");
        assert_eq!(why("pipe"), "it is no regular file");
        let endless = File::create(path("endless")).expect("a file");
        endless.set_len(1 << 40).expect("a sparse file");
        assert_eq!(why("endless"), "it is larger than 1 MiB");
        assert_eq!(
            read(&path("none")).err().map(|error| error.kind()),
            Some(io::ErrorKind::NotFound)
        );
    }
}
