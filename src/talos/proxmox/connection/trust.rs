//! Verifies server certificates, and reports why one was rejected.

use std::sync::Arc;

use formats::pem;
use rustls::{
    ClientConfig, DigitallySignedStruct, DistinguishedName, RootCertStore, SignatureScheme,
    client::{
        WebPkiServerVerifier,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, aws_lc_rs, verify_tls12_signature, verify_tls13_signature},
    pki_types::{CertificateDer, ServerName, UnixTime},
};

use crate::{Fingerprint, Kind, Setting, Trust};

/// A rejected certificate. It passes through the TLS and HTTP libraries as an error source.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum Untrusted {
    #[error("the certificate has the fingerprint {presented}")]
    Fingerprint { presented: Fingerprint },
    #[error("the certificate with the fingerprint {presented} is not trusted: {message}")]
    Certificate { presented: Fingerprint, message: String },
}

impl From<Untrusted> for Kind {
    fn from(untrusted: Untrusted) -> Self {
        match untrusted {
            Untrusted::Fingerprint { presented } => Self::Fingerprint { presented },
            Untrusted::Certificate { presented, message } => {
                Self::Certificate { presented, message }
            }
        }
    }
}

/// Builds the TLS configuration.
///
/// # Errors
///
/// [`Kind::Settings`] for an invalid CA or an empty list of fingerprints.
pub(crate) fn config(trust: &Trust) -> Result<ClientConfig, Kind> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    let policy = match trust {
        Trust::Insecure => Policy::Any,
        Trust::Fingerprints(expected) if expected.is_empty() => {
            return Err(Kind::Settings {
                setting: Setting::Trust,
                message: "the list of trusted fingerprints is empty".to_owned(),
            });
        }
        Trust::Fingerprints(expected) => Policy::Fingerprints(expected.clone()),
        Trust::CaPem(pem) => Policy::Roots(verifier(ca(pem)?, &provider)?),
        Trust::SystemRoots => Policy::Roots(verifier(system_roots(), &provider)?),
    };
    let custom_verifier = Verifier { policy, provider: Arc::clone(&provider) };
    Ok(ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("aws-lc-rs supports the default protocol versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(custom_verifier))
        .with_no_client_auth())
}

fn ca(pem: &str) -> Result<RootCertStore, Kind> {
    let unusable = |message: String| Kind::Settings {
        setting: Setting::Trust,
        message: format!("the CA certificate is invalid: {message}"),
    };
    let mut roots = RootCertStore::empty();
    for certificate in pem::certificates(pem) {
        let certificate = certificate.map_err(|error| unusable(error.to_string()))?;
        roots.add(certificate).map_err(|error| unusable(error.to_string()))?;
    }
    if roots.is_empty() {
        return Err(unusable("it contains no PEM certificate".to_owned()));
    }
    Ok(roots)
}

/// The system's roots, and Mozilla's where there are none, as in a minimal container image.
fn system_roots() -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() {
        roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
    }
    roots
}

fn verifier(
    roots: RootCertStore,
    provider: &Arc<CryptoProvider>,
) -> Result<Arc<WebPkiServerVerifier>, Kind> {
    WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider))
        .build()
        .map_err(|error| Kind::Settings {
            setting: Setting::Trust,
            message: format!("the root certificates are invalid: {error}"),
        })
}

#[derive(Debug)]
enum Policy {
    Any,
    Fingerprints(Vec<Fingerprint>),
    Roots(Arc<WebPkiServerVerifier>),
}

/// Verifies a certificate by the policy, and puts its fingerprint into any error. Handshake
/// signatures are always verified.
#[derive(Debug)]
struct Verifier {
    policy: Policy,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let presented = Fingerprint::of(end_entity);
        match &self.policy {
            Policy::Any => Ok(ServerCertVerified::assertion()),
            Policy::Fingerprints(expected) if expected.contains(&presented) => {
                Ok(ServerCertVerified::assertion())
            }
            Policy::Fingerprints(_) => Err(to_tls_error(Untrusted::Fingerprint { presented })),
            Policy::Roots(roots) => roots
                .verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now)
                .map_err(|error| {
                    to_tls_error(Untrusted::Certificate { presented, message: error.to_string() })
                }),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }

    fn root_hint_subjects(&self) -> Option<&[DistinguishedName]> {
        None
    }
}

fn to_tls_error(untrusted: Untrusted) -> rustls::Error {
    rustls::Error::Other(rustls::OtherError(Arc::new(untrusted)))
}

/// Finds a certificate rejection among the sources of an HTTP error.
pub(crate) fn find_untrusted(error: &(dyn std::error::Error + 'static)) -> Option<Untrusted> {
    let mut next = Some(error);
    while let Some(error) = next {
        if let Some(untrusted) = error.downcast_ref::<Untrusted>() {
            return Some(untrusted.clone());
        }
        if let Some(rustls::Error::Other(other)) = error.downcast_ref::<rustls::Error>()
            && let Some(untrusted) = other.0.downcast_ref::<Untrusted>()
        {
            return Some(untrusted.clone());
        }
        // `io::Error::source` skips the wrapped error and returns that error's source.
        let wrapped = error
            .downcast_ref::<std::io::Error>()
            .and_then(std::io::Error::get_ref)
            .map(|inner| inner as &(dyn std::error::Error + 'static));
        next = wrapped.or_else(|| error.source());
    }
    None
}
