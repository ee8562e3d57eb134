//! Recompresses a release archive for a slow link, while it is being sent.
//!
//! etcd, step-ca and step are Go programs with the same runtime and many of the same libraries.
//! With zstd's long-distance matching and the step binary as a dictionary, the archives of etcd and
//! step-ca shrink to about half their size.

use std::{
    fs::File,
    io::{self, Read, Write},
    path::Path,
};

use flate2::read::MultiGzDecoder;
use sha2::{Digest, Sha256};
use tokio::{net::unix::pipe, task::JoinHandle};

use super::{Archive, Error};

/// At this level, one core compresses faster than a link of 20 Mbit/s sends. At higher levels, it
/// does not.
const LEVEL: i32 = 9;
/// 128 MiB spans the dictionary and an archive, and is the largest window that a decoder accepts by
/// default.
const WINDOW_LOG: u32 = 27;

/// A binary that the receiving host has already installed.
pub(crate) struct Dictionary {
    pub(crate) archive: Archive,
    /// Its file name in that archive.
    pub(crate) name: &'static str,
}

/// A compression in progress. It ends early if `stream` is dropped.
pub(crate) struct Recompression {
    pub(crate) stream: pipe::Receiver,
    /// Returns the SHA-256 of the stream, or `None` if the stream was dropped before its end.
    pub(crate) task: JoinHandle<Result<Option<String>, Error>>,
}

/// Starts to compress the tar file of `archive`.
pub(crate) fn start(
    archive: Archive,
    dictionary: Option<Dictionary>,
) -> Result<Recompression, Error> {
    let (sender, stream) = pipe::pipe().map_err(failed(&archive.path))?;
    let output = File::from(sender.into_blocking_fd().map_err(failed(&archive.path))?);
    let task = tokio::task::spawn_blocking(move || {
        let dictionary = match dictionary {
            Some(Dictionary { archive, name }) => {
                extract(&archive.path, name).map_err(failed(&archive.path))?
            }
            None => Vec::new(),
        };
        match compress(&archive, &dictionary, output) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(None),
            result => result.map(Some).map_err(failed(&archive.path)),
        }
    });
    Ok(Recompression { stream, task })
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> Error {
    let path = path.to_owned();
    move |source| Error::File { path, source }
}

fn extract(archive: &Path, name: &str) -> io::Result<Vec<u8>> {
    let mut archive = tar::Archive::new(MultiGzDecoder::new(File::open(archive)?));
    for entry in archive.entries()? {
        let mut entry = entry?;
        if entry.header().entry_type().is_file() && entry.path()?.ends_with(name) {
            let mut content = Vec::new();
            entry.read_to_end(&mut content)?;
            return Ok(content);
        }
    }
    Err(io::Error::other(format!("it does not contain {name}")))
}

/// Returns the SHA-256 of the output.
fn compress(archive: &Archive, dictionary: &[u8], output: impl Write) -> io::Result<String> {
    let mut encoder = zstd::Encoder::with_ref_prefix(Hashed::new(output), LEVEL, dictionary)?;
    encoder.long_distance_matching(true)?;
    encoder.window_log(WINDOW_LOG)?;
    encoder.include_checksum(true)?;
    let mut input = Hashed::new(File::open(&archive.path)?);
    io::copy(&mut MultiGzDecoder::new(&mut input), &mut encoder)?;
    // The host cannot verify the archive's checksum, but it rejects a stream that is not finished.
    if input.sha256() != archive.sha256 {
        return Err(io::Error::other("it changed after it was verified"));
    }
    Ok(encoder.finish()?.sha256())
}

/// Hashes the bytes that pass through it.
struct Hashed<T> {
    inner: T,
    hasher: Sha256,
}

impl<T> Hashed<T> {
    fn new(inner: T) -> Self {
        let hasher = Sha256::new();
        Self { inner, hasher }
    }

    fn sha256(self) -> String {
        hex::encode(self.hasher.finalize())
    }
}

impl<R: Read> Read for Hashed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        self.hasher.update(&buffer[..count]);
        Ok(count)
    }
}

impl<W: Write> Write for Hashed<W> {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        let count = self.inner.write(buffer)?;
        self.hasher.update(&buffer[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

#[cfg(test)]
mod tests {
    use flate2::{Compression, write::GzEncoder};
    use property::assert_error;

    use super::*;

    /// A verified archive with these contents. Compression treats them as opaque bytes.
    fn archive(directory: &Path, contents: &[u8]) -> Archive {
        let path = directory.join("etcd.tar.gz");
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(contents).expect("memory");
        let gzip = encoder.finish().expect("memory");
        std::fs::write(&path, &gzip).expect("a file");
        let sha256 = hex::encode(Sha256::digest(gzip));
        Archive { path, sha256 }
    }

    fn decompress(stream: &[u8], dictionary: &[u8]) -> io::Result<Vec<u8>> {
        let mut contents = Vec::new();
        zstd::Decoder::with_ref_prefix(stream, dictionary)?.read_to_end(&mut contents)?;
        Ok(contents)
    }

    #[test]
    fn omits_what_the_dictionary_contains() {
        let directory = tempfile::tempdir().expect("a directory");
        let hashes = (0..4096_u32).flat_map(|number| Sha256::digest(number.to_le_bytes()));
        let incompressible: Vec<u8> = hashes.collect();
        let archive = archive(directory.path(), &incompressible);
        let mut stream = Vec::new();
        let sha256 = compress(&archive, &incompressible, &mut stream).expect("a stream");
        assert_eq!(sha256, hex::encode(Sha256::digest(&stream)));
        assert!(stream.len() < 1000, "{} bytes", stream.len());
        let contents = decompress(&stream, &incompressible).expect("a complete stream");
        assert!(contents == incompressible);
    }

    #[test]
    fn does_not_finish_an_archive_that_changed_after_its_verification() {
        let directory = tempfile::tempdir().expect("a directory");
        let verified = archive(directory.path(), b"verified");
        archive(directory.path(), b"replaced");
        let mut stream = Vec::new();
        let error = compress(&verified, &[], &mut stream).expect_err("another archive");
        assert!(error.to_string().contains("changed"), "{error}");
        assert_error(decompress(&stream, &[]), "UnexpectedEof");
    }
}
