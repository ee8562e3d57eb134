//! Streams a snapshot to the provider.

use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{
    snapshot::{self, BUFFERED_CHUNKS},
    source,
};
use crate::{
    failure::Failed,
    files::root::Root,
    proto::{ReadSnapshotRequest, ReadSnapshotResponse, read_snapshot_response::Part},
};

pub(crate) type Stream = ReceiverStream<Result<ReadSnapshotResponse, Status>>;

/// Starts streaming a snapshot, until it ends or the receiver is dropped. Fails if no member is
/// healthy.
pub(crate) async fn send(root: Root, request: &ReadSnapshotRequest) -> Result<Stream, Failed> {
    let source = source::find(&root, request).await?;
    let metadata = source.metadata(&root, &request.cluster, &request.configuration_file);
    let (sender, stream) = mpsc::channel(BUFFERED_CHUNKS);
    tokio::spawn(async move {
        let message = |part| Ok(ReadSnapshotResponse { part: Some(part) });
        if sender.send(message(Part::Source(metadata))).await.is_err() {
            return;
        }
        let chunk = |piece: Vec<u8>| message(Part::Chunk(piece.into()));
        if let Err(failed) = snapshot::read(&root, &source, sender.clone(), chunk).await {
            let _ = sender.send(Err(failed.into())).await;
        }
    });
    Ok(ReceiverStream::new(stream))
}
