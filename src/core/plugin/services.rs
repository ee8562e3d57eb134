//! go-plugin's own gRPC services: shutdown, stdio and broker.

use std::pin::Pin;

use futures::{FutureExt, Stream, StreamExt};
use tokio::sync::watch;
use tonic::{Request, Response, Status, Streaming};

use crate::go_plugin::{
    ConnInfo, Empty, StdioData, grpc_broker_server::GrpcBroker,
    grpc_controller_server::GrpcController, grpc_stdio_server::GrpcStdio,
};

type ResponseStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// An empty stream that ends when `other` completes or the server closes.
fn empty_stream<T: Send + 'static>(
    mut closed: watch::Receiver<bool>,
    other: impl Future<Output = ()> + Send + 'static,
) -> ResponseStream<T> {
    let end = async move {
        tokio::select! {
            // A dropped sender also means that the server has closed.
            _ = closed.wait_for(|closed| *closed) => {}
            () = other => {}
        }
    };
    Box::pin(end.into_stream().filter_map(|()| std::future::ready(None)))
}

/// Ends the process when Core calls Shutdown.
#[derive(Debug)]
pub(crate) struct Controller {
    pub(crate) shutdown: watch::Sender<bool>,
}

#[tonic::async_trait]
impl GrpcController for Controller {
    async fn shutdown(&self, _request: Request<Empty>) -> Result<Response<Empty>, Status> {
        self.shutdown.send_replace(true);
        Ok(Response::new(Empty {}))
    }
}

/// Core opens this stream once and expects no messages. It ends when the server closes.
#[derive(Debug)]
pub(crate) struct Stdio {
    pub(crate) closed: watch::Receiver<bool>,
}

#[tonic::async_trait]
impl GrpcStdio for Stdio {
    type StreamStdioStream = ResponseStream<StdioData>;

    async fn stream_stdio(
        &self,
        _request: Request<()>,
    ) -> Result<Response<Self::StreamStdioStream>, Status> {
        Ok(Response::new(empty_stream(self.closed.clone(), std::future::pending())))
    }
}

/// Core opens this stream, but providers never use it. It ends when Core's side or the server
/// closes.
#[derive(Debug)]
pub(crate) struct Broker {
    pub(crate) closed: watch::Receiver<bool>,
}

#[tonic::async_trait]
impl GrpcBroker for Broker {
    type StartStreamStream = ResponseStream<ConnInfo>;

    async fn start_stream(
        &self,
        request: Request<Streaming<ConnInfo>>,
    ) -> Result<Response<Self::StartStreamStream>, Status> {
        let mut offers = request.into_inner();
        let offered = async move { while let Ok(Some(_)) = offers.message().await {} };
        Ok(Response::new(empty_stream(self.closed.clone(), offered)))
    }
}
