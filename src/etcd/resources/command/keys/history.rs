//! The `history` command, which needs the state and the bucket, but no host.

use std::slice;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use planner::{
    backup::delta::Unread,
    etcd_status::Timestamp,
    undo::{History, Period, SavedChange},
};
use runtime::progress::Progress;
use store::database;

use super::source::Source;
use crate::{
    clock::now_ms,
    command::{
        CommandResult,
        arguments::HistoryArguments,
        backups::read::{self, Failure},
    },
    restore::{Backup, period},
};

/// Most deltas are small, so their time is that of the request.
const CONCURRENT_READS: usize = 4;

pub(in crate::command) fn run(arguments: &HistoryArguments) -> CommandResult {
    let now = Timestamp(now_ms());
    let period = Period::parse(&arguments.since, arguments.until.as_deref(), now.0 / 1000)?;
    let source = Source::read(&arguments.subject.cluster, &arguments.source)?;
    read::check(&source.block)?;
    let history =
        tokio::runtime::Runtime::new()?.block_on(Box::pin(list(arguments, &source, period)))?;
    let prefix = &arguments.subject.key_prefix;
    let text = if arguments.json {
        let json = presentation::history::json(&history, prefix, arguments.values);
        serde_json::to_string_pretty(&json)? + "\n"
    } else {
        presentation::history::text(&history, prefix, arguments.values, now)
    };
    Ok(text.into())
}

async fn list(
    arguments: &HistoryArguments,
    source: &Source,
    period: Period,
) -> Result<History, Failure> {
    let progress = Progress::count("reading the deltas");
    let found = period::find(&source.block, source.subject(), &period.0).await;
    let (span, deltas) = found.map_err(|error| source.explain(&error))?;
    let mut changes = Vec::new();
    {
        let reads = stream::iter(span.deltas.iter().zip(&deltas));
        let reads = reads.map(|(unread, delta)| changes_of(arguments, unread, delta));
        let mut reads = reads.buffered(CONCURRENT_READS);
        let mut done = 0;
        while let Some(found) = reads.try_next().await? {
            changes.extend(found);
            done += 1;
            progress.at(done, Some(deltas.len() as u64));
        }
    }
    Ok(History { period, span, changes })
}

async fn changes_of(
    arguments: &HistoryArguments,
    unread: &Unread,
    delta: &Backup,
) -> Result<Vec<SavedChange>, Failure> {
    let prefix = arguments.subject.key_prefix.clone();
    let keeps_values = arguments.values;
    let Unread { after, entry, .. } = unread.clone();
    read::with_deltas(slice::from_ref(delta), move |content| {
        let mut found = Vec::new();
        database::changes(content, after, entry.to, |mut change| {
            if let Some(stored) = change.stored.as_mut().filter(|_| !keeps_values) {
                stored.value = Vec::new();
            }
            if prefix.covers(&change.key) {
                found.push(SavedChange { change, by_s: entry.at_s });
            }
        })?;
        Ok(found)
    })
    .await
}
