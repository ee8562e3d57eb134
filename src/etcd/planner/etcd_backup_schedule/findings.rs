//! Differences between a host and the configuration, each with the step that repairs it.

use super::{
    desired::Desired,
    install::{Part, job, layout, rehearsal_days, timers},
    manifest::Manifest,
    secrets::{SecretsUpdate, has_new_key_id},
    step::Step,
    talos,
    timing::interval_s,
};
use crate::{
    backup::{
        RECORD_FORMAT, Record,
        delta::{PROGRESS_FORMAT, Progress, progress_file},
        record_file,
    },
    host::layout::{Cause, Layout},
    lifecycle::finding::{self, Finding},
    name::NodeKey,
    observation::{facts::HostFacts, observed::Observed},
    timestamp::rfc3339,
};

/// The number of consecutive failed runs that counts as drift. A store may be down briefly, and
/// another host then takes over.
const FAILURES_FOR_DRIFT: u32 = 2;

/// The latest backup is overdue after this many intervals plus `SLACK_S`.
const MISSED_INTERVALS: i64 = 3;
const SLACK_S: i64 = 900;
const DAY_MS: i64 = 86_400_000;

pub(super) fn findings(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    host: &HostFacts,
) -> Vec<Finding<Step>> {
    let node = || key.clone();
    let layout = layout(desired, key);
    let mut causes = layout.differences(Part::Job, host);
    let (units, idle) = if desired.is_enabled {
        (timers(desired, key), Vec::new())
    } else {
        (Vec::new(), timers(desired, key))
    };
    causes.extend(finding::of_timers(host, &units));
    if host.owner.is_none() {
        causes.push(Cause::Pending);
    }
    if let Some(path) = &desired.directory {
        if host.files.contains_key(path) {
            causes.extend(layout.differences(Part::Backups, host));
        } else if causes.is_empty() {
            // systemd cannot start the service without the directory. If the job is outdated, the
            // directory may be a new one, which has not been observed yet.
            causes.push(Cause::Drift(format!("{path} is missing")));
        }
    }
    for timer in idle {
        if host.units.get(&timer).is_some_and(|unit| unit.is_up() || unit.is_enabled()) {
            causes.push(Cause::Drift(format!("{timer} is running, but enabled is false")));
        }
    }
    let update = SecretsUpdate::of(desired, observed, key, host);
    causes.extend(secrets_cause(desired, &layout, host, &update));
    causes.extend(layout.differences(Part::Support, host));
    let verifies_secrets =
        desired.is_enabled && !causes.is_empty() && !update.unverified.secrets.is_empty();
    let install = Step::Install { node: node(), secrets: update };
    let mut found: Vec<_> =
        causes.into_iter().map(|cause| Finding { cause, step: install.clone() }).collect();
    let certificate = talos::certificate(desired, host);
    found.extend(certificate.map(|cause| Finding { cause, step: Step::Certify { node: node() } }));
    // The restore test waits for a pending backup on the first node.
    let first = desired.nodes.keys().next();
    let waits = first
        .and_then(|first| backup_cause(desired, observed, first, observed.host(first)?))
        .is_some();
    let rehearsal =
        || rehearsal_cause(desired, key, host).filter(|cause| !waits || *cause != Cause::Pending);
    let verification = verifies_secrets.then_some(Cause::Pending);
    if let Some(cause) =
        backup_cause(desired, observed, key, host).or_else(rehearsal).or(verification)
    {
        found.push(Finding { cause, step: Step::TakeBackup { node: node(), verifies_secrets } });
    }
    found.extend(
        delta_cause(desired, observed, key, host)
            .map(|cause| Finding { cause, step: Step::SaveDelta { node: node() } }),
    );
    if host.journal.as_ref().is_some_and(|entry| entry.id == desired.id) {
        found.push(Finding { cause: Cause::Pending, step: Step::ClaimCreation { node: node() } });
    }
    found
}

/// Compares the secrets on a host with the configured version and access key IDs.
fn secrets_cause(
    desired: &Desired,
    layout: &Layout<Part>,
    host: &HostFacts,
    update: &SecretsUpdate,
) -> Option<Cause> {
    let is_installed = desired.secrets_version.is_some() && host.owner.is_some();
    if is_installed && let Some(drift) = layout.differences(Part::Secrets, host).pop() {
        return Some(drift);
    }
    if desired.is_enabled && !Manifest::unverified_on(host).is_empty() {
        return Some(Cause::Drift("no backup has verified the secrets of this host".to_owned()));
    }
    let has_other_version = Manifest::on(host)
        .is_some_and(|manifest| manifest.secrets_version != desired.secrets_version);
    (has_other_version || has_new_key_id(desired, update)).then_some(Cause::Pending)
}

/// The host's record of its backup runs; `None` before the first.
pub(super) fn record(desired: &Desired, host: &HostFacts) -> Option<Record> {
    let text = host.files.get(&record_file(&desired.name))?.content.as_ref()?;
    let record: Record = serde_json::from_str(text).ok()?;
    (record.format <= RECORD_FORMAT).then_some(record)
}

/// Why this host must take a backup now: its backups are failing, or it is the first node and there
/// is no recent backup with the current settings.
fn backup_cause(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    host: &HostFacts,
) -> Option<Cause> {
    if !desired.is_enabled {
        return None;
    }
    let record = record(desired, host).unwrap_or_default();
    if record.failures >= FAILURES_FOR_DRIFT || !record.superseded_by.is_empty() {
        return Some(Cause::Drift(format!("backups are failing: {}", record.error)));
    }
    let is_first = desired.nodes.keys().next() == Some(key);
    match newest(desired, observed) {
        _ if !is_first => None,
        None => Some(Cause::Pending),
        Some(_) if record.fingerprint != job(desired, key)?.fingerprint() => Some(Cause::Drift(
            "no backup has been taken with the current destination, keys and credentials"
                .to_owned(),
        )),
        Some(newest_ms) => {
            let limit_ms = (interval_s(&desired.calendar) * MISSED_INTERVALS + SLACK_S) * 1000;
            let is_old = host.now_ms - newest_ms > limit_ms;
            is_old.then(|| {
                Cause::Drift(format!("there has been no backup since {}", rfc3339(newest_ms)))
            })
        }
    }
}

/// Why this host must run a restore test now: the last one failed or is too old.
fn rehearsal_cause(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Option<Cause> {
    if !desired.is_enabled {
        return None;
    }
    let days = rehearsal_days(desired, key)?;
    let record = record(desired, host).unwrap_or_default();
    if !record.rehearsal_error.is_empty() {
        return Some(Cause::Drift(format!(
            "the newest backup cannot be restored: {}",
            record.rehearsal_error
        )));
    }
    let age_ms = host.now_ms - record.rehearsed_ms;
    match record.rehearsed_ms {
        0 => Some(Cause::Pending),
        _ if record.fingerprint != job(desired, key)?.fingerprint() => Some(Cause::Pending),
        rehearsed_ms => (age_ms > i64::from(days) * MISSED_INTERVALS * DAY_MS).then(|| {
            let since = rfc3339(rehearsed_ms);
            Cause::Drift(format!("no restore test has passed since {since}"))
        }),
    }
}

/// When the latest backup in the configured location was taken, as Unix time in milliseconds.
pub fn newest(desired: &Desired, observed: &Observed) -> Option<i64> {
    newest_record(desired, observed).map(|record| record.verified_ms)
}

/// The record of the latest backup in the configured location.
pub(crate) fn newest_record(desired: &Desired, observed: &Observed) -> Option<Record> {
    let location = desired.location();
    let records = desired.nodes.keys().filter_map(|key| record(desired, observed.host(key)?));
    let here =
        records.filter(|record| record.verified_ms > 0 && record.object.starts_with(&location));
    here.max_by_key(|record| record.verified_ms)
}

/// The host's record of its deltas, if it has saved or found one with the current settings.
fn progress(desired: &Desired, key: &NodeKey, host: &HostFacts) -> Option<Progress> {
    let text = host.files.get(&progress_file(&desired.name))?.content.as_ref()?;
    let progress: Progress = serde_json::from_str(text).ok()?;
    let is_current = progress.fingerprint == job(desired, key)?.fingerprint();
    (progress.format <= PROGRESS_FORMAT && is_current).then_some(progress)
}

/// The newest recovery point that any host knows, if the schedule saves deltas.
pub fn recovery_point(desired: &Desired, observed: &Observed) -> Option<Progress> {
    desired.deltas?;
    let known = desired.nodes.keys().filter_map(|key| progress(desired, key, observed.host(key)?));
    known.max_by_key(|progress| progress.at_ms)
}

/// Why this host must save a delta now: it is the first node, and has not saved one with the
/// current settings, or no host has saved one recently.
fn delta_cause(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    host: &HostFacts,
) -> Option<Cause> {
    let is_first = desired.nodes.keys().next() == Some(key);
    if !(desired.is_enabled && is_first) {
        return None;
    }
    let deltas = desired.deltas?;
    let Some(own) = progress(desired, key, host) else {
        return Some(Cause::Pending);
    };
    let newest_ms = recovery_point(desired, observed)?.at_ms;
    let limit_ms = (i64::from(deltas.interval_s) * MISSED_INTERVALS + SLACK_S) * 1000;
    (host.now_ms.saturating_sub(newest_ms) > limit_ms).then(|| {
        let sentence = format!("there has been no recovery point since {}", rfc3339(newest_ms));
        Cause::Drift(if own.error.is_empty() {
            sentence
        } else {
            format!("{sentence}: {}", own.error)
        })
    })
}
