//! Uploads a file to a storage.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::time::{Instant, timeout, timeout_at};
use tracing::{info, warn};

use crate::{
    Action, Client, ContentKind, Error, ErrorKind, Leftover, Source, Upid, Volume,
    api::{
        body::{FileBody, Meter},
        call,
        refusal::{self, Subject},
    },
    storage::name,
};

/// The destination and options of an upload.
#[derive(Clone, Debug)]
pub struct Upload {
    pub node: String,
    pub storage: String,
    pub content: ContentKind,
    pub file_name: String,
    /// Whether an existing file may be overwritten. Proxmox itself always overwrites in place, so a
    /// concurrent reader sees a mix of both files.
    pub is_replacing: bool,
    /// How often an interrupted transfer is restarted.
    pub restarts: u32,
    pub deadline: Instant,
}

/// The progress of a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    pub node: String,
    pub storage: String,
    /// Resets to 0 when the transfer is restarted.
    pub done_bytes: u64,
    pub total_bytes: u64,
}

/// A progress callback, called a few times per second.
pub type Watch = Arc<dyn Fn(Progress) + Send + Sync>;

/// The interval of progress reports and stall checks.
const TICK: Duration = Duration::from_millis(250);

/// The time allowed for cleaning up a failed transfer, beyond the caller's deadline.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(20);

impl Client {
    /// Uploads a file, follows the task that copies it into place, and waits until the storage
    /// lists it.
    ///
    /// Dropping the future closes the connection, and Proxmox then deletes what it has received.
    ///
    /// # Errors
    ///
    /// Any [`ErrorKind`]. [`Error::left`] describes what is left on the storage.
    pub async fn upload(
        &self,
        upload: &Upload,
        source: &Source,
        watch: Option<Watch>,
    ) -> Result<Volume, Error> {
        Transfer {
            client: self,
            upload,
            source,
            operation: format!(
                "upload {} to storage {} on node {}",
                upload.file_name, upload.storage, upload.node
            ),
            volume_id: upload.content.volume_id(&upload.storage, &upload.file_name),
            watch,
            was_fully_sent: AtomicBool::new(false),
            may_be_copying: AtomicBool::new(false),
        }
        .run()
        .await
    }
}

/// One upload with all its attempts.
struct Transfer<'a> {
    client: &'a Client,
    upload: &'a Upload,
    source: &'a Source,
    operation: String,
    volume_id: String,
    watch: Option<Watch>,
    /// Whether the whole file was sent at least once, so that Proxmox may have written to the
    /// storage.
    was_fully_sent: AtomicBool,
    /// Whether the whole file was sent but the ID of the copy task was lost.
    may_be_copying: AtomicBool,
}

impl Transfer<'_> {
    async fn run(&self) -> Result<Volume, Error> {
        let Upload { node, storage, .. } = self.upload;
        timeout_at(self.upload.deadline, self.upload_with_restarts())
            .await
            .unwrap_or_else(|_| {
                let waiting_for = "the upload".to_owned();
                let error = self.failed(ErrorKind::Deadline { waiting_for });
                Err(if self.was_fully_sent.load(Ordering::Relaxed) {
                    error.with_leftover(Leftover::Unknown(self.volume_id.clone()))
                } else {
                    error
                })
            })
            .inspect(|volume| {
                info!("uploaded {} to {storage} on {node}", volume.volume_id);
            })
    }

    fn failed(&self, kind: ErrorKind) -> Error {
        self.client.error(&self.operation, Some(&self.upload.node), kind)
    }

    fn subject(&self) -> Subject<'_> {
        Subject {
            node: &self.upload.node,
            storage: &self.upload.storage,
            content: Some(self.upload.content),
        }
    }

    async fn find(&self) -> Result<Option<Volume>, Error> {
        let Upload { node, storage, content, file_name, .. } = self.upload;
        self.client.find(node, storage, *content, file_name).await
    }

    async fn upload_with_restarts(&self) -> Result<Volume, Error> {
        let Upload { node, storage, content, file_name, .. } = self.upload;
        name::check_file_name(*content, file_name)
            .map_err(|source| self.failed(ErrorKind::Name { name: file_name.clone(), source }))?;
        let size_bytes = self.source.size_bytes();
        // Check now what Proxmox would reject only after receiving the whole file.
        let status = self
            .client
            .storage_status(node, storage)
            .await
            .map_err(|error| error.operation(&self.operation))?;
        status.check(node, storage, *content, 0, 0).map_err(|kind| self.failed(kind))?;
        let before = if self.upload.is_replacing {
            self.find().await?
        } else {
            self.client.find_settled(node, storage, *content, file_name, size_bytes).await?
        };
        if let Some(volume) = &before
            && !self.upload.is_replacing
        {
            return Err(self.failed(ErrorKind::Exists {
                volume_id: volume.volume_id.clone(),
                size_bytes: Some(volume.size_bytes),
            }));
        }
        let replaced_bytes = before.as_ref().map_or(0, |volume| volume.size_bytes);
        status
            .check(node, storage, *content, size_bytes, replaced_bytes)
            .map_err(|kind| self.failed(kind))?;

        let mut delays = self.client.settings().pace.delays();
        let mut restarts = 0;
        loop {
            let error = match self.attempt().await {
                Ok(()) => break,
                Err(error) => error,
            };
            if restarts < self.upload.restarts && error.is_transient() {
                restarts += 1;
                warn!(
                    node,
                    storage,
                    attempt = restarts,
                    error = %error.kind(),
                    "restarting the upload"
                );
                delays.wait().await;
                self.wait_for_copy_tasks().await;
                continue;
            }
            let left = self.clean_up(before.as_ref()).await;
            return Err(error.with_leftover(left));
        }
        self.client.read_back(node, storage, *content, file_name, Some(size_bytes)).await
    }

    /// One transfer and its task.
    async fn attempt(&self) -> Result<(), Error> {
        let upid = self.send().await?;
        match self.client.follow(&upid, self.upload.deadline).await {
            Ok(_) => Ok(()),
            Err(error) => {
                if let ErrorKind::Task { status, log, .. } = error.kind()
                    && let Some(kind) = refusal::of_task(status, log, self.subject())
                {
                    return Err(self.failed(kind));
                }
                Err(error.operation(&self.operation))
            }
        }
    }

    /// Sends the file. If Proxmox rejects the ticket, the ticket is renewed once and the file is
    /// sent again.
    async fn send(&self) -> Result<Upid, Error> {
        let Upload { node, storage, .. } = self.upload;
        let path = call::path(&["nodes", node, "storage", storage, "upload"]);
        let mut refused = None;
        loop {
            let auth = self.client.auth(Some(node), refused.as_ref()).await?;
            let meter = Arc::new(Meter::default());
            let reader =
                self.source.open().await.map_err(|error| self.failed(source_kind(error)))?;
            let body = FileBody::new(
                self.upload.content,
                &name::normalise_file_name(&self.upload.file_name),
                self.source.sha256(),
                self.source.size_bytes(),
                reader,
                Arc::clone(&meter),
            );
            let sending = self.client.send_file(node, &path, &auth, body, self.subject());
            let result = self.wait_with_progress(sending, &meter).await;
            match result {
                Ok(Ok(answer)) => {
                    self.was_fully_sent.store(true, Ordering::Relaxed);
                    return answer.read().map_err(|kind| self.failed(kind));
                }
                Ok(Err(ErrorKind::Unauthorized { .. }))
                    if refused.is_none() && auth.is_renewable() =>
                {
                    refused = Some(auth);
                }
                Ok(Err(ErrorKind::Unauthorized { message })) if refused.is_some() => {
                    return Err(self.failed(ErrorKind::Expired { message }));
                }
                Ok(Err(kind)) => return Err(self.failed(kind)),
                Err(kind) => {
                    let kind = self.classify_connection_error(kind, &meter);
                    if !matches!(kind, ErrorKind::Interrupted { .. }) {
                        return Err(self.failed(kind));
                    }
                    self.find_rejection().await?;
                    let now = self.client.auth(Some(node), None).await?;
                    if refused.is_some() || now.is_same(&auth) {
                        return Err(self.failed(kind));
                    }
                    refused = Some(auth);
                }
            }
        }
    }

    /// Waits for the response, reports progress, and fails if the upload stalls.
    async fn wait_with_progress<T>(
        &self,
        sending: impl Future<Output = Result<T, ErrorKind>>,
        meter: &Meter,
    ) -> Result<T, ErrorKind> {
        let stall = self.client.settings().stall_timeout;
        let total = self.source.size_bytes();
        let mut sending = std::pin::pin!(sending);
        let mut last_sent = 0;
        let mut last_progress_at = Instant::now();
        loop {
            let result = timeout(TICK, &mut sending).await;
            let sent = meter.sent_bytes();
            if sent != last_sent {
                last_sent = sent;
                last_progress_at = Instant::now();
                self.report_progress(sent);
            }
            match result {
                Ok(result) => return result,
                // After the last byte, the server needs time to verify and copy the file, which is
                // not a stall.
                Err(_) if sent < total && last_progress_at.elapsed() >= stall => {
                    return Err(ErrorKind::Unreachable {
                        message: format!("the server accepted no data for {} s", stall.as_secs()),
                        connected: true,
                    });
                }
                Err(_) => {}
            }
        }
    }

    fn report_progress(&self, done_bytes: u64) {
        if let Some(watch) = &self.watch {
            watch(Progress {
                node: self.upload.node.clone(),
                storage: self.upload.storage.clone(),
                done_bytes,
                total_bytes: self.source.size_bytes(),
            });
        }
    }

    /// Classifies a connection error during an upload.
    fn classify_connection_error(&self, kind: ErrorKind, meter: &Meter) -> ErrorKind {
        if let Some(error) = meter.take_read_error() {
            return source_kind(error);
        }
        match kind {
            ErrorKind::Unreachable { message, connected: true } => {
                let sent_bytes = meter.sent_bytes();
                let total_bytes = self.source.size_bytes();
                if sent_bytes == total_bytes {
                    self.was_fully_sent.store(true, Ordering::Relaxed);
                    self.may_be_copying.store(true, Ordering::Relaxed);
                }
                ErrorKind::Interrupted { sent_bytes, total_bytes, message }
            }
            other => other,
        }
    }

    /// A server that rejects an upload responds early and closes the connection, which often loses
    /// the response. Querying the storage finds the cause, and also renews an expired ticket.
    async fn find_rejection(&self) -> Result<(), Error> {
        let Upload { node, storage, content, .. } = self.upload;
        let result = self.client.storage_status(node, storage).await;
        let status = match result {
            Ok(status) => status,
            Err(error) if error.is_transient() => return Ok(()),
            Err(error) => return Err(error.operation(&self.operation)),
        };
        status.check(node, storage, *content, 0, 0).map_err(|kind| self.failed(kind))?;
        let missing = self.client.missing(node, storage, &[Action::Upload]).await;
        match missing.unwrap_or_default().pop() {
            None => Ok(()),
            Some(missing) => Err(self.failed(ErrorKind::Forbidden(missing))),
        }
    }

    /// If the response to a complete upload was lost, Proxmox may still be copying. Waits for that
    /// task, so that two copies never write the same file.
    async fn wait_for_copy_tasks(&self) {
        if !self.may_be_copying.swap(false, Ordering::Relaxed) {
            return;
        }
        let node = self.upload.node.as_str();
        match self.client.running_tasks(node, "imgcopy").await {
            Ok(tasks) => {
                // An upload through another node runs its task on that node, whose name is unknown.
                let is_candidate =
                    |upid: &Upid| upid.node() == node || !self.client.is_direct(node);
                for upid in tasks.into_iter().filter(is_candidate) {
                    // The result does not matter, because the file is sent again.
                    let _ = self.client.follow(&upid, self.upload.deadline).await;
                }
            }
            Err(error) => warn!(error = %error.kind(), "cannot list running tasks"),
        }
    }

    /// Determines what a failed upload left on the storage, and deletes a new partial file. Proxmox
    /// itself deletes its temporary file, and newer versions also delete a failed copy.
    async fn clean_up(&self, before: Option<&Volume>) -> Leftover {
        if !self.was_fully_sent.load(Ordering::Relaxed) {
            return Leftover::Nothing;
        }
        let unknown = || Leftover::Unknown(self.volume_id.clone());
        timeout(CLEANUP_TIMEOUT, async {
            self.wait_for_copy_tasks().await;
            let Ok(after) = self.find().await else {
                return unknown();
            };
            match (before, after) {
                (None, None) => Leftover::Nothing,
                (Some(before), Some(after)) if *before == after => Leftover::Nothing,
                (Some(_), None) => Leftover::Lost(self.volume_id.clone()),
                // A complete file is kept, because it may come from a concurrent upload of the same
                // file.
                (None, Some(after)) if after.size_bytes != self.source.size_bytes() => {
                    self.remove().await
                }
                (_, Some(_)) => Leftover::Remains(self.volume_id.clone()),
            }
        })
        .await
        .unwrap_or_else(|_| unknown())
    }

    async fn remove(&self) -> Leftover {
        let Upload { node, storage, content, file_name, .. } = self.upload;
        let deadline = Instant::now() + CLEANUP_TIMEOUT;
        match self.client.delete(node, storage, *content, file_name, deadline).await {
            Ok(_) => Leftover::Removed(self.volume_id.clone()),
            Err(error) => {
                warn!(
                    error = %error.kind(),
                    volume_id = %self.volume_id,
                    "cannot delete the incomplete file"
                );
                Leftover::Remains(self.volume_id.clone())
            }
        }
    }
}

fn source_kind(error: std::io::Error) -> ErrorKind {
    ErrorKind::Source { source: Arc::new(error) }
}
