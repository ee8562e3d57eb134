//! What is not as it should be on a host, each with the step that mends it.

use super::{
    desired::Desired,
    install::{files, job, rehearsal_days, timers},
    schedule::interval_s,
    step::{Manifest, Step},
};
use crate::{
    backup::{RECORD_FORMAT, Record, instant, record_file, secrets_file},
    facts::HostFacts,
    finding::{self, Finding},
    name::NodeKey,
    observed::Observed,
};

/// Runs that failed one after the other before it is drift: a store may be away for a moment, and another host takes
/// over.
const FAILURES: u32 = 2;

/// Backups that may be missing, and seconds beside that, before it is drift.
const MISSED: i64 = 3;
const SLACK_S: i64 = 900;
const DAY_MS: i64 = 86_400_000;

pub(super) fn findings(
    desired: &Desired,
    seen: &Observed,
    key: &NodeKey,
    host: &HostFacts,
) -> Vec<Finding<Step>> {
    let node = || key.clone();
    let (units, idle): (Vec<_>, Vec<_>) = timers(desired, key)
        .into_iter()
        .partition(|_| desired.is_enabled);
    let mut wrong = finding::of_files(host, &[], &files(desired, key), &units);
    if host.owner.is_none() {
        wrong.push(String::new());
    }
    // systemd does not start the service without it. One that the configuration names anew was not looked at.
    if let Some(path) = &desired.directory
        && wrong.is_empty()
        && !host.files.contains_key(path)
    {
        wrong.push(format!("{path} is missing"));
    }
    for timer in idle {
        if host
            .units
            .get(&timer)
            .is_some_and(|unit| unit.is_up() || unit.is_enabled())
        {
            wrong.push(format!("{timer} runs, although backups are switched off"));
        }
    }
    wrong.extend(secrets(desired, host));
    let mut found: Vec<_> = wrong
        .into_iter()
        .map(|sentence| Finding {
            sentence,
            step: Step::Install { node: node() },
        })
        .collect();
    // A rehearsal comes after the backup that the first node owes.
    let first = desired.nodes.keys().next();
    let waits = first
        .and_then(|first| backup(desired, seen, first, seen.host(first)?))
        .is_some();
    let rehearsal =
        || rehearsal(desired, key, host).filter(|sentence| !waits || !sentence.is_empty());
    if let Some(sentence) = backup(desired, seen, key, host).or_else(rehearsal) {
        found.push(Finding {
            sentence,
            step: Step::TakeBackup { node: node() },
        });
    }
    if host
        .journal
        .as_ref()
        .is_some_and(|entry| entry.id == desired.id)
    {
        found.push(Finding {
            sentence: String::new(),
            step: Step::ClaimCreation { node: node() },
        });
    }
    found
}

/// Whether secrets are on the host in the version that is wanted.
fn secrets(desired: &Desired, host: &HostFacts) -> Option<String> {
    let path = secrets_file(&desired.name);
    let file = host.files.get(&path);
    let manifest = host
        .owner
        .as_ref()
        .and_then(|owner| serde_json::from_str::<Manifest>(&owner.manifest).ok());
    match (desired.secrets_version, file) {
        (Some(_), None) if host.owner.is_some() => Some(format!("{path} is missing")),
        (Some(_), Some(file)) if file.is_edited() => Some(format!("{path} was edited")),
        (wanted, _) => manifest
            .is_some_and(|manifest| manifest.secrets_version != wanted)
            .then(String::new),
    }
}

/// How backups went on a host; `None` before the first.
pub(super) fn record(desired: &Desired, host: &HostFacts) -> Option<Record> {
    let text = host
        .files
        .get(&record_file(&desired.name))?
        .content
        .as_ref()?;
    let record: Record = serde_json::from_str(text).ok()?;
    (record.format <= RECORD_FORMAT).then_some(record)
}

/// Why a backup is taken on this host now: it fails there, or this is the first node and none is as it should be.
fn backup(desired: &Desired, seen: &Observed, key: &NodeKey, host: &HostFacts) -> Option<String> {
    if !desired.is_enabled {
        return None;
    }
    let record = record(desired, host).unwrap_or_default();
    if record.failures >= FAILURES {
        return Some(format!("backups fail: {}", record.error));
    }
    let is_first = desired.nodes.keys().next() == Some(key);
    match newest(desired, seen) {
        _ if !is_first => None,
        None => Some(String::new()),
        Some(_) if record.fingerprint != job(desired, key)?.fingerprint() => Some(
            "no backup was taken with the present destination, keys and credentials".to_owned(),
        ),
        Some(newest_ms) => {
            let limit_ms = (interval_s(&desired.calendar) * MISSED + SLACK_S) * 1000;
            let is_old = host.now_ms - newest_ms > limit_ms;
            is_old.then(|| format!("there was no backup since {}", instant(newest_ms)))
        }
    }
}

/// Why a backup is restored on this host now, to see that it can be: the last one could not, or it is long ago.
fn rehearsal(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Option<String> {
    let days = rehearsal_days(desired, key).filter(|_| desired.is_enabled)?;
    let record = record(desired, host).unwrap_or_default();
    if !record.rehearsal_error.is_empty() {
        return Some(format!(
            "the newest backup cannot be restored: {}",
            record.rehearsal_error
        ));
    }
    let age_ms = host.now_ms - record.rehearsed_ms;
    match record.rehearsed_ms {
        0 => Some(String::new()),
        _ if record.fingerprint != job(desired, key)?.fingerprint() => Some(String::new()),
        rehearsed_ms => (age_ms > i64::from(days) * MISSED * DAY_MS).then(|| {
            let since = instant(rehearsed_ms);
            format!("no backup was restored to see that it can be since {since}")
        }),
    }
}

/// When the newest backup was taken that lies where they should, in milliseconds since 1970.
pub fn newest(desired: &Desired, seen: &Observed) -> Option<i64> {
    let location = desired.location();
    let records = desired
        .nodes
        .keys()
        .filter_map(|key| record(desired, seen.host(key)?));
    let here =
        records.filter(|record| record.verified_ms > 0 && record.object.starts_with(&location));
    here.map(|record| record.verified_ms).max()
}
