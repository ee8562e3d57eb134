//! Whether this host can connect to others: firewalls stand between members more often than not.

use std::{collections::HashMap, io::ErrorKind, time::Duration};

use futures::future::join_all;
use tokio::{net::TcpStream, time::timeout};

/// The kernel asks again after a second: one packet may be lost.
const LIMIT: Duration = Duration::from_millis(1500);

/// Of ports as "address:port" those from which no answer comes, with the reason. A refusal is an
/// answer.
pub(super) async fn cut_off(ports: &[String]) -> HashMap<String, String> {
    let dials = ports.iter().map(|port| async move {
        let why = match timeout(LIMIT, TcpStream::connect(port.as_str())).await {
            Ok(Ok(_)) => return None,
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => return None,
            Ok(Err(error)) => {
                let text = error.to_string();
                // The number of an error says nothing to a person.
                text.split(" (os error")
                    .next()
                    .unwrap_or_default()
                    .to_owned()
            }
            Err(_) => "no answer".to_owned(),
        };
        Some((port.clone(), why))
    });
    join_all(dials).await.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_port_on_which_nobody_listens_is_reached_all_the_same() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let open = listener.local_addr().expect("an address").to_string();
        let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
        socket
            .bind("127.0.0.1:0".parse().expect("an address"))
            .expect("a port");
        let free = socket.local_addr().expect("an address").to_string();
        let broken = "no port".to_owned();
        let cut_off = cut_off(&[open, free, broken.clone()]).await;
        assert_eq!(cut_off.into_keys().collect::<Vec<_>>(), [broken]);
    }
}
