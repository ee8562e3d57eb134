//! Reads the changes between two revisions through a watch of all keys.
//!
//! etcd increments the revision only for a transaction that changes a key, so a watch has delivered
//! everything exactly if its revisions are consecutive and the last one is complete.

use std::{collections::BTreeSet, time::Duration};

use base64::{Engine, prelude::BASE64_STANDARD};
use etcd_client::{Client, Event, EventType, GetOptions, WatchOptions};
use formats::backup::delta::{Entry, membership};
use futures::future::try_join_all;
use store::database::line::{FORMAT, Key, Line};
use tokio::{sync::mpsc, time::timeout};

use crate::client::PROBE_KEY;

/// For every 1,000 revisions that it sends, a member reads all remaining ones while it blocks
/// writes (`syncWatchers` in `watchable_store.go`). Beyond this backlog, a snapshot is cheaper.
const MAX_REVISIONS: i64 = 200_000;

/// The largest response that is accepted in one piece.
const MAX_RESPONSE_BYTES: usize = 8 << 20;

const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
const CHUNK_BYTES: usize = 64 << 10;
const CONCURRENT_LEASES: usize = 32;

/// Why the changes since a revision cannot be read, so that a new snapshot is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Gap {
    /// The history is no longer available.
    #[error("etcd has compacted its history up to revision {0}")]
    Compacted(i64),
    /// The revisions are not consecutive.
    #[error("the watch did not deliver revision {0}")]
    Skipped(i64),
    /// The backlog is too long.
    #[error("{0} revisions are too many for one delta")]
    TooMany(i64),
    /// The backlog would take too much of the member's memory.
    #[error("the changes since revision {from} exceed {limit_mib} MiB, the limit of one delta")]
    TooManyBytes {
        /// Where the delta would start.
        from: i64,
        /// The limit.
        limit_mib: u64,
    },
    /// etcd needs quadratic time to fragment a response with very many small events.
    #[error("the changes after revision {0} are too large for a watch")]
    TooLarge(i64),
}

/// Why no delta was produced.
#[derive(Debug, thiserror::Error)]
pub enum CaptureError {
    /// Retrying does not help.
    #[error(transparent)]
    Gap(#[from] Gap),
    /// A request failed.
    #[error(transparent)]
    Etcd(Box<etcd_client::Error>),
    /// The watch or its receiver ended early.
    #[error("the watch was interrupted: {0}")]
    Interrupted(String),
}

impl From<etcd_client::Error> for CaptureError {
    fn from(error: etcd_client::Error) -> Self {
        Self::Etcd(Box::new(error))
    }
}

/// Where a cluster is in its history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position {
    /// See [`membership`].
    pub membership: String,
    /// Every write that was acknowledged before the read has this revision or a lower one.
    pub revision: i64,
}

impl Position {
    /// Reads the position with a linearizable read, which requires quorum.
    pub async fn read(client: &mut Client) -> Result<Self, CaptureError> {
        let read = client.get(PROBE_KEY, Some(GetOptions::new().with_count_only())).await?;
        let header = read.header().ok_or_else(|| interrupted("a response has no header"))?;
        let members = client.member_list().await?;
        let voters = members.members().iter().filter(|member| !member.is_learner());
        Ok(Self {
            membership: membership(header.cluster_id(), voters.map(etcd_client::Member::id)),
            revision: header.revision(),
        })
    }
}

fn interrupted(why: &str) -> CaptureError {
    CaptureError::Interrupted(why.to_owned())
}

/// Sends the content of the delta `entry` to `chunks`. After an error, what was sent must be
/// discarded.
pub async fn capture(
    client: &Client,
    entry: &Entry,
    chunks: mpsc::Sender<Vec<u8>>,
) -> Result<(), CaptureError> {
    let Entry { from, to, .. } = *entry;
    if to - from > MAX_REVISIONS {
        return Err(Gap::TooMany(to - from).into());
    }
    let mut capture = Capture {
        client,
        chunks,
        chunk: Vec::new(),
        leases: BTreeSet::new(),
        reached: from,
        first_unsaved: from,
        to,
    };
    let timeline = entry.timeline.to_string();
    capture.write(&Line::Begin { format: FORMAT, timeline, from, to }).await?;
    // Fragments bound the memory, but cost the member far more time, so they are the fallback.
    if from < to {
        match capture.watch(false).await {
            Err(CaptureError::Etcd(error)) if is_too_large(&error) => capture.watch(true).await?,
            other => other?,
        }
    }
    capture.write(&Line::End).await?;
    capture.flush().await
}

fn is_too_large(error: &etcd_client::Error) -> bool {
    matches!(
        error, etcd_client::Error::GRpcStatus(status) if status.code() == tonic::Code::OutOfRange
    )
}

struct Capture<'a> {
    client: &'a Client,
    chunks: mpsc::Sender<Vec<u8>>,
    chunk: Vec<u8>,
    /// The leases that have been written.
    leases: BTreeSet<i64>,
    /// The revision of the last event, or the one that the delta starts from.
    reached: i64,
    /// The first revision of which no event has been written.
    first_unsaved: i64,
    to: i64,
}

impl Capture<'_> {
    /// Starts at a revision that is already saved: up to 3.5.15, a watch that starts at the
    /// compacted revision silently loses its deletions.
    async fn watch(&mut self, is_fragmented: bool) -> Result<(), CaptureError> {
        let all = WatchOptions::new().with_all_keys().with_start_revision(self.reached);
        let (options, limit) = if is_fragmented {
            (all.with_fragment(), usize::MAX)
        } else {
            (all, MAX_RESPONSE_BYTES)
        };
        let mut watcher = self.client.watch_client().max_decoding_message_size(limit);
        let mut stream = watcher.watch("", Some(options)).await?;
        let revisions = self.first_unsaved..=self.to;
        let mut is_ending = false;
        loop {
            let response = match timeout(IDLE_TIMEOUT, stream.message()).await {
                Ok(response) => response?.ok_or_else(|| interrupted("the member closed it"))?,
                Err(_) if is_fragmented => return Err(Gap::TooLarge(self.reached).into()),
                Err(_) => return Err(interrupted("the member sent nothing")),
            };
            if is_ending && response.created() {
                return Ok(());
            }
            if response.compact_revision() > 0 {
                return Err(Gap::Compacted(response.compact_revision()).into());
            }
            if response.canceled() {
                return Err(interrupted(response.cancel_reason()));
            }
            let events = response.events().iter();
            let events: Vec<&Event> =
                events.filter(|event| revisions.contains(&revision(event))).collect();
            self.write_leases(&events).await?;
            for event in events {
                self.write_event(event).await?;
            }
            let last = response.events().last().map_or(0, revision);
            if last >= self.to && self.reached < self.to {
                return Err(Gap::Skipped(self.reached + 1).into());
            }
            // Only fragments split a revision.
            if last > self.to || (last == self.to && !is_fragmented) {
                return Ok(());
            }
            // The client hides whether more fragments follow. etcd sends them without interruption,
            // so the response to any other request marks their end.
            if last == self.to && !is_ending {
                stream.watch(PROBE_KEY, None).await?;
                is_ending = true;
            }
        }
    }

    async fn write_leases(&mut self, events: &[&Event]) -> Result<(), CaptureError> {
        let ids = events.iter().filter_map(|event| Some(event.kv()?.lease()));
        let new: Vec<i64> = ids.filter(|id| *id != 0 && self.leases.insert(*id)).collect();
        for ids in new.chunks(CONCURRENT_LEASES) {
            let client = self.client;
            let reads = ids.iter().map(|&id| async move {
                let lease = client.lease_client().time_to_live(id, None).await?;
                let ttl_s = Some(lease.granted_ttl()).filter(|ttl_s| *ttl_s > 0);
                Ok::<_, CaptureError>(Line::Lease { id, ttl_s })
            });
            for line in try_join_all(reads).await? {
                self.write(&line).await?;
            }
        }
        Ok(())
    }

    async fn write_event(&mut self, event: &Event) -> Result<(), CaptureError> {
        let revision = revision(event);
        let is_next = (self.reached..=self.reached + 1).contains(&revision);
        let skipped = Gap::Skipped(self.reached + 1);
        if !is_next {
            return Err(skipped.into());
        }
        let pair = event.kv().ok_or(skipped)?;
        self.reached = revision;
        self.first_unsaved = revision + 1;
        let key = Key::new(pair.key());
        let line = match event.event_type() {
            EventType::Delete => Line::Delete { revision, key },
            EventType::Put => Line::Put {
                revision,
                key,
                created: pair.create_revision(),
                version: pair.version(),
                lease: pair.lease(),
                value: BASE64_STANDARD.encode(pair.value()),
            },
        };
        self.write(&line).await
    }

    async fn write(&mut self, line: &Line) -> Result<(), CaptureError> {
        serde_json::to_writer(&mut self.chunk, line).expect("plain data serializes to JSON");
        self.chunk.push(b'\n');
        if self.chunk.len() >= CHUNK_BYTES {
            self.flush().await?;
        }
        Ok(())
    }

    async fn flush(&mut self) -> Result<(), CaptureError> {
        let sent = self.chunks.send(std::mem::take(&mut self.chunk)).await;
        sent.map_err(|_| interrupted("the upload has stopped"))
    }
}

fn revision(event: &Event) -> i64 {
    event.kv().map_or(0, etcd_client::KeyValue::mod_revision)
}
