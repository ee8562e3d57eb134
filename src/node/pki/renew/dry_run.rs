//! Dry runs of renewals that are not due yet: the CA signs a new certificate, which is discarded.
//!
//! A dry run verifies everything that the real renewal needs: connectivity, mutual trust, renewable
//! names and synchronized clocks. The last result is stored on the host.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{FORMAT, NotRenewed, Prepared, Request, path_of, prepare, request_renewal};
use crate::{
    clock,
    failure::blocking,
    files::{record, root::Root},
    pki::x509,
    proto::CertificateFact,
};

/// The maximum interval between dry runs. Short-lived certificates are tested ten times per
/// lifetime.
const MAX_INTERVAL_MS: i64 = 24 * 3_600_000;

/// The result of the last dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct DryRun {
    format: u32,
    written_by: String,
    key: String,
    issuer: String,
    tried_ms: i64,
    /// Empty on success.
    error: String,
    fails_since_ms: i64,
    /// The fingerprint of the certificate, if the CA has refused it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    refused: Option<String>,
}

impl DryRun {
    fn path(root: &Root, certificate: &str) -> PathBuf {
        path_of(root, certificate, "proof.json")
    }

    fn load(root: &Root, certificate: &str) -> Option<Self> {
        record::read(&Self::path(root, certificate), FORMAT).ok()?
    }

    /// Whether another dry run is due. A failed one is repeated on every run, to detect recovery.
    fn is_due(&self, current: &CertificateFact, now_ms: i64) -> bool {
        let lifetime_ms = x509::expires_ms(current) - current.not_before_ms;
        let age_ms = now_ms - self.tried_ms;
        !self.error.is_empty() || !(0..MAX_INTERVAL_MS.min(lifetime_ms / 10)).contains(&age_ms)
    }

    /// The record after another dry run.
    fn after(&self, result: Result<(), String>, now_ms: i64) -> Self {
        let error = result.err().unwrap_or_default();
        let fails_since_ms = match (error.as_str(), self.error.as_str()) {
            ("", _) => 0,
            (_, "") => now_ms,
            _ => self.fails_since_ms,
        };
        Self { error, fails_since_ms, tried_ms: now_ms, ..self.clone() }
    }
}

/// Renews the certificate and discards the result.
async fn attempt(
    root: &Root,
    request: &Request,
    holder: Option<&'static str>,
) -> Result<(), NotRenewed> {
    let request = Request { force: true, ..request.clone() };
    let root = root.clone();
    let prepared = blocking("renew", move || prepare(&root, &request, holder));
    match prepared.await.map_err(|failed| failed.to_string())? {
        Prepared::Due(due) => request_renewal(&due).await.map(|_| ()),
        Prepared::NotDue(_) => Ok(()),
    }
}

fn record_attempt(
    root: &Root,
    request: &Request,
    current: &CertificateFact,
    result: Result<(), NotRenewed>,
) -> Result<DryRun, String> {
    let known = DryRun::load(root, &request.path).unwrap_or_default();
    let is_refused = result.as_ref().is_err_and(|error| error.is_refused);
    let last_run = DryRun {
        refused: is_refused.then(|| current.fingerprint.clone()),
        format: FORMAT,
        written_by: record::VERSION.to_owned(),
        key: request.key_path.clone(),
        issuer: request.issuer_path.clone(),
        ..known.after(result.map_err(|error| error.why), clock::now_ms())
    };
    let path = DryRun::path(root, &request.path);
    record::write(&path, &last_run).map_err(|failed| failed.to_string())?;
    Ok(last_run)
}

/// Records that the CA has refused a real renewal, because no dry run follows once one is due.
pub(super) fn record_refusal(
    root: &Root,
    request: &Request,
    current: &CertificateFact,
    error: NotRenewed,
) {
    if error.is_refused {
        // The failed renewal is reported in any case.
        let _ = record_attempt(root, request, current, Err(error));
    }
}

/// Runs a dry run if one is due. The timer calls this when the certificate itself is not due.
pub(super) async fn run_if_due(
    root: &Root,
    request: &Request,
    current: &CertificateFact,
) -> Result<String, String> {
    let known = DryRun::load(root, &request.path).unwrap_or_default();
    if !known.is_due(current, clock::now_ms()) {
        return Ok(String::new());
    }
    let result = attempt(root, request, Some("trial")).await;
    let last_run = record_attempt(root, request, current, result)?;
    if last_run.error.is_empty() {
        return Ok(String::new());
    }
    Err(format!(
        "{} is not due yet, but a renewal dry run failed: {}",
        request.path, last_run.error
    ))
}

/// Adds the result of the last dry run to a certificate's facts.
pub(crate) fn add_last_result(root: &Root, fact: &mut CertificateFact) {
    if let Some(last_run) = DryRun::load(root, &fact.path).filter(|last_run| {
        // Ignore a result that predates the current certificate.
        fact.key_present
            && last_run.tried_ms >= fact.not_before_ms
            && last_run.refused.as_ref().is_none_or(|refused| *refused == fact.fingerprint)
    }) {
        // A CA with another provisioner key accepts no earlier credential.
        fact.has_credential &= last_run.refused.is_none();
        fact.renewal_error = Some(last_run.error);
        fact.renewal_fails_since_ms = last_run.fails_since_ms;
    }
}

/// Repeats a failed dry run, and clears the error in `fact` if it now succeeds.
pub(crate) async fn confirm(root: &Root, fact: &mut CertificateFact) {
    // An apply does not repeat the dry run, so it reissues a refused certificate in any case.
    let last_run = DryRun::load(root, &fact.path).filter(|last_run| last_run.refused.is_none());
    let Some(last_run) = last_run else {
        return;
    };
    let request = Request {
        path: fact.path.clone(),
        key_path: last_run.key,
        issuer_path: last_run.issuer,
        force: true,
    };
    // An observation must not hold up an apply. A concurrent reissue only leaves the error as it
    // is.
    if attempt(root, &request, None).await.is_ok() {
        fact.renewal_error = Some(String::new());
        fact.renewal_fails_since_ms = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dry_run_repeats_daily_and_while_it_fails() {
        const HOUR_MS: i64 = 3_600_000;
        let current =
            CertificateFact { not_after_ms: 17_520 * HOUR_MS, ..CertificateFact::default() };
        let good = DryRun::default().after(Ok(()), HOUR_MS);
        assert!(DryRun::default().is_due(&current, 30 * HOUR_MS), "never tried");
        assert!(!good.is_due(&current, 24 * HOUR_MS));
        assert!(good.is_due(&current, 25 * HOUR_MS));
        // The clock was set back.
        assert!(good.is_due(&current, 0));
        let short = CertificateFact { not_after_ms: 10 * HOUR_MS, ..current.clone() };
        assert!(good.is_due(&short, 2 * HOUR_MS));
        let closed = || Err("connection refused".to_owned());
        let failed = good.after(closed(), 2 * HOUR_MS);
        assert!(failed.is_due(&current, 2 * HOUR_MS));
        let again = failed.after(closed(), 9 * HOUR_MS);
        assert_eq!(again.fails_since_ms, 2 * HOUR_MS, "the time of the first failure");
        assert_eq!(again.after(Ok(()), 10 * HOUR_MS).fails_since_ms, 0);
    }
}
