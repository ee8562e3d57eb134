//! Renewal of a certificate, as timers run it every quarter of an hour.
//!
//! Cheap and local until two thirds of the life are over. Then the present certificate vouches for
//! its successor at each URL of the issuer file, the last good one first; the key stays.
//!
//! That a renewal would succeed is tried long before ([`proof`]): a newly closed port must not wait for that day.
//!
//! The certificate of a CA has a name that no cluster gets. One that an older build made has it only after its next
//! apply, so each run looks for it until it is there, and from then on no server passes for the CA without it.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

use formats::issuer::{IssuerFile, name_of_ca};
use futures::{StreamExt as _, stream::FuturesUnordered};
use serde::{Deserialize, Serialize};

mod dry_run;

pub(crate) use dry_run::{confirm, recall};

use super::{ca, certificate, x509};
use crate::{
    clock,
    failure::{Failed, chain},
    files::{atomic, bounded, ownership::Ids, record, root::Root},
    proto::{
        CertificateFact, Outcome, RenewCertificateRequest, RenewCertificateResponse, failure::Kind,
    },
    secret::Secret,
    state::{
        audit_log, ledger,
        lock::{self, Lock},
    },
};

const FORMAT: u32 = 1;

/// Which URL of a CA answered last.
#[derive(Serialize, Deserialize)]
struct Memory {
    format: u32,
    written_by: String,
    url: String,
}

/// That a CA was seen with its own name.
#[derive(Serialize, Deserialize)]
struct Named {
    format: u32,
    written_by: String,
    /// Fingerprint of its root.
    root: String,
}

/// Renews if it is time, or if the request says so all the same.
pub(crate) async fn renew(
    root: &Root,
    request: RenewCertificateRequest,
    operator: &str,
) -> Result<RenewCertificateResponse, Failed> {
    learn_name(root, &request.issuer_path).await;
    let prepared = on_a_thread({
        let (root, request, operator) = (root.clone(), request.clone(), operator.to_owned());
        move || prepare(&root, &request, &operator)
    });
    let prepared = prepared.await?;
    let due = match prepared {
        Prepared::NotDue(present) => {
            return Ok(RenewCertificateResponse {
                outcome: Outcome::NotNeeded.into(),
                certificate: Some(*present),
            });
        }
        Prepared::Due(due) => due,
    };
    let asked = ask_all(&due).await;
    let (text, url) = asked.map_err(|why| unrenewed(&request.path, &due, &why))?;
    let root = root.clone();
    let installed = on_a_thread(move || {
        put(&request.path, &due, &text)?;
        remember(&root, &due.issuer.name, &url);
        Ok(RenewCertificateResponse {
            outcome: Outcome::Updated.into(),
            certificate: Some(x509::fact(&root, &request.path, &request.key_path)),
        })
    });
    installed.await
}

/// Runs what waits for files and programs in a thread for blocking work.
async fn on_a_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failed> + Send + 'static,
) -> Result<T, Failed> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| Failed::internal("renew", format!("the renewal ended early: {error}")))?
}

/// The same for a timer: what was done goes to the log of the host.
///
/// # Errors
/// One sentence for the journal, if it is time and no URL of the CA renewed the certificate.
pub async fn run(
    certificate: &str,
    key: &str,
    issuer: &str,
    force: bool,
) -> Result<String, String> {
    let root = Root::host();
    let request = RenewCertificateRequest {
        path: certificate.to_owned(),
        key_path: key.to_owned(),
        issuer_path: issuer.to_owned(),
        force,
    };
    let result = renew(&root, request.clone(), "timer").await;
    let (outcome, answer) = match result {
        Ok(response) if response.outcome() == Outcome::NotNeeded => {
            return dry_run::by_timer(&root, &request, &response.certificate.unwrap_or_default())
                .await;
        }
        Ok(response) => {
            let until = clock::text(response.certificate.map_or(0, |fact| fact.not_after_ms));
            (
                "updated".to_owned(),
                Ok(format!("renewed {certificate}, good until {until}\n")),
            )
        }
        Err(failed) => {
            let sentence = format!("{failed}. {}", failed.0.hint);
            (failed.to_string(), Err(sentence.trim().to_owned()))
        }
    };
    let line = audit_log::Line {
        operator: "timer",
        call: "renew",
        owner: "",
        subject: certificate,
        outcome: &outcome,
    };
    audit_log::add(&root, &line);
    answer
}

enum Prepared {
    NotDue(Box<CertificateFact>),
    Due(Box<Due>),
}

struct Due {
    /// Keeps a timer and an apply apart.
    _lock: Lock,
    place: PathBuf,
    key_place: PathBuf,
    before: CertificateFact,
    issuer: IssuerFile,
    client: reqwest::Client,
    urls: Vec<String>,
}

fn prepare(
    root: &Root,
    request: &RenewCertificateRequest,
    operator: &str,
) -> Result<Prepared, Failed> {
    let RenewCertificateRequest {
        path,
        key_path,
        issuer_path,
        force,
    } = request;
    let (place, key_place) = (root.wanted(path)?, root.wanted(key_path)?);
    let lock = lock::take(
        root,
        &certificate::lock_name(path),
        operator,
        lock::CERTIFICATE_WAIT,
    )?;
    let present = x509::fact(root, path, key_path);
    if !present.present || !present.error.is_empty() || !present.key_matches {
        let why = match present.error.as_str() {
            "" => "they do not belong together or one is missing",
            why => why,
        };
        return Err(Failed::new(
            Kind::NotFound,
            path,
            format!("{path} and {key_path} are not a usable pair: {why}"),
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
            format!("there is no issuer file {issuer_path}"),
        )
    })?;
    let read = |place: &Path| {
        let read = bounded::read(place).map_err(|error| Failed::io("reading", place, &error))?;
        Ok(Secret::new(read.bytes))
    };
    let (chain, key) = (read(&place)?, read(&key_place)?);
    // Both were read as PEM above.
    let text = |secret: &'_ Secret| {
        std::str::from_utf8(secret.expose())
            .unwrap_or_default()
            .to_owned()
    };
    let name = known_name(root, &issuer);
    let identity = (text(&chain), text(&key));
    let identity = Some((identity.0.as_str(), identity.1.as_str()));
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
    })))
}

/// The issuer file, if there is one and its root is the one that it names.
fn issuer(root: &Root, path: &str) -> Result<Option<IssuerFile>, Failed> {
    let issuer: Option<IssuerFile> = record::read(&root.wanted(path)?, FORMAT)?;
    let is_torn = |issuer: &IssuerFile| x509::fingerprint(&issuer.root_pem) != issuer.fingerprint;
    if issuer.as_ref().is_some_and(is_torn) {
        return Err(Failed::new(
            Kind::ChecksumMismatch,
            path,
            format!("the root in {path} does not have the fingerprint that is written there"),
        )
        .hint("The next apply writes the file anew."));
    }
    Ok(issuer)
}

/// The URLs of a CA, the last good one first.
fn urls(root: &Root, issuer: &IssuerFile) -> Vec<String> {
    let last_good = record::read::<Memory>(&memory_path(root, &issuer.name), FORMAT)
        .ok()
        .flatten()
        .map(|memory| memory.url);
    let mut urls = issuer.urls.clone();
    urls.sort_by_key(|url| last_good.as_ref() != Some(url));
    urls
}

/// How long the CA may take to answer a trial: a lost packet is sent again after one second, then after two.
const TRIAL: Duration = Duration::from_secs(4);

/// Tries whether a renewal would reach the CA of an issuer file. One that is absent or torn is a fault of its
/// own, told elsewhere.
///
/// # Errors
/// Why no URL answers as this CA.
pub(crate) async fn reach(root: &Root, path: &str) -> Result<(), String> {
    let Ok(Some(issuer)) = issuer(root, path) else {
        return Ok(());
    };
    if issuer.urls.is_empty() {
        return Ok(());
    }
    answers(root, &issuer, known_name(root, &issuer).as_deref()).await
}

/// Whether a URL of a CA answers, with `name` in its certificate if one is given.
async fn answers(root: &Root, issuer: &IssuerFile, name: Option<&str>) -> Result<(), String> {
    let client = ca::client(&issuer.root_pem, None, name).map_err(|failed| failed.to_string())?;
    let mut trials: FuturesUnordered<_> = urls(root, issuer)
        .into_iter()
        .map(|url| {
            let health = client.get(format!("{}/health", url.trim_end_matches('/')));
            async move {
                let answer = health.timeout(TRIAL).send().await;
                let answer = answer.and_then(reqwest::Response::error_for_status);
                match answer {
                    Ok(_) => Ok(()),
                    Err(error) if error.is_timeout() => {
                        Err(format!("{url} did not answer within {} s", TRIAL.as_secs()))
                    }
                    Err(error) => Err(format!("{url}: {}", chain(&error.without_url()))),
                }
            }
        })
        .collect();
    let mut whys = Vec::new();
    while let Some(answer) = trials.next().await {
        match answer {
            Ok(()) => return Ok(()),
            Err(why) => whys.push(why),
        }
    }
    // The same every time.
    whys.sort();
    Err(whys.join("; "))
}

/// The name that the certificate of a CA must have, if it was ever seen with it.
fn known_name(root: &Root, issuer: &IssuerFile) -> Option<String> {
    let named: Option<Named> = record::read(&named_path(root, &issuer.name), FORMAT)
        .ok()
        .flatten();
    named
        .filter(|named| named.root == issuer.fingerprint)
        .map(|_| name_of_ca(&issuer.name))
}

/// Looks whether the CA of an issuer file has its own name by now, and remembers it. That it cannot be reached is
/// told when a renewal is due.
async fn learn_name(root: &Root, path: &str) {
    let Ok(Some(issuer)) = issuer(root, path) else {
        return;
    };
    let is_known = known_name(root, &issuer).is_some() || !root.at(ledger::HOME).is_dir();
    let name = name_of_ca(&issuer.name);
    if is_known || answers(root, &issuer, Some(&name)).await.is_err() {
        return;
    }
    let named = Named {
        format: FORMAT,
        written_by: record::VERSION.to_owned(),
        root: issuer.fingerprint,
    };
    let _ = record::write(&named_path(root, &issuer.name), &named);
}

/// Whether two thirds of the life are over.
fn is_due(present: &CertificateFact, now_ms: i64) -> bool {
    let life_ms = x509::ends_ms(present) - present.not_before_ms;
    now_ms >= present.not_before_ms + life_ms / 3 * 2
}

/// A successor and the URL that gave it, or why none did.
async fn ask_all(due: &Due) -> Result<(String, String), String> {
    let mut troubles = Vec::new();
    for url in &due.urls {
        match ask(due, url).await {
            Ok(text) => return Ok((text, url.clone())),
            Err(why) => troubles.push(format!("{url}: {why}")),
        }
    }
    if troubles.is_empty() {
        return Err("the issuer file names no URL".to_owned());
    }
    Err(troubles.join("; "))
}

fn unrenewed(path: &str, due: &Due, why: &str) -> Failed {
    let left_ms = x509::ends_ms(&due.before) - clock::now_ms();
    let hint = if left_ms > 0 {
        format!(
            "The certificate is good for {} more hours; look at step-ca on its hosts.",
            left_ms / 3_600_000
        )
    } else {
        "The certificate has expired; the next apply issues a new one.".to_owned()
    };
    Failed::new(
        Kind::CaUnavailable,
        path,
        format!(
            "{path} is due for renewal and no URL of CA {} renewed it: {why}",
            due.issuer.name
        ),
    )
    .hint(hint)
}

async fn ask(due: &Due, url: &str) -> Result<String, String> {
    let response = due
        .client
        .post(format!("{}/1.0/renew", url.trim_end_matches('/')))
        .send()
        .await
        .map_err(|error| chain(&error))?;
    let status = response.status();
    let text = ca::text(response).await.map_err(|error| chain(&error))?;
    if !status.is_success() {
        return Err(format!("{status} {}", text.trim()));
    }
    let signed: ca::Signed = serde_json::from_str(&text)
        .map_err(|error| format!("its answer cannot be read: {error}"))?;
    let chain_pem = signed.chain_pem();
    // What does not fit its key is worse than what is old.
    certificate::check_chain(&chain_pem, &due.key_place)?;
    check_successor(
        &due.before,
        &due.issuer.root_pem,
        &chain_pem,
        clock::now_ms(),
    )?;
    Ok(chain_pem)
}

/// An impostor of the CA could answer with a certificate of its own: a successor has the same root and
/// the same names. It is also good now: with clocks that differ, the present one is better.
fn check_successor(
    before: &CertificateFact,
    root_pem: &str,
    chain_pem: &str,
    now_ms: i64,
) -> Result<(), String> {
    let root = x509::first_in_pem(root_pem).ok_or("the root of the CA cannot be read")?;
    x509::leads_to(chain_pem.as_bytes(), &root)?;
    let mut after = CertificateFact::default();
    x509::describe(&mut after, chain_pem.as_bytes(), None);
    certificate::check_period(&after, now_ms)?;
    let names = |fact: &CertificateFact| {
        let all = fact.dns_names.iter().chain(&fact.ip_addresses);
        all.chain([&fact.common_name])
            .cloned()
            .collect::<BTreeSet<_>>()
    };
    let (before, after) = (names(before), names(&after));
    if before == after {
        return Ok(());
    }
    let after: Vec<String> = after.into_iter().collect();
    Err(format!(
        "it answered with a certificate for other names: {}",
        after.join(", ")
    ))
}

/// The successor has owner and mode of what it replaces.
fn put(path: &str, due: &Due, text: &str) -> Result<(), Failed> {
    let found = fs::symlink_metadata(&due.place)
        .map_err(|error| Failed::io("reading", &due.place, &error))?;
    if !found.is_file() {
        return Err(Failed::foreign(path));
    }
    atomic::write(
        &due.place,
        text.as_bytes(),
        Ids::of(&found),
        found.mode() & 0o7777,
    )
}

fn memory_path(root: &Root, ca: &str) -> PathBuf {
    path_of(root, ca, "json")
}

fn named_path(root: &Root, ca: &str) -> PathBuf {
    path_of(root, ca, "name.json")
}

fn path_of(root: &Root, ca: &str, kind: &str) -> PathBuf {
    let plain = |character: char| {
        if character.is_ascii_alphanumeric() || "-_".contains(character) {
            character
        } else {
            '_'
        }
    };
    let name: String = ca.chars().map(plain).collect();
    root.at(ledger::HOME)
        .join("renew")
        .join(format!("{name}.{kind}"))
}

/// What is remembered saves a moment next time; a failure to write it is harmless.
fn remember(root: &Root, ca: &str, url: &str) {
    if root.at(ledger::HOME).is_dir() {
        let memory = Memory {
            format: FORMAT,
            written_by: record::VERSION.to_owned(),
            url: url.to_owned(),
        };
        let _ = record::write(&memory_path(root, ca), &memory);
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};

    use super::*;

    /// The root of a CA, and a certificate of it for `name`.
    fn issued(name: &str) -> (String, String) {
        let key = || KeyPair::generate().expect("a key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let root_key = key();
        let root = params.self_signed(&root_key).expect("a root").pem();
        let leaf = CertificateParams::new([name.to_owned()]).expect("a name");
        let leaf = leaf.signed_by(&key(), &Issuer::new(params, root_key));
        (root, leaf.expect("a certificate").pem())
    }

    #[test]
    fn a_successor_has_the_same_root_and_names() {
        let (root, chain) = issued("k8s.peer.etcd.internal");
        let (other_root, other) = issued("k8s.peer.etcd.internal");
        let mut before = CertificateFact::default();
        x509::describe(&mut before, chain.as_bytes(), None);
        let now_ms = clock::now_ms();
        let check = |root: &str, chain: &str| check_successor(&before, root, chain, now_ms);
        assert_eq!(check(&root, &chain), Ok(()));
        let foreign = check(&root, &other).expect_err("another CA's");
        assert!(foreign.contains("is not signed by"), "{foreign}");
        assert_eq!(check(&other_root, &other), Ok(()), "the names are the same");
        let (root, chain) = issued("k8s.client.etcd.internal");
        let names = check(&root, &chain).expect_err("another role's");
        assert!(names.contains("k8s.client.etcd.internal"), "{names}");
        // A clock that is behind that of the CA, or far ahead.
        for now_ms in [0, i64::MAX / 2] {
            let clock = check_successor(&before, &root, &chain, now_ms).expect_err("a wrong clock");
            assert!(clock.contains("one of the clocks is wrong"), "{clock}");
        }
    }

    #[test]
    fn is_due_after_two_thirds_of_the_life() {
        let present = CertificateFact {
            not_before_ms: 1_000,
            not_after_ms: 4_000,
            ..CertificateFact::default()
        };
        assert!(!is_due(&present, 2_999));
        assert!(is_due(&present, 3_000));
        assert!(is_due(&present, 9_000));
        // The intermediate that signed it ends before.
        let signed_late = CertificateFact {
            chain_not_after_ms: 2_500,
            ..present
        };
        assert!(is_due(&signed_late, 2_000));
    }
}
