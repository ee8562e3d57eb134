//! Lists the files on a storage.

use serde::Deserialize;
use tracing::debug;

use crate::{
    Client, ContentKind, Error, ErrorKind,
    api::{call::Call, refusal::Subject},
    storage::status,
};

/// A file on a storage.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Volume {
    /// `STORAGE:KIND/NAME`. It names no node, so it is the same on all nodes of a shared storage.
    #[serde(rename = "volid")]
    pub volume_id: String,
    #[serde(default, rename = "size", deserialize_with = "status::size")]
    pub size_bytes: u64,
    /// `iso`, `qcow2`, `raw`, …
    #[serde(default)]
    pub format: String,
}

impl Client {
    /// Lists the files that `node` sees on the storage, optionally only those of one content type.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::NotFound`] for an unknown storage or node. Any other error leaves the content
    /// unknown.
    pub async fn list(
        &self,
        node: &str,
        storage: &str,
        content: Option<ContentKind>,
    ) -> Result<Vec<Volume>, Error> {
        let mut call = Call::get(
            format!("list storage {storage} on node {node}"),
            &["nodes", node, "storage", storage, "content"],
        )
        .subject(Subject { node, storage, content: None });
        if let Some(content) = content {
            call = call.query(&[("content", content.as_str())]);
        }
        self.get(&call).await
    }

    /// Looks up a file. Returns `None` only if the storage was listed successfully and does not
    /// have it.
    pub async fn find(
        &self,
        node: &str,
        storage: &str,
        content: ContentKind,
        file_name: &str,
    ) -> Result<Option<Volume>, Error> {
        let expected = content.volume_id(storage, file_name);
        let listed = self.list(node, storage, Some(content)).await?;
        Ok(listed.into_iter().find(|volume| volume.volume_id == expected))
    }

    /// Like [`Self::find`], but waits while a file that is smaller than `size_bytes` may still be
    /// written. Proxmox copies an upload in place, so the storage lists the part that exists so
    /// far. The caller limits the time.
    ///
    /// A copy task does not name its file, so any running copy task may be writing it. A user needs
    /// `Sys.Audit` to see the tasks of other users, and the task list may be unavailable, so the
    /// wait also continues while the file grows.
    pub async fn find_settled(
        &self,
        node: &str,
        storage: &str,
        content: ContentKind,
        file_name: &str,
        size_bytes: u64,
    ) -> Result<Option<Volume>, Error> {
        let mut delays = self.settings().pace.delays();
        let mut found = self.find(node, storage, content, file_name).await?;
        while found.as_ref().is_some_and(|volume| volume.size_bytes < size_bytes) {
            // The tasks are listed before the files, so that a copy cannot finish unnoticed between
            // the two requests.
            let tasks = self.running_tasks(node, "imgcopy").await.unwrap_or_default();
            delays.wait().await;
            let again = self.find(node, storage, content, file_name).await?;
            if tasks.is_empty() && again == found {
                break;
            }
            debug!(node, storage, file_name, "waiting for another upload");
            found = again;
        }
        Ok(found)
    }

    /// Waits until the storage lists the file with this size, or with any size for `None`. A shared
    /// storage may list a new file late, even on the node that wrote it.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::NotListed`] or [`ErrorKind::Size`] when the polls are exhausted.
    pub async fn read_back(
        &self,
        node: &str,
        storage: &str,
        content: ContentKind,
        file_name: &str,
        size_bytes: Option<u64>,
    ) -> Result<Volume, Error> {
        let pace = self.settings().pace;
        let mut delays = pace.delays();
        let mut polls = 1;
        loop {
            let found = self.find(node, storage, content, file_name).await?;
            if let Some(volume) = &found
                && size_bytes.is_none_or(|size| size == volume.size_bytes)
            {
                return Ok(volume.clone());
            }
            if polls >= pace.read_back_polls {
                let volume_id = content.volume_id(storage, file_name);
                let kind = match found {
                    None => ErrorKind::NotListed { volume_id },
                    Some(volume) => ErrorKind::Size {
                        volume_id,
                        found_bytes: volume.size_bytes,
                        expected_bytes: size_bytes.unwrap_or_default(),
                    },
                };
                let operation = format!("verify {file_name} on storage {storage} of node {node}");
                return Err(self.error(operation, Some(node), kind));
            }
            polls += 1;
            delays.wait().await;
        }
    }
}
