//! Verifies that a server is a member: by its exact certificate, or else by a chain to a root.

use rustls::{RootCertStore, pki_types::ServerName};

use crate::files::digest;

/// `fingerprints` are of certificates that were read on the members' hosts. Their issuer, names and
/// extensions do not matter. `name` replaces the dialed host.
pub(super) fn client(
    fingerprints: Vec<String>,
    roots: RootCertStore,
    name: Option<ServerName<'static>>,
) -> trust::Builder {
    trust::checking(move |server| {
        if fingerprints.contains(&digest::bytes(server.leaf)) {
            // Such a member must not count as healthy, because its clients reject it.
            return server.check_expiry();
        }
        server.verify(&roots, name.as_ref())
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rustls::{
        ServerConfig, SupportedProtocolVersion,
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
        let client = client(vec![digest::bytes(pinned.cert.der())], RootCertStore::empty(), None)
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
        let signing_key =
            rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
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
