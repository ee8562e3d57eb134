//! Ends a request when it stalls, however long it takes.
//!
//! The SDK's read timeout runs from the start of a request to the headers of its response, so it
//! includes the upload. At 1 Mbit/s, three concurrent parts of 5 MiB would each fail after a
//! minute, although none has paused. Its protection against stalls does not help either, because it
//! sees a part as one piece. So the body is sent in small pieces here, and each one restarts the
//! timeout.

use std::{
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use aws_smithy_runtime_api::client::{
    http::{HttpConnector, HttpConnectorFuture, SharedHttpConnector},
    orchestrator::HttpRequest,
    result::ConnectorError,
};
use aws_smithy_types::{body::SdkBody, byte_stream::ByteStream};
use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use tokio::{sync::watch, time::sleep};

const PIECE_BYTES: usize = 64 << 10;

/// The buffers of the HTTP client and the socket hold up to this much, whose progress is invisible.
const BUFFERED_BYTES: usize = 5 << 20;
const MIN_BUFFER_BYTES_PER_SECOND: usize = 64 << 10;

/// A connector without a read timeout, and the pause after which its requests fail.
#[derive(Debug)]
pub(crate) struct Watched {
    pub(crate) connector: SharedHttpConnector,
    pub(crate) max_pause: Duration,
}

impl HttpConnector for Watched {
    fn call(&self, mut request: HttpRequest) -> HttpConnectorFuture {
        let (connector, max_pause) = (self.connector.clone(), self.max_pause);
        HttpConnectorFuture::new(async move {
            // All bodies are in memory.
            let body = ByteStream::new(request.take_body()).collect().await;
            let rest = body.map_err(|error| ConnectorError::user(error.into()))?.into_bytes();
            let buffered_s = rest.len().min(BUFFERED_BYTES) / MIN_BUFFER_BYTES_PER_SECOND;
            let limit = max_pause + Duration::from_secs(buffered_s as u64);
            let (sent, mut progress) = watch::channel(());
            *request.body_mut() = SdkBody::from_body_1_x(Pieces { rest, sent });
            let mut response = connector.call(request);
            loop {
                tokio::select! {
                    response = &mut response => return response,
                    Ok(()) = progress.changed() => {}
                    () = sleep(limit) => {
                        let why = format!("the request timed out: no progress for {limit:?}");
                        return Err(ConnectorError::timeout(why.into()));
                    }
                }
            }
        })
    }
}

struct Pieces {
    rest: Bytes,
    sent: watch::Sender<()>,
}

impl Body for Pieces {
    type Data = Bytes;
    type Error = !;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, !>>> {
        let size = self.rest.len().min(PIECE_BYTES);
        self.sent.send_replace(());
        Poll::Ready((size > 0).then(|| Ok(Frame::data(self.rest.split_to(size)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.rest.len() as u64)
    }
}

#[cfg(test)]
mod tests {
    use aws_smithy_runtime_api::client::orchestrator::HttpResponse;

    use super::*;

    /// Takes this long for each piece, and responds with the number of bytes.
    #[derive(Debug)]
    struct Uplink(Duration);

    impl HttpConnector for Uplink {
        fn call(&self, mut request: HttpRequest) -> HttpConnectorFuture {
            let pause = self.0;
            HttpConnectorFuture::new(async move {
                let (mut body, mut size) = (ByteStream::new(request.take_body()), 0);
                while let Some(piece) = body.next().await {
                    size += piece.expect("a piece").len();
                    sleep(pause).await;
                }
                Ok(HttpResponse::new(200.try_into().expect("a status"), size.to_string().into()))
            })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_upload_fails_only_if_it_stalls() {
        let upload = |pause| {
            let connector = SharedHttpConnector::new(Uplink(pause));
            let request = HttpRequest::new(vec![0; 5 << 20].into());
            Watched { connector, max_pause: Duration::from_mins(1) }.call(request)
        };
        let response = upload(Duration::from_secs(50)).await.expect("an hour without a stall");
        assert_eq!(response.body().bytes(), Some(&b"5242880"[..]));
        assert!(upload(Duration::from_mins(3)).await.expect_err("a stall").is_timeout());
    }
}
