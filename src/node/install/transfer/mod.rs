//! Receives an archive by upload, from a URL or from another host, and can serve it to other hosts.
//!
//! The controller always supplies the SHA-256, so neither a mirror nor a peer is trusted. What they
//! send is verified before it is unpacked.

mod peer;
mod spool;

use std::{fs::File, io, path::Path, time::Duration};

use tokio::time::timeout;

use super::{Chunks, Sender, channel};
use crate::{
    failure::{Failed, chain},
    files::root::Root,
    proto::{InstallHeader, InstallResponse, Outcome, SharedArchive},
};
use spool::Spool;

/// How long a source may take to respond. A firewall that drops packets delays the fallback by this
/// much.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a source may pause in the middle of an archive.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Installs an archive from the source that the header names. `uploaded` follows the header.
pub(crate) async fn install(
    root: Root,
    header: InstallHeader,
    uploaded: Chunks,
    operator: String,
) -> Result<InstallResponse, Failed> {
    if !header.download_url.is_empty() || header.peer.is_some() {
        return match fetch(&root, &header).await {
            Ok(spool) => unpack(root, header, spool.chunks(), operator).await,
            Err(error) => Ok(InstallResponse {
                outcome: Outcome::NotNeeded.into(),
                transfer_error: chain(&error),
                ..InstallResponse::default()
            }),
        };
    }
    if header.share_on.is_empty() {
        return unpack(root, header, uploaded, operator).await;
    }
    let address = header.share_on.clone();
    let (copy, chunks) = channel();
    let (spool, response) = tokio::join!(
        receive(&root, uploaded, copy),
        unpack(root.clone(), header, chunks, operator)
    );
    let spool = spool
        .map_err(|error| Failed::io("storing an archive in", &root.at(spool::DIRECTORY), &error))?;
    let mut response = response?;
    match peer::offer(&address, spool).await {
        Ok(shared) => response.shared = Some(shared),
        Err(error) => response.transfer_error = format!("listening on {address} failed: {error}"),
    }
    Ok(response)
}

/// Offers the running binary to other hosts.
pub(crate) async fn share_helper(address: &str) -> Result<SharedArchive, Failed> {
    let path = Path::new("/proc/self/exe");
    let file = File::open(path).map_err(|error| Failed::io("opening", path, &error))?;
    let offer = peer::offer(address, Spool::of(file)).await;
    offer.map_err(|error| {
        Failed::invalid(address, format!("listening on {address} failed: {error}"))
    })
}

async fn unpack(
    root: Root,
    header: InstallHeader,
    chunks: Chunks,
    operator: String,
) -> Result<InstallResponse, Failed> {
    tokio::task::spawn_blocking(move || super::install(&root, &header, chunks, &operator))
        .await
        .unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}

/// Stores an upload, and passes it on to `copy`.
async fn receive(root: &Root, mut uploaded: Chunks, copy: Sender) -> io::Result<Spool> {
    let mut writer = spool::Writer::create(root)?;
    while let Some(chunk) = uploaded.recv().await {
        let chunk = chunk?;
        writer.write(&chunk).await?;
        // The installation stops reading if it fails or is not needed, and reports that itself.
        let _ = copy.send(Ok(chunk)).await;
    }
    Ok(writer.finish().await?.0)
}

async fn fetch(root: &Root, header: &InstallHeader) -> io::Result<Spool> {
    let mut writer = spool::Writer::create(root)?;
    match &header.peer {
        Some(offer) => peer::fetch(offer, &mut writer).await?,
        None if header.download_limit_s == 0 => download(&header.download_url, &mut writer).await?,
        None => {
            let limit = Duration::from_secs(header.download_limit_s.into());
            within(limit, download(&header.download_url, &mut writer)).await?;
        }
    }
    let (spool, sha256) = writer.finish().await?;
    let expected = match &header.recompressed {
        Some(recompressed) => &recompressed.sha256,
        None => &header.archive_sha256,
    };
    if sha256 == *expected {
        return Ok(spool);
    }
    Err(io::Error::other(format!("the archive has SHA-256 {sha256}, expected {expected}")))
}

async fn download(url: &str, writer: &mut spool::Writer) -> io::Result<()> {
    // The URL may contain credentials.
    let failed = |error: reqwest::Error| io::Error::other(error.without_url());
    let client = store::web::client(IDLE_TIMEOUT, None).map_err(io::Error::other)?;
    let request = async { client.get(url).send().await.map_err(failed) };
    let response = within(RESPONSE_TIMEOUT, request).await?;
    let mut response = response.error_for_status().map_err(failed)?;
    while let Some(chunk) = response.chunk().await.map_err(failed)? {
        writer.write(&chunk).await?;
    }
    Ok(())
}

async fn within<T>(limit: Duration, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(limit, work).await.unwrap_or_else(|_| {
        let message = format!("timed out after {} s", limit.as_secs());
        Err(io::Error::new(io::ErrorKind::TimedOut, message))
    })
}

#[cfg(test)]
mod tests;
