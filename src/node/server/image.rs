//! Runs an image build in the background, and streams its events.

use tonic::Request;

use super::{
    call::{Call, panicked},
    service::Service,
};
use crate::{imager, proto as wire};

pub(super) fn build(
    service: &Service,
    request: Request<wire::BuildImageRequest>,
) -> imager::Stream {
    let call = Call::new("BuildImage", &request);
    let request = request.into_inner();
    let call = call.of("", &request.output);
    let (events, stream) = imager::Events::channel();
    let root = service.root.clone();
    let progress = events.clone();
    let guard = service.in_flight().begin(&call.owner);
    let task = tokio::task::spawn_blocking(move || {
        let _guard = guard;
        let result = imager::build(&root, request, &call.operator, &progress);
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
