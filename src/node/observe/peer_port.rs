//! Whether a member that is starting serves its peers yet.
//!
//! etcd listens, and completes TLS handshakes, while it still loads its database. Only an HTTP
//! response shows that it serves. Unlike the client port, the peer port responds without quorum.

use std::{error::Error, io, iter, time::Duration};

use crate::{
    files::{bounded, root::Root},
    pki::ca,
    proto::{EtcdQuery, PeerPortState},
};

pub(super) async fn state(root: &Root, query: &EtcdQuery) -> PeerPortState {
    let Some(client) = client(root, query) else {
        return PeerPortState::Unknown;
    };
    let request = client
        .get(format!("{}/version", query.endpoint))
        .timeout(Duration::from_millis(query.timeout_ms.into()));
    match Box::pin(request.send()).await {
        Ok(_) => PeerPortState::Serving,
        Err(error) if error.is_timeout() || is_refused(&error) => PeerPortState::Starting,
        Err(_) => PeerPortState::Unknown,
    }
}

fn client(root: &Root, query: &EtcdQuery) -> Option<reqwest::Client> {
    let read = |path: &str| {
        let file = bounded::read(&root.checked_path(path).ok()?).ok()?;
        String::from_utf8(file.bytes).ok()
    };
    let certificate = read(&query.certificate_path)?;
    let key = read(&query.key_path)?;
    let identity = Some((certificate.as_str(), key.as_str()));
    ca::client(&read(&query.ca_path)?, identity, None).ok()
}

fn is_refused(error: &reqwest::Error) -> bool {
    iter::successors(error.source(), |&cause| cause.source())
        .filter_map(|cause| cause.downcast_ref::<io::Error>())
        .any(|cause| cause.kind() == io::ErrorKind::ConnectionRefused)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpSocket,
    };

    use super::*;

    #[tokio::test]
    async fn a_port_is_starting_until_it_responds() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind("127.0.0.1:0".parse().expect("an address")).expect("a port");
        let endpoint = format!("http://{}", socket.local_addr().expect("an address"));
        let probe = async |timeout_ms: u32| {
            let query = EtcdQuery {
                endpoint: endpoint.clone(),
                ca_path: "/peer.crt".to_owned(),
                certificate_path: "/peer.crt".to_owned(),
                key_path: "/peer.key".to_owned(),
                timeout_ms,
                ..EtcdQuery::default()
            };
            state(&root, &query).await
        };
        assert_eq!(probe(60_000).await, PeerPortState::Unknown, "no files");

        let pair = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a pair");
        fs::write(root.at("/peer.crt"), pair.cert.pem()).expect("a certificate");
        fs::write(root.at("/peer.key"), pair.signing_key.serialize_pem()).expect("a key");
        assert_eq!(probe(60_000).await, PeerPortState::Starting, "refused");

        let listener = socket.listen(8).expect("a listener");
        let respond = async {
            let (mut stream, _) = listener.accept().await.expect("a connection");
            assert_ne!(stream.read(&mut [0; 1024]).await.expect("a request"), 0);
            let response = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
            stream.write_all(response).await.expect("a response");
            stream
        };
        let (served, _stream) = tokio::join!(probe(60_000), respond);
        assert_eq!(served, PeerPortState::Serving);
        assert_eq!(probe(50).await, PeerPortState::Starting, "only listening");
    }
}
