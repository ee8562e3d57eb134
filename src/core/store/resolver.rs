//! DNS resolution without the C library, because a static binary cannot load NSS modules.

use std::{fmt, sync::Arc};

use aws_smithy_runtime_api::client::dns::{DnsFuture, ResolveDns, ResolveDnsError};
use hickory_resolver::TokioResolver;

/// Reads `/etc/hosts` and `/etc/resolv.conf` when it is created.
#[derive(Clone)]
pub(crate) struct Resolver(Arc<TokioResolver>);

impl Resolver {
    /// Returns `None` if the system's configuration is unusable.
    pub(crate) fn new() -> Option<Self> {
        dns::system_resolver().ok().map(|resolver| Self(Arc::new(resolver)))
    }
}

impl fmt::Debug for Resolver {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Resolver")
    }
}

impl ResolveDns for Resolver {
    fn resolve_dns<'a>(&'a self, name: &'a str) -> DnsFuture<'a> {
        DnsFuture::new(async move {
            let found = self.0.lookup_ip(name).await.map_err(ResolveDnsError::new)?;
            Ok(found.iter().collect())
        })
    }
}
