//! Calls that take and list backups.

use std::collections::BTreeMap;

use formats::{
    backup::{Job, complete, secrets_file},
    name::Name,
};
use node::proto::{self as wire, failure::Kind};
use tonic::Status;

use super::{Answer, Helper};
use crate::model::{
    names,
    world::{CallError, failed},
};

pub(super) type SnapshotStream =
    tokio_stream::Iter<std::vec::IntoIter<Result<wire::ReadSnapshotResponse, Status>>>;

pub(super) async fn read_snapshot(
    helper: &Helper,
    request: wire::ReadSnapshotRequest,
) -> Answer<SnapshotStream> {
    use wire::read_snapshot_response::Part;
    helper
        .on_host(move |world, key| {
            let parts = if request.data_path.is_empty() {
                let (source, snapshot) =
                    world.read_snapshot(key, BTreeMap::from_iter(request.members))?;
                vec![Part::Source(source), Part::Chunk(snapshot.to_bytes().into())]
            } else {
                vec![Part::Chunk(world.read_database(key, &request.data_path)?.into())]
            };
            let message = |part| Ok(wire::ReadSnapshotResponse { part: Some(part) });
            Ok(tokio_stream::iter(parts.into_iter().map(message).collect::<Vec<_>>()))
        })
        .await
}

pub(super) async fn back_up(
    helper: &Helper,
    request: wire::BackUpRequest,
) -> Answer<wire::BackUpResponse> {
    helper
        .on_host(move |world, key| {
            let mut job: Job = serde_json::from_str(&request.job).expect("a job");
            job.use_incarnation(world.hosts[key].incarnation());
            let (path, manifest) = world.back_up(key, &job)?;
            Ok(wire::BackUpResponse {
                path,
                manifest: serde_json::to_string(&manifest).expect("plain data"),
            })
        })
        .await
}

pub(super) async fn run_backup_schedule(
    helper: &Helper,
    request: wire::RunBackupScheduleRequest,
) -> Answer<wire::RunBackupScheduleResponse> {
    helper
        .on_host(move |world, key| {
            let job = world
                .job(key, &request.schedule)
                .or_else(|_| failed(Kind::CommandFailed, "the job cannot be read"))?;
            Ok(wire::RunBackupScheduleResponse {
                location: world.run_schedule(key, &job)?,
                warnings: Vec::new(),
            })
        })
        .await
}

pub(super) async fn compare_secrets(
    helper: &Helper,
    request: wire::CompareSecretsRequest,
) -> Answer<wire::CompareSecretsResponse> {
    helper
        .on_host(move |world, key| {
            let path = secrets_file(&Name::parse(&request.schedule).expect("a name"));
            let Some(stored) = world.hosts[key].secrets(&path) else {
                return failed(Kind::NotFound, format!("{path} is missing"));
            };
            Ok(wire::CompareSecretsResponse { different: stored.differences(request.digests) })
        })
        .await
}

pub(super) async fn list_backups(
    helper: &Helper,
    request: wire::ListBackupsRequest,
) -> Answer<wire::ListBackupsResponse> {
    helper
        .on_host(move |world, key| {
            let job = world.job(key, &request.schedule)?;
            if job.s3.is_none() || !request.in_bucket {
                return failed(Kind::NotFound, "the schedule has another destination");
            }
            let mut backups = complete(&world.list(&job.folder()));
            backups.retain(|(name, _)| name.cluster_identity().id == job.cluster_identity().id);
            let latest = backups.iter().take(request.limit as usize).map(|(name, size)| {
                wire::StoredBackup {
                    path: name.snapshot(),
                    schedule: name.schedule.clone(),
                    taken_s: name.taken_s,
                    size_bytes: *size,
                    passed_restore_test: None,
                }
            });
            Ok(wire::ListBackupsResponse {
                count: backups.len() as u64,
                latest: latest.collect(),
                ..wire::ListBackupsResponse::default()
            })
        })
        .await
}

pub(super) async fn back_up_cluster(
    helper: &Helper,
    request: wire::BackUpClusterRequest,
) -> Answer<wire::BackUpClusterResponse> {
    helper
        .on_host(move |world, key| {
            let mut results = Vec::new();
            let schedule = names::CLUSTER.to_owned();
            if let Ok(job) = world.job(key, &schedule)
                && job.cluster_identity().id == request.cluster_id
                && !request.skipped.contains(&schedule)
            {
                let (location, error) = match world.run_without_pruning(key, &job) {
                    Ok(location) => (location, String::new()),
                    Err(CallError::Failed(_, why)) => (String::new(), why),
                    Err(other) => return Err(other),
                };
                results.push(wire::ScheduleResult { schedule, location, error });
            }
            Ok(wire::BackUpClusterResponse { results })
        })
        .await
}
