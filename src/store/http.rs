//! The HTTP client for the AWS SDK, with its trust store and DNS resolver.

use aws_smithy_http_client::{
    Builder,
    tls::{self, TlsContext, TrustStore, rustls_provider::CryptoMode},
};
use aws_smithy_runtime_api::client::http::SharedHttpClient;

use crate::{
    error::{Error, Kind},
    resolver::Resolver,
    web,
};

/// A client that trusts the system's roots and `ca_pem`.
pub(crate) fn client(ca_pem: Option<&str>) -> Result<SharedHttpClient, Error> {
    let failed = |why: String| Error::new(Kind::Other, "creating an HTTP client", why);
    let mut roots = TrustStore::default();
    if let Some(pem) = ca_pem {
        // The SDK's client panics on an invalid certificate.
        web::check_certificates(pem).map_err(|error| failed(error.to_string()))?;
        roots.add_pem_certificate(formats::text::normalize_pem(pem).as_bytes());
    }
    let context = TlsContext::builder().with_trust_store(roots).build();
    let context = context.map_err(|error| failed(error.to_string()))?;
    let resolver = Resolver::new()
        .ok_or_else(|| failed("the system's DNS configuration is unusable".to_owned()))?;
    Ok(Builder::new()
        .tls_provider(tls::Provider::Rustls(CryptoMode::AwsLc))
        .tls_context(context)
        .build_with_resolver(resolver))
}
