//! HTTPS clients that trust a single root.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use formats::pem;
use provisioner::http::{MAX_RESPONSE_BYTES, text_up_to};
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
use crate::{
    failure::{Failed, chain},
    pki::x509,
    system::latency::SLOW_TIMEOUT,
};

/// This includes the TLS handshake, which a busy server delays.
const CONNECT_TIMEOUT: Duration = SLOW_TIMEOUT;
/// The default timeout of a whole request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Verifies the server certificate against a fixed name instead of the dialed address. Members on a
/// CA's host have the same root, and all of that host's names and addresses.
#[derive(Debug)]
struct FixedName {
    name: ServerName<'static>,
    chain: Arc<WebPkiServerVerifier>,
}

impl FixedName {
    /// The name as the certificate has it. Consumers do not know the `certificate_domain` of their
    /// CA.
    fn below_domain(&self, certificate: &[u8]) -> Option<ServerName<'static>> {
        let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
        let (names, ..) =
            x509::names_of(&parsed.subject_alternative_name().ok()??.value.general_names);
        names
            .into_iter()
            .find(|name| formats::domain::strip(name) == self.name.to_str())?
            .try_into()
            .ok()
    }
}

impl ServerCertVerifier for FixedName {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _dialled: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let name = self.below_domain(end_entity);
        self.chain.verify_server_cert(
            end_entity,
            intermediates,
            name.as_ref().unwrap_or(&self.name),
            ocsp_response,
            now,
        )
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.chain.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.chain.supported_verify_schemes()
    }
}

/// Accepts any server. The response must be verified against a known hash.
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

/// A client that does not verify the server. Only for fetching a root whose fingerprint is known.
pub(super) fn unverified() -> Result<reqwest::Client, Failed> {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let failed = |error: &dyn std::error::Error| {
        Failed::internal("TLS", format!("setting up TLS failed: {}", chain(error)))
    };
    let config = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| failed(&error))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyServer(provider)))
        .with_no_client_auth();
    with_tls(config)
}

/// A client that trusts only `root_pem`, with an optional client certificate and key. The server
/// certificate is verified against `name`, or else the dialed host.
pub(crate) fn client(
    root_pem: &str,
    identity: Option<(&str, &str)>,
    name: Option<&str>,
) -> Result<reqwest::Client, Failed> {
    let failed = |what: &str, error: &dyn std::error::Error| {
        Failed::internal(what, format!("{what} cannot be used: {}", chain(error)))
    };
    let mut roots = RootCertStore::empty();
    for root in pem::certificates(root_pem) {
        let root = root.map_err(|error| failed("the root certificate", &error))?;
        roots.add(root).map_err(|error| failed("the root certificate", &error))?;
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
                .with_custom_certificate_verifier(Arc::new(FixedName { name, chain }))
        }
    };
    let config = match identity {
        None => builder.with_no_client_auth(),
        Some((certificates, key)) => {
            let certificates: Vec<_> = pem::certificates(certificates)
                .collect::<Result<_, _>>()
                .map_err(|error| failed("the current certificate", &error))?;
            let key = PrivateKeyDer::from_pem_slice(key.as_bytes())
                .map_err(|error| failed("the private key", &error))?;
            builder
                .with_client_auth_cert(certificates, key)
                .map_err(|error| failed("the current certificate", &error))?
        }
    };
    with_tls(config)
}

/// A client with these TLS settings, which uses no proxy.
pub(crate) fn with_tls(config: ClientConfig) -> Result<reqwest::Client, Failed> {
    dns::client_builder()
        .tls_backend_preconfigured(config)
        .no_proxy()
        .connect_timeout(CONNECT_TIMEOUT)
        .timeout(REQUEST_TIMEOUT)
        .build()
        .map_err(|error| {
            Failed::internal("TLS", format!("setting up TLS failed: {}", chain(&error)))
        })
}

/// Reads a response body up to the size limit, so that an endless one cannot fill memory or logs.
pub(crate) async fn text(answer: reqwest::Response) -> reqwest::Result<String> {
    text_up_to(answer, MAX_RESPONSE_BYTES).await
}

/// A client for the CA on this host, and its base URL.
pub(crate) fn loopback(
    configuration: &Configuration,
    port: u32,
    root_pem: &str,
) -> Result<(reqwest::Client, String), Failed> {
    let port = u16::try_from(port)
        .map_err(|_| Failed::invalid(port.to_string(), format!("{port} is not a valid port")))?;
    let client = client(root_pem, None, Some(configuration.own_name()?))?;
    let address = SocketAddr::new(configuration.own_address(), port);
    Ok((client, format!("https://{address}")))
}

#[cfg(test)]
mod tests;
