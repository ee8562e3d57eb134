//! Distinguishes a slow service from one that is down.
//!
//! The kernel accepts or refuses a connection however busy the service is. So a service whose port
//! accepts connections gets [`SLOW_TIMEOUT`] to respond, and nothing waits that long for any other.

use std::time::Duration;

use futures::future::select_ok;
use reqwest::Url;
use tokio::{net::TcpStream, time::timeout};

/// How long a request to etcd or step-ca may take on an overloaded host. A service that needs
/// longer is hung.
pub(crate) const SLOW_TIMEOUT: Duration = Duration::from_secs(10);

/// The timeout of [`accepts`], whose callers have already waited for lost packets.
pub(crate) const ACCEPT_TIMEOUT: Duration = Duration::from_secs(1);

/// Whether the port of `url` accepts a TCP connection.
pub(crate) async fn accepts(url: &str) -> bool {
    let connected = timeout(ACCEPT_TIMEOUT, connect(url)).await;
    connected.is_ok_and(|stream| stream.is_some())
}

async fn connect(url: &str) -> Option<TcpStream> {
    let url = Url::parse(url).ok()?;
    let host = url.host_str()?;
    let port = url.port_or_known_default()?;
    let addresses = dns::lookup(host).await.ok()?;
    if addresses.is_empty() {
        return None;
    }
    let attempts =
        addresses.into_iter().map(|address| Box::pin(TcpStream::connect((address, port))));
    let (stream, _) = select_ok(attempts).await.ok()?;
    Some(stream)
}
