//! Downloads a backup and its deltas from the store. The URLs and the keys stay in memory.

use std::io;

use store::{Download, Downloader, FileKey};

use crate::{
    failure::Failed,
    install::Sender,
    proto::{self, failure::Kind},
};

/// A download whose response has started, so its URL may expire.
pub(crate) struct Started {
    download: Download,
    key: FileKey,
}

/// `ca_pem` may be empty.
pub(crate) fn client(ca_pem: &str) -> Result<Downloader, Failed> {
    Downloader::new(Some(ca_pem).filter(|pem| !pem.is_empty())).map_err(|error| failure(&error))
}

pub(crate) async fn start(client: Downloader, request: proto::Download) -> Result<Started, Failed> {
    let key = FileKey::from_bytes(&request.file_key)
        .ok_or_else(|| Failed::invalid("Download", "the file key has the wrong length"))?;
    let download = client.start(&request.url).await.map_err(|error| failure(&error))?;
    Ok(Started { download, key })
}

impl Started {
    /// Sends the decrypted content, until the receiver is dropped.
    pub(crate) async fn feed(self, sender: Sender) -> Result<(), Failed> {
        let to_disk = sender.clone();
        let sink = move |chunk: Vec<u8>| to_disk.blocking_send(Ok(chunk.into())).is_ok();
        let Err(error) = self.download.decrypt(self.key, sink).await else {
            return Ok(());
        };
        // The audit log then has the cause, instead of a checksum mismatch.
        let _ = sender.send(Err(io::Error::other(error.to_string()))).await;
        Err(failure(&error))
    }
}

fn failure(error: &store::Error) -> Failed {
    if error.kind == store::ErrorKind::Damaged {
        Failed::new(Kind::ChecksumMismatch, "", error.to_string())
            .hint("No data was replaced. Choose another backup.")
    } else {
        Failed::new(Kind::DownloadFailed, "", error.to_string())
    }
}
