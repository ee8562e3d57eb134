//! Runs an image build in the background, and streams its events.

use store::ChunkReader;
use tonic::{Request, Streaming};

use super::{
    call::{Call, panicked},
    service::{Answer, Service},
    upload::with_chunks,
};
use crate::{imager, proto as wire};

pub(super) async fn stage_layouts(
    service: &Service,
    request: Request<Streaming<wire::StageLayoutsRequest>>,
) -> Answer<wire::StageLayoutsResponse> {
    let (call, all) = (Call::new("StageLayouts", &request), service.staged.clone());
    let chunk = |message: wire::StageLayoutsRequest| Some(message.chunk);
    with_chunks(request.into_inner(), chunk, |chunks| {
        service.change(call, move |root, operator| {
            let staged = imager::Staged::unpack(root, operator, ChunkReader::new(chunks))?;
            let directory = staged.directory();
            all.lock().push(staged);
            Ok(wire::StageLayoutsResponse { directory })
        })
    })
    .await
}

pub(super) fn build(
    service: &Service,
    request: Request<wire::BuildImageRequest>,
) -> imager::Stream {
    let call = Call::new("BuildImage", &request);
    let request = request.into_inner();
    let call = call.of("", &request.output);
    let is_used = |staged: &mut imager::Staged| {
        request.layouts.iter().any(|layout| layout.path.starts_with(&staged.directory()))
    };
    let staged = service.staged.lock().extract_if(.., is_used).collect();
    let (events, stream) = imager::Events::channel();
    let root = service.root.clone();
    let progress = events.clone();
    let guard = service.in_flight().begin(&call.owner);
    let task = tokio::task::spawn_blocking(move || {
        let _guard = guard;
        let result = imager::build(&root, request, staged, &call.operator, &progress);
        call.log(&root, &result);
        result
    });
    // Return the stream immediately, and send any failure through it.
    tokio::spawn(async move {
        let result = task.await;
        if let Err(failed) = result.unwrap_or_else(|error| Err(panicked("BuildImage", error))) {
            events.fail(failed).await;
        }
    });
    stream
}
