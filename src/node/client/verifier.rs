//! Verifies that a server is a member: by its exact certificate, or else by a chain to a root.

use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key},
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};
use x509_parser::{certificate::X509Certificate, prelude::FromDer as _};

use crate::files::digest;

#[derive(Debug)]
pub(super) struct Verifier {
    /// Certificates that were read on the members' hosts. Their issuer, names and extensions do not
    /// matter.
    pub(super) fingerprints: Vec<String>,
    pub(super) roots: RootCertStore,
    /// Replaces the dialed host.
    pub(super) name: Option<ServerName<'static>>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

/// The parser of rustls rejects certificates that etcd serves, even where only their key is needed.
fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Error> {
    let parsed = X509Certificate::from_der(certificate);
    Ok(parsed.map_err(|_| CertificateError::BadEncoding)?.1)
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        dialed: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.fingerprints.contains(&digest::bytes(end_entity)) {
            // Such a member must not count as healthy, because its clients reject it.
            if parse(end_entity)?.validity().not_after.timestamp() < now.as_secs().cast_signed() {
                return Err(CertificateError::Expired.into());
            }
        } else {
            let leaf = ParsedCertificate::try_from(end_entity)?;
            verify_server_cert_signed_by_trust_anchor(
                &leaf,
                &self.roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
            verify_server_name(&leaf, self.name.as_ref().unwrap_or(dialed))?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rustls::{
        ClientConfig, ServerConfig, SupportedProtocolVersion,
        crypto::aws_lc_rs::default_provider,
        pki_types::PrivateKeyDer,
        sign::{CertifiedKey, SingleCertAndKey},
    };
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;

    type Pair = rcgen::CertifiedKey<rcgen::KeyPair>;

    /// Connects to a server that presents one certificate and signs with the key of another.
    async fn connects(
        version: &'static SupportedProtocolVersion,
        [pinned, presented, signer]: [&Pair; 3],
    ) -> bool {
        let provider = Arc::new(default_provider());
        let key = PrivateKeyDer::Pkcs8(signer.signing_key.serialize_der().into());
        let key = provider.key_provider.load_private_key(key).expect("a key");
        let identity = CertifiedKey::new(vec![presented.cert.der().clone()], key);
        let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[version])
            .expect("a version")
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity)));
        let verifier = Verifier {
            fingerprints: vec![digest::bytes(pinned.cert.der())],
            roots: RootCertStore::empty(),
            name: None,
            algorithms: provider.signature_verification_algorithms,
        };
        let client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_no_client_auth();
        let (near, far) = tokio::io::duplex(1 << 16);
        let name = "localhost".try_into().expect("a name");
        let (connected, _) = tokio::join!(
            TlsConnector::from(Arc::new(client)).connect(name, near),
            TlsAcceptor::from(Arc::new(server)).accept(far)
        );
        connected.is_ok()
    }

    #[tokio::test]
    async fn a_pinned_certificate_needs_no_root_but_its_key() {
        let [own, other] =
            &[(); 2].map(|()| rcgen::generate_simple_self_signed([]).expect("a pair"));
        let mut params = rcgen::CertificateParams::default();
        params.not_after = rcgen::date_time_ymd(2020, 1, 1);
        let signing_key = rcgen::KeyPair::generate().expect("a key");
        let expired =
            Pair { cert: params.self_signed(&signing_key).expect("a certificate"), signing_key };
        for version in rustls::ALL_VERSIONS {
            assert!(!connects(version, [&expired; 3]).await);
            assert!(connects(version, [own, own, own]).await);
            assert!(!connects(version, [own, other, other]).await);
            assert!(!connects(version, [own, own, other]).await);
        }
    }
}
