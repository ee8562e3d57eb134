//! Which certificates ports show.

use std::{
    collections::HashMap,
    net::{SocketAddr, TcpStream},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use rustls::{
    ClientConfig, ClientConnection, DigitallySignedStruct, Error, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, ServerName, UnixTime},
};

use crate::files::digest;

/// For each step of a handshake with a program on this host.
const LIMIT: Duration = Duration::from_secs(2);

/// Writes down the certificate that it is shown, and rejects it: the handshake ends with it.
#[derive(Debug)]
struct Witness {
    schemes: Vec<SignatureScheme>,
    seen: Mutex<Option<String>>,
}

impl ServerCertVerifier for Witness {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        *seen = Some(digest::bytes(end_entity));
        Err(nothing_more())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(nothing_more())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(nothing_more())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes.clone()
    }
}

fn nothing_more() -> Error {
    Error::General("only its certificate was wanted".to_owned())
}

/// SHA-256 of the certificates that ports show, in hex. One where none is shown is left out.
pub(super) fn fingerprints(ports: &[String]) -> HashMap<String, String> {
    let shown = ports
        .iter()
        .filter_map(|port| Some((port.clone(), fingerprint(port)?)));
    shown.collect()
}

fn fingerprint(port: &str) -> Option<String> {
    let address: SocketAddr = port.parse().ok()?;
    let provider: Arc<CryptoProvider> = aws_lc_rs::default_provider().into();
    let witness = Arc::new(Witness {
        schemes: provider
            .signature_verification_algorithms
            .supported_schemes(),
        seen: Mutex::default(),
    });
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .ok()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::clone(&witness) as Arc<dyn ServerCertVerifier>)
        .with_no_client_auth();
    let mut connection = ClientConnection::new(config.into(), address.ip().into()).ok()?;
    let mut stream = TcpStream::connect_timeout(&address, LIMIT).ok()?;
    stream.set_read_timeout(Some(LIMIT)).ok()?;
    stream.set_write_timeout(Some(LIMIT)).ok()?;
    // It fails in any case, mostly after the certificate was seen.
    let _ = connection.complete_io(&mut stream);
    let mut seen = witness.seen.lock().unwrap_or_else(PoisonError::into_inner);
    seen.take()
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use rcgen::{CertificateParams, KeyPair};
    use rustls::{ServerConfig, ServerConnection, pki_types::PrivateKeyDer};

    use super::*;

    #[test]
    fn tells_the_certificate_of_whoever_listens() {
        let key = KeyPair::generate().expect("a key");
        let certificate = CertificateParams::default().self_signed(&key);
        let certificate = certificate.expect("a certificate").der().clone();
        let wanted = digest::bytes(&certificate);
        let config = ServerConfig::builder_with_provider(aws_lc_rs::default_provider().into())
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_no_client_auth()
            .with_single_cert(
                vec![certificate],
                PrivateKeyDer::Pkcs8(key.serialize_der().into()),
            )
            .expect("a pair");
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let port = listener.local_addr().expect("an address").to_string();
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a caller");
            let mut connection = ServerConnection::new(config.into()).expect("a connection");
            let _ = connection.complete_io(&mut stream);
        });
        let shown = fingerprints(&[port.clone(), "no port".to_owned()]);
        server.join().expect("it ends");
        assert_eq!(shown, HashMap::from([(port, wanted)]));
    }
}
