//! Has a node download a file from a URL.

use std::sync::atomic::{AtomicBool, Ordering};

use reqwest::Method;
use tokio::time::{Instant, timeout_at};
use tracing::info;

use crate::{
    Client, ContentKind, Error, ErrorKind, Leftover, Progress, Upid, Volume, Watch,
    api::{
        call::Call,
        refusal::{self, Subject},
    },
    storage::name,
};

/// A file for a node to download.
#[derive(Clone, Debug)]
pub struct Download {
    pub node: String,
    pub storage: String,
    pub content: ContentKind,
    pub file_name: String,
    /// An HTTP or HTTPS URL that the node can reach, through the datacenter's proxy if there is
    /// one.
    pub url: String,
    /// The expected SHA-256 in hexadecimal. With it, an existing file is verified and kept. Without
    /// it, an existing file is an error.
    pub sha256: Option<String>,
    /// The expected size, if known. Used for progress and to verify the result.
    pub size_bytes: Option<u64>,
    pub deadline: Instant,
}

impl Client {
    /// Has a node download a file, and waits until the storage lists it.
    ///
    /// Proxmox downloads to a temporary file and renames it, so no partial file remains. An
    /// existing file with the same name and SHA-256 is kept.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Exists`] for an existing file with different content, [`ErrorKind::Checksum`]
    /// if the download does not match, and [`ErrorKind::Task`] for any other failure on the node.
    pub async fn download_url(
        &self,
        download: &Download,
        watch: Option<Watch>,
    ) -> Result<Volume, Error> {
        let Download { node, storage, .. } = download;
        let operation =
            format!("download {} to storage {storage} on node {node}", download.file_name);
        let is_started = AtomicBool::new(false);
        let work = self.run_download(download, &operation, watch, &is_started);
        timeout_at(download.deadline, work).await.unwrap_or_else(|_| {
            let kind = ErrorKind::Deadline { waiting_for: "the download".to_owned() };
            let error = self.error(&operation, Some(node), kind);
            Err(if is_started.load(Ordering::Relaxed) {
                error.with_leftover(Leftover::Unknown(download.volume_id()))
            } else {
                error
            })
        })
    }

    async fn run_download(
        &self,
        download: &Download,
        operation: &str,
        watch: Option<Watch>,
        is_started: &AtomicBool,
    ) -> Result<Volume, Error> {
        let Download { node, storage, content, file_name, .. } = download;
        let failed = |kind| self.error(operation, Some(node), kind);
        name::check_file_name(*content, file_name)
            .map_err(|source| failed(ErrorKind::Name { name: file_name.clone(), source }))?;
        let subject = Subject { node, storage, content: Some(*content) };
        let name = name::normalise_file_name(file_name);
        let mut fields = vec![
            ("content", content.as_str()),
            ("filename", name.as_str()),
            ("url", download.url.as_str()),
            ("verify-certificates", "1"),
        ];
        if let Some(sha256) = &download.sha256 {
            fields.push(("checksum", sha256));
            fields.push(("checksum-algorithm", "sha256"));
        }
        let segments = ["nodes", node, "storage", storage, "download-url"];
        let call = Call::new(Method::POST, operation, &segments).subject(subject).form(&fields);
        let upid: Upid = self.write(&call).await?.read().map_err(failed)?;
        is_started.store(true, Ordering::Relaxed);
        let percent = |percent: u8| {
            if let (Some(watch), Some(total_bytes)) = (&watch, download.size_bytes) {
                watch(Progress {
                    node: node.clone(),
                    storage: storage.clone(),
                    done_bytes: total_bytes / 100 * u64::from(percent),
                    total_bytes,
                });
            }
        };
        self.follow_with(&upid, download.deadline, percent)
            .await
            .map_err(|error| self.classify(error, download, subject).operation(operation))?;
        let volume =
            self.read_back(node, storage, *content, file_name, download.size_bytes).await?;
        info!("downloaded {} to {storage} on {node}", volume.volume_id);
        Ok(volume)
    }

    /// Converts a failed download task to a more specific error, if possible.
    fn classify(&self, error: Error, download: &Download, subject: Subject<'_>) -> Error {
        let ErrorKind::Task { status, log, .. } = error.kind() else {
            return error;
        };
        // For an existing file with a different checksum, the message ends with "aborting".
        let kind = if refusal::is_refusal_to_override(status) {
            Some(ErrorKind::Exists { volume_id: download.volume_id(), size_bytes: None })
        } else {
            refusal::of_task(status, log, subject)
        };
        match kind {
            Some(kind) => self.error("", Some(subject.node), kind),
            None => error,
        }
    }
}

impl Download {
    fn volume_id(&self) -> String {
        self.content.volume_id(&self.storage, &self.file_name)
    }
}
