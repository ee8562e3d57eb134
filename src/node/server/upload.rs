//! Passes a client stream of bytes to a blocking task.

use prost::bytes::Bytes;
use tonic::Streaming;

use crate::install;

/// Forwards chunks until the stream ends. A broken stream is forwarded as an error, so that the
/// receiver cannot mistake it for a complete upload.
pub(super) async fn pump<M>(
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
