//! The ciphers, key exchanges and host key algorithms that the client offers.

use russh::{
    Preferred, cipher, kex,
    keys::{Algorithm, EcdsaCurve, HashAlg},
};

/// GCM first: servers compute it in hardware, and archives and snapshots go through it.
pub(super) const CIPHERS: [cipher::Name; 6] = [
    cipher::AES_256_GCM,
    cipher::AES_128_GCM,
    cipher::CHACHA20_POLY1305,
    cipher::AES_256_CTR,
    cipher::AES_192_CTR,
    cipher::AES_128_CTR,
];

/// Also secure, and the only ones that some hardened servers offer.
const NIST_CURVES: [kex::Name; 3] =
    [kex::ECDH_SHA2_NISTP256, kex::ECDH_SHA2_NISTP384, kex::ECDH_SHA2_NISTP521];

/// Host key algorithms without those that depend on SHA-1, best first.
pub(super) const ALGORITHMS: [Algorithm; 6] = [
    Algorithm::Ed25519,
    Algorithm::Ecdsa { curve: EcdsaCurve::NistP256 },
    Algorithm::Ecdsa { curve: EcdsaCurve::NistP384 },
    Algorithm::Ecdsa { curve: EcdsaCurve::NistP521 },
    Algorithm::Rsa { hash: Some(HashAlg::Sha512) },
    Algorithm::Rsa { hash: Some(HashAlg::Sha256) },
];

/// Groups that russh supports, but does not offer by default.
const LARGE_GROUPS: [kex::Name; 4] =
    [kex::DH_G16_SHA512, kex::DH_G18_SHA512, kex::DH_G17_SHA512, kex::DH_G15_SHA512];

/// The defaults of russh, with the NIST curves before finite-field Diffie-Hellman. Servers in FIPS
/// mode offer both and no curve25519, and russh would compute in a group of 8192 bits on the async
/// runtime.
pub(super) fn key_exchanges() -> Vec<kex::Name> {
    let mut names = Preferred::DEFAULT.kex.to_vec();
    let first_slow = names.iter().position(|name| name.as_ref().starts_with("diffie-hellman"));
    let slow = names.split_off(first_slow.unwrap_or(names.len()));
    [names.as_slice(), &NIST_CURVES[..], slow.as_slice(), &LARGE_GROUPS[..]].concat()
}

/// One key type can have several signature algorithms.
pub(super) fn same_type(one: &Algorithm, other: &Algorithm) -> bool {
    one == other || matches!((one, other), (Algorithm::Rsa { .. }, Algorithm::Rsa { .. }))
}

pub(super) fn without_key_type(algorithms: &[Algorithm], kind: &str) -> Vec<Algorithm> {
    algorithms
        .iter()
        .filter(|algorithm| match algorithm {
            Algorithm::Rsa { .. } => kind != "ssh-rsa",
            other => other.as_str() != kind,
        })
        .cloned()
        .collect()
}
