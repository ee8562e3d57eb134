//! A CA certificate from the configuration, as the provider parsed it.

use std::collections::BTreeSet;

use formats::pki::serial::Serial;
use model::{Diagnostics, Path};

use super::name_constraints::NameConstraints;

/// The properties of a certificate that the checks need.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Certificate {
    /// Only this certificate, in PEM.
    pub pem: String,
    /// SHA-256 of its DER encoding, in hex.
    pub fingerprint: String,
    pub serial: Option<Serial>,
    /// The subject, for messages.
    pub subject: String,
    /// The subject in DER, which is how Go matches a certificate to its issuer.
    pub raw_subject: Vec<u8>,
    /// The `SubjectPublicKeyInfo` in DER.
    pub public_key: Vec<u8>,
    /// The subject key identifier, in hex.
    pub key_id: Option<String>,
    /// Whether its basic constraints and key usage let it sign certificates.
    pub is_ca: bool,
    /// How many CAs may follow it in a chain.
    pub path_length: Option<u32>,
    pub name_constraints: NameConstraints,
    /// Whether its extended key usage, if any, covers both TLS servers and TLS clients.
    pub allows_mutual_tls: bool,
    pub not_before_ms: i64,
    pub not_after_ms: i64,
    /// Fingerprints of the configured certificates that verify its signature.
    pub signers: Vec<String>,
}

impl Certificate {
    /// Refuses the names that this CA may not certify. step-ca would not sign them, and clients of
    /// this CA would reject them.
    pub fn check_names(
        &self,
        attribute: impl Into<Path>,
        names: &[String],
        diagnostics: &mut Diagnostics,
    ) {
        let refused: BTreeSet<&str> = names
            .iter()
            .map(String::as_str)
            .filter(|name| !self.name_constraints.allows(name))
            .collect();
        if !refused.is_empty() {
            diagnostics
                .error(
                    attribute,
                    format!("The name constraints of {} do not permit all names", self.subject),
                    format!(
                        "Certificates would contain {}. Nothing was changed.",
                        Vec::from_iter(refused).join(", ")
                    ),
                )
                .hint(
                    "Have the constraints permit these names. In a new CA or cluster, \
                     certificate_domain moves the generated names below your domain, and omits \
                     the loopback names.",
                );
        }
    }
}
