//! Sources of blob data. Each can be streamed from any offset, so that an upload can be resumed.

use std::{io::SeekFrom, path::PathBuf, sync::Arc};

use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncSeekExt};

use crate::{
    client::Registries, error::Error, manifest::Descriptor, progress::Meter, reference::Repository,
};

/// The size of the read buffer.
pub(crate) const CHUNK_BYTES: usize = 256 * 1024;

/// Where a blob's data comes from.
#[derive(Clone, Debug)]
pub(crate) enum Content {
    Bytes(Bytes),
    /// From a file, beginning at an offset.
    File {
        path: PathBuf,
        offset: u64,
    },
    /// From another repository.
    Remote(Registries, Repository),
}

/// Holds an error from a request body's stream, because the HTTP client reports only that the body
/// failed.
pub(crate) type BodyErrorSlot = Arc<Mutex<Option<Error>>>;

impl Content {
    /// Streams the blob from `offset` as a request body. Progress goes to `meter`, and a read error
    /// to `slot`.
    pub(crate) async fn body(
        &self,
        descriptor: &Descriptor,
        offset: u64,
        meter: Arc<Meter>,
        slot: BodyErrorSlot,
    ) -> Result<reqwest::Body, Error> {
        let chunks = self.chunks(descriptor, offset).await?;
        let chunks = chunks.map(move |chunk| match chunk {
            Ok(chunk) => {
                meter.add(chunk.len() as u64);
                Ok(chunk)
            }
            Err(error) => {
                let text = error.to_string();
                *slot.lock() = Some(error);
                Err(std::io::Error::other(text))
            }
        });
        Ok(reqwest::Body::wrap_stream(chunks))
    }

    async fn chunks(
        &self,
        descriptor: &Descriptor,
        offset: u64,
    ) -> Result<BoxStream<'static, Result<Bytes, Error>>, Error> {
        match self {
            Self::Bytes(bytes) => {
                let start = usize::try_from(offset).map_or(bytes.len(), |at| at.min(bytes.len()));
                let rest = bytes.slice(start..);
                Ok(stream::once(async move { Ok(rest) }).boxed())
            }
            Self::File { path, offset: start } => {
                file(path.clone(), start + offset, descriptor.size - offset).await
            }
            Self::Remote(registries, repository) => {
                let response = registries.open(repository, descriptor, offset).await?;
                let timeout = registries.settings().timeout;
                let context = response.context.clone();
                let chunks = stream::try_unfold(response, move |mut response| {
                    let context = context.clone();
                    async move {
                        let chunk = response.chunk(&context, timeout).await?;
                        Ok(chunk.map(|chunk| (chunk, response)))
                    }
                });
                Ok(chunks.boxed())
            }
        }
    }
}

/// Streams `length` bytes of a file from `offset`. Fails if the file is shorter.
async fn file(
    path: PathBuf,
    offset: u64,
    length: u64,
) -> Result<BoxStream<'static, Result<Bytes, Error>>, Error> {
    let failed = {
        let path = path.clone();
        move |source| Error::File { path: path.clone(), source }
    };
    let mut file = tokio::fs::File::open(&path).await.map_err(&failed)?;
    file.seek(SeekFrom::Start(offset)).await.map_err(&failed)?;
    file.set_max_buf_size(CHUNK_BYTES);
    let chunks = stream::try_unfold((file, length), move |(mut file, left)| {
        let failed = failed.clone();
        async move {
            if left == 0 {
                return Ok(None);
            }
            let expected = usize::try_from(left).map_or(CHUNK_BYTES, |left| left.min(CHUNK_BYTES));
            let mut chunk = Vec::with_capacity(expected);
            let read =
                (&mut file).take(expected as u64).read_buf(&mut chunk).await.map_err(&failed)?;
            if read == 0 {
                return Err(failed(std::io::ErrorKind::UnexpectedEof.into()));
            }
            Ok(Some((Bytes::from(chunk), (file, left - read as u64))))
        }
    });
    Ok(chunks.boxed())
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use futures::TryStreamExt;

    use super::*;

    async fn read(content: &Content, size: u64, offset: u64) -> Result<Vec<u8>, Error> {
        let descriptor = Descriptor::new("x", crate::Digest::of(b""), size);
        let chunks = content.chunks(&descriptor, offset).await?;
        let chunks: Vec<Bytes> = chunks.try_collect().await?;
        Ok(chunks.concat())
    }

    #[tokio::test]
    async fn reads_a_file_range_from_any_offset() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("file");
        let whole: Vec<u8> = (0..CHUNK_BYTES * 2 + 100)
            .map(|index| u8::try_from(index % 251).expect("below 251"))
            .collect();
        std::fs::write(&path, &whole).expect("written");
        let slice = Content::File { path: path.clone(), offset: 10 };
        let size = CHUNK_BYTES as u64 + 50;
        let expected = &whole[10..CHUNK_BYTES + 60];
        assert_eq!(read(&slice, size, 0).await.expect("read"), expected);
        assert_eq!(read(&slice, size, 40).await.expect("read"), &expected[40..]);
        assert_eq!(read(&slice, size, size).await.expect("read"), b"");
        let short = read(&slice, whole.len() as u64, 0).await;
        assert_matches!(short, Err(Error::File { .. }), "the file is 10 bytes too short");
    }

    #[tokio::test]
    async fn reads_memory_from_any_offset() {
        let content = Content::Bytes(Bytes::from_static(b"abc"));
        assert_eq!(read(&content, 3, 1).await.expect("read"), b"bc");
        assert_eq!(read(&content, 3, 9).await.expect("read"), b"");
    }
}
