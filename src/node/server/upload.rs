//! The calls whose request is a stream: a header, then bytes for a blocking task.

use prost::bytes::Bytes;
use tonic::{Request, Streaming};

use super::{
    call::Call,
    service::{Answer, Service},
};
use crate::{failure::Failed, install, proto as wire};

pub(super) async fn install(
    service: &Service,
    request: Request<Streaming<wire::InstallRequest>>,
) -> Answer<wire::InstallResponse> {
    use wire::install_request::Part;
    let call = Call::new("Install", &request);
    let mut stream = request.into_inner();
    let Some(Part::Header(header)) = stream.message().await?.and_then(|first| first.part) else {
        return Err(missing_header(&call).into());
    };
    let call = call.of(&header.owner, &header.directory);
    let chunk = |message: wire::InstallRequest| match message.part {
        Some(Part::Chunk(chunk)) => Some(chunk),
        _ => None,
    };
    with_chunks(stream, chunk, |chunks| {
        service.change_async(call, |root, operator| {
            install::transfer::install(root, header, chunks, operator)
        })
    })
    .await
}

pub(super) fn missing_header(call: &Call) -> Failed {
    Failed::invalid(call.name, "the stream does not start with a header")
}

/// Runs `work` on the remaining chunks of `stream`, and stops reading the stream when it returns.
pub(super) async fn with_chunks<M: Send + 'static, F: Future>(
    stream: Streaming<M>,
    chunk: impl Fn(M) -> Option<Bytes> + Send + Sync + 'static,
    work: impl FnOnce(install::Chunks) -> F,
) -> F::Output {
    let (sender, chunks) = install::channel();
    let pump = tokio::spawn(pump(stream, sender, chunk));
    let answer = work(chunks).await;
    pump.abort();
    answer
}

/// Forwards chunks until the stream ends. A broken stream is forwarded as an error, so that the
/// receiver cannot mistake it for a complete upload.
async fn pump<M>(
    mut stream: Streaming<M>,
    sender: install::Sender,
    chunk: impl Fn(M) -> Option<Bytes>,
) {
    loop {
        let piece = match stream.message().await {
            Ok(None) => return,
            Ok(Some(message)) => match chunk(message) {
                Some(chunk) => Ok(chunk),
                None => continue,
            },
            Err(_) => Err(std::io::ErrorKind::ConnectionAborted.into()),
        };
        let is_last = piece.is_err();
        if sender.send(piece).await.is_err() || is_last {
            return;
        }
    }
}
