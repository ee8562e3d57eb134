//! A CA certificate from the configuration, as the provider parsed it.

/// The properties of a certificate that the checks need.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no explanation")]
pub struct Certificate {
    /// Only this certificate, in PEM.
    pub pem: String,
    /// SHA-256 of its DER encoding, in hex.
    pub fingerprint: String,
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
    pub has_name_constraints: bool,
    /// Whether its extended key usage, if any, covers both TLS servers and TLS clients.
    pub allows_mutual_tls: bool,
    pub not_before_ms: i64,
    pub not_after_ms: i64,
    /// Fingerprints of the configured certificates that verify its signature.
    pub signers: Vec<String>,
}
