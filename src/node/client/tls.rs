//! The TLS settings of a query.

use etcd_client::{Certificate, Identity, TlsOptions};
use formats::role::ROOT_USER;

use crate::{
    failure::Failed,
    files::{bounded, root::Root},
    pki::x509,
    proto::{CertificateFact, EtcdQuery},
};

fn read(root: &Root, path: &str) -> Result<Vec<u8>, Failed> {
    let place = root.checked_path(path)?;
    let file = bounded::read(&place).map_err(|error| Failed::io("reading", &place, &error))?;
    Ok(file.bytes)
}

pub(super) fn options(root: &Root, query: &EtcdQuery) -> Result<TlsOptions, Failed> {
    let ca = Certificate::from_pem(read(root, &query.ca_path)?);
    let identity = Identity::from_pem(
        read(root, &query.certificate_path)?,
        read(root, &query.key_path)?,
    );
    let tls = TlsOptions::new().ca_certificate(ca).identity(identity);
    Ok(match server_name(query) {
        Some(name) => tls.domain_name(name),
        None => tls,
    })
}

/// Whether the query's certificate has the common name of etcd's user root.
pub(crate) fn authenticates_as_root(root: &Root, query: &EtcdQuery) -> bool {
    common_name(root, query) == ROOT_USER
}

pub(crate) fn common_name(root: &Root, query: &EtcdQuery) -> String {
    let mut fact = CertificateFact::default();
    let chain = read(root, &query.certificate_path).unwrap_or_default();
    x509::describe(&mut fact, &chain, None);
    fact.common_name
}

/// The name that only this cluster's members have. Another cluster's member on this host, under the
/// same CA, has the same addresses in its certificate and could answer while the port is free.
pub(super) fn server_name(query: &EtcdQuery) -> Option<&str> {
    (!query.server_name.is_empty()).then_some(query.server_name.as_str())
}
