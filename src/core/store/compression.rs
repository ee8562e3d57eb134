//! Streaming Zstandard compression, compatible with the `zstd` CLI.

use std::io::{self, Cursor, Read, Write};

use formats::backup::Compression;

/// The default level of the `zstd` CLI. Its window is 2 MiB, whatever the size of the input.
const LEVEL: i32 = 3;

/// The first bytes of a frame (RFC 8878). A snapshot starts with a page ID of zero instead.
const MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// A writer that compresses, or passes its input on unchanged.
pub(crate) enum Compressor<W: Write> {
    None(W),
    Zstd(zstd::Encoder<'static, Counted<W>>),
}

impl<W: Write> Compressor<W> {
    pub(crate) fn new(compression: Compression, inner: W) -> io::Result<Self> {
        Ok(match compression {
            Compression::None => Self::None(inner),
            Compression::Zstd => {
                let mut encoder = zstd::Encoder::new(Counted { inner, size: 0 }, LEVEL)?;
                encoder.include_checksum(true)?;
                Self::Zstd(encoder)
            }
        })
    }

    /// Ends the frame. Returns the inner writer and, if there is a frame, its size.
    pub(crate) fn finish(self) -> io::Result<(W, Option<u64>)> {
        match self {
            Self::None(inner) => Ok((inner, None)),
            Self::Zstd(encoder) => {
                let Counted { inner, size } = encoder.finish()?;
                Ok((inner, Some(size)))
            }
        }
    }

    pub(crate) fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self {
            Self::None(inner) => inner.write_all(bytes),
            Self::Zstd(encoder) => encoder.write_all(bytes),
        }
    }
}

/// A writer that counts its bytes.
pub(crate) struct Counted<W> {
    inner: W,
    size: u64,
}

impl<W: Write> Write for Counted<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.inner.write(bytes)?;
        self.size += count as u64;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

/// Decompresses `reader` if it starts with a Zstandard frame, so that a backup can be read without
/// its manifest. Blocks until the first bytes arrive.
pub(crate) fn decompressed(
    mut reader: impl Read + Send + 'static,
) -> io::Result<Box<dyn Read + Send>> {
    let mut start = Vec::new();
    (&mut reader).take(MAGIC.len() as u64).read_to_end(&mut start)?;
    let is_compressed = start == MAGIC;
    let whole = Cursor::new(start).chain(reader);
    Ok(if is_compressed { Box::new(zstd::Decoder::new(whole)?) } else { Box::new(whole) })
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    fn compress(compression: Compression, content: &[u8]) -> (Vec<u8>, Option<u64>) {
        let mut compressor = Compressor::new(compression, Vec::new()).expect("an encoder");
        compressor.write_all(content).expect("memory");
        compressor.finish().expect("memory")
    }

    fn read(stored: Vec<u8>) -> io::Result<Vec<u8>> {
        let mut content = Vec::new();
        decompressed(Cursor::new(stored))?.read_to_end(&mut content)?;
        Ok(content)
    }

    #[test]
    fn reads_compressed_and_uncompressed_streams() {
        for size in [0, 3, 4, 300_000] {
            let content: Vec<u8> = (0..=255).cycle().take(size).collect();
            assert_eq!(compress(Compression::None, &content), (content.clone(), None));
            assert_eq!(read(content.clone()).expect("a plain stream"), content);
            let (frame, frame_size) = compress(Compression::Zstd, &content);
            assert_eq!(frame_size, Some(frame.len() as u64));
            assert_eq!(read(frame).expect("a whole frame"), content);
        }
    }

    #[test]
    fn rejects_a_truncated_frame() {
        let (mut frame, _) = compress(Compression::Zstd, &vec![7; 300_000]);
        frame.pop();
        assert_error(read(frame), "UnexpectedEof");
    }
}
