//! Tests TCP connectivity to other hosts, to detect firewalls between members.

use std::{collections::HashMap, io::ErrorKind, time::Duration};

use futures::future::join_all;
use tokio::{net::TcpStream, time::timeout};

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

pub(super) async fn all(ports: &[String]) -> Dials {
    let attempts = ports
        .iter()
        .map(|port| timeout(TIMEOUT, TcpStream::connect(port.as_str())));
    let results = join_all(attempts).await;
    let mut dials = Dials::default();
    for (port, result) in ports.iter().cloned().zip(results) {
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
        socket
            .bind("127.0.0.1:0".parse().expect("an address"))
            .expect("a port");
        let free = socket.local_addr().expect("an address").to_string();
        let broken = "no port".to_owned();
        let dials = all(&[open.clone(), free.clone(), broken.clone()]).await;
        assert_eq!((dials.accepted, dials.refused), (vec![open], vec![free]));
        assert_eq!(dials.cut_off.into_keys().collect::<Vec<_>>(), [broken]);
    }
}
