//! Serves one gRPC connection on standard input and output.

use std::{io, time::Duration};

use tokio::{
    io::AsyncWriteExt,
    signal::unix::{SignalKind, signal},
};
use tonic::transport::Server;

use super::{service::Service, stdio::Connection};
use crate::{
    files::{record, root::Root},
    proto::node_server::NodeServer,
};

/// Ample for the facts of many members. Archives are sent in chunks.
const MESSAGE_LIMIT: usize = 64 << 20;

/// How much one call may send ahead of its reader.
const STREAM_WINDOW: u32 = 4 << 20;

/// The HTTP/2 maximum (RFC 9113, 6.9.1). Uploads that wait for an installation lock are not read
/// meanwhile, and must not use up the window of the upload that holds it.
const CONNECTION_WINDOW: u32 = (1 << 31) - 1;
/// Fewer, larger frames for uploads.
const FRAME: u32 = 1 << 20;
/// The connection is considered dead if a ping is not answered within the timeout.
const PING_INTERVAL: Duration = Duration::from_secs(20);
const PING_TIMEOUT: Duration = Duration::from_mins(1);

/// Prints a ready line with `nonce` and serves until the input ends. Then completes the running
/// calls and releases all locks.
pub(crate) async fn serve(nonce: &str) -> io::Result<()> {
    let plain = !nonce.is_empty()
        && nonce.len() <= 128
        && nonce.chars().all(|character| character.is_ascii_graphic());
    if !plain {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "the nonce must be 1 to 128 printable ASCII characters without spaces",
        ));
    }
    // The signals that sudo and sshd send when the connection drops must not interrupt a step.
    let mut hang_up = signal(SignalKind::hangup())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let ended = async move {
        tokio::select! {
            _ = hang_up.recv() => {}
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    };
    serve_connection(Connection::open()?, Service::new(Root::host()), nonce, ended).await
}

/// Serves one connection until it closes or `ended` completes.
async fn serve_connection(
    mut connection: Connection,
    service: Service,
    nonce: &str,
    ended: impl Future<Output = ()>,
) -> io::Result<()> {
    let line = format!("ETCD-NODE-READY {nonce} {}\n", record::VERSION);
    connection.write_all(line.as_bytes()).await?;
    connection.flush().await?;
    let mut closed = connection.closed();
    let in_flight = service.in_flight();
    let held_locks = service.held_locks();
    let incoming = tokio_stream::StreamExt::chain(
        tokio_stream::once(Ok::<_, io::Error>(connection)),
        tokio_stream::pending(),
    );
    let server = Server::builder()
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_frame_size(FRAME)
        .http2_keepalive_interval(Some(PING_INTERVAL))
        .http2_keepalive_timeout(Some(PING_TIMEOUT))
        .add_service(
            NodeServer::new(service)
                .max_decoding_message_size(MESSAGE_LIMIT)
                .max_encoding_message_size(MESSAGE_LIMIT),
        )
        .serve_with_incoming(incoming);
    tokio::select! {
        result = server => result.map_err(io::Error::other)?,
        _ = closed.wait_for(|closed| *closed) => {}
        () = ended => {}
    }
    // The caller is gone, but running calls still complete, and keep their locks until then.
    in_flight.idle().await;
    drop(held_locks);
    Ok(())
}

#[cfg(test)]
mod tests {
    use property::assert_error;
    use tokio::io::{AsyncBufReadExt, BufReader};

    use super::*;
    use crate::state::lock;

    #[tokio::test]
    async fn announces_itself_and_exits_at_end_of_input() {
        let (ours, theirs) = tokio::io::duplex(1 << 16);
        let (input, output) = tokio::io::split(theirs);
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let connection = Connection::over(Box::new(input), Box::new(output));
        let server = tokio::spawn(async move {
            serve_connection(connection, Service::new(root), "n0nce", std::future::pending()).await
        });
        let mut ours = BufReader::new(ours);
        let mut line = String::new();
        ours.read_line(&mut line).await.expect("a line");
        assert_eq!(line, format!("ETCD-NODE-READY n0nce {}\n", record::VERSION));
        drop(ours);
        let ended = tokio::time::timeout(Duration::from_secs(10), server).await;
        ended.expect("in time").expect("no panic").expect("a good end");
    }

    #[tokio::test]
    async fn locks_are_held_until_running_calls_end() {
        let (ours, theirs) = tokio::io::duplex(1 << 16);
        let (input, output) = tokio::io::split(theirs);
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let connection = Connection::over(Box::new(input), Box::new(output));
        let mut closed = connection.closed();
        let service = Service::new(root.clone());
        let take = |held: &lock::HeldLocks| held.take(&root, "cluster", "us", "", Duration::ZERO);
        take(&service.held_locks()).expect("a lock that is free");
        let running = service.in_flight().begin("cluster");
        let server = tokio::spawn(async move {
            serve_connection(connection, service, "n0nce", std::future::pending()).await
        });
        let mut ours = BufReader::new(ours);
        let mut line = String::new();
        ours.read_line(&mut line).await.expect("a line");
        drop(ours);
        closed.wait_for(|closed| *closed).await.expect("the end is seen");
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
        let next = lock::HeldLocks::default();
        assert_error(take(&next), "Locked");
        drop(running);
        server.await.expect("no panic").expect("a good end");
        take(&next).expect("nothing runs any more");
    }

    #[tokio::test]
    async fn rejects_an_invalid_nonce() {
        for nonce in ["", "a b", "a\nb"] {
            assert_eq!(serve(nonce).await.expect_err(nonce).kind(), io::ErrorKind::InvalidInput);
        }
    }
}
