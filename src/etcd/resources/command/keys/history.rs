//! The `history` command. It reads the deltas and etcd's own history, and either one is enough.

use host::proto::ReadHistoryRequest;
use planner::{
    etcd_status::Timestamp,
    key::Change,
    undo::{History, ListedChange, Period, Prefix},
};
use presentation::history::Request;

use super::backups::Backups;
use crate::{
    clock::now_ms,
    command::{
        CommandResult, Failure,
        arguments::HistoryArguments,
        cluster::Cluster,
        member::{Choice, Member},
        note,
    },
};

pub(in crate::command) async fn run(arguments: &HistoryArguments) -> CommandResult {
    let now = Timestamp(now_ms());
    let period = Period::parse(&arguments.since, arguments.until.as_deref(), now.0 / 1000)?;
    let (name, prefix) = arguments.subject.with_prefix()?;
    let cluster = Cluster::find(&arguments.source.sources(), &arguments.login, name).await?;
    let history = Box::pin(list(arguments, &cluster, &prefix, period)).await;
    cluster.access.pool.close().await;
    let cluster = cluster.desired.name.as_str();
    let request = Request { cluster, prefix: &prefix, shows_values: arguments.values };
    let text = if arguments.json {
        serde_json::to_string_pretty(&presentation::history::json(&history?, &request))? + "\n"
    } else {
        presentation::history::text(&history?, &request, now)
    };
    Ok(text.into())
}

async fn list(
    arguments: &HistoryArguments,
    cluster: &Cluster,
    prefix: &Prefix,
    period: Period,
) -> Result<History, Failure> {
    let backups = Backups::of(cluster, &arguments.source);
    let needs_deltas = period.has_end || arguments.source.names_bucket();
    let without_deltas = History::of_deltas(period.clone(), None, Vec::new());
    let (mut history, lack) = match backups {
        backups if needs_deltas => (of_deltas(arguments, &backups?, prefix, period).await?, None),
        Ok(backups) if backups.has_deltas() => match backups.key_flag() {
            Some(flag) => (without_deltas, Some(format!("pass {flag}"))),
            None => match of_deltas(arguments, &backups, prefix, period).await {
                Ok(history) => (history, None),
                Err(error) => (without_deltas, Some(error.to_string())),
            },
        },
        _ => (without_deltas, None),
    };
    if let Some(lack) = lack {
        note(&format!("The deltas, which have times and older changes, were not read: {lack}."));
    }
    let Some(after) = history.needs_live_after() else { return Ok(history) };
    let request = ReadHistoryRequest {
        prefixes: vec![prefix.as_bytes().to_vec()],
        after,
        puts_until: if arguments.deletions { 0 } else { i64::MAX },
        with_deletions: true,
        with_values: arguments.values,
        max_revisions: Some(arguments.limit),
        ..ReadHistoryRequest::default()
    };
    let live = async { Member::find(cluster, Choice::Healthy).await?.history(request).await };
    match Box::pin(live).await {
        Ok((bounds, changes)) => history.add_live(bounds, changes),
        Err(error) if history.span.is_some() => {
            note(&format!("Only the deltas were read, which lack the latest changes: {error}."));
        }
        Err(error) => return Err(error),
    }
    Ok(history)
}

async fn of_deltas(
    arguments: &HistoryArguments,
    backups: &Backups<'_>,
    prefix: &Prefix,
    period: Period,
) -> Result<History, Failure> {
    let deltas = backups.deltas(&period.seconds, |_| true).await?;
    let (prefix, keeps_values, keeps_puts) =
        (prefix.clone(), arguments.values, !arguments.deletions);
    let filter = move |mut change: Change| {
        if let Some(stored) = change.stored.as_mut().filter(|_| !keeps_values) {
            stored.value = Vec::new();
        }
        (prefix.covers(&change.key) && (keeps_puts || change.stored.is_none())).then_some(change)
    };
    let mut listed = Vec::new();
    let reading = deltas.read(filter, |delta, changes| {
        let by_s = Some(delta.entry.at_s);
        listed.extend(changes.into_iter().map(|change| ListedChange { change, by_s }));
        Ok(())
    });
    reading.await?;
    Ok(History::of_deltas(period, Some(deltas.span), listed))
}
