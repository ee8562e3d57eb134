//! The steps of a backup schedule, carried out by the helpers on its hosts.

use std::time::Duration;

use host::proto::{Absent, EnsureRequest, File, Item, control_unit_request::Verb, item};
use planner::{
    backup::secrets_file,
    etcd_backup_schedule::{Desired, Manifest, installed, service, timers},
    name::NodeKey,
    on_hosts::OnHosts as _,
};

use super::config;
use crate::{
    common::{self, control, control_within, ensure},
    executor::Ensure,
    on_hosts::Job,
    report::HostError,
};

/// Longest wait for a backup. It goes on after that, and the next refresh says how it went.
const BACKUP: Duration = Duration::from_mins(14);

/// Writes what to do, what to log in with, and the timer.
pub(super) async fn install(job: &Job<'_, Desired>, key: &NodeKey) -> Result<Ensure, HostError> {
    let (hosts, desired) = (&job.target.hosts, job.desired);
    let manifest = Manifest {
        format: 1,
        id: desired.id.clone(),
        node: key.clone(),
        secrets_version: desired.secrets_version,
        record: desired.record.clone(),
    };
    let owner = desired.owner();
    let mut items = vec![secrets(job, key)?];
    items.splice(0..0, common::items(installed(desired, key)));
    let request = EnsureRequest {
        owner: owner.clone(),
        id: desired.id.clone(),
        manifest: Some(manifest.to_json()),
        items,
        ..EnsureRequest::default()
    };
    ensure(hosts, key, request).await?;

    // A timer that runs already follows another calendar only when it is started anew.
    let verbs = if desired.is_enabled {
        [Verb::Enable, Verb::Restart]
    } else {
        [Verb::Disable, Verb::Stop]
    };
    for timer in timers(desired, key) {
        for verb in verbs {
            control(hosts, key, &owner, &timer, verb, true).await?;
        }
    }
    Ok(Ensure::Updated)
}

/// The file with secrets, which only the configuration of this very apply has.
fn secrets(job: &Job<'_, Desired>, key: &NodeKey) -> Result<Item, HostError> {
    let path = secrets_file(&job.desired.name);
    if job.desired.secrets_version.is_none() {
        let item = Some(item::Item::Absent(Absent { path }));
        return Ok(Item { item });
    }
    let mut secrets = config::secrets(job.config);
    if !config::has_any(&secrets) {
        return Err(HostError::Refused {
            why: "secrets_version is set, and the configuration has no secrets".to_owned(),
            hint: "Give the write-only attributes of s3, retention or ping, or remove secrets_version."
                .to_owned(),
        });
    }
    // An intruder on another host can delete nothing.
    secrets.deleting = secrets
        .deleting
        .filter(|_| job.desired.cleaner.as_ref() == Some(key));
    // Nor read anything.
    let rehearses = job.desired.rehearsal.as_ref();
    if rehearses.is_none_or(|(node, _)| node != key) {
        (secrets.reading, secrets.identity) = (None, None);
    }
    let file = File {
        path,
        user: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o400,
        content: serde_json::to_vec(&secrets).expect("texts are JSON"),
        ..File::default()
    };
    Ok(Item {
        item: Some(item::Item::File(file)),
    })
}

/// Takes a backup as the timer does, and waits for it.
pub(super) async fn take_backup(
    job: &Job<'_, Desired>,
    key: &NodeKey,
) -> Result<Ensure, HostError> {
    let (owner, service) = (job.desired.owner(), service(&job.desired.name));
    control_within(
        &job.target.hosts,
        key,
        &owner,
        &service,
        Verb::Start,
        Some(BACKUP),
    )
    .await?;
    Ok(Ensure::Updated)
}
