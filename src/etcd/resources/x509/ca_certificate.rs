//! Parses CA certificates and keys from the configuration.

use formats::{
    digest::sha256,
    pki::{pem, serial::Serial},
};
use planner::{
    pki::{
        certificate::Certificate,
        name_constraints::{NameConstraints, Subtree},
    },
    text::normalize_pem,
};
use rcgen::{KeyPair, PublicKeyData as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use x509_parser::{
    certificate::X509Certificate,
    extensions::{GeneralName, GeneralSubtree, ParsedExtension},
    prelude::FromDer as _,
};

/// The certificates in `text`, each checked against the possible `issuers`. Returns `None` if there
/// are none, if one is malformed, or if the text has a private key, which would reach the state.
pub(crate) fn parse(text: &str, issuers: &str) -> Option<Vec<Certificate>> {
    let issuers = blocks(issuers).unwrap_or_default();
    let found = blocks(text).filter(|found| !found.is_empty() && !text.contains("PRIVATE KEY"))?;
    found.iter().map(|der| describe(der, &issuers)).collect()
}

/// The `SubjectPublicKeyInfo` of an unencrypted private key in PEM.
pub(crate) fn public_key(private_key: &str) -> Option<Vec<u8>> {
    let der = PrivateKeyDer::from_pem_slice(normalize_pem(private_key).as_bytes()).ok()?;
    Some(KeyPair::try_from(&der).ok()?.subject_public_key_info())
}

fn blocks(text: &str) -> Option<Vec<CertificateDer<'static>>> {
    pem::certificates(normalize_pem(text)).map(Result::ok).collect()
}

fn subtrees(found: Option<&[GeneralSubtree<'_>]>) -> Vec<Subtree> {
    let convert = |subtree: &GeneralSubtree<'_>| match subtree.base {
        GeneralName::DNSName(domain) => Some(Subtree::Dns(domain.to_owned())),
        GeneralName::IPAddress(bytes) => Some(Subtree::Ip(bytes.to_vec())),
        GeneralName::DirectoryName(_) => Some(Subtree::Subject),
        _ => None,
    };
    found.unwrap_or_default().iter().filter_map(convert).collect()
}

fn describe(der: &[u8], issuers: &[CertificateDer<'_>]) -> Option<Certificate> {
    let (_, parsed) = X509Certificate::from_der(der).ok()?;
    let is_signer = |issuer: &&CertificateDer<'_>| {
        X509Certificate::from_der(issuer).is_ok_and(|(_, issuer)| {
            issuer.subject().as_raw() == parsed.issuer().as_raw()
                && parsed.verify_signature(Some(issuer.public_key())).is_ok()
        })
    };
    let signers = issuers.iter().filter(is_signer);
    let key_usage = parsed.key_usage().ok()?;
    let purposes = parsed.extended_key_usage().ok()?;
    let constraints = parsed.basic_constraints().ok()?;
    let mut extensions = parsed.iter_extensions();
    let key_id = extensions.find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::SubjectKeyIdentifier(id) => Some(hex::encode(id.0)),
        _ => None,
    });
    Some(Certificate {
        pem: pem::encode(pem::CERTIFICATE, der),
        fingerprint: sha256(der),
        serial: Serial::from_bytes(parsed.raw_serial()),
        subject: host::sanitize(&parsed.subject().to_string()),
        raw_subject: parsed.subject().as_raw().to_vec(),
        public_key: parsed.public_key().raw.to_vec(),
        key_id,
        is_ca: parsed.is_ca() && key_usage.is_none_or(|usage| usage.value.key_cert_sign()),
        path_length: constraints.and_then(|found| found.value.path_len_constraint),
        name_constraints: parsed.name_constraints().ok()?.map_or_else(
            NameConstraints::default,
            |found| NameConstraints {
                permitted: subtrees(found.value.permitted_subtrees.as_deref()),
                excluded: subtrees(found.value.excluded_subtrees.as_deref()),
            },
        ),
        allows_mutual_tls: purposes.is_none_or(|found| {
            found.value.any || (found.value.server_auth && found.value.client_auth)
        }),
        not_before_ms: parsed.validity().not_before.timestamp() * 1000,
        not_after_ms: parsed.validity().not_after.timestamp() * 1000,
        signers: signers.map(|issuer| sha256(issuer)).collect(),
    })
}
