//! The `backups` command.

use std::{collections::BTreeSet, time::Duration};

use futures::{StreamExt as _, stream};
use host::{proto::ListBackupsRequest, rpc};
use planner::{
    backup::folder,
    etcd_status::{BackupListing, RecoveryWindow, StoredBackup, Timestamp},
};

use super::schedules::{CONCURRENCY, Host, Schedule, call_any, select};
use crate::{
    clock::now_ms,
    command::{
        CommandResult, Output, arguments::BackupsArguments, login::host_access, states::scope,
    },
    etcd_status::HostAccess,
};

const CALL: (&str, Duration) = ("ListBackups", Duration::from_mins(5));

/// A bucket, or a directory on one host.
struct Place<'a> {
    schedule: &'a Schedule,
    location: String,
    /// The host of a directory.
    host: Option<&'a Host>,
}

pub(in crate::command) fn run(arguments: &BackupsArguments) -> CommandResult {
    let scope = scope(&arguments.sources)?;
    let access = host_access(&arguments.login, &scope)?;
    tokio::runtime::Runtime::new()?.block_on(async {
        let selection = Box::pin(select(&access, &scope, &arguments.clusters)).await?;
        let places = stream::iter(places(&selection.schedules));
        let listed = places.map(|place| list(&access, place, arguments));
        let mut listings: Vec<BackupListing> = listed.buffered(CONCURRENCY).collect().await;
        access.pool.close().await;
        listings.extend(
            selection
                .unscheduled
                .into_iter()
                .map(|cluster| BackupListing { cluster, ..BackupListing::default() }),
        );
        let text = if arguments.json {
            serde_json::to_string_pretty(&listings)? + "\n"
        } else {
            let is_detailed = !arguments.clusters.is_empty();
            presentation::backups::listings(&listings, is_detailed, Timestamp(now_ms()))
        };
        let exit_code = u8::from(listings.iter().any(|listing| listing.error.is_some()));
        Ok(Output { text, exit_code })
    })
}

/// Lists each bucket or directory once, because the schedules of a cluster can share one.
fn places(schedules: &[Schedule]) -> Vec<Place<'_>> {
    let mut places = Vec::new();
    for schedule in schedules {
        let desired = &schedule.desired;
        if desired.s3.is_some() {
            places.push(Place { schedule, location: desired.location(), host: None });
        }
        if let Some(directory) = &desired.directory {
            places.extend(schedule.hosts.iter().map(|host| Place {
                schedule,
                location: folder(&format!("{directory}/"), &desired.cluster.name),
                host: Some(host),
            }));
        }
    }
    let mut seen = BTreeSet::new();
    places.retain(|place| {
        let desired = &place.schedule.desired;
        let server = match place.host {
            Some(host) => Some(host.node.host.clone()),
            None => desired.s3.as_ref().and_then(|s3| s3.endpoint.clone()),
        };
        seen.insert((desired.cluster.id.clone(), place.location.clone(), server))
    });
    places
}

async fn list(
    access: &HostAccess,
    place: Place<'_>,
    arguments: &BackupsArguments,
) -> BackupListing {
    let request = &ListBackupsRequest {
        schedule: place.schedule.desired.name.to_string(),
        in_bucket: place.host.is_none(),
        limit: arguments.limit,
        // The summary of all clusters has no windows.
        windows_period_s: (arguments.json || !arguments.clusters.is_empty())
            .then_some(arguments.windows.period.as_secs()),
    };
    let hosts = place.host.map_or(place.schedule.hosts.as_slice(), std::slice::from_ref);
    let listed = call_any(access, hosts, CALL, None, rpc!(list_backups, request.clone()));
    let mut listing = BackupListing {
        cluster: place.schedule.cluster(),
        location: Some(place.location),
        host: place.host.map(|host| host.node.host.clone()),
        ..BackupListing::default()
    };
    match listed.await {
        Ok((_, response)) => {
            let backups = response.latest.into_iter().map(|backup| StoredBackup {
                path: backup.path,
                schedule: backup.schedule,
                // The host is not trusted, and calculating the age must not overflow.
                taken_at: Timestamp(backup.taken_s.max(0).saturating_mul(1000)),
                size_bytes: backup.size_bytes,
                passed_restore_test: backup.passed_restore_test,
                revision_at_least: None,
            });
            listing.backups = backups.collect();
            let windows = response.recovery_windows.iter().map(|window| RecoveryWindow {
                cluster_id: host::sanitize(&window.cluster_id),
                from_time: Timestamp(window.from_s.saturating_mul(1000)),
                to_time: Timestamp(window.to_s.saturating_mul(1000)),
                from_revision: window.from_revision,
                to_revision: window.to_revision,
            });
            listing.recovery_windows = windows.collect();
            listing.recovery_windows_since =
                response.windows_since_s.map(|at_s| Timestamp(at_s.saturating_mul(1000)));
            listing.count = response.count;
            listing.total_bytes = response.total_bytes;
        }
        Err(error) => listing.error = Some(error),
    }
    listing
}
