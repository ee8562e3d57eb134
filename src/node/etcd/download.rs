//! Downloads the backup for a restore from the store. The URL and the key stay in memory.

use std::io;

use store::{Download, FileKey, Link};

use crate::{
    failure::Failed,
    install::{self, Chunks},
    proto::{DownloadSnapshotRequest, failure::Kind},
};

/// Starts the download. The chunks of the snapshot arrive while the returned future runs, and end
/// early if it is dropped.
pub(crate) async fn start(
    request: DownloadSnapshotRequest,
) -> Result<(Chunks, impl Future<Output = Result<(), Failed>>), Failed> {
    let key = FileKey::from_bytes(&request.file_key)
        .ok_or_else(|| Failed::invalid("DownloadSnapshot", "the file key has the wrong length"))?;
    let link =
        Link { url: request.url, ca_pem: Some(request.ca_pem).filter(|pem| !pem.is_empty()) };
    let download = Download::start(&link).await;
    let download = download.map_err(|error| failure(&error))?;
    let (sender, chunks) = install::channel();
    let feeding = async move {
        let to_disk = sender.clone();
        let sink = move |chunk: Vec<u8>| to_disk.blocking_send(Ok(chunk.into())).is_ok();
        let Err(error) = download.decrypt(key, sink).await else {
            return Ok(());
        };
        // The audit log then has the cause, instead of a checksum mismatch.
        let _ = sender.send(Err(io::Error::other(error.to_string()))).await;
        Err(failure(&error))
    };
    Ok((chunks, feeding))
}

/// Downloads one object after another into a channel, until its receiver is dropped.
pub(crate) async fn concatenate(
    requests: Vec<DownloadSnapshotRequest>,
    sender: install::Sender,
) -> Result<(), Failed> {
    let ca_pem = requests.first().map(|first| first.ca_pem.clone()).unwrap_or_default();
    for request in requests {
        if sender.is_closed() {
            break;
        }
        let (mut chunks, feeding) =
            start(DownloadSnapshotRequest { ca_pem: ca_pem.clone(), ..request }).await?;
        let sender = &sender;
        let forwarding = async move {
            while let Some(chunk) = chunks.recv().await {
                if sender.send(chunk).await.is_err() {
                    break;
                }
            }
        };
        tokio::join!(feeding, forwarding).0?;
    }
    Ok(())
}

fn failure(error: &store::Error) -> Failed {
    if error.kind == store::ErrorKind::Damaged {
        Failed::new(Kind::ChecksumMismatch, "", error.to_string())
            .hint("Nothing was changed. Choose another backup.")
    } else {
        Failed::new(Kind::DownloadFailed, "", error.to_string())
    }
}
