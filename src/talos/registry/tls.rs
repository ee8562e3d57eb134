//! The TLS trust configuration.

use std::sync::Arc;

use formats::pem;
use rustls::{ClientConfig, RootCertStore};

/// The configured CA file is invalid.
#[derive(Debug, thiserror::Error)]
pub enum CaError {
    #[error("the CA file is not valid PEM")]
    Pem { source: pem::Malformed },
    #[error("the CA file contains no certificate")]
    Empty,
    #[error("the CA file contains an invalid certificate")]
    Certificate { source: rustls::Error },
}

/// Trusts `ca_pem` and the system's roots, or Mozilla's if the system has none, as in a minimal
/// container image.
pub(crate) fn config(ca_pem: Option<&[u8]>) -> Result<ClientConfig, CaError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() {
        roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
    }
    if let Some(pem) = ca_pem {
        let before = roots.len();
        for certificate in pem::certificates(pem) {
            let certificate = certificate.map_err(|source| CaError::Pem { source })?;
            roots.add(certificate).map_err(|source| CaError::Certificate { source })?;
        }
        if roots.len() == before {
            return Err(CaError::Empty);
        }
    }
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    Ok(ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("aws-lc-rs supports the default protocol versions")
        .with_root_certificates(roots)
        .with_no_client_auth())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_a_file_without_a_valid_certificate() {
        assert!(matches!(config(Some(b"")), Err(CaError::Empty)));
        let broken = b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        let error = config(Some(broken)).expect_err("no certificate");
        assert!(matches!(error, CaError::Certificate { .. }), "{error}");
    }
}
