//! Stand-ins for images that would take gigabytes to build.

use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use registry::{Digest, Hasher};

/// The chunk size in bytes.
const PIECE: usize = 64 * 1024;

/// Deterministic bytes derived from a name, with the ISO and qcow2 magic numbers at their offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StandIn {
    name: String,
    size: u64,
}

impl StandIn {
    pub(crate) fn new(name: impl Into<String>, size: u64) -> Self {
        Self { name: name.into(), size }
    }

    /// Number of bytes.
    pub fn size_bytes(&self) -> u64 {
        self.size
    }

    fn piece(&self, index: u64) -> Bytes {
        let start = index * PIECE as u64;
        let length = usize::try_from(self.size - start).map_or(PIECE, |left| left.min(PIECE));
        let mut state = Digest::of(format!("{}#{index}", self.name).as_bytes())
            .hex()
            .bytes()
            .fold(0xcbf2_9ce4_8422_2325_u64, |state, byte| {
                (state ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
            });
        let mut piece = Vec::with_capacity(PIECE);
        while piece.len() < PIECE {
            // xorshift64: quick, and it does not compress.
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            piece.extend_from_slice(&state.to_le_bytes());
        }
        if index == 0 {
            let (at, mark): (usize, &[u8]) = match self.name.rsplit('.').next() {
                Some("iso") => (0x8000, b"\x01CD001\x01"),
                Some("qcow2") => (0, b"QFI\xfb\0\0\0\x03"),
                _ => (0, b""),
            };
            piece[at..at + mark.len()].copy_from_slice(mark);
        }
        piece.truncate(length);
        piece.into()
    }

    fn pieces(&self) -> impl Iterator<Item = Bytes> + use<> {
        let this = self.clone();
        (0..this.size.div_ceil(PIECE as u64)).map(move |index| this.piece(index))
    }

    pub(crate) fn stream(&self) -> impl Stream<Item = Bytes> + Send + use<> {
        stream::iter(self.pieces()).boxed()
    }

    /// All bytes.
    pub fn bytes(&self) -> Vec<u8> {
        self.pieces().flatten().collect()
    }

    /// Digest of all bytes.
    pub fn digest(&self) -> Digest {
        let mut hasher = Hasher::new();
        self.pieces().for_each(|piece| hasher.update(&piece));
        hasher.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn follows_from_its_name() {
        let one = StandIn::new("a/nocloud-amd64.iso", 100_000);
        let bytes = one.bytes();
        assert_eq!(bytes.len(), 100_000);
        assert_eq!(&bytes[0x8001..0x8006], b"CD001");
        assert_eq!(Digest::of(&bytes), one.digest());
        let other = StandIn::new("b/nocloud-amd64.iso", 100_000);
        assert_ne!(one.digest(), other.digest());
    }
}
