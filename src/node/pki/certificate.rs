//! Generates private keys and CSRs on the host, and installs the signed certificates.

use std::{net::IpAddr, path::Path};

use formats::{
    pki::pem::{self, Pem},
    timestamp::rfc3339,
};
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair, PublicKeyData, SanType};
use x509_parser::{certificate::X509Certificate, prelude::FromDer};

use super::x509;
use crate::{
    clock,
    ensure::{self, DesiredFile, Sharing},
    failure::Failed,
    files::{atomic, bounded, digest, root::Root},
    proto::{
        CertificateFact, CreateCertificateRequestRequest, CreateCertificateRequestResponse,
        InstallCertificateRequest, InstallCertificateResponse, Outcome,
    },
    secret::Secret,
    state::{
        ledger::{ItemKind, Ledger},
        lock,
    },
    system::account,
};

/// Returns a CSR, generating the key if it is missing.
pub(crate) fn request(
    root: &Root,
    request: &CreateCertificateRequestRequest,
    operator: &str,
) -> Result<CreateCertificateRequestResponse, Failed> {
    // Validate the names before generating a key.
    let params = params(&request.common_name, &request.dns_names, &request.ip_addresses)?;
    let (key, outcome) = key(root, request, operator)?;
    let csr_pem = params.serialize_request(&key).and_then(|csr| csr.pem()).map_err(|error| {
        Failed::internal(&request.key_path, format!("creating the CSR failed: {error}"))
    })?;
    let key_fingerprint = digest::bytes(&key.subject_public_key_info());
    Ok(CreateCertificateRequestResponse { csr_pem, key: outcome.into(), key_fingerprint })
}

/// A subject and its alternative names.
pub(super) fn params(
    common_name: &str,
    dns_names: &[String],
    ip_addresses: &[String],
) -> Result<CertificateParams, Failed> {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    if !common_name.is_empty() {
        params.distinguished_name.push(DnType::CommonName, common_name);
    }
    for name in dns_names {
        let name = name.as_str().try_into().map_err(|error| {
            Failed::invalid(name, format!("{name} is not a valid DNS name: {error}"))
        })?;
        params.subject_alt_names.push(SanType::DnsName(name));
    }
    for address in ip_addresses {
        let address: IpAddr = address
            .parse()
            .map_err(|_| Failed::invalid(address, format!("{address} is not an IP address")))?;
        params.subject_alt_names.push(SanType::IpAddress(address));
    }
    Ok(params)
}

/// Loads or generates the key. It is reused, so reissuing replaces only one file and no handshake
/// can see a mismatched pair.
fn key(
    root: &Root,
    request: &CreateCertificateRequestRequest,
    operator: &str,
) -> Result<(KeyPair, Outcome), Failed> {
    let path = root.checked_path(&request.key_path)?;
    let desired = |content| DesiredFile {
        path: &request.key_path,
        user: &request.user,
        group: &request.group,
        mode: request.mode,
        content,
        sharing: Sharing::Own(ItemKind::Key),
        is_hashed: false,
    };
    if !request.replaces_key && ensure::is_own(root, &request.owner, &request.key_path)? {
        let existing = bounded::read(&path)
            .ok()
            .map(|key| Secret::new(key.bytes))
            .and_then(|pem| KeyPair::from_pem(std::str::from_utf8(pem.expose()).ok()?).ok());
        if let Some(key) = existing {
            let _lock = lock::host(root, operator)?;
            Ledger::load(root)?.owner_mut(&request.owner, &request.id)?;
            let ids = account::ids(root, &request.user, &request.group)?;
            atomic::protect_file(&path, ids, request.mode)?;
            return Ok((key, Outcome::NotNeeded));
        }
    }
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(|error| {
        Failed::internal(&request.key_path, format!("generating the private key failed: {error}"))
    })?;
    let pem = Secret::new(key.serialize_pem());
    let outcome =
        ensure::one_file(root, &request.owner, &request.id, &desired(pem.expose()), operator)?;
    Ok((key, outcome))
}

/// Verifies that a chain matches its key and is currently valid, and installs it.
pub(crate) fn install(
    root: &Root,
    request: &InstallCertificateRequest,
    operator: &str,
) -> Result<InstallCertificateResponse, Failed> {
    let key_path = root.checked_path(&request.key_path)?;
    check_chain(&request.chain_pem, &key_path).map_err(|why| {
        Failed::invalid(
            &request.path,
            format!("the certificate chain for {} was rejected: {why}", request.path),
        )
    })?;
    // Otherwise a CA with a wrong clock could lock out all members in one apply.
    let mut leaf = CertificateFact::default();
    x509::describe(&mut leaf, request.chain_pem.as_bytes(), None);
    check_period(&leaf, clock::now_ms()).map_err(|why| {
        Failed::invalid(&request.path, format!("{} was not written: {why}", request.path))
            .hint("Synchronize the clocks of this host and the CA host, and apply again.")
    })?;
    // A concurrent renewal either finishes first, or waits and then sees this certificate.
    let _lock = lock::take(root, &lock_name(&request.path), operator, lock::CERTIFICATE_WAIT)?;
    let desired = DesiredFile {
        path: &request.path,
        user: &request.user,
        group: &request.group,
        mode: request.mode,
        content: request.chain_pem.as_bytes(),
        sharing: Sharing::Own(ItemKind::File),
        // Renewal rewrites it.
        is_hashed: false,
    };
    let outcome = ensure::one_file(root, &request.owner, &request.id, &desired, operator)?;
    let certificate = Some(x509::fact(root, &request.path, &request.key_path));
    Ok(InstallCertificateResponse { outcome: outcome.into(), certificate })
}

/// The name of the lock that serializes a certificate's renewal and installation.
pub(crate) fn lock_name(path: &str) -> String {
    lock::name_of("certificate", path)
}

/// Checks that a newly signed certificate is valid by this host's clock.
pub(crate) fn check_period(leaf: &CertificateFact, now_ms: i64) -> Result<(), String> {
    if (leaf.not_before_ms..leaf.not_after_ms).contains(&now_ms) {
        return Ok(());
    }
    Err(format!(
        "the new certificate is valid from {} to {}, but the time on this host is {}: one of the \
         clocks is wrong",
        rfc3339(leaf.not_before_ms),
        rfc3339(leaf.not_after_ms),
        rfc3339(now_ms)
    ))
}

/// Checks that a chain is well formed and matches the key.
pub(crate) fn check_chain(chain_pem: &str, key_path: &Path) -> Result<(), String> {
    let blocks: Vec<Pem> =
        pem::blocks(chain_pem).collect::<Result<_, _>>().map_err(|_| "it is not PEM")?;
    let chain: Vec<X509Certificate<'_>> = blocks
        .iter()
        .map(|block| match X509Certificate::from_der(block.contents()) {
            Ok((_, certificate)) if block.tag() == pem::CERTIFICATE => Ok(certificate),
            _ => Err("it contains a PEM block that is not a certificate"),
        })
        .collect::<Result<_, _>>()?;
    let leaf = chain.first().ok_or("it is empty")?;
    let key = bounded::read(key_path)
        .map(|key| Secret::new(key.bytes))
        .map_err(|error| format!("its key {} cannot be read: {error}", key_path.display()))?;
    let key = std::str::from_utf8(key.expose())
        .ok()
        .and_then(|pem| KeyPair::from_pem(pem).ok())
        .ok_or_else(|| format!("its key {} is not a private key", key_path.display()))?;
    if key.subject_public_key_info() != leaf.public_key().raw {
        return Err("it does not match the private key on this host".to_owned());
    }
    for pair in chain.windows(2) {
        if pair[0].verify_signature(Some(pair[1].public_key())).is_err() {
            return Err("a certificate in it is not signed by the next one".to_owned());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt};

    use property::assert_error;
    use rcgen::{BasicConstraints, Certificate, IsCa, Issuer};

    use super::*;
    use crate::test_host::TestHost;

    const OWNER: &str = "etcd_cluster/k8s";
    const KEY: &str = "/etc/etcd/ssl/etcd-k8s-1-peer.key";
    const CERTIFICATE: &str = "/etc/etcd/ssl/etcd-k8s-1-peer.crt";

    fn key_request(host: &TestHost) -> CreateCertificateRequestRequest {
        CreateCertificateRequestRequest {
            owner: OWNER.to_owned(),
            id: "1".to_owned(),
            key_path: KEY.to_owned(),
            user: host.user().to_owned(),
            group: host.user().to_owned(),
            mode: 0o400,
            common_name: "k8s.peer.etcd.internal".to_owned(),
            dns_names: vec!["k8s.peer.etcd.internal".to_owned()],
            ip_addresses: vec!["10.0.1.10".to_owned()],
            replaces_key: false,
        }
    }

    struct Ca {
        certificate: Certificate,
        issuer: Issuer<'static, KeyPair>,
    }

    fn ca() -> Ca {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&key).expect("a certificate");
        Ca { certificate, issuer: Issuer::new(params, key) }
    }

    fn sign(host: &TestHost, ca: &Ca) -> String {
        let pem = fs::read_to_string(host.root().at(KEY)).expect("a key");
        let key = KeyPair::from_pem(&pem).expect("a key");
        let leaf = CertificateParams::default().signed_by(&key, &ca.issuer).expect("a leaf");
        format!("{}{}", leaf.pem(), ca.certificate.pem())
    }

    fn chain_request(host: &TestHost, chain_pem: String) -> InstallCertificateRequest {
        InstallCertificateRequest {
            owner: OWNER.to_owned(),
            id: "1".to_owned(),
            path: CERTIFICATE.to_owned(),
            key_path: KEY.to_owned(),
            chain_pem,
            user: host.user().to_owned(),
            group: host.user().to_owned(),
            mode: 0o444,
        }
    }

    #[test]
    fn generates_a_key_once_and_repairs_its_mode() {
        let host = TestHost::new();
        let created = request(host.root(), &key_request(&host), "test").expect("created");
        assert_eq!(created.key(), Outcome::Added);
        let path = host.root().at(KEY);
        let before = fs::read(&path).expect("a key");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).expect("opened");
        let again = request(host.root(), &key_request(&host), "test").expect("again");
        assert_eq!(again.key(), Outcome::NotNeeded);
        assert_eq!(fs::read(&path).expect("a key"), before);
        assert_eq!(fs::metadata(&path).expect("a key").permissions().mode() & 0o7777, 0o400);
        assert!(!again.csr_pem.contains("PRIVATE"));
    }

    #[test]
    fn an_unmanaged_key_is_neither_used_nor_replaced() {
        let host = TestHost::new();
        host.write(KEY, "not ours");
        let failed = request(host.root(), &key_request(&host), "test").expect_err("unmanaged");
        assert_eq!(failed.0.kind(), crate::proto::failure::Kind::Unmanaged);
        assert_eq!(host.read(KEY), "not ours");
        let other = CreateCertificateRequestRequest { id: "2".to_owned(), ..key_request(&host) };
        assert_error(request(host.root(), &other, "test"), "Unmanaged");
    }

    #[test]
    fn installs_only_a_valid_chain_that_matches_the_key() {
        let host = TestHost::new();
        request(host.root(), &key_request(&host), "test").expect("created");
        let (own, other) = (ca(), ca());
        let chain = sign(&host, &own);
        let installed =
            install(host.root(), &chain_request(&host, chain.clone()), "test").expect("good");
        assert_eq!(installed.outcome(), Outcome::Added);
        assert!(installed.certificate.expect("a fact").key_matches);
        let again =
            install(host.root(), &chain_request(&host, chain.clone()), "test").expect("good");
        assert_eq!(again.outcome(), Outcome::NotNeeded);
        let leaf = chain.split_inclusive("-----END CERTIFICATE-----\n").next().expect("a leaf");
        for bad in [
            String::new(),
            "text".to_owned(),
            format!("{leaf}{}", other.certificate.pem()),
            other.certificate.pem(),
        ] {
            assert_error(
                install(host.root(), &chain_request(&host, bad), "test"),
                "not signed|does not match|is empty",
            );
        }
        assert_eq!(host.read(CERTIFICATE), chain);
    }

    #[test]
    fn rejects_invalid_names_before_generating_a_key() {
        let host = TestHost::new();
        let desired = CreateCertificateRequestRequest {
            ip_addresses: vec!["10.0.1".to_owned()],
            ..key_request(&host)
        };
        assert_error(request(host.root(), &desired, "test"), "not an IP address");
        assert!(!host.root().at(KEY).exists());
    }

    #[test]
    fn a_certificate_from_a_ca_with_a_wrong_clock_is_not_installed() {
        let host = TestHost::new();
        request(host.root(), &key_request(&host), "test").expect("created");
        let key = KeyPair::from_pem(&host.read(KEY)).expect("a key");
        for year in [2000, 3000] {
            let mut params = CertificateParams::default();
            params.not_before = rcgen::date_time_ymd(year, 1, 1);
            params.not_after = rcgen::date_time_ymd(year + 2, 1, 1);
            let leaf = params.signed_by(&key, &ca().issuer).expect("a leaf");
            let failed = install(host.root(), &chain_request(&host, leaf.pem()), "test")
                .expect_err("not valid");
            assert!(failed.0.message.ends_with("one of the clocks is wrong"));
            assert!(!host.root().at(CERTIFICATE).exists());
        }
    }
}
