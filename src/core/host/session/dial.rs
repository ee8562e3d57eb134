//! Opens a TCP connection to a host with several addresses.

use std::{io, net::SocketAddr, time::Duration};

use futures::{StreamExt, stream::FuturesUnordered};
use tokio::{net::TcpStream, time::timeout};

/// The delay before the next address of a name is tried in parallel (RFC 8305, section 5).
const NEXT_ADDRESS_DELAY: Duration = Duration::from_millis(250);

/// Connects to the first address that responds. The attempts overlap, each starting after a short
/// delay.
pub(super) async fn dial(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut dialled = FuturesUnordered::new();
    let mut next = addresses.iter();
    let mut last = io::Error::new(io::ErrorKind::AddrNotAvailable, "the name has no address");
    dialled.extend(next.next().map(TcpStream::connect));
    while !dialled.is_empty() {
        match timeout(NEXT_ADDRESS_DELAY, dialled.next()).await {
            Ok(Some(Ok(stream))) => return Ok(stream),
            Ok(Some(Err(error))) => last = error,
            Ok(None) | Err(_) => {}
        }
        dialled.extend(next.next().map(TcpStream::connect));
    }
    Err(last)
}
