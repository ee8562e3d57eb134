//! Deletes a file from a storage.

use reqwest::Method;
use tokio::time::Instant;

use crate::{
    Client, ContentKind, Error, Upid,
    api::{call::Call, refusal::Subject},
};

impl Client {
    /// Deletes a file and returns whether it existed. Proxmox deletes an image even if a VM has it
    /// mounted.
    ///
    /// # Errors
    ///
    /// [`ErrorKind::Forbidden`](crate::ErrorKind::Forbidden) without `Datastore.Allocate`. Other
    /// errors if the listing or the delete task fails.
    pub async fn delete(
        &self,
        node: &str,
        storage: &str,
        content: ContentKind,
        file_name: &str,
        deadline: Instant,
    ) -> Result<bool, Error> {
        // Deleting a missing file succeeds too, so only the listing shows whether it existed.
        if self.find(node, storage, content, file_name).await?.is_none() {
            return Ok(false);
        }
        let volume_id = content.volume_id(storage, file_name);
        let operation = format!("delete {volume_id} on node {node}");
        let call = Call::new(
            Method::DELETE,
            operation.as_str(),
            &["nodes", node, "storage", storage, "content", &volume_id],
        )
        .subject(Subject { node, storage, content: Some(content) });
        let upid: Option<Upid> = self
            .write(&call)
            .await?
            .read()
            .map_err(|kind| self.error(call.operation, Some(node), kind))?;
        if let Some(upid) = upid {
            self.follow(&upid, deadline).await.map_err(|error| error.operation(&operation))?;
        }
        Ok(true)
    }
}
