//! Certificates and certificate authorities.

use std::collections::{BTreeMap, BTreeSet};

use formats::pki::serial::Serial;
use serde::{Deserialize, Serialize};

use super::check_result::CheckResult;

/// A certificate and its key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CertificateFact {
    /// Whether the file exists.
    pub present: bool,
    /// Why it cannot be read.
    pub error: String,
    /// Hex SHA-256 of the DER encoding of the leaf certificate.
    #[serde(default)]
    pub fingerprint: String,
    /// Subject's common name.
    pub common_name: String,
    /// DNS names in the SANs.
    pub dns_names: Vec<String>,
    /// Addresses in the SANs.
    pub ip_addresses: Vec<String>,
    pub not_before_ms: i64,
    pub not_after_ms: i64,
    /// Whether the key exists and matches the certificate.
    pub key_matches: bool,
    /// Permission bits of the key.
    pub key_mode: u32,
    /// Owner of the key.
    pub key_user: String,
    /// Whether its chain leads to the root of its CA.
    #[serde(default, rename = "chain_error")]
    pub chain: CheckResult,
    /// Permission bits of the certificate.
    #[serde(default)]
    pub mode: u32,
    /// Owner of the certificate file. Empty if the stored facts lack it.
    #[serde(default)]
    pub user: String,
    /// The timer's daily renewal test.
    #[serde(default, rename = "renewal_error", skip_serializing_if = "CheckResult::has_no_error")]
    pub renewal: CheckResult,
    /// When the renewal test began to fail.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub renewal_fails_since_ms: i64,
    /// The earliest expiry in the certificate's chain; 0 if the stored facts lack it.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub chain_not_after_ms: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<Serial>,
    /// The serial numbers of the other certificates in its file.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub issuer_serials: BTreeSet<Serial>,
    /// Hex SHA-256 of its public key.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub key_fingerprint: String,
    /// Whether its renewals keep the serial number.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_credential: bool,
}

impl CertificateFact {
    /// Whether the file is a certificate that has expired or is not valid yet.
    pub(crate) fn is_outside_validity(&self, now_ms: i64) -> bool {
        self.present
            && self.error.is_empty()
            && !(self.not_before_ms..self.ends_ms()).contains(&now_ms)
    }

    /// The effective expiry, which is the earliest one in the chain.
    pub fn ends_ms(&self) -> i64 {
        match self.chain_not_after_ms {
            0 => self.not_after_ms,
            chain_ms => chain_ms.min(self.not_after_ms),
        }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
fn is_zero(number: &i64) -> bool {
    *number == 0
}

/// A CA on the host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the facts are independent, and all combinations occur"
)]
pub struct CaFact {
    /// Whether its files exist.
    pub present: bool,
    /// SHA-256 of the root in DER, hex.
    pub root_fingerprint: String,
    pub root_pem: String,
    /// When the root expires.
    pub root_not_after_ms: i64,
    /// When the intermediate expires.
    pub intermediate_not_after_ms: i64,
    /// Whether step-ca responds.
    pub healthy: bool,
    pub error: String,
    /// Clusters and clients that have certificates from it.
    pub consumers: Vec<String>,
    /// Its paths that have the wrong owner or too permissive a mode.
    #[serde(default)]
    pub exposed: Vec<String>,
    /// Missing files that it needs for signing and that cannot be recreated.
    #[serde(default)]
    pub lost: Vec<String>,
    /// Whether the provisioner key is missing. It can be regenerated.
    #[serde(default)]
    pub lacks_provisioner_key: bool,
    /// Whether it lacks the DNS name that is reserved for CAs. `false` in facts from before
    /// 0.1.0.
    #[serde(default)]
    pub lacks_name: bool,
    /// Whether `ca.json` lacks a provisioner for renewals, or allows `/renew`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_outdated_provisioners: bool,
    /// Whether the root's file has further certificates, which step-ca would trust.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_extra_roots: bool,
    /// Whether the file that lists the consumers does not exist, as is the case before the first
    /// consumer registers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_register: bool,
    /// Its paths that step-ca cannot read. Empty if the stored facts lack it.
    #[serde(default)]
    pub closed: Vec<String>,
    /// SHA-256 of each key and certificate, by its name in messages. Empty in facts from before
    /// 0.2.0.
    #[serde(default)]
    pub parts: BTreeMap<String, String>,
    /// A test signature with the intermediate.
    #[serde(default, rename = "trial_error")]
    pub signing: CheckResult,
    /// A test signature with the root, unless its key is kept offline.
    #[serde(default, skip_serializing_if = "CheckResult::has_no_error")]
    pub root_key: CheckResult,
    /// SHA-256 of the intermediate in DER, hex. Empty if the stored facts lack it.
    #[serde(default)]
    pub intermediate_fingerprint: String,
    /// The CSR for the intermediate; empty if the CA generated a root of its own.
    #[serde(default)]
    pub request_pem: String,
    /// The CA that another tool runs on the host, if a takeover names its unit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<PreviousCa>,
}

/// A step-ca as the command line of its unit and its `ca.json` describe it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousCa {
    /// SHA-256 of the root in DER, hex. Empty if the root cannot be read.
    pub root_fingerprint: String,
    /// The port that it listens on.
    pub port: u32,
    /// The names and addresses in its server certificate.
    pub dns_names: Vec<String>,
    /// The names of its provisioners.
    pub provisioners: Vec<String>,
    /// Whether it has a database, which records revocations.
    pub has_database: bool,
    /// Whether the root key is on the host, and the unit's password decrypts it.
    pub has_root_key: bool,
    /// Why it cannot be taken over; empty if it can.
    pub obstacle: String,
}
