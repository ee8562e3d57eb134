//! Verifies server certificates, and reports why one was rejected.

use std::sync::Arc;

use rustls::ClientConfig;

use crate::{ErrorKind, Fingerprint, Setting, Trust};

/// A rejected certificate. It passes through the TLS and HTTP libraries as an error source.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum Untrusted {
    #[error("the certificate has the fingerprint {presented}")]
    Fingerprint { presented: Fingerprint },
    #[error("the certificate with the fingerprint {presented} is not trusted: {message}")]
    Certificate { presented: Fingerprint, message: String },
}

impl From<Untrusted> for ErrorKind {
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
/// [`ErrorKind::Settings`] for an invalid CA or an empty list of fingerprints.
pub(crate) fn config(trust: &Trust) -> Result<ClientConfig, ErrorKind> {
    let invalid = |message| ErrorKind::Settings { setting: Setting::Trust, message };
    let roots = trust::store(match trust {
        Trust::Fingerprints(expected) if expected.is_empty() => {
            return Err(invalid("the list of trusted fingerprints is empty".to_owned()));
        }
        Trust::Insecure | Trust::Fingerprints(_) => Vec::new(),
        Trust::CaPem(pem) => trust::roots(pem)
            .map_err(|why| invalid(format!("the CA certificate is invalid: {why}")))?,
        Trust::SystemRoots => trust::public_roots(),
    });
    let trust = trust.clone();
    let client = trust::checking(move |server| {
        let presented = Fingerprint::of(server.leaf);
        match &trust {
            Trust::Insecure => Ok(()),
            Trust::Fingerprints(expected) if expected.contains(&presented) => Ok(()),
            Trust::Fingerprints(_) => Err(to_tls_error(Untrusted::Fingerprint { presented })),
            Trust::CaPem(_) | Trust::SystemRoots => server.verify(&roots, None).map_err(|error| {
                to_tls_error(Untrusted::Certificate { presented, message: error.to_string() })
            }),
        }
    });
    Ok(client.with_no_client_auth())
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
