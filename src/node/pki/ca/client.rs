//! HTTPS that trusts one root and nothing else.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use rustls::{
    ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject},
};

use super::configuration::Configuration;
use crate::failure::{Failed, chain};

/// For the TCP connection alone: hosts of one site answer in milliseconds or not at all.
const CONNECT_LIMIT: Duration = Duration::from_secs(5);
/// For a whole request that sets no limit of its own.
const REQUEST_LIMIT: Duration = Duration::from_secs(20);

/// Takes a server only if its certificate has a given name, whichever address was dialled. Members of clusters on
/// the host of a CA have all names and addresses of that host in their certificates, and the same root.
#[derive(Debug)]
struct Named {
    name: ServerName<'static>,
    chain: Arc<WebPkiServerVerifier>,
}

impl ServerCertVerifier for Named {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _dialled: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.chain
            .verify_server_cert(end_entity, intermediates, &self.name, ocsp_response, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chain.supported_verify_schemes()
    }
}

/// Takes any server. What it answers must be checked by a hash that is known.
#[derive(Debug)]
struct AnyServer(Arc<CryptoProvider>);

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _dialled: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}

/// A client that accepts any server unverified, for the root of a CA whose fingerprint is known.
pub(super) fn unverified() -> Result<reqwest::Client, Failed> {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let failed = |error: &dyn std::error::Error| {
        Failed::internal("TLS", format!("TLS cannot be used: {}", chain(error)))
    };
    let config = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| failed(&error))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyServer(provider)))
        .with_no_client_auth();
    dns::client_builder()
        .tls_backend_preconfigured(config)
        .no_proxy()
        .connect_timeout(CONNECT_LIMIT)
        .timeout(REQUEST_LIMIT)
        .build()
        .map_err(|error| failed(&error))
}

/// A client that trusts `root_pem`, with a certificate and key of its own if `identity` is given. The certificate
/// of a server must have `name`; without one, what is dialled.
pub(crate) fn client(
    root_pem: &str,
    identity: Option<(&str, &str)>,
    name: Option<&str>,
) -> Result<reqwest::Client, Failed> {
    let failed = |what: &str, error: &dyn std::error::Error| {
        Failed::internal(what, format!("{what} cannot be used: {}", chain(error)))
    };
    let mut roots = RootCertStore::empty();
    for root in CertificateDer::pem_slice_iter(root_pem.as_bytes()) {
        let root = root.map_err(|error| failed("the root certificate", &error))?;
        roots
            .add(root)
            .map_err(|error| failed("the root certificate", &error))?;
    }
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| failed("TLS", &error))?;
    let builder = match name {
        None => builder.with_root_certificates(roots),
        Some(name) => {
            let name = ServerName::try_from(name.to_owned())
                .map_err(|error| failed("the name of the CA", &error))?;
            let chain = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider)
                .build()
                .map_err(|error| failed("the root certificate", &error))?;
            builder
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(Named { name, chain }))
        }
    };
    let config = match identity {
        None => builder.with_no_client_auth(),
        Some((certificates, key)) => {
            let certificates: Vec<_> = CertificateDer::pem_slice_iter(certificates.as_bytes())
                .collect::<Result<_, _>>()
                .map_err(|error| failed("the present certificate", &error))?;
            let key = PrivateKeyDer::from_pem_slice(key.as_bytes())
                .map_err(|error| failed("the private key", &error))?;
            builder
                .with_client_auth_cert(certificates, key)
                .map_err(|error| failed("the present certificate", &error))?
        }
    };
    dns::client_builder()
        .tls_backend_preconfigured(config)
        .no_proxy()
        .connect_timeout(CONNECT_LIMIT)
        .timeout(REQUEST_LIMIT)
        .build()
        .map_err(|error| failed("the HTTP client", &error))
}

/// Longest answer that is read: certificates and errors have a few thousand bytes.
pub(super) const LONGEST: usize = 64 << 10;

/// The text of an answer; of one without end the beginning. It fills memory here, and logs if it is an error.
pub(crate) async fn text(answer: reqwest::Response) -> reqwest::Result<String> {
    text_up_to(answer, LONGEST).await
}

/// The same with another limit.
pub(super) async fn text_up_to(
    mut answer: reqwest::Response,
    limit_bytes: usize,
) -> reqwest::Result<String> {
    let mut bytes = Vec::new();
    while let Some(piece) = answer.chunk().await? {
        let room = limit_bytes - bytes.len();
        bytes.extend_from_slice(&piece[..piece.len().min(room)]);
        if piece.len() >= room {
            break;
        }
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// A client for the CA of this host and the URL to find it at.
pub(crate) fn loopback(
    configuration: &Configuration,
    port: u32,
    root_pem: &str,
) -> Result<(reqwest::Client, String), Failed> {
    let port = u16::try_from(port)
        .map_err(|_| Failed::invalid(port.to_string(), format!("{port} is not a port")))?;
    let client = client(root_pem, None, Some(configuration.own_name()?))?;
    let address = SocketAddr::new(configuration.own_address(), port);
    Ok((client, format!("https://{address}")))
}

#[cfg(test)]
mod tests;
