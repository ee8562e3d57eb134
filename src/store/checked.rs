//! Streams that end with a checksum of their own.

use aws_lc_rs::digest::{Context, SHA256};

/// SHA-256 of all that comes before it (of a snapshot of etcd: `maintenance.go`, `Snapshot`).
const TRAILER: usize = 32;

/// What was in the stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    /// Without the checksum at its end, in bytes.
    pub size: u64,
    /// Hex.
    pub sha256: String,
    /// SHA-256 of the whole stream, including the checksum at its end; hex.
    pub stream_sha256: String,
}

/// A stream whose last bytes are the checksum of all others.
pub struct Checked {
    hash: Context,
    size: u64,
    /// What may be the checksum.
    last: Vec<u8>,
}

impl Default for Checked {
    fn default() -> Self {
        Self {
            hash: Context::new(&SHA256),
            size: 0,
            last: Vec::new(),
        }
    }
}

impl Checked {
    /// Takes what comes next.
    pub fn take(&mut self, piece: &[u8]) {
        let content = (self.last.len() + piece.len()).saturating_sub(TRAILER);
        let of_last = content.min(self.last.len());
        let of_piece = content - of_last;
        self.hash.update(&self.last[..of_last]);
        self.hash.update(&piece[..of_piece]);
        self.last.drain(..of_last);
        self.last.extend_from_slice(&piece[of_piece..]);
        self.size += content as u64;
    }

    /// What was in it.
    ///
    /// # Errors
    /// It holds something else than its checksum says, or was cut off.
    pub fn finish(self) -> Result<Content, String> {
        let mut stream = self.hash.clone();
        stream.update(&self.last);
        let sha256 = self.hash.finish();
        if sha256.as_ref() != self.last {
            return Err(format!(
                "after {} bytes its checksum does not fit",
                self.size
            ));
        }
        Ok(Content {
            size: self.size,
            sha256: hex::encode(sha256),
            stream_sha256: hex::encode(stream.finish()),
        })
    }
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::digest::digest;

    use super::*;

    fn check(pieces: &[&[u8]]) -> Result<u64, String> {
        let mut checked = Checked::default();
        for piece in pieces {
            checked.take(piece);
        }
        checked.finish().map(|content| content.size)
    }

    #[test]
    fn the_checksum_at_the_end_is_found_however_the_stream_is_cut() {
        let content: Vec<u8> = (0..=255).collect();
        let mut stream = content.clone();
        stream.extend_from_slice(digest(&SHA256, &content).as_ref());
        for size in [1, 7, 31, 32, 33, 200, 288] {
            assert_eq!(
                check(&stream.chunks(size).collect::<Vec<_>>()),
                Ok(256),
                "{size}"
            );
        }
        assert!(check(&[&stream[..287]]).is_err(), "cut");
        assert!(check(&[&content]).is_err(), "without a checksum");
        assert!(check(&[]).is_err());
        stream[3] ^= 1;
        assert!(check(&[&stream]).is_err(), "one flipped bit");
    }
}
