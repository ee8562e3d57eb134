//! Name resolution for SSH and every HTTP client.
//!
//! A dynamic binary asks the system, so it also follows a VPN's resolvers, mDNS and LDAP. A static
//! binary cannot load the modules for those, and has its own resolver.

mod built_in;

use std::{
    io,
    net::{IpAddr, SocketAddr},
};

use reqwest::dns::{Addrs, Name, Resolve, Resolving};

/// The addresses of a name or a literal, in the order in which to try them.
pub async fn lookup(host: &str) -> io::Result<Vec<IpAddr>> {
    if let Ok(address) = host.trim_matches(['[', ']']).parse() {
        return Ok(vec![address]);
    }
    if cfg!(target_feature = "crt-static") {
        return built_in::lookup(host).await;
    }
    Ok(tokio::net::lookup_host((host, 0)).await?.map(|found| found.ip()).collect())
}

/// The builder for every HTTP client. It resolves names with [`lookup`].
pub fn client_builder() -> reqwest::ClientBuilder {
    reqwest::Client::builder().dns_resolver(HttpResolver)
}

struct HttpResolver;

impl Resolve for HttpResolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let found = lookup(name.as_str()).await?.into_iter();
            // reqwest replaces port 0 with the port of the URL.
            let addresses: Addrs = Box::new(found.map(|address| SocketAddr::new(address, 0)));
            Ok(addresses)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn local_names_and_literals_are_found() {
        for host in ["127.0.0.1", "localhost", "::1", "[::1]"] {
            let found = lookup(host).await.expect("an address");
            assert!(found.first().is_some_and(IpAddr::is_loopback), "{host}: {found:?}");
        }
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
