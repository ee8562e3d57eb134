//! Calls that take over, move or save a member's data.

use node::proto::{self as wire, failure::Kind};
use tonic::Response;

use super::{Answer, Helper};
use crate::model::{
    effects::outcome,
    world::{File, failed},
};

pub(super) async fn set_data_aside(
    helper: &Helper,
    request: wire::SetDataAsideRequest,
) -> Answer<wire::SetDataAsideResponse> {
    helper
        .on_host(move |world, key| {
            if !request.destination.is_empty() {
                world.rename_data(key, &request.path, &request.destination)?;
                return Ok(wire::SetDataAsideResponse { moved_to: request.destination });
            }
            if request.is_unmanaged {
                let moved_to = world.host(key).set_unmanaged_aside(&request.path);
                return Ok(wire::SetDataAsideResponse { moved_to });
            }
            world.set_aside(key, &request.path)?;
            Ok(wire::SetDataAsideResponse { moved_to: "/var/lib/etcd/deleted".to_owned() })
        })
        .await
}

pub(super) async fn read_copies(
    helper: &Helper,
    request: wire::ReadCopiesRequest,
) -> Answer<wire::ReadCopiesResponse> {
    helper.on_host(move |world, key| Ok(world.read_copies(key, &request))).await
}

pub(super) async fn take_over(
    helper: &Helper,
    request: wire::TakeOverRequest,
) -> Answer<wire::TakeOverResponse> {
    let (stops, unit, prepared) = (request.stops, request.unit.clone(), request.clone());
    let is_changed = helper
        .on_host(move |world, key| world.prepare_takeover(key, &prepared))
        .await?
        .into_inner();
    if stops {
        // The host may lose power between any two of these.
        let stopped = unit.clone();
        helper.on_host(move |world, key| world.stop_unmanaged_unit(key, &stopped)).await?;
        helper
            .on_host(move |world, key| {
                world.retire_unmanaged_unit(key, &unit);
                Ok(())
            })
            .await?;
        helper.on_host(move |world, key| world.move_unmanaged_data(key, &request)).await?;
    }
    Ok(Response::new(wire::TakeOverResponse { outcome: outcome(is_changed || stops) }))
}

pub(super) async fn retire_job(
    helper: &Helper,
    request: wire::RetireJobRequest,
) -> Answer<wire::TakeOverResponse> {
    let job = request.job;
    helper
        .on_host(move |world, key| {
            Ok(wire::TakeOverResponse { outcome: outcome(world.host(key).jobs.remove(&job)) })
        })
        .await
}

pub(super) async fn keep_snapshot(
    helper: &Helper,
    request: wire::KeepSnapshotRequest,
) -> Answer<wire::KeepSnapshotResponse> {
    helper
        .on_host(move |world, key| {
            world.require_quorum(key)?;
            let modified_ms = world.now_ms;
            let host = world.host(key);
            host.files.retain(|other, _| !other.starts_with(&request.former));
            let kept = File {
                modified_ms,
                mode: 0o600,
                user: "root".to_owned(),
                group: "root".to_owned(),
                ..File::default()
            };
            let is_changed = host.write(&request.owner, &request.path, kept);
            Ok(wire::KeepSnapshotResponse { outcome: outcome(is_changed) })
        })
        .await
}

/// No member of the model has such content.
pub(super) async fn find_v2_content(
    helper: &Helper,
    request: wire::FindV2ContentRequest,
) -> Answer<wire::FindV2ContentResponse> {
    helper
        .on_host(move |world, key| {
            if !world.hosts[key].files.contains_key(&request.binary) {
                return failed(Kind::CommandFailed, format!("starting {} failed", request.binary));
            }
            Ok(wire::FindV2ContentResponse::default())
        })
        .await
}
