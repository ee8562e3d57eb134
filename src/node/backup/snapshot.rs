//! A snapshot as a member sends it.

use std::time::Duration;

use tokio::sync::mpsc;

use super::source::Source;
use crate::{
    failure::Failed,
    files::root::Root,
    observe::{Client, etcd_failed},
    proto::failure::Kind,
};

/// Longest silence in the stream.
const SILENCE: Duration = Duration::from_mins(1);

/// Pieces of 32 KiB that wait for the receiver.
pub(super) const PIECES: usize = 32;

/// Reads a snapshot and hands it on in pieces, each as `wrap` makes it, until the receiver is gone.
///
/// # Errors
/// The stream broke off.
pub(crate) async fn read<T>(
    root: &Root,
    source: &Source,
    pieces: mpsc::Sender<T>,
    wrap: impl Fn(Vec<u8>) -> T,
) -> Result<(), Failed> {
    let query = &source.query;
    let mut client = Client::connect(root, query).await?.0;
    let failed = |error: &etcd_client::Error| etcd_failed(query, error);
    let mut stream = client.snapshot().await.map_err(|error| failed(&error))?;
    loop {
        let next = tokio::time::timeout(SILENCE, stream.message()).await;
        let next = next.map_err(|_| {
            let message = format!(
                "member {} fell silent in the middle of its snapshot",
                source.node
            );
            Failed::new(Kind::Deadline, &query.endpoint, message)
        })?;
        let next = next.map_err(|error| {
            let message = format!(
                "the snapshot of member {} broke off: {}",
                source.node,
                failed(&error)
            );
            Failed::new(Kind::NotYet, &query.endpoint, message)
        });
        match next? {
            Some(piece) if piece.blob().is_empty() => {}
            // The other end goes only when the file is no longer wanted, and says why itself.
            Some(piece) if pieces.send(wrap(piece.blob().to_vec())).await.is_err() => return Ok(()),
            Some(_) => {}
            None => return Ok(()),
        }
    }
}
