//! Name resolution without the C library, because a static binary cannot load NSS modules.
//!
//! Reads /etc/hosts and /etc/resolv.conf once per process.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use hickory_resolver::{TokioResolver, net::NetError};
use tokio::sync::OnceCell;

/// Reads the resolver configuration once per process.
#[derive(Default)]
pub(crate) struct Resolver {
    inner: OnceCell<TokioResolver>,
}

impl Resolver {
    /// Addresses of `host`, in the order in which to try them.
    pub(crate) async fn addresses(
        &self,
        host: &str,
        port: u16,
    ) -> Result<Vec<SocketAddr>, Arc<NetError>> {
        if let Ok(address) = host.trim_matches(['[', ']']).parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(address, port)]);
        }
        let resolver = self
            .inner
            .get_or_try_init(|| async { dns::system_resolver() })
            .await
            .map_err(Arc::new)?;
        let found = resolver.lookup_ip(host).await.map_err(Arc::new)?;
        Ok(found.iter().map(|address| SocketAddr::new(address, port)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn names_in_the_hosts_file_and_addresses_are_found() {
        let resolver = Resolver::default();
        for host in ["127.0.0.1", "localhost", "::1", "[::1]"] {
            let found = resolver.addresses(host, 22).await.expect("an address");
            assert!(found.iter().all(|address| address.ip().is_loopback()), "{host}: {found:?}");
            assert!(!found.is_empty(), "{host}");
        }
    }
}
