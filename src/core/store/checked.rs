//! Verifies streams that end with their own checksum.

use std::io::{self, Cursor, Read};

use aws_lc_rs::digest::{Context, SHA256};

/// The length of the trailing SHA-256 (for etcd snapshots, see `Snapshot` in `maintenance.go`).
const TRAILER: usize = 32;

/// The size and checksums of a verified stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    /// Size in bytes, excluding the trailer.
    pub size: u64,
    /// SHA-256 of the content, excluding the trailer; hex.
    pub sha256: String,
    /// SHA-256 of the whole stream, including the checksum at its end; hex.
    pub stream_sha256: String,
}

/// A verifier for a stream whose last bytes are the checksum of the rest.
pub struct Checked {
    hash: Context,
    size: u64,
    /// The last bytes so far, which may be the trailer.
    last: Vec<u8>,
}

impl Default for Checked {
    fn default() -> Self {
        Self { hash: Context::new(&SHA256), size: 0, last: Vec::new() }
    }
}

impl Checked {
    /// Consumes the next chunk.
    pub fn take(&mut self, chunk: &[u8]) {
        let content = (self.last.len() + chunk.len()).saturating_sub(TRAILER);
        let of_last = content.min(self.last.len());
        let of_chunk = content - of_last;
        self.hash.update(&self.last[..of_last]);
        self.hash.update(&chunk[..of_chunk]);
        self.last.drain(..of_last);
        self.last.extend_from_slice(&chunk[of_chunk..]);
        self.size += content as u64;
    }

    /// Verifies the trailer. Fails if the stream is corrupt or truncated.
    pub fn finish(self) -> Result<Content, String> {
        let mut stream = self.hash.clone();
        stream.update(&self.last);
        let sha256 = self.hash.finish();
        if sha256.as_ref() != self.last {
            return Err(format!("its checksum does not match after {} bytes", self.size));
        }
        Ok(Content {
            size: self.size,
            sha256: hex::encode(sha256),
            stream_sha256: hex::encode(stream.finish()),
        })
    }
}

/// A reader that appends the checksum, which turns a member's database file into a snapshot.
pub struct WithChecksum<R> {
    content: R,
    /// `None` after the end of the content.
    hash: Option<Context>,
    trailer: Cursor<Vec<u8>>,
}

impl<R> WithChecksum<R> {
    /// Wraps the content.
    pub fn new(content: R) -> Self {
        Self { content, hash: Some(Context::new(&SHA256)), trailer: Cursor::default() }
    }
}

impl<R: Read> Read for WithChecksum<R> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        if let Some(hash) = &mut self.hash {
            let count = self.content.read(bytes)?;
            hash.update(&bytes[..count]);
            if count > 0 || bytes.is_empty() {
                return Ok(count);
            }
        }
        if let Some(hash) = self.hash.take() {
            self.trailer = Cursor::new(hash.finish().as_ref().to_vec());
        }
        self.trailer.read(bytes)
    }
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::digest::digest;
    use property::assert_error;

    use super::*;

    fn check(chunks: &[&[u8]]) -> Result<u64, String> {
        let mut checked = Checked::default();
        for chunk in chunks {
            checked.take(chunk);
        }
        checked.finish().map(|content| content.size)
    }

    #[test]
    fn the_checksum_at_the_end_is_found_however_the_stream_is_cut() {
        let content: Vec<u8> = (0..=255).collect();
        let mut stream = content.clone();
        stream.extend_from_slice(digest(&SHA256, &content).as_ref());
        let mut appended = Vec::new();
        let read = WithChecksum::new(&content[..]).read_to_end(&mut appended);
        assert_eq!((read.ok(), &appended), (Some(288), &stream));
        for size in [1, 7, 31, 32, 33, 200, 288] {
            assert_eq!(check(&stream.chunks(size).collect::<Vec<_>>()), Ok(256), "{size}");
        }
        assert_error(check(&[&stream[..287]]), "checksum does not match");
        assert_error(check(&[&content]), "checksum does not match");
        assert_error(check(&[]), "checksum does not match");
        stream[3] ^= 1;
        assert_error(check(&[&stream]), "checksum does not match");
    }
}
