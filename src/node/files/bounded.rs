//! Lets root safely read files that a service user owns.
//!
//! That user could replace a file with a symbolic link, an endless pipe or a huge file, so only
//! regular files up to a size limit are read.

use std::{
    fs::{File, Metadata, OpenOptions},
    io,
    os::unix::fs::OpenOptionsExt,
    path::Path,
};

use rustix::fs::OFlags;

/// A file's content and metadata, both from the same file descriptor.
pub(crate) struct Content {
    pub(crate) bytes: Vec<u8>,
    pub(crate) found: Metadata,
}

/// Reads a regular file. Fails for symbolic links, special files and files over the limit.
pub(crate) fn read(path: &Path) -> io::Result<Content> {
    content(open(path)?)
}

/// Opens a file of any size for reading. Fails for symbolic links.
pub(crate) fn open(path: &Path) -> io::Result<File> {
    // Without `NONBLOCK`, opening a pipe that has no writer would block.
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
    let opened = OpenOptions::new().read(true).custom_flags(flags).open(path);
    opened.map_err(|error| {
        if error.raw_os_error() == Some(rustix::io::Errno::LOOP.raw_os_error()) {
            io::Error::other("it is a symbolic link, which is not followed")
        } else {
            error
        }
    })
}

/// Like [`read`], as lossy UTF-8, because cron and systemd accept comments in other encodings.
/// Returns `None` on any error.
pub(crate) fn text(path: &Path) -> Option<String> {
    Some(String::from_utf8_lossy(&read(path).ok()?.bytes).into_owned())
}

/// Like [`read`], for a file that is already open.
pub(crate) fn content(file: File) -> io::Result<Content> {
    let found = file.metadata()?;
    let bytes = input::read_file(file, input::SMALL_FILE_BYTES)?;
    Ok(Content { bytes, found })
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::symlink};

    use rustix::fs::{CWD, FileType, Mode, mknodat};

    use super::*;

    #[test]
    fn reads_only_small_regular_files() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = |name: &str| directory.path().join(name);
        let why = |name: &str| match read(&path(name)) {
            Ok(content) => format!("{} bytes", content.bytes.len()),
            Err(error) => error.to_string(),
        };
        fs::write(path("key"), "x").expect("written");
        assert_eq!(why("key"), "1 bytes");
        symlink(path("key"), path("link")).expect("a link");
        assert_eq!(why("link"), "it is a symbolic link, which is not followed");
        mknodat(CWD, path("pipe"), FileType::Fifo, Mode::RUSR, 0).expect("a pipe");
        assert_eq!(why("pipe"), "it is not a regular file");
        let endless = File::create(path("endless")).expect("a file");
        endless.set_len(1 << 40).expect("a sparse file");
        assert_eq!(why("endless"), "its size of 1099511627776 bytes exceeds the limit of 1 MiB");
        assert_eq!(
            read(&path("none")).err().map(|error| error.kind()),
            Some(io::ErrorKind::NotFound)
        );
    }
}
