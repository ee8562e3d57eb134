//! Tests TCP connectivity to other hosts, to detect firewalls between members.

use std::{collections::HashMap, io::ErrorKind, time::Duration};

use futures::future::join_all;
use tokio::{net::TcpStream, time::timeout};

use super::resolve;
use crate::files::root::Root;

/// Allows for two lost SYNs, which the kernel retransmits after one and two more seconds.
const TIMEOUT: Duration = Duration::from_secs(4);

/// "address:port" pairs, grouped by the result of connecting.
#[derive(Default)]
pub(super) struct Dials {
    pub(super) accepted: Vec<String>,
    /// A firewall that rejects connections looks the same as a port without a listener.
    pub(super) refused: Vec<String>,
    /// Unreachable, with the reason.
    pub(super) cut_off: HashMap<String, String>,
}

/// A name that does not resolve has no result. A name with several addresses gets the best result
/// among them, because etcd tries each.
pub(super) async fn all(root: &Root, ports: &[String]) -> Dials {
    let attempts = ports.iter().map(|port| async move {
        if !port.contains(':') {
            return Some((port.clone(), Ok(Err(ErrorKind::InvalidInput.into()))));
        }
        let addresses = resolve::endpoint(root, port).await?.into_iter();
        let results =
            join_all(addresses.map(|address| timeout(TIMEOUT, TcpStream::connect(address)))).await;
        let best = results.into_iter().min_by_key(|result| match result {
            Ok(Ok(_)) => 0,
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => 1,
            _ => 2,
        });
        Some((port.clone(), best?))
    });
    let mut dials = Dials::default();
    for (port, result) in join_all(attempts).await.into_iter().flatten() {
        match result {
            Ok(Ok(_)) => dials.accepted.push(port),
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
                dials.refused.push(port);
            }
            Ok(Err(error)) => {
                let text = error.to_string();
                // The errno is of no use to the reader.
                let why = text.split(" (os error").next().unwrap_or_default();
                dials.cut_off.insert(port, why.to_owned());
            }
            Err(_) => {
                dials.cut_off.insert(port, "no answer".to_owned());
            }
        }
    }
    dials
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn distinguishes_accepted_refused_and_failed_connections() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let open = listener.local_addr().expect("an address").to_string();
        let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
        socket.bind("127.0.0.1:0".parse().expect("an address")).expect("a port");
        let free = socket.local_addr().expect("an address").to_string();
        // Only the resolver accepts this short form, and unlike `localhost`, it needs no
        // /etc/hosts.
        let (free, broken) = (free.replace("127.0.0.1", "127.1"), "no port".to_owned());
        let dials = all(&Root::host(), &[open.clone(), free.clone(), broken.clone()]).await;
        assert_eq!((dials.accepted, dials.refused), (vec![open], vec![free]));
        assert_eq!(dials.cut_off.into_keys().collect::<Vec<_>>(), [broken]);
    }
}
