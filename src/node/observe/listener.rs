//! Temporary listeners for connectivity probes. If nothing listens on a port, a probe cannot
//! distinguish a firewall that rejects connections from a closed port.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use tokio::{net::TcpListener, sync::Mutex, task::JoinHandle, time::sleep};

static OPEN: Mutex<BTreeMap<SocketAddr, JoinHandle<()>>> = Mutex::const_new(BTreeMap::new());

/// Listens for `duration` from now, and closes an earlier listener on the address. A failure to
/// bind is not reported here, because the probes reveal it.
pub(super) async fn hold(address: SocketAddr, duration: Duration) {
    let mut open = OPEN.lock().await;
    if let Some(earlier) = open.remove(&address) {
        earlier.abort();
        let _ = earlier.await;
    }
    if !duration.is_zero()
        && let Ok(listener) = TcpListener::bind(address).await
    {
        // The kernel completes the handshakes, so nothing has to be accepted.
        let task = tokio::spawn(async move {
            sleep(duration).await;
            drop(listener);
        });
        open.insert(address, task);
    }
}
