//! Downloads backups without credentials or an identity: each from a presigned URL, with its file
//! key.

use std::time::Duration;

use formats::error::chain;
use reqwest::Response;
use tokio::{sync::mpsc, task::spawn_blocking};

use crate::{
    error::{Error, ErrorKind},
    file_key::FileKey,
    sealed::{DecryptingReader, copy_in_chunks},
    web,
};

/// How long the store may send nothing.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// The temporary permission to read one object. It must never be printed.
#[derive(Clone)]
pub struct Link {
    /// The presigned URL.
    pub url: String,
    /// CA certificates to trust in addition to the system's, in PEM.
    pub ca_pem: Option<String>,
}

/// A download whose response has started.
pub struct Download(Response);

fn unavailable(why: String) -> Error {
    Error::new(ErrorKind::Unreachable, "downloading the backup", why)
}

/// The cause of a failed request, without the secret URL.
fn broken(error: reqwest::Error) -> Error {
    unavailable(chain(&error.without_url()))
}

/// An HTTP client, whose clones share their connections.
#[derive(Clone)]
pub struct Downloader(reqwest::Client);

impl Downloader {
    /// `ca_pem` is as in [`Link`].
    pub fn new(ca_pem: Option<&str>) -> Result<Self, Error> {
        web::client(READ_TIMEOUT, ca_pem).map(Self).map_err(|error| unavailable(chain(&error)))
    }

    /// Sends the request for a presigned URL.
    pub async fn start(&self, url: &str) -> Result<Download, Error> {
        let response = self.0.get(url).send().await.map_err(broken)?;
        match response.status() {
            reqwest::StatusCode::OK => Ok(Download(response)),
            status => Err(unavailable(format!("the server returned {status}"))),
        }
    }
}

impl Download {
    /// Passes the decrypted and decompressed content to `sink`, on a thread that may block, until
    /// `sink` returns `false`. The error is [`ErrorKind::Damaged`] only if the object itself is
    /// corrupt.
    pub async fn decrypt(
        self,
        key: FileKey,
        sink: impl FnMut(Vec<u8>) -> bool + Send + 'static,
    ) -> Result<(), Error> {
        let Self(mut response) = self;
        let (sender, pieces) = mpsc::channel(4);
        // Without a length, a lost connection looks like the end of the object.
        let has_length = response.content_length().is_some();
        let decrypting = spawn_blocking(move || {
            // Another service may answer at the store's address, so this proves no corruption.
            let opened = DecryptingReader::with_file_key(pieces, &key);
            let opened = opened.map_err(|error| unavailable(error.to_string()))?;
            copy_in_chunks(opened, sink).map_err(|error| {
                let kind = if has_length { ErrorKind::Damaged } else { ErrorKind::Unreachable };
                Error::new(kind, "decrypting the backup", error.to_string())
            })
        });
        let receiving = async move {
            while let Some(chunk) = response.chunk().await.map_err(broken)? {
                if sender.send(Ok(chunk.to_vec())).await.is_err() {
                    break;
                }
            }
            Ok::<_, Error>(())
        };
        let received = receiving.await;
        let decrypted = decrypting.await;
        received?;
        decrypted.unwrap_or_else(|error| Err(unavailable(error.to_string())))
    }
}

#[cfg(test)]
mod tests;
