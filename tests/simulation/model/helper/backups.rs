//! Calls that take, list and stage backups.

use std::collections::BTreeMap;

use formats::{
    backup::{Job, complete, secrets_file},
    name::Name,
};
use node::proto::{self as wire, failure::Kind};
use planner::host::rendered_file::sha256;
use tonic::{Status, Streaming};

use super::{Answer, Helper};
use crate::model::world::{failed, locked};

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

pub(super) async fn download_snapshot(
    helper: &Helper,
    request: wire::DownloadSnapshotRequest,
) -> Answer<wire::StageSnapshotResponse> {
    helper
        .on_host(move |world, key| match world.download(&request.url) {
            Some(_) if world.damages_transfers => {
                failed(Kind::DownloadFailed, "the body ends early")
            }
            Some(snapshot) => world.host(key).stage(&request.header.unwrap_or_default(), &snapshot),
            None => failed(Kind::DownloadFailed, "the server returned 404"),
        })
        .await
}

pub(super) async fn stage_snapshot(
    helper: &Helper,
    mut parts: Streaming<wire::StageSnapshotRequest>,
) -> Answer<wire::StageSnapshotResponse> {
    use wire::stage_snapshot_request::Part;
    let Some(Part::Header(header)) = parts.message().await?.and_then(|first| first.part) else {
        return Err(Status::invalid_argument("no header"));
    };
    let mut bytes = Vec::new();
    while let Some(Part::Chunk(chunk)) = parts.message().await?.and_then(|next| next.part) {
        bytes.extend_from_slice(&chunk);
    }
    if locked(&helper.world).damages_transfers {
        bytes.pop();
    }
    helper.on_host(move |world, key| world.host(key).stage(&header, &bytes)).await
}

pub(super) async fn replay_deltas(
    helper: &Helper,
    mut parts: Streaming<wire::ReplayDeltasRequest>,
) -> Answer<wire::ReplayDeltasResponse> {
    use wire::replay_deltas_request::Part;
    let Some(Part::Header(header)) = parts.message().await?.and_then(|first| first.part) else {
        return Err(Status::invalid_argument("no header"));
    };
    let mut bytes = Vec::new();
    while let Some(Part::Chunk(chunk)) = parts.message().await?.and_then(|next| next.part) {
        bytes.extend_from_slice(&chunk);
    }
    helper
        .on_host(move |world, key| {
            for download in &header.downloads {
                let Some(delta) = world.download(&download.url) else {
                    return failed(Kind::DownloadFailed, "the server returned 404");
                };
                bytes.extend(delta);
            }
            let database = world
                .host(key)
                .replay(&header.staged.unwrap_or_default(), &bytes, header.revision)?
                .to_text();
            Ok(wire::ReplayDeltasResponse {
                size: database.len() as u64,
                sha256: sha256(database.as_bytes()),
            })
        })
        .await
}
