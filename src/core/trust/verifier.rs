//! Clients that judge a server's certificate by their own rule, such as its fingerprint.

use std::{fmt, sync::Arc};

use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::{
        WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature_with_raw_key,
    },
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};
use x509_parser::{certificate::X509Certificate, prelude::FromDer as _};

/// What a server has presented.
#[derive(Debug)]
pub struct Server<'a> {
    /// Its own certificate.
    pub leaf: &'a CertificateDer<'a>,
    intermediates: &'a [CertificateDer<'a>],
    dialed: &'a ServerName<'a>,
    now: UnixTime,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Server<'_> {
    /// The usual verification, for `name` or else the dialed host.
    pub fn verify(
        &self,
        roots: &RootCertStore,
        name: Option<&ServerName<'_>>,
    ) -> Result<(), Error> {
        let leaf = ParsedCertificate::try_from(self.leaf)?;
        let all = self.algorithms.all;
        verify_server_cert_signed_by_trust_anchor(&leaf, roots, self.intermediates, self.now, all)?;
        verify_server_name(&leaf, name.unwrap_or(self.dialed))
    }

    /// Fails only if its certificate has expired.
    pub fn check_expiry(&self) -> Result<(), Error> {
        if parse(self.leaf)?.validity().not_after.timestamp() < self.now.as_secs().cast_signed() {
            return Err(CertificateError::Expired.into());
        }
        Ok(())
    }
}

/// A client that trusts the certificates that `check` accepts. The server must also prove that it
/// has the key.
pub fn checking(
    check: impl Fn(Server<'_>) -> Result<(), Error> + Send + Sync + 'static,
) -> crate::Builder {
    let builder = crate::builder();
    let algorithms = builder.crypto_provider().signature_verification_algorithms;
    builder.dangerous().with_custom_certificate_verifier(Arc::new(Verifier { check, algorithms }))
}

struct Verifier<F> {
    check: F,
    algorithms: WebPkiSupportedAlgorithms,
}

impl<F> fmt::Debug for Verifier<F> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Verifier")
    }
}

/// The parser of rustls rejects certificates that etcd serves, even where only their key is needed.
fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Error> {
    let parsed = X509Certificate::from_der(certificate);
    Ok(parsed.map_err(|_| CertificateError::BadEncoding)?.1)
}

impl<F: Fn(Server<'_>) -> Result<(), Error> + Send + Sync> ServerCertVerifier for Verifier<F> {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        dialed: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        (self.check)(Server { leaf, intermediates, dialed, now, algorithms: self.algorithms })?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if ParsedCertificate::try_from(certificate).is_ok() {
            return verify_tls12_signature(message, certificate, signature, &self.algorithms);
        }
        let certificate = parse(certificate)?;
        let key = &certificate.public_key().subject_public_key.data;
        // In TLS 1.2, a scheme does not determine the curve.
        let schemes =
            self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signature.scheme);
        let mut algorithms = schemes.flat_map(|(_, algorithms)| *algorithms);
        if algorithms.any(|algorithm| {
            algorithm.verify_signature(key, message, signature.signature()).is_ok()
        }) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        Err(CertificateError::BadSignature.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = parse(certificate)?.tbs_certificate.subject_pki.raw;
        verify_tls13_signature_with_raw_key(message, &key.into(), signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
