//! Name resolution without the C library, because a static binary has no name service modules.
//!
//! Only `/etc/hosts` and the name servers of `/etc/resolv.conf` are consulted. The resolver built
//! into reqwest falls back to Google's name servers when that file is unusable, which would
//! disclose internal names.

use std::{net::SocketAddr, sync::Arc};

use hickory_resolver::{
    TokioResolver,
    config::{LookupIpStrategy, ResolverConfig, ResolverOpts},
    net::{NetError, runtime::TokioRuntimeProvider},
    system_conf::read_system_conf,
};
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use tokio::sync::OnceCell;

/// Reads `/etc/hosts` and `/etc/resolv.conf`. If the latter is unusable, only names in the former
/// resolve.
pub fn system_resolver() -> Result<TokioResolver, NetError> {
    resolver(read_system_conf().ok())
}

fn resolver(system: Option<(ResolverConfig, ResolverOpts)>) -> Result<TokioResolver, NetError> {
    let no_servers =
        || (ResolverConfig::from_parts(None, Vec::new(), Vec::new()), ResolverOpts::default());
    let (config, mut options) = system.unwrap_or_else(no_servers);
    options.ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
    let mut builder = TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
    *builder.options_mut() = options;
    builder.build()
}

/// The builder for every HTTP client. It resolves names with [`system_resolver`].
pub fn client_builder() -> reqwest::ClientBuilder {
    reqwest::Client::builder().dns_resolver(LazyResolver::default())
}

/// Created at the first lookup, because a client may be built outside the runtime.
#[derive(Default)]
struct LazyResolver(Arc<OnceCell<TokioResolver>>);

impl Resolve for LazyResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let cell = Arc::clone(&self.0);
        Box::pin(async move {
            let resolver = cell.get_or_try_init(|| async { system_resolver() }).await?;
            let found = resolver.lookup_ip(name.as_str()).await?;
            // reqwest replaces port 0 with the port of the URL.
            let addresses: Vec<_> =
                found.iter().map(|address| SocketAddr::new(address, 0)).collect();
            let addresses: Addrs = Box::new(addresses.into_iter());
            Ok(addresses)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn resolves_local_names_without_resolv_conf() {
        let resolver = resolver(None).expect("a resolver");
        let found = resolver.lookup_ip("localhost").await.expect("an address");
        assert!(found.iter().any(|address| address.is_loopback()));
    }

    #[tokio::test]
    async fn a_client_connects_to_the_port_of_the_url() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let client = client_builder().no_proxy().tls_certs_only([]).build().expect("a client");
        tokio::select! {
            accepted = listener.accept() => drop(accepted.expect("a connection")),
            answer = client.get(format!("http://localhost:{port}/")).send() => panic!("{answer:?}"),
        }
    }
}
