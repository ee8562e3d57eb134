//! An archive in a file without a name, which disappears with the helper however that exits.

use std::{fs::File, io, os::unix::fs::FileExt, sync::Arc};

use tokio::io::AsyncWriteExt;

use super::super::{Chunks, channel};
use crate::files::{digest::Hasher, root::Root};

/// The archive is stored on the file system of the binaries, because `/tmp` is often in memory.
pub(super) const DIRECTORY: &str = "/opt/etcd-node";
/// Several times the largest release.
const LIMIT_MIB: usize = 256;
const CHUNK_BYTES: usize = 256 << 10;

pub(super) struct Writer {
    file: tokio::fs::File,
    digest: Hasher,
    size_bytes: usize,
}

impl Writer {
    pub(super) fn create(root: &Root) -> io::Result<Self> {
        Ok(Self {
            file: tempfile::tempfile_in(root.at(DIRECTORY))?.into(),
            digest: Hasher::new(),
            size_bytes: 0,
        })
    }

    pub(super) async fn write(&mut self, chunk: &[u8]) -> io::Result<()> {
        self.size_bytes += chunk.len();
        if self.size_bytes > LIMIT_MIB << 20 {
            let message = format!("the archive is larger than {LIMIT_MIB} MiB");
            return Err(io::Error::other(message));
        }
        self.digest.update(chunk);
        self.file.write_all(chunk).await
    }

    /// The archive and its SHA-256.
    pub(super) async fn finish(mut self) -> io::Result<(Spool, String)> {
        self.file.flush().await?;
        Ok((Spool::of(self.file.into_std().await), self.digest.finish()))
    }
}

/// A complete archive, or another open file.
#[derive(Clone)]
pub(super) struct Spool {
    file: Arc<File>,
}

impl Spool {
    pub(super) fn of(file: File) -> Self {
        Self { file: Arc::new(file) }
    }

    /// Reads it from the start. Several readers can run at once.
    pub(super) fn chunks(&self) -> Chunks {
        let (sender, chunks) = channel();
        let file = Arc::clone(&self.file);
        tokio::task::spawn_blocking(move || {
            let mut offset = 0;
            loop {
                let mut chunk = vec![0; CHUNK_BYTES];
                match file.read_at(&mut chunk, offset) {
                    Ok(0) => return Ok(()),
                    Ok(count) => chunk.truncate(count),
                    Err(error) => return sender.blocking_send(Err(error)),
                }
                offset += chunk.len() as u64;
                sender.blocking_send(Ok(chunk.into()))?;
            }
        });
        chunks
    }
}
