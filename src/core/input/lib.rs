//! Reads files with limits on their size and on the time to wait for them.
//!
//! A path from a user or on a host can name a disk image, `/dev/zero` or a pipe without a writer.
//! Pipes and devices are not refused outright, because `/dev/null`, `/dev/stdin` and `<(command)`
//! are legitimate inputs. Errors do not name the path; callers add it. `docs/guides/limits.md`
//! states the limits for users.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Read},
    path::Path,
    sync::mpsc,
    thread,
    time::Duration,
};

/// The limit for a key, a certificate chain or a manifest, which have a few kilobytes.
pub const SMALL_FILE_BYTES: u64 = 1 << 20;

/// The limit for a file that grows with a fleet, such as `known_hosts`, a CA bundle or the ledger.
pub const TEXT_FILE_BYTES: u64 = 64 << 20;

/// The limit for a Terraform state.
pub const STATE_BYTES: u64 = 256 << 20;

/// How long a pipe may have no writer.
const OPEN_SECONDS: u64 = 5;

/// How long the writer of a pipe may take. It can be a command that downloads a state.
const READ_SECONDS: u64 = 300;

/// Like [`fs::read`], but fails for more than `max_bytes`, and for a pipe or device that does not
/// deliver in time.
pub fn read(path: impl AsRef<Path>, max_bytes: u64) -> io::Result<Vec<u8>> {
    let path = path.as_ref();
    if fs::metadata(path)?.is_file() {
        return read_file(File::open(path)?, max_bytes);
    }
    let timeouts = [OPEN_SECONDS, READ_SECONDS].map(Duration::from_secs);
    read_special(path, max_bytes, timeouts)
}

/// Like [`read`], for UTF-8.
pub fn read_to_string(path: impl AsRef<Path>, max_bytes: u64) -> io::Result<String> {
    String::from_utf8(read(path, max_bytes)?)
        .map_err(|error| io::Error::new(ErrorKind::InvalidData, error.utf8_error()))
}

/// Reads an open regular file of at most `max_bytes`.
pub fn read_file(file: File, max_bytes: u64) -> io::Result<Vec<u8>> {
    let size = check_regular(&file.metadata()?, max_bytes)?;
    // Allocate once, so that no reallocation leaves a copy of a key in memory.
    let mut bytes = Vec::new();
    bytes.try_reserve_exact(usize::try_from(size + 1).unwrap_or(usize::MAX))?;
    // The file may grow while it is being read.
    read_into(file, bytes, max_bytes)
}

/// Reads a stream of at most `max_bytes`, however long that takes.
pub fn read_stream(stream: impl Read, max_bytes: u64) -> io::Result<Vec<u8>> {
    read_into(stream, Vec::new(), max_bytes)
}

/// Opens a regular file of at most `max_bytes`, for a caller that streams it.
pub fn open(path: &Path, max_bytes: u64) -> io::Result<File> {
    check_regular(&fs::metadata(path)?, max_bytes)?;
    File::open(path)
}

/// Returns the size in bytes.
fn check_regular(metadata: &fs::Metadata, max_bytes: u64) -> io::Result<u64> {
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let size = metadata.len();
    if size > max_bytes {
        let limit = format_size(max_bytes);
        let message = format!("its size of {size} bytes exceeds the limit of {limit}");
        return Err(io::Error::new(ErrorKind::FileTooLarge, message));
    }
    Ok(size)
}

fn read_into(stream: impl Read, mut bytes: Vec<u8>, max_bytes: u64) -> io::Result<Vec<u8>> {
    stream.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > max_bytes {
        let message = format!("its size exceeds the limit of {}", format_size(max_bytes));
        return Err(io::Error::new(ErrorKind::FileTooLarge, message));
    }
    Ok(bytes)
}

/// Reads in a thread, because neither opening nor reading a pipe has a timeout. After a timeout,
/// the thread remains blocked until the pipe is closed or the process exits.
fn read_special(
    path: &Path,
    max_bytes: u64,
    [open_timeout, read_timeout]: [Duration; 2],
) -> io::Result<Vec<u8>> {
    let (opened_sender, opened) = mpsc::channel();
    let (content_sender, content) = mpsc::channel();
    let path = path.to_owned();
    thread::Builder::new().spawn(move || {
        let file = File::open(path);
        if opened_sender.send(()).is_ok() {
            let _ = content_sender.send(file.and_then(|file| read_stream(file, max_bytes)));
        }
    })?;
    let timed_out = |what: &str, timeout: Duration| {
        let seconds = timeout.as_secs();
        let message = format!("it is a pipe or device that {what} within {seconds} s");
        io::Error::new(ErrorKind::TimedOut, message)
    };
    opened
        .recv_timeout(open_timeout)
        .map_err(|_| timed_out("no process opened for writing", open_timeout))?;
    content.recv_timeout(read_timeout).map_err(|_| timed_out("did not end", read_timeout))?
}

fn format_size(bytes: u64) -> String {
    match bytes.trailing_zeros() {
        30.. => format!("{} GiB", bytes >> 30),
        20.. => format!("{} MiB", bytes >> 20),
        _ => format!("{bytes} bytes"),
    }
}

#[cfg(test)]
mod tests {
    use std::{path::PathBuf, process::Command};

    use property::assert_error;

    use super::*;

    fn outcome(result: io::Result<Vec<u8>>) -> String {
        result.map_or_else(|error| error.to_string(), |bytes| format!("{} bytes", bytes.len()))
    }

    #[expect(clippy::disallowed_methods, reason = "these tests have no runtime")]
    fn pipe(directory: &Path) -> PathBuf {
        let path = directory.join("pipe");
        let created = Command::new("mkfifo").arg(&path).status();
        assert!(created.expect("mkfifo").success());
        path
    }

    #[test]
    fn accepts_the_limit_and_refuses_one_byte_more() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        fs::write(file.path(), "abc").expect("written");
        assert_eq!(read_to_string(file.path(), 3).expect("read"), "abc");
        assert_eq!(
            outcome(read(file.path(), 2)),
            "its size of 3 bytes exceeds the limit of 2 bytes"
        );
        assert!(open(file.path(), 3).is_ok());
        assert_error(open(file.path(), 2), "FileTooLarge");
        assert_eq!(outcome(read_stream(&b"abc"[..], 3)), "3 bytes");
        assert_eq!(outcome(read_stream(&b"abc"[..], 2)), "its size exceeds the limit of 2 bytes");
    }

    #[test]
    fn reads_devices_up_to_the_limit() {
        assert_eq!(outcome(read("/dev/null", SMALL_FILE_BYTES)), "0 bytes");
        assert_eq!(
            outcome(read("/dev/zero", SMALL_FILE_BYTES)),
            "its size exceeds the limit of 1 MiB"
        );
        assert_error(open(Path::new("/dev/zero"), u64::MAX), "not a regular file");
    }

    #[test]
    fn reads_a_pipe_that_has_a_writer() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = pipe(directory.path());
        thread::scope(|scope| {
            scope.spawn(|| fs::write(&path, "abc").expect("written"));
            assert_eq!(outcome(read(&path, 3)), "3 bytes");
        });
    }

    #[test]
    fn gives_up_on_a_pipe_without_a_writer_or_without_an_end() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = pipe(directory.path());
        assert_eq!(
            outcome(read_special(&path, 3, [Duration::ZERO; 2])),
            "it is a pipe or device that no process opened for writing within 0 s"
        );
        let writer = File::options().read(true).write(true).open(&path);
        let _writer = writer.expect("opened");
        let timeouts = [Duration::from_mins(1), Duration::ZERO];
        assert_eq!(
            outcome(read_special(&path, 3, timeouts)),
            "it is a pipe or device that did not end within 0 s"
        );
    }
}
