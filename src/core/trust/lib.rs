//! Which servers a TLS client trusts: the roots of the system and of users, or a custom check.

mod verifier;

use std::sync::Arc;

use formats::{pki::pem, text::normalize_pem};
use rustls::{
    ClientConfig, ConfigBuilder, RootCertStore, WantsVerifier, client::WantsClientCert,
    crypto::aws_lc_rs::default_provider, pki_types::CertificateDer,
};
pub use verifier::{Server, checking};

/// A client's settings, except for its own certificate.
pub type Builder = ConfigBuilder<ClientConfig, WantsClientCert>;

/// Why a text is not a list of root certificates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe them")]
pub enum InvalidRoots {
    #[error("it contains no PEM-encoded certificate")]
    Empty,
    #[error("it contains a PEM-encoded certificate that is truncated or invalid")]
    Damaged,
}

fn each_root(text: &str) -> impl Iterator<Item = Option<CertificateDer<'static>>> {
    let is_root = |der: &CertificateDer<'_>| RootCertStore::empty().add(der.clone()).is_ok();
    pem::certificates(normalize_pem(text)).map(move |der| der.ok().filter(is_root))
}

/// The certificates in a user's text, all of which must be usable.
pub fn roots(text: &str) -> Result<Vec<CertificateDer<'static>>, InvalidRoots> {
    if each_root(text).any(|der| der.is_none()) { Err(InvalidRoots::Damaged) } else { bundle(text) }
}

/// Like [`roots`], for a bundle of many, which may include some that rustls rejects.
pub fn bundle(text: &str) -> Result<Vec<CertificateDer<'static>>, InvalidRoots> {
    let usable: Vec<_> = each_root(text).flatten().collect();
    if usable.is_empty() { Err(InvalidRoots::Empty) } else { Ok(usable) }
}

/// The system's roots, or Mozilla's if it has none, as in a minimal container image.
pub fn public_roots() -> Vec<CertificateDer<'static>> {
    let mut system = rustls_native_certs::load_native_certs().certs;
    system.retain(|der| RootCertStore::empty().add(der.clone()).is_ok());
    if system.is_empty() { webpki_root_certs::TLS_SERVER_ROOT_CERTS.to_vec() } else { system }
}

/// A store of the usable certificates.
pub fn store(certificates: impl IntoIterator<Item = CertificateDer<'static>>) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates);
    roots
}

/// A client without a certificate, which trusts the [`public_roots`] and any `additional` ones.
pub fn public_client(additional: Option<Vec<CertificateDer<'static>>>) -> ClientConfig {
    let roots = store([public_roots(), additional.unwrap_or_default()].concat());
    builder().with_root_certificates(roots).with_no_client_auth()
}

/// The start of every client's settings.
pub fn builder() -> ConfigBuilder<ClientConfig, WantsVerifier> {
    let builder = ClientConfig::builder_with_provider(Arc::new(default_provider()));
    builder.with_safe_default_protocol_versions().expect("aws-lc-rs supports the default versions")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bundle_may_have_an_unusable_certificate() {
        let root = &webpki_root_certs::TLS_SERVER_ROOT_CERTS[0];
        let [good, bad] = [&root[..], b"damaged"].map(|der| pem::encode(pem::CERTIFICATE, der));
        assert_eq!(roots(""), Err(InvalidRoots::Empty));
        assert_eq!(bundle(&bad), Err(InvalidRoots::Empty));
        assert_eq!(roots(&good), Ok(vec![root.clone()]));
        assert_eq!(roots(&format!("{good}{bad}")), Err(InvalidRoots::Damaged));
        assert_eq!(bundle(&format!("{bad}{good}")), Ok(vec![root.clone()]));
    }
}
