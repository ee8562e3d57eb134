//! Whether this host can connect to others: firewalls stand between members more often than not.

use std::{collections::HashMap, io::ErrorKind, time::Duration};

use futures::future::join_all;
use tokio::{net::TcpStream, time::timeout};

/// The kernel asks again after a second: one packet may be lost.
const LIMIT: Duration = Duration::from_millis(1500);

/// Ports as "address:port", by how a connection attempt ended.
#[derive(Default)]
pub(super) struct Dials {
    pub(super) accepted: Vec<String>,
    /// A firewall that rejects connections looks the same as a port without a listener.
    pub(super) refused: Vec<String>,
    /// No answer came, for this reason.
    pub(super) cut_off: HashMap<String, String>,
}

pub(super) async fn all(ports: &[String]) -> Dials {
    let attempts = ports
        .iter()
        .map(|port| timeout(LIMIT, TcpStream::connect(port.as_str())));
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
                // The number of an error says nothing to a person.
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
