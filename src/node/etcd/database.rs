//! Reads the history and the usage of the keys from the local member's file. See [`Live`].

use std::{mem, ops::ControlFlow, time::Duration};

use formats::etcd::{
    key::Change,
    member::DATABASE,
    usage::{Counts, Group},
};
use store::database::{HistoryQuery, Live, LiveError};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::keys::connect_to_cluster;
use crate::{
    failure::{Failed, blocking},
    files::{bounded, root::Root},
    proto::{
        HistoryBounds, KeyChange, KeyGroup, MemberDatabase, ReadHistoryRequest,
        ReadHistoryResponse, ReadUsageRequest, ReadUsageResponse, failure::Kind,
    },
};

/// A member writes its changes to the file every 100 ms by default (`backend-batch-interval`).
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a compaction in progress is waited for.
const WAIT_LIMIT: Duration = Duration::from_secs(20);
/// A message is sent once it has this size.
const MESSAGE_BYTES: usize = 256 << 10;

pub(crate) type HistoryStream = ReceiverStream<Result<ReadHistoryResponse, Status>>;

pub(crate) async fn history(
    root: &Root,
    request: ReadHistoryRequest,
) -> Result<HistoryStream, Failed> {
    let database = request.database.unwrap_or_default();
    let live = Box::pin(open(root, &database)).await?;
    let query = HistoryQuery {
        prefixes: request.prefixes,
        after: request.after,
        puts_until: request.puts_until,
        with_deletions: request.with_deletions,
        with_state: request.with_state,
        with_values: request.with_values,
        max_revisions: request.max_revisions,
    };
    let (sender, stream) = mpsc::channel(4);
    tokio::task::spawn_blocking(move || {
        let mut message = ReadHistoryResponse::default();
        let mut bytes = 0;
        let scanned = live.history(&query, |Change { revision, key, stored }| {
            let has_lease = stored.as_ref().is_some_and(|stored| stored.has_lease);
            let change = KeyChange { revision, key, value: stored.map(|one| one.value), has_lease };
            bytes += prost::Message::encoded_len(&change);
            message.changes.push(change);
            if bytes >= MESSAGE_BYTES {
                bytes = 0;
                if sender.blocking_send(Ok(mem::take(&mut message))).is_err() {
                    return ControlFlow::Break(());
                }
            }
            ControlFlow::Continue(())
        });
        let last = scanned.map_err(|error| failed(&database, &error).into()).map(|omitted| {
            let bounds =
                HistoryBounds { compacted: live.compacted, revision: live.revision, omitted };
            ReadHistoryResponse { bounds: Some(bounds), ..message }
        });
        // The caller may have disconnected.
        let _ = sender.blocking_send(last);
    });
    Ok(ReceiverStream::new(stream))
}

pub(crate) async fn usage(
    root: &Root,
    request: ReadUsageRequest,
) -> Result<ReadUsageResponse, Failed> {
    let database = request.database.unwrap_or_default();
    let live = Box::pin(open(root, &database)).await?;
    let scan = move || live.usage(&request.prefix).map_err(|error| failed(&database, &error));
    let scan = blocking("ReadUsage", scan).await?;
    let whole = |counts| Some(key_group(Group { prefix: Vec::new(), counts }));
    Ok(ReadUsageResponse {
        total: whole(scan.total),
        selected: whole(scan.selected),
        groups: scan.groups.into_iter().map(key_group).collect(),
        subgroups: scan.subgroups.into_iter().map(key_group).collect(),
    })
}

fn key_group(Group { prefix, counts }: Group) -> KeyGroup {
    let Counts { keys, live_bytes, history_bytes, old_revisions } = counts;
    KeyGroup { prefix, keys, live_bytes, history_bytes, old_revisions }
}

/// Waits until the file has the cluster's current revision, and no compaction is in progress.
async fn open(root: &Root, database: &MemberDatabase) -> Result<Live, Failed> {
    let revision = match &database.etcd {
        Some(query) => connect_to_cluster(root, query, database.cluster_id).await?.1,
        None => 0,
    };
    let path = root.checked_path(&database.data_path)?.join(DATABASE);
    let deadline = Instant::now() + WAIT_LIMIT;
    loop {
        let file = bounded::open(&path).map_err(|error| Failed::io("reading", &path, &error))?;
        match Live::new(file) {
            Ok(live) if live.revision >= revision => return Ok(live),
            Ok(_) | Err(LiveError::Compacting) if Instant::now() < deadline => {
                sleep(POLL_INTERVAL).await;
            }
            Ok(_) => {
                let message = format!("the database has not reached revision {revision}");
                return Err(Failed::new(Kind::NotYet, &database.data_path, message));
            }
            Err(error) => return Err(failed(database, &error)),
        }
    }
}

/// A page that the member has reused looks corrupt, so every failure is worth another attempt.
fn failed(database: &MemberDatabase, error: &LiveError) -> Failed {
    let path = &database.data_path;
    Failed::new(Kind::NotYet, path, format!("the database in {path} cannot be read: {error}"))
        .hint("Repeat the command.")
}
