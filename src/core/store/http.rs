//! The HTTP client for the AWS SDK, with its trust store, proxy and DNS resolver.

use std::{env, path::Path, sync::LazyLock};

use aws_smithy_http_client::{
    Builder, Connector,
    proxy::ProxyConfig,
    tls::{self, TlsContext, TrustStore, rustls_provider::CryptoMode},
};
use aws_smithy_runtime_api::client::{
    http::{
        HttpClient, HttpConnector, HttpConnectorFuture, HttpConnectorSettings, SharedHttpClient,
        SharedHttpConnector, http_client_fn,
    },
    orchestrator::HttpRequest,
    runtime_components::RuntimeComponents,
};
use formats::{backup::Proxy, pki::pem};
use rustls::pki_types::CertificateDer;

use crate::{
    error::{Error, ErrorKind},
    in_process, proxy,
    resolver::Resolver,
    stall::Watched,
};

/// Names a PEM file with further CA certificates, as for the AWS CLI.
const BUNDLE_VARIABLE: &str = "AWS_CA_BUNDLE";

static PUBLIC_ROOTS: LazyLock<String> = LazyLock::new(|| to_pem(&trust::public_roots()));

fn failed(why: String) -> Error {
    Error::new(ErrorKind::Other, "creating an HTTP client", why)
}

/// A client that trusts `ca_pem`, the file of `AWS_CA_BUNDLE`, and the system's roots, or Mozilla's
/// on a system without any.
pub(crate) fn client(
    ca_pem: Option<&str>,
    proxy: Option<&Proxy>,
) -> Result<SharedHttpClient, Error> {
    if let Some(client) = in_process::client() {
        return Ok(client);
    }
    let mut roots = TrustStore::empty().with_pem_certificate(PUBLIC_ROOTS.as_str());
    if let Some(pem) = ca_pem {
        // The SDK's client panics on an invalid certificate.
        let certificates = trust::roots(pem).map_err(|why| failed(why.to_string()))?;
        roots.add_pem_certificate(to_pem(&certificates));
    }
    if let Some(path) = env::var_os(BUNDLE_VARIABLE).filter(|path| !path.is_empty()) {
        roots.add_pem_certificate(to_pem(&read_bundle(Path::new(&path))?));
    }
    let context = TlsContext::builder().with_trust_store(roots).build();
    let context = context.map_err(|error| failed(error.to_string()))?;
    let proxy = proxy::for_aws(proxy)?;
    let through = |proxy: ProxyConfig| {
        let context = context.clone();
        // The other methods of the builder have no proxy setting.
        Builder::new().build_with_connector_fn(move |settings, components| {
            let mut connector = Connector::builder().proxy_config(proxy.clone());
            connector.set_connector_settings(settings.cloned());
            connector.set_sleep_impl(components.and_then(RuntimeComponents::sleep_impl));
            connector
                .tls_provider(tls::Provider::Rustls(CryptoMode::AwsLc))
                .tls_context(context.clone())
                .build_with_resolver(Resolver)
        })
    };
    let direct = through(ProxyConfig::disabled());
    let proxied = through(proxy);
    Ok(http_client_fn(move |settings, components| {
        let mut unlimited = HttpConnectorSettings::builder();
        unlimited.set_connect_timeout(settings.connect_timeout());
        let unlimited = &unlimited.build();
        let connector = SharedHttpConnector::new(Routes {
            direct: direct.http_connector(unlimited, components),
            proxied: proxied.http_connector(unlimited, components),
        });
        match settings.read_timeout() {
            Some(max_pause) => SharedHttpConnector::new(Watched { connector, max_pause }),
            None => connector,
        }
    }))
}

/// Sends requests for the metadata service directly, and all others through the proxy settings. The
/// SDK cannot add exceptions to the proxy settings of the environment, and its credential chain
/// uses the same client.
#[derive(Debug)]
struct Routes {
    direct: SharedHttpConnector,
    proxied: SharedHttpConnector,
}

impl HttpConnector for Routes {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        if proxy::is_metadata_service(request.uri()) {
            self.direct.call(request)
        } else {
            self.proxied.call(request)
        }
    }
}

/// The usable certificates of a file.
fn read_bundle(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let unusable = |why: String| failed(format!("{BUNDLE_VARIABLE} is {}: {why}", path.display()));
    let text = input::read(path, input::TEXT_FILE_BYTES)
        .map(formats::text::decode)
        .map_err(|error| unusable(error.to_string()))?;
    trust::bundle(&text).map_err(|error| unusable(error.to_string()))
}

fn to_pem(certificates: &[CertificateDer<'_>]) -> String {
    certificates.iter().map(|der| pem::encode(pem::CERTIFICATE, der)).collect()
}
