//! Unpacks a release archive while it is being uploaded.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use flate2::read::MultiGzDecoder;
use prost::bytes::Bytes;
use tokio::sync::mpsc;

use crate::{
    failure::Failed,
    files::{digest::Hasher, root::Root},
    proto::{InstallBinary, InstallHeader, Recompressed, failure::Kind},
};

/// Sends the chunks of an upload. Closing the channel ends the upload.
pub(crate) type Sender = mpsc::Sender<io::Result<Bytes>>;
/// Receives the chunks on a blocking thread.
pub(crate) type Chunks = mpsc::Receiver<io::Result<Bytes>>;

/// Buffers a few chunks, so that the network can run ahead of the disk.
pub(crate) fn channel() -> (Sender, Chunks) {
    mpsc::channel(8)
}

/// Guards against decompression bombs. It is several times the unpacked size of the largest
/// release.
const LIMIT_MIB: u64 = 512;

/// Reads the chunks as one stream, and hashes them.
struct Incoming {
    chunks: Chunks,
    rest: Bytes,
    hasher: Hasher,
    received_bytes: u64,
}

impl Read for Incoming {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty() {
            let Some(chunk) = self.chunks.blocking_recv() else {
                return Ok(0);
            };
            self.rest = chunk?;
            self.hasher.update(&self.rest);
            self.received_bytes += self.rest.len() as u64;
        }
        let count = buffer.len().min(self.rest.len());
        buffer[..count].copy_from_slice(&self.rest.split_to(count));
        Ok(count)
    }
}

/// Fails after a fixed number of bytes.
struct Limited<R> {
    from: R,
    left: u64,
}

impl<R> Limited<R> {
    fn new(from: R) -> Self {
        let left = LIMIT_MIB << 20;
        Self { from, left }
    }
}

impl<R: Read> Read for Limited<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.from.read(buffer)?;
        let left = self.left.checked_sub(count as u64);
        self.left = left.ok_or_else(|| {
            let what = format!(
                "it unpacks to more than {LIMIT_MIB} MiB, which is larger than any release"
            );
            io::Error::new(io::ErrorKind::InvalidData, what)
        })?;
        Ok(count)
    }
}

/// Extracts the binaries into `to` and verifies the archive's checksum. The files must not be
/// trusted unless this succeeds.
pub(super) fn unpack(
    root: &Root,
    header: &InstallHeader,
    chunks: Chunks,
    to: &Path,
) -> Result<(), Failed> {
    let mut incoming =
        Incoming { chunks, rest: Bytes::new(), hasher: Hasher::new(), received_bytes: 0 };
    let result = if let Some(recompressed) = &header.recompressed {
        let dictionary = read_dictionary(root, recompressed)?;
        extract_recompressed(&header.binaries, &mut incoming, &dictionary, to)
    } else {
        let tar = Limited::new(MultiGzDecoder::new(&mut incoming));
        extract(&header.binaries, tar, to)
    };
    if let Err(error) = &result
        && !is_invalid_archive(error)
    {
        return Err(Failed::io("unpacking to", to, error));
    }
    // Trailing bytes after the archive count towards the checksum.
    io::copy(&mut incoming, &mut io::sink())
        .map_err(|error| Failed::io("receiving the archive for", to, &error))?;
    // A cancelled stream ends like a complete one.
    if incoming.received_bytes < header.size_bytes {
        return Err(Failed::new(Kind::NotYet, &header.directory, "the upload was cancelled"));
    }
    let sha256 = incoming.hasher.finish();
    if header.recompressed.is_none() && sha256 != header.archive_sha256 {
        let expected = &header.archive_sha256;
        return Err(Failed::new(
            Kind::ChecksumMismatch,
            &header.directory,
            format!("the uploaded archive has SHA-256 {sha256}, but {expected} was expected"),
        ));
    }
    let found = result.map_err(|error| {
        Failed::invalid(&header.directory, format!("the archive cannot be unpacked: {error}"))
    })?;
    match header.binaries.iter().zip(found).find(|(_, found)| *found == Match::None) {
        None => Ok(()),
        Some((binary, _)) => Err(Failed::new(
            Kind::NotFound,
            &binary.member,
            format!("the archive does not contain {}", binary.member),
        )),
    }
}

/// Whether the archive itself is invalid, as opposed to a disk or connection error.
fn is_invalid_archive(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::InvalidData
            | io::ErrorKind::InvalidInput
            | io::ErrorKind::UnexpectedEof
            | io::ErrorKind::Other
    )
}

/// How closely an archive member matches the requested path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    None,
    /// Only the file name matches. Release archives of one version exist with and without a
    /// top-level directory.
    Name,
    Path,
}

fn read_dictionary(root: &Root, recompressed: &Recompressed) -> Result<Vec<u8>, Failed> {
    if recompressed.dictionary_path.is_empty() {
        return Ok(Vec::new());
    }
    let path = root.checked_path(&recompressed.dictionary_path)?;
    // The dictionary is a binary from another archive, so the same limit applies.
    input::read(&path, LIMIT_MIB << 20).map_err(|error| Failed::io("reading", &path, &error))
}

fn extract_recompressed(
    binaries: &[InstallBinary],
    incoming: &mut Incoming,
    dictionary: &[u8],
    to: &Path,
) -> io::Result<Vec<Match>> {
    let decoder = zstd::Decoder::with_ref_prefix(io::BufReader::new(incoming), dictionary)?;
    let mut tar = Limited::new(decoder);
    let found = extract(binaries, &mut tar, to)?;
    // Only the end of the stream shows that it is complete, and that its checksum matches.
    io::copy(&mut tar, &mut io::sink())?;
    Ok(found)
}

fn extract(binaries: &[InstallBinary], tar: impl Read, to: &Path) -> io::Result<Vec<Match>> {
    let mut found = vec![Match::None; binaries.len()];
    let mut archive = tar::Archive::new(tar);
    for entry in archive.entries()? {
        let mut entry = entry?;
        if !entry.header().entry_type().is_file() {
            continue;
        }
        let member = entry.path()?.to_string_lossy().trim_start_matches("./").to_owned();
        let best = binaries
            .iter()
            .enumerate()
            .map(|(at, binary)| (at, match_member(&binary.member, &member)))
            .find(|(at, fit)| *fit > found[*at]);
        if let Some((at, fit)) = best {
            write(&mut entry, &to.join(&binaries[at].name))?;
            found[at] = fit;
        }
    }
    Ok(found)
}

fn match_member(requested: &str, member: &str) -> Match {
    let last = |path: &str| path.rsplit('/').next().unwrap_or_default().to_owned();
    if requested == member {
        Match::Path
    } else if last(requested) == last(member) {
        Match::Name
    } else {
        Match::None
    }
}

fn write(from: &mut impl Read, to: &Path) -> io::Result<()> {
    use std::os::unix::fs::PermissionsExt;
    // With a small buffer, inflating spends most of its time copying the window.
    let mut file = io::BufWriter::with_capacity(1 << 20, File::create(to)?);
    io::copy(from, &mut file)?;
    let file = file.into_inner()?;
    file.set_permissions(std::fs::Permissions::from_mode(0o755))?;
    file.sync_all()
}
