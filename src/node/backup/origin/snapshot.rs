//! Reads a snapshot stream from a member.

use std::time::Duration;

use tokio::sync::mpsc;

use super::source::Source;
use crate::{
    client::{self, etcd_failed},
    failure::Failed,
    files::root::Root,
    proto::failure::Kind,
};

const IDLE_TIMEOUT: Duration = Duration::from_mins(1);

/// How many 32 KiB chunks are buffered for the receiver.
pub(super) const BUFFERED_CHUNKS: usize = 32;

/// Reads a snapshot and sends each chunk, converted by `wrap`, until the stream ends or the
/// receiver is dropped.
pub(crate) async fn read<T>(
    root: &Root,
    source: &Source,
    chunks: mpsc::Sender<T>,
    wrap: impl Fn(Vec<u8>) -> T,
) -> Result<(), Failed> {
    let query = &source.query;
    let mut client = client::connect(root, query).await?;
    let failed = |error: &etcd_client::Error| etcd_failed(query, error);
    let mut stream = client.snapshot().await.map_err(|error| failed(&error))?;
    loop {
        let next = tokio::time::timeout(IDLE_TIMEOUT, stream.message()).await;
        let next = next.map_err(|_| {
            let message = format!("the snapshot stream from member {} stalled", source.node);
            Failed::new(Kind::Deadline, &query.endpoint, message)
        })?;
        let next = next.map_err(|error| {
            let message = format!(
                "the snapshot stream from member {} was interrupted: {}",
                source.node,
                failed(&error)
            );
            Failed::new(Kind::NotYet, &query.endpoint, message)
        });
        match next? {
            Some(chunk) if chunk.blob().is_empty() => {}
            // The receiver closes only if it has failed, and reports its own error.
            Some(chunk) if chunks.send(wrap(chunk.blob().to_vec())).await.is_err() => return Ok(()),
            Some(_) => {}
            None => return Ok(()),
        }
    }
}
