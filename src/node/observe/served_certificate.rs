//! Fingerprints the TLS certificate that a local port serves.

use std::{
    collections::HashMap,
    net::{SocketAddr, TcpStream},
    sync::{Arc, Mutex, PoisonError},
};

use rustls::{
    ClientConfig, ClientConnection, DigitallySignedStruct, Error, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, ServerName, UnixTime},
};

use crate::{files::digest, system::latency::SLOW_TIMEOUT};

/// Records the server's certificate and then rejects it, which ends the handshake.
#[derive(Debug)]
struct Recorder {
    schemes: Vec<SignatureScheme>,
    fingerprint: Mutex<Option<String>>,
}

impl ServerCertVerifier for Recorder {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let mut fingerprint = self.fingerprint.lock().unwrap_or_else(PoisonError::into_inner);
        *fingerprint = Some(digest::bytes(end_entity));
        Err(abort_handshake())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(abort_handshake())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(abort_handshake())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes.clone()
    }
}

fn abort_handshake() -> Error {
    Error::General("the handshake was aborted after the certificate was recorded".to_owned())
}

/// SHA-256 (hex) of the certificate that each port serves. Ports that serve none are omitted.
pub(super) fn fingerprints(ports: &[String]) -> HashMap<String, String> {
    let served = ports.iter().filter_map(|port| Some((port.clone(), fingerprint(port)?)));
    served.collect()
}

fn fingerprint(port: &str) -> Option<String> {
    let address: SocketAddr = port.parse().ok()?;
    let provider: Arc<CryptoProvider> = aws_lc_rs::default_provider().into();
    let recorder = Arc::new(Recorder {
        schemes: provider.signature_verification_algorithms.supported_schemes(),
        fingerprint: Mutex::default(),
    });
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .ok()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::clone(&recorder) as Arc<dyn ServerCertVerifier>)
        .with_no_client_auth();
    let mut connection = ClientConnection::new(config.into(), address.ip().into()).ok()?;
    let mut stream = TcpStream::connect_timeout(&address, SLOW_TIMEOUT).ok()?;
    stream.set_read_timeout(Some(SLOW_TIMEOUT)).ok()?;
    stream.set_write_timeout(Some(SLOW_TIMEOUT)).ok()?;
    // The handshake always fails, normally after the certificate was recorded.
    let _ = connection.complete_io(&mut stream);
    let mut fingerprint = recorder.fingerprint.lock().unwrap_or_else(PoisonError::into_inner);
    fingerprint.take()
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use rcgen::{CertificateParams, KeyPair};
    use rustls::{ServerConfig, ServerConnection, pki_types::PrivateKeyDer};

    use super::*;

    #[test]
    fn fingerprints_the_served_certificate() {
        let key = KeyPair::generate().expect("a key");
        let certificate = CertificateParams::default().self_signed(&key);
        let certificate = certificate.expect("a certificate").der().clone();
        let expected = digest::bytes(&certificate);
        let config = ServerConfig::builder_with_provider(aws_lc_rs::default_provider().into())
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
