//! Calls that take over, move, save or restore a member's data.

use node::proto as wire;
use tonic::{Response, Status, Streaming};

use super::{Answer, Helper};
use crate::model::{effects::outcome, world::File};

pub(super) async fn set_data_aside(
    helper: &Helper,
    request: wire::SetDataAsideRequest,
) -> Answer<wire::SetDataAsideResponse> {
    helper
        .on_member(move |world, key| {
            world.set_aside(key, &request.path)?;
            Ok(wire::SetDataAsideResponse {
                moved_to: "/var/lib/etcd/deleted".to_owned(),
            })
        })
        .await
}

pub(super) async fn take_over(
    helper: &Helper,
    request: wire::TakeOverRequest,
) -> Answer<wire::TakeOverResponse> {
    let (stops, unit, prepared) = (request.stops, request.unit.clone(), request.clone());
    let is_changed = helper
        .on_member(move |world, key| world.prepare_takeover(key, &prepared))
        .await?
        .into_inner();
    if stops {
        // The host may lose power between any two of these.
        let stopped = unit.clone();
        helper
            .on_member(move |world, key| world.stop_unmanaged_unit(key, &stopped))
            .await?;
        helper
            .on_member(move |world, key| {
                world.retire_unmanaged_unit(key, &unit);
                Ok(())
            })
            .await?;
        helper
            .on_member(move |world, key| world.move_unmanaged_data(key, &request))
            .await?;
    }
    Ok(Response::new(wire::TakeOverResponse {
        outcome: outcome(is_changed || stops),
    }))
}

pub(super) async fn retire_job(
    helper: &Helper,
    request: wire::RetireJobRequest,
) -> Answer<wire::TakeOverResponse> {
    let job = request.job;
    helper
        .on_member(move |world, key| {
            Ok(wire::TakeOverResponse {
                outcome: outcome(world.host(key).jobs.remove(&job)),
            })
        })
        .await
}

pub(super) async fn keep_snapshot(
    helper: &Helper,
    request: wire::KeepSnapshotRequest,
) -> Answer<wire::StageSnapshotResponse> {
    let path = request.header.unwrap_or_default().path;
    helper
        .on_member(move |world, key| {
            world.require_quorum(key)?;
            let modified_ms = world.now_ms;
            let host = world.host(key);
            host.files
                .retain(|other, _| !other.starts_with(&request.former));
            let kept = File {
                modified_ms,
                mode: 0o600,
                user: "root".to_owned(),
                group: "root".to_owned(),
                ..File::default()
            };
            Ok(wire::StageSnapshotResponse {
                storage_version: String::new(),
                has_authentication: false,
                outcome: outcome(host.write(&path, kept)),
            })
        })
        .await
}

pub(super) async fn stage_snapshot(
    helper: &Helper,
    mut parts: Streaming<wire::StageSnapshotRequest>,
) -> Answer<wire::StageSnapshotResponse> {
    use wire::stage_snapshot_request::Part;
    let (mut path, mut snapshot) = (None, Vec::new());
    while let Some(part) = parts.message().await? {
        match part.part {
            Some(Part::Header(header)) => path = Some(header.path),
            Some(Part::Chunk(chunk)) => snapshot.extend_from_slice(&chunk),
            None => {}
        }
    }
    let path = path.ok_or_else(|| Status::invalid_argument("no header"))?;
    helper
        .on_member(move |world, key| {
            Ok(wire::StageSnapshotResponse {
                storage_version: String::new(),
                has_authentication: false,
                outcome: outcome(world.stage_snapshot(key, &path, &snapshot)),
            })
        })
        .await
}

pub(super) async fn restore_data(
    helper: &Helper,
    request: wire::RestoreDataRequest,
) -> Answer<wire::RestoreDataResponse> {
    helper
        .on_member(move |world, key| {
            Ok(wire::RestoreDataResponse {
                outcome: outcome(world.restore(key, &request)?),
            })
        })
        .await
}
