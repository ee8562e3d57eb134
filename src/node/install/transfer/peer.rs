//! Passing an archive between hosts: the client sends a token over TCP, and the server responds
//! with the bytes and closes.
//!
//! The launch script (`host/launch.rs`) is a second client, which fetches the helper.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use aws_lc_rs::{constant_time, rand};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::timeout,
};

use super::{
    IDLE_TIMEOUT, RESPONSE_TIMEOUT,
    spool::{Spool, Writer},
    within,
};
use crate::proto::SharedArchive;

/// How long an offer lasts if the helper does not exit first.
const LIFETIME: Duration = Duration::from_mins(15);
/// Further clients wait in the listen queue.
const MAX_CLIENTS: usize = 16;

/// Serves the archive on an ephemeral port of `address`, in the background.
pub(super) async fn offer(address: &str, spool: Spool) -> io::Result<SharedArchive> {
    let address: IpAddr = address.parse().map_err(io::Error::other)?;
    let listener = TcpListener::bind((address, 0)).await?;
    let mut random = [0; 16];
    rand::fill(&mut random).map_err(|_| io::Error::other("no random numbers are available"))?;
    let shared =
        SharedArchive { address: listener.local_addr()?.to_string(), token: hex::encode(random) };
    tokio::spawn(timeout(LIFETIME, serve(listener, shared.token.clone(), spool)));
    Ok(shared)
}

async fn serve(listener: TcpListener, token: String, spool: Spool) {
    let mut clients = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        if clients.len() == MAX_CLIENTS {
            clients.join_next().await;
        }
        clients.spawn(respond(stream, token.clone(), spool.clone()));
    }
}

async fn respond(mut stream: TcpStream, token: String, spool: Spool) -> io::Result<()> {
    let mut presented = vec![0; token.len()];
    within(RESPONSE_TIMEOUT, stream.read_exact(&mut presented)).await?;
    constant_time::verify_slices_are_equal(&presented, token.as_bytes())
        .map_err(|_| io::ErrorKind::PermissionDenied)?;
    let mut chunks = spool.chunks();
    while let Some(chunk) = chunks.recv().await {
        within(IDLE_TIMEOUT, stream.write_all(&chunk?)).await?;
    }
    stream.shutdown().await
}

/// Copies what another host offers.
pub(super) async fn fetch(offer: &SharedArchive, writer: &mut Writer) -> io::Result<()> {
    let address: SocketAddr = offer.address.parse().map_err(io::Error::other)?;
    let mut stream = within(RESPONSE_TIMEOUT, TcpStream::connect(address))
        .await
        .map_err(|error| io::Error::other(format!("connecting to {address} failed: {error}")))?;
    stream.write_all(offer.token.as_bytes()).await?;
    let mut buffer = vec![0; 256 << 10];
    loop {
        match within(IDLE_TIMEOUT, stream.read(&mut buffer)).await? {
            0 => return Ok(()),
            count => writer.write(&buffer[..count]).await?,
        }
    }
}
