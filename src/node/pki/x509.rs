//! Parses certificates, and verifies their chains and keys.

use std::{io, net::IpAddr, os::unix::fs::MetadataExt};

use formats::pki::{
    pem::{self, Pem},
    serial::Serial,
};
use rcgen::{KeyPair, PublicKeyData};
use rustls::pki_types::{PrivateKeyDer, pem::PemObject as _};
use x509_parser::{
    certificate::X509Certificate, extensions::GeneralName, prelude::FromDer, x509::X509Name,
};

use super::credential::Credential;
use crate::{
    files::{bounded, digest, root::Root},
    proto::{CertificateFact, CertificateQuery},
    secret::Secret,
    system::account,
};

/// Like [`fact`], and also verifies the chain against the query's root.
pub(crate) fn queried(root: &Root, query: &CertificateQuery) -> CertificateFact {
    let mut fact = fact(root, &query.path, &query.key_path);
    if fact.present && fact.error.is_empty() && !query.root_path.is_empty() {
        let trusted = bounded::read(&root.at(&query.root_path))
            .ok()
            .and_then(|pem| first_in_pem(std::str::from_utf8(&pem.bytes).ok()?))
            .filter(|der| digest::bytes(der) == query.root_fingerprint);
        // The chain cannot be verified if the root file has the wrong fingerprint.
        if let Some(trusted) = trusted {
            let chain = bounded::read(&root.at(&query.path)).map_err(|error| error.to_string());
            if let Ok(chain) = &chain {
                fact.chain_not_after_ms = issuers_expiry_ms(&chain.bytes, Some(&trusted));
            }
            let result = chain.and_then(|chain| verify_chain(&chain.bytes, &trusted));
            fact.chain_error = Some(result.err().unwrap_or_default());
        }
    }
    fact
}

/// Verifies the signatures of a PEM chain up to a DER root.
pub(crate) fn verify_chain(chain: &[u8], root: &[u8]) -> Result<(), String> {
    let blocks: Vec<Pem> =
        pem::blocks(chain).collect::<Result<_, _>>().map_err(|_| "it is not PEM")?;
    let der: Vec<&[u8]> = blocks.iter().map(Pem::contents).chain([root]).collect();
    for pair in der.windows(2) {
        if pair[0] == pair[1] || is_same_ca(pair[0], pair[1]) {
            continue;
        }
        let [below, above] = [pair[0], pair[1]].map(X509Certificate::from_der);
        let ((_, below), (_, above)) = below
            .and_then(|below| Ok((below, above?)))
            .map_err(|_| "it contains a PEM block that is not a certificate")?;
        if below.verify_signature(Some(above.public_key())).is_err() {
            return Err(format!("{} is not signed by {}", below.subject(), above.subject()));
        }
    }
    Ok(())
}

/// Whether two DER certificates have the same subject and key, so that each verifies whatever the
/// other does.
pub(crate) fn is_same_ca(one: &[u8], other: &[u8]) -> bool {
    let [Ok((_, one)), Ok((_, other))] = [one, other].map(X509Certificate::from_der) else {
        return false;
    };
    one.subject().as_raw() == other.subject().as_raw()
        && one.public_key().raw == other.public_key().raw
}

/// The first unencrypted private key in a PEM text.
pub(crate) fn private_key(pem: &str) -> Option<KeyPair> {
    KeyPair::try_from(&PrivateKeyDer::from_pem_slice(pem.as_bytes()).ok()?).ok()
}

pub(crate) fn fact(root: &Root, path: &str, key_path: &str) -> CertificateFact {
    let mut fact = CertificateFact { path: path.to_owned(), ..CertificateFact::default() };
    let key = if key_path.is_empty() { None } else { bounded::read(&root.at(key_path)).ok() };
    let key = key.map(|key| {
        fact.key_present = true;
        fact.key_mode = key.found.mode() & 0o7777;
        fact.key_user = account::user_name(root, key.found.uid());
        Secret::new(key.bytes)
    });
    match bounded::read(&root.at(path)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => {
            fact.present = true;
            fact.error = error.to_string();
        }
        Ok(chain) => {
            fact.present = true;
            fact.mode = chain.found.mode() & 0o7777;
            fact.user = account::user_name(root, chain.found.uid());
            let key = key.as_ref();
            let key = key.and_then(|key| std::str::from_utf8(key.expose()).ok());
            describe(&mut fact, &chain.bytes, key);
        }
    }
    fact
}

/// Fills in the facts of a PEM chain, and whether `key` matches its leaf.
pub(crate) fn describe(fact: &mut CertificateFact, chain: &[u8], key: Option<&str>) {
    let blocks: Result<Vec<Pem>, _> = pem::blocks(chain).collect();
    let Some(blocks) = blocks.ok().filter(|blocks| !blocks.is_empty()) else {
        "it is not PEM".clone_into(&mut fact.error);
        return;
    };
    let Ok((_, leaf)) = X509Certificate::from_der(blocks[0].contents()) else {
        "it is not a certificate".clone_into(&mut fact.error);
        return;
    };
    fact.fingerprint = digest::bytes(blocks[0].contents());
    fact.chain_fingerprint = blocks.last().map_or_default(|last| digest::bytes(last.contents()));
    fact.not_before_ms = leaf.validity().not_before.timestamp() * 1000;
    fact.not_after_ms = leaf.validity().not_after.timestamp() * 1000;
    fact.chain_not_after_ms = issuers_expiry_ms(chain, None);
    fact.common_name = common_name(leaf.subject());
    fact.serial = serial(&leaf).unwrap_or_default();
    let issuers = blocks[1..].iter().map(|block| X509Certificate::from_der(block.contents()));
    fact.issuer_serials = issuers.flatten().filter_map(|(_, issuer)| serial(&issuer)).collect();
    fact.key_fingerprint = digest::bytes(leaf.public_key().raw);
    fact.has_credential = Credential::of(&leaf).is_some();
    if let Ok(Some(names)) = leaf.subject_alternative_name() {
        (fact.dns_names, fact.ip_addresses, _) = names_of(&names.value.general_names);
    }
    fact.key_matches = key
        .and_then(private_key)
        .is_some_and(|key| key.subject_public_key_info() == leaf.public_key().raw);
}

fn serial(certificate: &X509Certificate<'_>) -> Option<String> {
    Some(Serial::from_bytes(certificate.raw_serial())?.to_string())
}

/// The earliest expiry above the leaf of a PEM chain; 0 if it has no issuers.
///
/// A company may have cross-signed the CA whose self-signed certificate is the `trusted` root.
/// A verifier that trusts that root uses it instead, and ignores the rest of the chain.
fn issuers_expiry_ms(chain: &[u8], trusted: Option<&[u8]>) -> i64 {
    let blocks: Vec<Pem> = pem::blocks(chain).flatten().skip(1).collect();
    let mut path: Vec<&[u8]> = blocks.iter().map(Pem::contents).collect();
    if let Some(root) = trusted
        && let Some(at) = path.iter().position(|der| is_same_ca(der, root))
    {
        path.splice(at.., [root]);
    }
    let issuers = path.into_iter().filter_map(|der| X509Certificate::from_der(der).ok());
    issuers.map(|(_, one)| one.validity().not_after.timestamp() * 1000).min().unwrap_or_default()
}

/// The effective expiry: the earliest of the leaf and its issuers.
pub(crate) fn expires_ms(fact: &CertificateFact) -> i64 {
    match fact.chain_not_after_ms {
        0 => fact.not_after_ms,
        chain_ms => chain_ms.min(fact.not_after_ms),
    }
}

fn common_name(name: &X509Name<'_>) -> String {
    name.iter_common_name()
        .next()
        .and_then(|name| name.as_str().ok())
        .unwrap_or_default()
        .to_owned()
}

/// The DNS names and IP addresses in a subjectAltName, and whether it has other entries.
pub(crate) fn names_of(names: &[GeneralName<'_>]) -> (Vec<String>, Vec<String>, bool) {
    let mut dns = Vec::new();
    let mut addresses = Vec::new();
    let mut has_others = false;
    for name in names {
        match name {
            GeneralName::DNSName(name) => dns.push((*name).to_owned()),
            GeneralName::IPAddress(bytes) => {
                let address = <[u8; 4]>::try_from(*bytes)
                    .map(IpAddr::from)
                    .or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
                match address {
                    Ok(address) => addresses.push(address.to_string()),
                    Err(_) => has_others = true,
                }
            }
            _ => has_others = true,
        }
    }
    (dns, addresses, has_others)
}

/// The first certificate of a PEM text, in DER.
pub(crate) fn first_in_pem(pem: &str) -> Option<Vec<u8>> {
    pem::blocks(pem).next()?.ok().map(Pem::into_contents)
}

/// The fingerprint of a PEM certificate, and its expiry in Unix milliseconds.
pub(crate) fn summary(pem: &str) -> (String, i64) {
    let Some(der) = first_in_pem(pem) else {
        return Default::default();
    };
    let end = X509Certificate::from_der(&der)
        .map_or(0, |(_, certificate)| certificate.validity().not_after.timestamp() * 1000);
    (digest::bytes(&der), end)
}

/// SHA-256 of a PEM certificate in DER, hex.
pub(crate) fn fingerprint(pem: &str) -> String {
    summary(pem).0
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt};

    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer};

    use super::*;
    use crate::test_host::TestHost;

    const PATH: &str = "/etc/etcd/ssl/peer.crt";
    const ROOT: &str = "/etc/etcd/ssl/main-root_ca.crt";

    #[test]
    fn an_expired_cross_signature_does_not_count_under_the_self_signed_root() {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let until = |year| {
            let mut params = CertificateParams::default();
            params.not_after = rcgen::date_time_ymd(year, 1, 1);
            params
        };
        let (company_pem, company) = authority(None);
        let root = until(2100).self_signed(&key).expect("a root");
        let cross_signed = until(2000).signed_by(&key, &company).expect("an intermediate");
        let chain = authority(None).0 + &cross_signed.pem();
        let expiry_s = |root: &[u8]| issuers_expiry_ms(chain.as_bytes(), Some(root)) / 1000;
        assert_eq!(expiry_s(root.der()), 4_102_444_800);
        assert_eq!(expiry_s(&first_in_pem(&company_pem).expect("a root")), 946_684_800);
    }

    /// A CA certificate and its issuer.
    fn authority(above: Option<&Issuer<'_, KeyPair>>) -> (String, Issuer<'static, KeyPair>) {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = match above {
            None => params.self_signed(&key),
            Some(above) => params.signed_by(&key, above),
        };
        let pem = certificate.expect("a certificate").pem();
        (pem, Issuer::new(params, key))
    }

    fn leaf(issuer: &Issuer<'_, KeyPair>) -> String {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let leaf = CertificateParams::default().signed_by(&key, issuer);
        leaf.expect("a leaf").pem()
    }

    fn chain_error(host: &TestHost, fingerprint: &str) -> String {
        let query = CertificateQuery {
            path: PATH.to_owned(),
            root_path: ROOT.to_owned(),
            root_fingerprint: fingerprint.to_owned(),
            ..CertificateQuery::default()
        };
        queried(host.root(), &query).chain_error.unwrap_or_else(|| "not checked".to_owned())
    }

    #[test]
    fn reports_a_chain_that_does_not_verify() {
        let host = TestHost::new();
        let (root, root_issuer) = authority(None);
        let (intermediate, issuer) = authority(Some(&root_issuer));
        let (other, other_issuer) = authority(None);
        let fingerprint = digest::bytes(&first_in_pem(&root).expect("a root"));
        host.write(ROOT, &root);
        let signed = leaf(&issuer);
        for good in [
            format!("{signed}{intermediate}"),
            format!("{signed}{intermediate}{root}"),
            leaf(&root_issuer),
        ] {
            host.write(PATH, &good);
            assert_eq!(chain_error(&host, &fingerprint), "", "{good}");
        }
        for untrusted in [
            other.clone(),
            leaf(&other_issuer),
            format!("{}{other}", leaf(&other_issuer)),
            format!("{}{intermediate}", leaf(&other_issuer)),
            // It cannot be verified without the intermediate.
            signed.clone(),
        ] {
            host.write(PATH, &untrusted);
            let error = chain_error(&host, &fingerprint);
            assert!(!["", "not checked"].contains(&error.as_str()), "{untrusted}");
        }
        // With a different root file, no error is reported.
        host.write(ROOT, &other);
        assert_eq!(chain_error(&host, &fingerprint), "not checked");
    }

    #[test]
    fn reports_the_mode_and_owner_of_a_certificate() {
        let host = TestHost::new();
        host.write(PATH, &authority(None).0);
        let mode = fs::Permissions::from_mode(0o640);
        fs::set_permissions(host.root().at(PATH), mode).expect("a mode");
        let fact = fact(host.root(), PATH, "");
        assert_eq!((fact.mode, fact.user.as_str()), (0o640, host.user()));
    }
}
