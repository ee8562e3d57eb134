//! Fingerprints the TLS certificate that a local port serves.

use std::{
    collections::HashMap,
    net::{SocketAddr, TcpStream},
    sync::mpsc,
};

use rustls::{ClientConnection, Error};

use crate::{files::digest, system::latency::SLOW_TIMEOUT};

/// SHA-256 (hex) of the certificate that each port serves. Ports that serve none are omitted.
pub(super) fn fingerprints(ports: &[String]) -> HashMap<String, String> {
    let served = ports.iter().filter_map(|port| Some((port.clone(), fingerprint(port)?)));
    served.collect()
}

fn fingerprint(port: &str) -> Option<String> {
    let address: SocketAddr = port.parse().ok()?;
    let (record, recorded) = mpsc::channel();
    let client = trust::checking(move |server| {
        let _ = record.send(digest::bytes(server.leaf));
        Err(Error::General("only the certificate was needed".to_owned()))
    });
    let config = client.with_no_client_auth();
    let mut connection = ClientConnection::new(config.into(), address.ip().into()).ok()?;
    let mut stream = TcpStream::connect_timeout(&address, SLOW_TIMEOUT).ok()?;
    stream.set_read_timeout(Some(SLOW_TIMEOUT)).ok()?;
    stream.set_write_timeout(Some(SLOW_TIMEOUT)).ok()?;
    // The handshake always fails, normally after the certificate was recorded.
    let _ = connection.complete_io(&mut stream);
    recorded.try_recv().ok()
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use rcgen::{CertificateParams, KeyPair};
    use rustls::{ServerConfig, ServerConnection, pki_types::PrivateKeyDer};

    use super::*;

    #[test]
    fn fingerprints_the_served_certificate() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let certificate = CertificateParams::default().self_signed(&key);
        let certificate = certificate.expect("a certificate").der().clone();
        let expected = digest::bytes(&certificate);
        let config = ServerConfig::builder_with_provider(
            rustls::crypto::aws_lc_rs::default_provider().into(),
        )
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_no_client_auth()
        .with_single_cert(vec![certificate], PrivateKeyDer::Pkcs8(key.serialize_der().into()))
        .expect("a pair");
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let port = listener.local_addr().expect("an address").to_string();
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a caller");
            let mut connection = ServerConnection::new(config.into()).expect("a connection");
            let _ = connection.complete_io(&mut stream);
        });
        let found = fingerprints(&[port.clone(), "no port".to_owned()]);
        server.join().expect("it ends");
        assert_eq!(found, HashMap::from([(port, expected)]));
    }
}
