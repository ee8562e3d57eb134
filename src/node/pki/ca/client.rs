//! HTTPS clients that trust a single root.

use std::{net::SocketAddr, time::Duration};

use formats::pki::pem;
use provisioner::http::{MAX_RESPONSE_BYTES, text_up_to};
use rustls::{
    ClientConfig,
    pki_types::{PrivateKeyDer, ServerName, pem::PemObject},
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

/// Finds `name` in the certificate, where it may have a domain appended. Consumers do not know the
/// `certificate_domain` of their CA.
fn name_with_domain(name: &ServerName<'static>, certificate: &[u8]) -> Option<ServerName<'static>> {
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let (names, ..) = x509::names_of(&parsed.subject_alternative_name().ok()??.value.general_names);
    names.into_iter().find(|own| formats::pki::domain::strip(own) == name.to_str())?.try_into().ok()
}

/// A client that does not verify the server. Only for fetching a root whose fingerprint is known.
pub(super) fn unverified() -> Result<reqwest::Client, Failed> {
    with_tls(trust::checking(|_| Ok(())).with_no_client_auth())
}

/// A client that trusts only `root_pem`, with an optional client certificate and key. The server
/// certificate is verified against `name`, or else the dialed host. Members on a CA's host have
/// the same root, and all of that host's names and addresses.
pub(crate) fn client(
    root_pem: &str,
    identity: Option<(&str, &str)>,
    name: Option<&str>,
) -> Result<reqwest::Client, Failed> {
    let failed = |what: &str, error: &dyn std::error::Error| {
        Failed::internal(what, format!("{what} cannot be used: {}", chain(error)))
    };
    // A member without TLS has no root.
    let roots = if root_pem.is_empty() { Ok(Vec::new()) } else { trust::roots(root_pem) };
    let roots = roots.map_err(|error| failed("the root certificate", &error))?;
    let roots = trust::store(roots);
    let name = name.map(|name| ServerName::try_from(name.to_owned()));
    let name = name.transpose().map_err(|error| failed("the name of the CA", &error))?;
    let builder = trust::checking(move |server| {
        let below = name.as_ref().and_then(|name| name_with_domain(name, server.leaf));
        server.verify(&roots, below.as_ref().or(name.as_ref()))
    });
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
