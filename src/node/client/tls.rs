//! The TLS settings of a query.

use std::{fmt::Display, sync::Arc};

use formats::pki::{pem, pin::Pin, role::ROOT_USER};
use rustls::{
    ClientConfig,
    crypto::aws_lc_rs,
    pki_types::{PrivateKeyDer, ServerName, pem::PemObject as _},
    sign::{CertifiedKey, SingleCertAndKey},
};

use super::verifier;
use crate::{
    failure::Failed,
    files::{bounded, digest, root::Root},
    pki::x509,
    proto::{CertificateFact, EtcdQuery},
    secret::Secret,
};

/// Part of the message for a certificate or key that the helper cannot load.
pub(super) const UNUSABLE: &str = "cannot be used for TLS";

fn unusable(subject: &str, why: impl Display) -> Failed {
    Failed::invalid(subject, format!("{subject} {UNUSABLE}: {why}"))
}

fn read(root: &Root, path: &str) -> Result<Vec<u8>, Failed> {
    let place = root.checked_path(path)?;
    let file = bounded::read(&place).map_err(|error| Failed::io("reading", &place, &error))?;
    Ok(file.bytes)
}

/// `None` for a member without TLS.
pub(super) fn config(root: &Root, query: &EtcdQuery) -> Result<Option<ClientConfig>, Failed> {
    if query.ca_path.is_empty() {
        return Ok(None);
    }
    let client = client(root, query)?;
    let identity = SingleCertAndKey::from(identity(root, query)?);
    Ok(Some(client.with_client_cert_resolver(Arc::new(identity))))
}

fn client(root: &Root, query: &EtcdQuery) -> Result<trust::Builder, Failed> {
    let bundle = read(root, &query.ca_path)?;
    let roots = trust::store(pem::certificates(&bundle).flatten());
    let bundle = String::from_utf8_lossy(&bundle);
    let pins = Pin::in_bundle(&bundle).chain([Pin::File(query.member_certificate_path.clone())]);
    let fingerprint = |pin| match pin {
        Pin::Fingerprint(fingerprint) => Some(fingerprint),
        Pin::File(path) => {
            Some(digest::bytes(&pem::first(pem::CERTIFICATE, read(root, &path).ok()?)?))
        }
    };
    Ok(verifier::client(pins.filter_map(fingerprint).collect(), roots, server_name(query)?))
}

/// Loads the client certificate without validating it, which is left to the member. rustls would
/// reject some that etcd accepts, such as those of X.509 version 1.
fn identity(root: &Root, query: &EtcdQuery) -> Result<CertifiedKey, Failed> {
    let chain: Vec<_> =
        pem::certificates(&read(root, &query.certificate_path)?).flatten().collect();
    if chain.is_empty() {
        return Err(unusable(&query.certificate_path, "it contains no certificate"));
    }
    let key = Secret::new(read(root, &query.key_path)?);
    let key = PrivateKeyDer::from_pem_slice(key.expose()).ok();
    let key = key.and_then(|key| aws_lc_rs::sign::any_supported_type(&key).ok());
    let why = "it is not an unencrypted ECDSA or Ed25519 key, or an RSA key of 2048 to 8192 bits";
    Ok(CertifiedKey::new(chain, key.ok_or_else(|| unusable(&query.key_path, why))?))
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
pub(super) fn server_name(query: &EtcdQuery) -> Result<Option<ServerName<'static>>, Failed> {
    let name = &query.server_name;
    let parsed = (!name.is_empty()).then(|| ServerName::try_from(name.clone()));
    parsed.transpose().map_err(|error| unusable(name, error))
}
