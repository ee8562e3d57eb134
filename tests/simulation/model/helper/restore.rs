//! Calls that stage, build and install restored data.

use futures::stream::BoxStream;
use node::proto::{self as wire, failure::Kind};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Response, Status, Streaming};

use super::{Answer, Helper};
use crate::model::{
    effects::outcome,
    world::{failed, locked},
};

pub(super) type ReplayStream = BoxStream<'static, Result<wire::ReplayDeltasResponse, Status>>;

fn response(is_changed: bool) -> wire::RestoreResponse {
    wire::RestoreResponse { outcome: outcome(is_changed) }
}

pub(super) async fn download_snapshot(
    helper: &Helper,
    request: wire::DownloadSnapshotRequest,
) -> Answer<wire::RestoreResponse> {
    let url = request.download.unwrap_or_default().url;
    let header = request.header.unwrap_or_default();
    helper
        .on_host(move |world, key| match world.download(&url) {
            Some(_) if world.damages_transfers => {
                failed(Kind::DownloadFailed, "the body ends early")
            }
            Some(snapshot) => world.host(key).stage(&header, &snapshot).map(|()| response(true)),
            None => failed(Kind::DownloadFailed, "the server returned 404"),
        })
        .await
}

pub(super) async fn stage_snapshot(
    helper: &Helper,
    mut parts: Streaming<wire::StageSnapshotRequest>,
) -> Answer<wire::RestoreResponse> {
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
    helper
        .on_host(move |world, key| world.host(key).stage(&header, &bytes).map(|()| response(true)))
        .await
}

pub(super) async fn stage_member(
    helper: &Helper,
    request: wire::StageMemberRequest,
) -> Answer<wire::RestoreResponse> {
    let only_checks = request.only_checks;
    helper
        .on_host(move |world, key| {
            world.stage_member(key, only_checks).map(|()| response(!only_checks))
        })
        .await
}

/// Answers each download at once, because the provider waits for that before it sends more.
pub(super) async fn replay_deltas(
    helper: &Helper,
    mut parts: Streaming<wire::ReplayDeltasRequest>,
) -> Answer<ReplayStream> {
    use wire::replay_deltas_request::Part;
    let Some(Part::Header(header)) = parts.message().await?.and_then(|first| first.part) else {
        return Err(Status::invalid_argument("no header"));
    };
    let (responses, received) = mpsc::channel(1);
    let call = helper.call();
    tokio::spawn(async move {
        let (mut bytes, mut is_missing) = (Vec::new(), false);
        while let Ok(Some(request)) = parts.message().await {
            match request.part {
                Some(Part::Chunk(chunk)) => bytes.extend(chunk),
                Some(Part::Download(download)) => {
                    let delta = locked(&call.world).download(&download.url);
                    is_missing |= delta.is_none();
                    bytes.extend(delta.unwrap_or_default());
                    let _ = responses.send(Ok(wire::ReplayDeltasResponse {})).await;
                }
                Some(Part::Header(_)) | None => break,
            }
        }
        let replayed = call.on_host(move |world, key| {
            if is_missing {
                world.host(key).staged = None;
                return failed(Kind::DownloadFailed, "the server returned 404");
            }
            world.host(key).replay(&bytes, header.revision)
        });
        if let Err(status) = replayed.await {
            let _ = responses.send(Err(status)).await;
        }
    });
    Ok(Response::new(Box::pin(ReceiverStream::new(received))))
}

pub(super) async fn prepare_database(
    helper: &Helper,
    request: wire::PrepareDatabaseRequest,
) -> Answer<wire::PrepareDatabaseResponse> {
    helper.on_host(move |world, key| world.host(key).prepare(&request.rules)).await
}

pub(super) async fn build_data(
    helper: &Helper,
    request: wire::BuildDataRequest,
) -> Answer<wire::RestoreResponse> {
    helper.on_host(move |world, key| world.host(key).build(request).map(response)).await
}

pub(super) async fn install_data(
    helper: &Helper,
    request: wire::InstallDataRequest,
) -> Answer<wire::InstallDataResponse> {
    helper
        .on_host(move |world, key| {
            let outcome = outcome(world.install_data(key, &request)?);
            Ok(wire::InstallDataResponse { outcome, previous_path: String::new() })
        })
        .await
}

pub(super) async fn discard_staged(helper: &Helper) -> Answer<wire::RestoreResponse> {
    helper.on_host(|world, key| Ok(response(world.host(key).staged.take().is_some()))).await
}
