//! The calls of a restore.

use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::{
    call::Call,
    service::{Answer, Service},
    upload::{missing_header, with_chunks},
};
use crate::{
    etcd::restore::{self, download},
    failure::Failed,
    install,
    proto::{self as wire, replay_deltas_request::Part},
};

/// More deltas than a caller sends ahead, so that each is requested as soon as its link arrives.
const MAX_STARTED_DOWNLOADS: usize = 32;

type Reply = Result<wire::ReplayDeltasResponse, Status>;
pub(super) type Replies = UnboundedReceiverStream<Reply>;

fn describe(call: Call, staging: Option<&wire::Staging>) -> Call {
    let staging = staging.cloned().unwrap_or_default();
    call.of(&staging.owner, &staging.data_path)
}

pub(super) async fn stage_snapshot(
    service: &Service,
    request: Request<Streaming<wire::StageSnapshotRequest>>,
) -> Answer<wire::RestoreResponse> {
    use wire::stage_snapshot_request::Part;
    let call = Call::new("StageSnapshot", &request);
    let mut stream = request.into_inner();
    let Some(Part::Header(header)) = stream.message().await?.and_then(|first| first.part) else {
        return Err(missing_header(&call).into());
    };
    let call = describe(call, header.staging.as_ref());
    let chunk = |message: wire::StageSnapshotRequest| match message.part {
        Some(Part::Chunk(chunk)) => Some(chunk),
        _ => None,
    };
    with_chunks(stream, chunk, |chunks| {
        service.change(call, move |root, operator| restore::stage(root, header, chunks, operator))
    })
    .await
}

pub(super) async fn download_snapshot(
    service: &Service,
    request: Request<wire::DownloadSnapshotRequest>,
) -> Answer<wire::RestoreResponse> {
    let call = Call::new("DownloadSnapshot", &request);
    let request = request.into_inner();
    let header = request.header.unwrap_or_default();
    let call = describe(call, header.staging.as_ref());
    let client = download::client(&request.ca_pem)?;
    let started = download::start(client, request.download.unwrap_or_default()).await?;
    let (sender, chunks) = install::channel();
    let staging =
        service.change(call, move |root, operator| restore::stage(root, header, chunks, operator));
    let (fed, staged) = tokio::join!(started.feed(sender), staging);
    fed?;
    staged
}

pub(super) async fn stage_member(
    service: &Service,
    request: Request<wire::StageMemberRequest>,
) -> Answer<wire::RestoreResponse> {
    let call = describe(Call::new("StageMember", &request), request.get_ref().staging.as_ref());
    service
        .change(call, move |root, operator| {
            restore::stage_member(root, request.get_ref(), operator)
        })
        .await
}

/// Returns the stream at once, and sends any failure through it.
pub(super) async fn replay_deltas(
    service: &Service,
    request: Request<Streaming<wire::ReplayDeltasRequest>>,
) -> Answer<Replies> {
    let call = Call::new("ReplayDeltas", &request);
    let mut stream = request.into_inner();
    let Some(Part::Header(header)) = stream.message().await?.and_then(|first| first.part) else {
        return Err(missing_header(&call).into());
    };
    let call = describe(call, header.staging.as_ref());
    let client = download::client(&header.ca_pem)?;
    let (sender, chunks) = install::channel();
    let replaying =
        service.start_change(call, move |root, _| restore::replay(root, header, chunks));
    let (replies, received) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        let (fed, replayed) = tokio::join!(feed(stream, client, sender, &replies), replaying);
        if let Err(failed) = fed.and(replayed) {
            let _ = replies.send(Err(failed.into()));
        }
    });
    Ok(Response::new(UnboundedReceiverStream::new(received)))
}

/// The next part of the deltas.
enum Piece {
    Chunk(Vec<u8>),
    Download(download::Started),
}

/// Passes the deltas to the replay in order, until that stops reading. A broken stream only ends
/// them early, which the replay detects.
async fn feed(
    mut stream: Streaming<wire::ReplayDeltasRequest>,
    client: store::Downloader,
    sender: install::Sender,
    replies: &mpsc::UnboundedSender<Reply>,
) -> Result<(), Failed> {
    // A task starts the request even while an earlier delta is being read.
    let (queue, mut queued) = mpsc::channel(MAX_STARTED_DOWNLOADS);
    let starting = tokio::spawn(async move {
        while let Ok(Some(wire::ReplayDeltasRequest { part: Some(part) })) = stream.message().await
        {
            let client = client.clone();
            let piece = tokio::spawn(async move {
                match part {
                    Part::Download(link) => {
                        download::start(client, link).await.map(Piece::Download)
                    }
                    Part::Chunk(chunk) => Ok(Piece::Chunk(chunk)),
                    Part::Header(_) => Err(Failed::invalid("ReplayDeltas", "a second header")),
                }
            });
            if queue.send(piece).await.is_err() {
                return;
            }
        }
    });
    let feeding = async {
        while !sender.is_closed()
            && let Some(piece) = queued.recv().await
        {
            match piece.await.map_err(|error| Failed::internal("ReplayDeltas", error))?? {
                Piece::Chunk(chunk) => drop(sender.send(Ok(chunk.into())).await),
                Piece::Download(started) => {
                    started.feed(sender.clone()).await?;
                    let _ = replies.send(Ok(wire::ReplayDeltasResponse {}));
                }
            }
        }
        Ok(())
    };
    let fed = feeding.await;
    starting.abort();
    fed
}

pub(super) async fn prepare_database(
    service: &Service,
    request: Request<wire::PrepareDatabaseRequest>,
) -> Answer<wire::PrepareDatabaseResponse> {
    let call = describe(Call::new("PrepareDatabase", &request), request.get_ref().staging.as_ref());
    service.change(call, move |root, _| restore::prepare(root, request.into_inner())).await
}

pub(super) async fn build_data(
    service: &Service,
    request: Request<wire::BuildDataRequest>,
) -> Answer<wire::RestoreResponse> {
    let call = describe(Call::new("BuildData", &request), request.get_ref().staging.as_ref());
    service.change(call, move |root, _| restore::build(root, request.get_ref())).await
}

pub(super) async fn install_data(
    service: &Service,
    request: Request<wire::InstallDataRequest>,
) -> Answer<wire::InstallDataResponse> {
    let call = describe(Call::new("InstallData", &request), request.get_ref().staging.as_ref());
    service
        .change(call, move |root, operator| restore::install(root, request.get_ref(), operator))
        .await
}

pub(super) async fn discard_staged(
    service: &Service,
    request: Request<wire::Staging>,
) -> Answer<wire::RestoreResponse> {
    let call = describe(Call::new("DiscardStaged", &request), Some(request.get_ref()));
    service
        .change(call, move |root, operator| restore::discard(root, request.get_ref(), operator))
        .await
}
