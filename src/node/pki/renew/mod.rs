//! Certificate renewal, which a timer runs every 15 minutes.
//!
//! Until two thirds of the lifetime have passed, the check is cheap and local. Then the
//! certificate's [credential](super::credential) requests a renewal at each URL of the issuer file,
//! starting with the last one that worked. A certificate without one, such as that of an external
//! CA, authenticates itself at `/renew`. The key is reused.
//!
//! Renewal is tested long before it is due ([`dry_run`]), so that a newly blocked port is noticed
//! early.
//!
//! The provider's own CA, which alone issues credentials, must present its reserved name. A member
//! on the CA's host has all of its other names.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

use formats::{
    pki::issuer::{IssuerFile, reserved_ca_name},
    timestamp::rfc3339,
};
use futures::{StreamExt as _, stream::FuturesUnordered};
use rcgen::KeyPair;
use reqwest::StatusCode;
use serde::{Deserialize, Serialize};

mod dry_run;
pub(crate) mod metrics;

pub(crate) use dry_run::{add_last_result, confirm};

use super::{ca, certificate, credential::Credential, x509};
use crate::{
    clock,
    failure::{Failed, blocking, chain},
    files::{atomic, bounded, ownership::Ids, record, root::Root},
    proto::{CertificateFact, failure::Kind},
    secret::Secret,
    state::{
        audit_log, ledger,
        lock::{self, Lock},
    },
    system::latency::{ACCEPT_TIMEOUT, SLOW_TIMEOUT, accepts},
};

const FORMAT: u32 = 1;

/// The CA URL that last worked.
#[derive(Serialize, Deserialize)]
struct LastUrl {
    format: u32,
    written_by: String,
    url: String,
}

/// A certificate to renew, with the paths of its key and its issuer file.
#[derive(Clone)]
struct Request {
    path: String,
    key_path: String,
    issuer_path: String,
    force: bool,
}

/// The result of a renewal, with the certificate that is now installed.
enum Renewal {
    NotDue(CertificateFact),
    Renewed(CertificateFact),
}

/// Renews the certificate if it is due or the request forces it.
async fn renew(root: &Root, request: Request, operator: &str) -> Result<Renewal, Failed> {
    let prepared = blocking("renew", {
        let root = root.clone();
        let request = request.clone();
        let operator = operator.to_owned();
        move || prepare(&root, &request, Some(&operator))
    });
    let prepared = prepared.await?;
    let due = match prepared {
        Prepared::NotDue(present) => return Ok(Renewal::NotDue(*present)),
        Prepared::Due(due) => due,
    };
    let renewed = request_renewal(&due).await;
    let (text, url) = renewed.map_err(|error| {
        let failed = renewal_failed(&request.path, &due, &error.why);
        dry_run::record_refusal(root, &request, &due.before, error);
        failed
    })?;
    let mut offered = CertificateFact::default();
    x509::describe(&mut offered, text.as_bytes(), None);
    if !request.force && !is_worth_installing(&due.before, &offered, clock::now_ms()) {
        return Ok(Renewal::NotDue(due.before.clone()));
    }
    let root = root.clone();
    let installed = blocking("renew", move || {
        replace_certificate(&request.path, &due, &text)?;
        remember_url(&root, &due.issuer.name, &url);
        let renewed = x509::fact(&root, &request.path, &request.key_path);
        Ok(Renewal::Renewed(renewed))
    });
    installed.await
}

/// The timer's entry point: runs [`renew`] and writes the result to the audit log. If no renewal is
/// due, runs a dry run instead. Every run rewrites the [`metrics`].
pub(crate) async fn run(
    certificate: &str,
    key: &str,
    issuer: &str,
    force: bool,
) -> Result<String, String> {
    let root = Root::host();
    let request = Request {
        path: certificate.to_owned(),
        key_path: key.to_owned(),
        issuer_path: issuer.to_owned(),
        force,
    };
    let result = renew_or_test(&root, &request).await;
    metrics::write(&root).await;
    result
}

async fn renew_or_test(root: &Root, request: &Request) -> Result<String, String> {
    let certificate = &request.path;
    let (outcome, answer) = match renew(root, request.clone(), "timer").await {
        Ok(Renewal::NotDue(present)) => return dry_run::run_if_due(root, request, &present).await,
        Ok(Renewal::Renewed(renewed)) => {
            let until = rfc3339(renewed.not_after_ms);
            ("updated".to_owned(), Ok(format!("renewed {certificate}, valid until {until}\n")))
        }
        Err(failed) => (failed.to_string(), Err(failed.with_hint())),
    };
    let line = audit_log::Line {
        operator: "timer",
        call: "renew",
        owner: "",
        subject: certificate,
        outcome: &outcome,
    };
    audit_log::add(root, &line);
    answer
}

enum Prepared {
    NotDue(Box<CertificateFact>),
    Due(Box<Due>),
}

struct Due {
    /// Serializes the timer and an apply.
    _lock: Option<Lock>,
    place: PathBuf,
    key_place: PathBuf,
    before: CertificateFact,
    issuer: IssuerFile,
    client: reqwest::Client,
    urls: Vec<String>,
    credential: Option<(Credential, KeyPair)>,
}

/// Without `operator`, it takes no lock.
fn prepare(root: &Root, request: &Request, operator: Option<&str>) -> Result<Prepared, Failed> {
    let Request { path, key_path, issuer_path, force } = request;
    let place = root.checked_path(path)?;
    let key_place = root.checked_path(key_path)?;
    let take =
        |holder| lock::take(root, &certificate::lock_name(path), holder, lock::CERTIFICATE_WAIT);
    let lock = operator.map(take).transpose()?;
    let present = x509::fact(root, path, key_path);
    if !present.present || !present.error.is_empty() || !present.key_matches {
        let why = match present.error.as_str() {
            "" => "one is missing, or they do not match",
            why => why,
        };
        return Err(Failed::new(
            Kind::NotFound,
            path,
            format!("{path} and {key_path} are not a usable key pair: {why}"),
        )
        .hint("The next apply issues a new certificate."));
    }
    if !force && !is_due(&present, clock::now_ms()) {
        return Ok(Prepared::NotDue(Box::new(present)));
    }
    let issuer = issuer(root, issuer_path)?.ok_or_else(|| {
        Failed::new(
            Kind::NotFound,
            issuer_path,
            format!("the issuer file {issuer_path} does not exist"),
        )
    })?;
    let read = |place: &Path| {
        let read = bounded::read(place).map_err(|error| Failed::io("reading", place, &error))?;
        Ok(Secret::new(read.bytes))
    };
    let chain = read(&place)?;
    let key = read(&key_place)?;
    // Both were parsed as PEM above.
    let text =
        |secret: &'_ Secret| std::str::from_utf8(secret.expose()).unwrap_or_default().to_owned();
    let chain_pem = text(&chain);
    let key_pem = text(&key);
    let credential = Credential::in_chain(&chain_pem).zip(x509::private_key(&key_pem));
    let identity = credential.is_none().then_some((chain_pem.as_str(), key_pem.as_str()));
    let name = credential.is_some().then(|| reserved_ca_name(&issuer.name));
    let client = ca::client(&issuer.root_pem, identity, name.as_deref())?;
    let urls = urls(root, &issuer);
    Ok(Prepared::Due(Box::new(Due {
        _lock: lock,
        place,
        key_place,
        before: present,
        issuer,
        client,
        urls,
        credential,
    })))
}

/// Loads the issuer file, if it exists, and verifies its root against its fingerprint.
fn issuer(root: &Root, path: &str) -> Result<Option<IssuerFile>, Failed> {
    let issuer: Option<IssuerFile> = record::read(&root.checked_path(path)?, FORMAT)?;
    let is_corrupt =
        |issuer: &IssuerFile| x509::fingerprint(&issuer.root_pem) != issuer.fingerprint;
    if issuer.as_ref().is_some_and(is_corrupt) {
        return Err(Failed::new(
            Kind::ChecksumMismatch,
            path,
            format!("the root certificate in {path} does not match the fingerprint in that file"),
        )
        .hint("The next apply rewrites the file."));
    }
    Ok(issuer)
}

/// A CA's URLs, starting with the last one that worked, and then that on this host.
fn urls(root: &Root, issuer: &IssuerFile) -> Vec<String> {
    let last_good = record::read::<LastUrl>(&last_url_path(root, &issuer.name), FORMAT)
        .ok()
        .flatten()
        .map(|last_url| last_url.url);
    let local = ca::local_url(root, &issuer.name).filter(|url| !issuer.urls.contains(url));
    let mut urls: Vec<String> = local.into_iter().chain(issuer.urls.clone()).collect();
    urls.sort_by_key(|url| last_good.as_ref() != Some(url));
    urls
}

/// How long to wait for a CA whose port does not accept connections. Allows for two lost packets,
/// which are retransmitted after one and two more seconds.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);

/// Checks that a renewal could reach the CA of an issuer file. A missing or corrupt file is
/// reported elsewhere, and is not an error here.
pub(crate) async fn reach(root: &Root, path: &str) -> Result<(), String> {
    let Ok(Some(issuer)) = issuer(root, path) else {
        return Ok(());
    };
    if issuer.urls.is_empty() {
        return Ok(());
    }
    let client = ca::client(&issuer.root_pem, None, None).map_err(|failed| failed.to_string())?;
    let mut probes: FuturesUnordered<_> =
        urls(root, &issuer).into_iter().map(|url| check_health(&client, url)).collect();
    let mut errors = Vec::new();
    while let Some(answer) = probes.next().await {
        match answer {
            Ok(()) => return Ok(()),
            Err(why) => errors.push(why),
        }
    }
    // Keep the message deterministic.
    errors.sort();
    Err(errors.join("; "))
}

async fn check_health(client: &reqwest::Client, url: String) -> Result<(), String> {
    let late = |limit: Duration| format!("{url} did not respond within {} s", limit.as_secs());
    let health = client.get(format!("{}/health", url.trim_end_matches('/')));
    let accepts_later = async {
        tokio::time::sleep(PROBE_TIMEOUT.saturating_sub(ACCEPT_TIMEOUT)).await;
        accepts(&url).await
    };
    let answer = tokio::select! {
        biased;
        answer = health.timeout(SLOW_TIMEOUT).send() => answer,
        false = accepts_later => return Err(late(PROBE_TIMEOUT)),
    };
    match answer.and_then(reqwest::Response::error_for_status) {
        Ok(_) => Ok(()),
        Err(error) if error.is_timeout() => Err(format!(
            "{}, although it accepts connections: the CA is overloaded, or the link's MTU is too \
             large",
            late(SLOW_TIMEOUT)
        )),
        Err(error) => Err(format!("{url}: {}", chain(&error.without_url()))),
    }
}

/// The time at which renewal is due: after two thirds of the lifetime, minus up to a twentieth of
/// it. The fingerprint, which differs with each serial number, chooses that share. Certificates
/// from one apply therefore do not restart an application on all of its hosts in the same minutes.
fn due_ms(present: &CertificateFact) -> i64 {
    let lifetime = x509::expires_ms(present) - present.not_before_ms;
    let share = present.fingerprint.get(..4).and_then(|hex| i64::from_str_radix(hex, 16).ok());
    present.not_before_ms + lifetime / 3 * 2 - lifetime / 20 * share.unwrap_or(0) / 0x1_0000
}

/// If only the intermediate's expiry makes the renewal due, a new certificate with the same
/// intermediate would be due again at once, and each replacement may restart an application.
fn is_worth_installing(present: &CertificateFact, offered: &CertificateFact, now_ms: i64) -> bool {
    offered.chain_not_after_ms != present.chain_not_after_ms
        || is_due(&CertificateFact { chain_not_after_ms: 0, ..present.clone() }, now_ms)
}

fn is_due(present: &CertificateFact, now_ms: i64) -> bool {
    now_ms >= due_ms(present)
}

/// Why a certificate was not renewed.
#[derive(Debug)]
struct NotRenewed {
    why: String,
    /// Whether the CA has answered, and does not accept the certificate or its credential.
    is_refused: bool,
}

impl<T: Into<String>> From<T> for NotRenewed {
    fn from(why: T) -> Self {
        Self { why: why.into(), is_refused: false }
    }
}

/// Tries each URL. Returns the new chain and the URL that issued it, or all errors.
async fn request_renewal(due: &Due) -> Result<(String, String), NotRenewed> {
    let (mut errors, mut is_refused) = (Vec::new(), false);
    for url in &due.urls {
        match renew_at(due, url).await {
            Ok(text) => return Ok((text, url.clone())),
            Err(error) => {
                errors.push(format!("{url}: {}", error.why));
                is_refused |= error.is_refused;
            }
        }
    }
    if errors.is_empty() {
        return Err("the issuer file lists no URLs".into());
    }
    Err(NotRenewed { why: errors.join("; "), is_refused })
}

fn renewal_failed(path: &str, due: &Due, why: &str) -> Failed {
    let left_ms = x509::expires_ms(&due.before) - clock::now_ms();
    let hint = if left_ms > 0 {
        format!(
            "The certificate is valid for {} more hours. Check step-ca on the CA hosts.",
            left_ms / 3_600_000
        )
    } else {
        "The certificate has expired; the next apply issues a new one.".to_owned()
    };
    Failed::new(
        Kind::CaUnavailable,
        path,
        format!("renewing {path} failed at every URL of CA {}: {why}", due.issuer.name),
    )
    .hint(hint)
}

async fn renew_at(due: &Due, url: &str) -> Result<String, NotRenewed> {
    let url = url.trim_end_matches('/');
    let request = match &due.credential {
        Some((credential, key)) => {
            let url = format!("{url}/1.0/sign");
            let body = credential.renewal(key, &url).ok_or("the key cannot sign a request")?;
            due.client.post(url).json(&body)
        }
        None => due.client.post(format!("{url}/1.0/renew")),
    };
    let response = request.send().await.map_err(|error| chain(&error))?;
    let status = response.status();
    let text = ca::text(response).await.map_err(|error| chain(&error))?;
    if status == StatusCode::UNAUTHORIZED {
        let remedy = if due.credential.is_some() { "" } else { "change renew_trigger and " };
        let why = format!(
            "{status}: the CA does not renew this certificate. If it is still in use, {remedy}apply"
        );
        return Err(NotRenewed { why, is_refused: true });
    }
    if !status.is_success() {
        return Err(format!("{status} {}", text.trim()).into());
    }
    let signed: ca::Signed = serde_json::from_str(&text)
        .map_err(|error| format!("its response cannot be parsed: {error}"))?;
    let chain_pem = signed.chain_pem();
    // An old certificate is better than one that does not match its key.
    certificate::check_chain(&chain_pem, &due.key_place)?;
    check_renewed(&due.before, &due.issuer.root_pem, &chain_pem, clock::now_ms())?;
    Ok(chain_pem)
}

/// Checks that the new certificate has the same root and names, because a server that impersonates
/// the CA could return any certificate. It must also be valid now: under clock skew, the current
/// one is safer.
fn check_renewed(
    before: &CertificateFact,
    root_pem: &str,
    chain_pem: &str,
    now_ms: i64,
) -> Result<(), String> {
    let root = x509::first_in_pem(root_pem).ok_or("the CA's root certificate cannot be parsed")?;
    x509::verify_chain(chain_pem.as_bytes(), &root)?;
    let mut after = CertificateFact::default();
    x509::describe(&mut after, chain_pem.as_bytes(), None);
    certificate::check_period(&after, now_ms)?;
    if before.has_credential && !(after.has_credential && after.serial == before.serial) {
        return Err("it returned a certificate with another serial number".to_owned());
    }
    let names = |fact: &CertificateFact| {
        let all = fact.dns_names.iter().chain(&fact.ip_addresses);
        all.chain([&fact.common_name]).cloned().collect::<BTreeSet<_>>()
    };
    let before = names(before);
    let after = names(&after);
    if before == after {
        return Ok(());
    }
    let after: Vec<String> = after.into_iter().collect();
    Err(format!("it returned a certificate for different names: {}", after.join(", ")))
}

/// Replaces the certificate, keeping its ownership and mode.
fn replace_certificate(path: &str, due: &Due, text: &str) -> Result<(), Failed> {
    let found = fs::symlink_metadata(&due.place)
        .map_err(|error| Failed::io("reading", &due.place, &error))?;
    if !found.is_file() {
        return Err(Failed::unmanaged(path));
    }
    atomic::write(&due.place, text.as_bytes(), Ids::of(&found), found.mode() & 0o7777)
}

fn last_url_path(root: &Root, ca: &str) -> PathBuf {
    path_of(root, ca, "json")
}

fn path_of(root: &Root, ca: &str, kind: &str) -> PathBuf {
    let plain = |character: char| {
        if character.is_ascii_alphanumeric() || "-_".contains(character) { character } else { '_' }
    };
    let name: String = ca.chars().map(plain).collect();
    root.at(ledger::HOME).join("renew").join(format!("{name}.{kind}"))
}

/// Records the URL that worked. This only saves time, so errors are ignored.
fn remember_url(root: &Root, ca: &str, url: &str) {
    if root.at(ledger::HOME).is_dir() {
        let last_url =
            LastUrl { format: FORMAT, written_by: record::VERSION.to_owned(), url: url.to_owned() };
        let _ = record::write(&last_url_path(root, ca), &last_url);
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};

    use super::*;

    /// A root, and a certificate for `name` that it signed.
    fn issued(name: &str) -> (String, String) {
        let key = || KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let root_key = key();
        let root = params.self_signed(&root_key).expect("a root").pem();
        let leaf = CertificateParams::new([name.to_owned()]).expect("a name");
        let leaf = leaf.signed_by(&key(), &Issuer::new(params, root_key));
        (root, leaf.expect("a certificate").pem())
    }

    #[test]
    fn a_renewed_certificate_must_have_the_same_root_and_names() {
        let (root, chain) = issued("k8s.peer.etcd.internal");
        let (other_root, other) = issued("k8s.peer.etcd.internal");
        let mut before = CertificateFact::default();
        x509::describe(&mut before, chain.as_bytes(), None);
        let now_ms = clock::now_ms();
        let check = |root: &str, chain: &str| check_renewed(&before, root, chain, now_ms);
        assert_eq!(check(&root, &chain), Ok(()));
        let other_ca = check(&root, &other).expect_err("another CA's");
        assert!(other_ca.contains("is not signed by"), "{other_ca}");
        assert_eq!(check(&other_root, &other), Ok(()), "the names are the same");
        let (root, chain) = issued("k8s.client.etcd.internal");
        let names = check(&root, &chain).expect_err("another role's");
        assert!(names.contains("k8s.client.etcd.internal"), "{names}");
        // A clock that is behind the CA's, or far ahead of it.
        for now_ms in [0, i64::MAX / 2] {
            let clock = check_renewed(&before, &root, &chain, now_ms).expect_err("a wrong clock");
            assert!(clock.contains("one of the clocks is wrong"), "{clock}");
        }
    }

    #[test]
    fn is_due_after_two_thirds_of_the_lifetime() {
        let present = CertificateFact {
            not_before_ms: 1_000,
            not_after_ms: 4_000,
            ..CertificateFact::default()
        };
        assert!(!is_due(&present, 2_999));
        assert!(is_due(&present, 3_000));
        assert!(is_due(&present, 9_000));
        // The intermediate expires first.
        let signed_late = CertificateFact { chain_not_after_ms: 2_500, ..present };
        assert!(is_due(&signed_late, 2_000));
        assert!(!is_worth_installing(&signed_late, &signed_late, 2_600));
        assert!(is_worth_installing(&signed_late, &signed_late, 3_000), "the leaf itself is due");
        let signed_again = CertificateFact { chain_not_after_ms: 9_000, ..signed_late.clone() };
        assert!(is_worth_installing(&signed_late, &signed_again, 2_600));
    }

    #[test]
    fn certificates_of_the_same_age_are_due_at_different_times() {
        let due = ["0000ab", "8000ab", "ffffab"].map(|fingerprint| {
            let (fingerprint, not_after_ms) = (fingerprint.to_owned(), 60_000);
            due_ms(&CertificateFact { fingerprint, not_after_ms, ..CertificateFact::default() })
        });
        assert_eq!(due, [40_000, 38_500, 37_001]);
    }
}
