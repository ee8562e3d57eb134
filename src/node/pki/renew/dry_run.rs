//! Trials of renewals that are not due: the CA signs a successor, which is thrown away.
//!
//! It proves all that the day itself will need: a way to the CA, a chain that both trust, names that may be renewed, and
//! clocks that agree. How the last one went is kept on the host.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{FORMAT, Prepared, ask_all, on_a_thread, path_of, prepare};
use crate::{
    clock,
    files::{record, root::Root},
    pki::x509,
    proto::{CertificateFact, RenewCertificateRequest},
};

/// Longest time between two trials; certificates that live for days are tried ten times in their lives.
const LONGEST_MS: i64 = 24 * 3_600_000;

/// How the last trial went.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Proof {
    format: u32,
    written_by: String,
    key: String,
    issuer: String,
    tried_ms: i64,
    /// Empty if it went well.
    error: String,
    fails_since_ms: i64,
}

impl Proof {
    fn path(root: &Root, certificate: &str) -> PathBuf {
        path_of(root, certificate, "proof.json")
    }

    fn load(root: &Root, certificate: &str) -> Option<Self> {
        record::read(&Self::path(root, certificate), FORMAT).ok()?
    }

    /// Whether another trial is due. One that failed is repeated each time, to see when it is mended.
    fn is_old(&self, present: &CertificateFact, now_ms: i64) -> bool {
        let life_ms = x509::ends_ms(present) - present.not_before_ms;
        let age_ms = now_ms - self.tried_ms;
        !self.error.is_empty() || !(0..LONGEST_MS.min(life_ms / 10)).contains(&age_ms)
    }

    /// What is kept after another trial.
    fn after(&self, result: Result<(), String>, now_ms: i64) -> Self {
        let error = result.err().unwrap_or_default();
        let fails_since_ms = match (error.as_str(), self.error.as_str()) {
            ("", _) => 0,
            (_, "") => now_ms,
            _ => self.fails_since_ms,
        };
        Self {
            error,
            fails_since_ms,
            tried_ms: now_ms,
            ..self.clone()
        }
    }
}

/// Has the CA sign a successor, and throws it away.
async fn attempt(root: &Root, request: &RenewCertificateRequest) -> Result<(), String> {
    let request = RenewCertificateRequest {
        force: true,
        ..request.clone()
    };
    let root = root.clone();
    let prepared = on_a_thread(move || prepare(&root, &request, "trial"));
    match prepared.await.map_err(|failed| failed.to_string())? {
        Prepared::Due(due) => ask_all(&due).await.map(|_| ()),
        Prepared::NotDue(_) => Ok(()),
    }
}

/// The trial that a timer makes when its certificate is not due yet.
///
/// # Errors
/// One sentence for the journal.
pub(super) async fn by_timer(
    root: &Root,
    request: &RenewCertificateRequest,
    present: &CertificateFact,
) -> Result<String, String> {
    let known = Proof::load(root, &request.path).unwrap_or_default();
    if !known.is_old(present, clock::now_ms()) {
        return Ok(String::new());
    }
    let result = attempt(root, request).await;
    let proof = Proof {
        format: FORMAT,
        written_by: record::VERSION.to_owned(),
        key: request.key_path.clone(),
        issuer: request.issuer_path.clone(),
        ..known.after(result, clock::now_ms())
    };
    let path = Proof::path(root, &request.path);
    record::write(&path, &proof).map_err(|failed| failed.to_string())?;
    if proof.error.is_empty() {
        return Ok(String::new());
    }
    Err(format!(
        "{} is not due, and could not be renewed: {}",
        request.path, proof.error
    ))
}

/// Adds to a certificate how its last trial went.
pub(crate) fn recall(root: &Root, fact: &mut CertificateFact) {
    if let Some(proof) = Proof::load(root, &fact.path).filter(|proof| {
        // It was about the previous certificate.
        fact.key_present && proof.tried_ms >= fact.not_before_ms
    }) {
        fact.renewal_error = proof.error;
        fact.renewal_fails_since_ms = proof.fails_since_ms;
    }
}

/// Tries again what went wrong, and says that it is mended if it is.
pub(crate) async fn confirm(root: &Root, fact: &mut CertificateFact) {
    let Some(proof) = Proof::load(root, &fact.path) else {
        return;
    };
    let request = RenewCertificateRequest {
        path: fact.path.clone(),
        key_path: proof.key,
        issuer_path: proof.issuer,
        force: true,
    };
    if attempt(root, &request).await.is_ok() {
        fact.renewal_error.clear();
        fact.renewal_fails_since_ms = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trial_is_repeated_each_day_and_while_it_fails() {
        const HOUR_MS: i64 = 3_600_000;
        let present = CertificateFact {
            not_after_ms: 17_520 * HOUR_MS,
            ..CertificateFact::default()
        };
        let good = Proof::default().after(Ok(()), HOUR_MS);
        assert!(
            Proof::default().is_old(&present, 30 * HOUR_MS),
            "never tried"
        );
        assert!(!good.is_old(&present, 24 * HOUR_MS));
        assert!(good.is_old(&present, 25 * HOUR_MS));
        // The clock was set back.
        assert!(good.is_old(&present, 0));
        let short = CertificateFact {
            not_after_ms: 10 * HOUR_MS,
            ..present.clone()
        };
        assert!(good.is_old(&short, 2 * HOUR_MS));
        let closed = || Err("connection refused".to_owned());
        let failed = good.after(closed(), 2 * HOUR_MS);
        assert!(failed.is_old(&present, 2 * HOUR_MS));
        let again = failed.after(closed(), 9 * HOUR_MS);
        assert_eq!(again.fails_since_ms, 2 * HOUR_MS, "the day it closed");
        assert_eq!(again.after(Ok(()), 10 * HOUR_MS).fails_since_ms, 0);
    }
}
