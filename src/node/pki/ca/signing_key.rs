//! Tests the intermediate key without step-ca, to verify that a standby could take over.
//!
//! step uses OpenSSL's legacy PEM encryption (RFC 1423, `pemutil` in go.step.sm/crypto): AES-CBC,
//! with a key derived by MD5 from the password and the first bytes of the initialization vector.

use std::path::Path;

use aws_lc_rs::{
    cipher::{AES_256, DecryptionContext, PaddedBlockDecryptingKey, UnboundCipherKey},
    iv::FixedLength,
    rand::{self, SystemRandom},
    signature::{
        ECDSA_P256_SHA256_ASN1, ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, UnparsedPublicKey,
    },
};
use formats::pki::pem;
use md5::{Digest as _, Md5};
use rcgen::PublicKeyData as _;
use x509_parser::{certificate::X509Certificate, prelude::FromDer as _};

use super::{INTERMEDIATE, ROOT};
use crate::{files::bounded, pki::x509, secret::Secret};

/// The relative paths of a CA certificate, its key and the key's password.
pub(super) struct Pair {
    pub(super) certificate: &'static str,
    pub(super) key: &'static str,
    pub(super) password: &'static str,
}

/// Signs member and client certificates.
pub(super) const INTERMEDIATE_PAIR: Pair = Pair {
    certificate: INTERMEDIATE,
    key: "secrets/intermediate_ca_key",
    password: "secrets/intermediate_password",
};

/// Signs the intermediate. Its key may be kept offline.
pub(super) const ROOT_PAIR: Pair =
    Pair { certificate: ROOT, key: "secrets/root_ca_key", password: "secrets/root_password" };

/// The length of an uncompressed P-256 point, as in step's certificates.
const POINT_BYTES: usize = 65;

/// Signs test data with the intermediate key and verifies it with the certificate. An
/// unencrypted key is compared with the certificate. Other encrypted keys are not tested.
pub(crate) fn test_signing(place: &Path) -> Result<(), String> {
    test_pair(place, &INTERMEDIATE_PAIR)
}

/// Like [`test_signing`], for the root key. `None` if its key or its password is kept offline.
pub(crate) fn test_root_key(place: &Path) -> Option<Result<(), String>> {
    let is_online =
        [ROOT_PAIR.key, ROOT_PAIR.password].iter().all(|name| place.join(name).exists());
    is_online.then(|| test_pair(place, &ROOT_PAIR))
}

fn test_pair(place: &Path, pair: &Pair) -> Result<(), String> {
    let read = |name| read(place, name);
    let certificate = read(pair.certificate)?;
    let certificate = std::str::from_utf8(certificate.expose()).unwrap_or_default();
    let key = read(pair.key)?;
    let password = read(pair.password)?;
    signs(pair, certificate, key.expose(), password.expose())
}

/// Like [`test_signing`], for the contents of a pair's files.
pub(super) fn signs(
    pair: &Pair,
    certificate: &str,
    key: &[u8],
    password: &[u8],
) -> Result<(), String> {
    let Pair { certificate: certificate_file, key: key_file, password: password_file } = pair;
    let unusable = || format!("{certificate_file} is not a certificate");
    let der = x509::first_in_pem(certificate).ok_or_else(unusable)?;
    let (_, certificate) = X509Certificate::from_der(&der).map_err(|_| unusable())?;
    let public = &certificate.public_key().subject_public_key.data;
    let text = std::str::from_utf8(key).unwrap_or_default().trim();
    // A power loss can leave files empty or truncated.
    if !text.starts_with("-----BEGIN ") || !text.ends_with("PRIVATE KEY-----") {
        return Err(format!("{key_file} is missing or truncated"));
    }
    if let Some(plain) = x509::private_key(text) {
        let is_match = plain.subject_public_key_info() == certificate.public_key().raw;
        return is_match
            .then_some(())
            .ok_or_else(|| format!("{key_file} does not match {certificate_file}"));
    }
    let Some(key) = Encrypted::parse(text) else {
        return Ok(());
    };
    if public.len() != POINT_BYTES {
        return Ok(());
    }
    let pair = key
        .open(password.trim_ascii_end())
        .and_then(|der| {
            let algorithm = &ECDSA_P256_SHA256_ASN1_SIGNING;
            EcdsaKeyPair::from_private_key_der(algorithm, der.expose()).ok()
        })
        .ok_or_else(|| format!("{password_file} does not decrypt {key_file}"))?;
    let mut text = [0; 32];
    rand::fill(&mut text).map_err(|_| "the random number generator failed")?;
    let signature =
        pair.sign(&SystemRandom::new(), &text).map_err(|_| format!("{key_file} cannot sign"))?;
    UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, public)
        .verify(&text, signature.as_ref())
        .map_err(|_| format!("{key_file} does not match {certificate_file}"))
}

fn read(place: &Path, name: &str) -> Result<Secret, String> {
    let read = bounded::read(&place.join(name));
    read.map(|content| Secret::new(content.bytes))
        .map_err(|error| format!("reading {name} failed: {error}"))
}

/// Decrypts the intermediate key for signing.
pub(super) fn open(place: &Path) -> Result<rcgen::KeyPair, String> {
    test_signing(place)?;
    let pair = INTERMEDIATE_PAIR;
    let key = read(place, pair.key)?;
    let password = read(place, pair.password)?;
    decrypt(key.expose(), password.expose())
        .ok_or_else(|| format!("{} is not in step's encrypted key format", pair.key))
}

/// Reads a PEM key that is unencrypted, or encrypted as step does it.
pub(super) fn decrypt(key: &[u8], password: &[u8]) -> Option<rcgen::KeyPair> {
    let text = std::str::from_utf8(key).unwrap_or_default();
    Encrypted::parse(text)
        .and_then(|key| key.open(password.trim_ascii_end()))
        .and_then(|der| rcgen::KeyPair::try_from(der.expose()).ok())
        .or_else(|| x509::private_key(text))
}

struct Encrypted {
    vector: [u8; 16],
    content: Vec<u8>,
}

impl Encrypted {
    /// Parses PEM. Returns `None` if the key is unencrypted or uses another cipher.
    fn parse(pem: &str) -> Option<Self> {
        let block =
            pem::blocks(pem).flatten().find(|block| block.tag().ends_with("PRIVATE KEY"))?;
        let vector = block.headers().get("DEK-Info")?.strip_prefix("AES-256-CBC,")?;
        let vector = hex::decode(vector).ok()?.try_into().ok()?;
        Some(Self { vector, content: block.into_contents() })
    }

    /// Decrypts the key to DER. A wrong password returns `None`, except about once in 256 attempts,
    /// when the padding happens to be valid and the result is garbage.
    fn open(self, password: &[u8]) -> Option<Secret> {
        let hash = |before: &[u8]| -> [u8; 16] {
            let mut hash = Md5::new();
            for part in [before, password, &self.vector[..8]] {
                hash.update(part);
            }
            hash.finalize().into()
        };
        let first = hash(&[]);
        let key = Secret::new([first, hash(&first)].concat());
        let key = UnboundCipherKey::new(&AES_256, key.expose()).ok()?;
        let key = PaddedBlockDecryptingKey::cbc_pkcs7(key).ok()?;
        let mut der = self.content;
        let context = DecryptionContext::Iv128(FixedLength::from(self.vector));
        let length = key.decrypt(&mut der, context).ok()?.len();
        der.truncate(length);
        Some(Secret::new(der))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::fs;

    use property::assert_error;

    use super::*;

    const OTHER: &str = include_str!("sample/root_ca.crt");
    const KEY: &str = INTERMEDIATE_PAIR.key;
    const PASSWORD: &str = INTERMEDIATE_PAIR.password;

    /// A complete CA, created by `step certificate create` with the password `s3cret`.
    pub(in crate::pki::ca) fn files() -> [(&'static str, &'static str); 4] {
        [
            (ROOT, OTHER),
            (INTERMEDIATE, include_str!("sample/intermediate_ca.crt")),
            (KEY, include_str!("sample/intermediate_ca_key")),
            (PASSWORD, "s3cret\n"),
        ]
    }

    fn place() -> tempfile::TempDir {
        let directory = tempfile::tempdir().expect("a directory");
        for name in ["certs", "secrets"] {
            fs::create_dir(directory.path().join(name)).expect("a directory");
        }
        for (name, content) in files() {
            fs::write(directory.path().join(name), content).expect("a file");
        }
        directory
    }

    #[test]
    fn a_key_signs_only_with_its_password_and_for_its_certificate() {
        let directory = place();
        let path = directory.path();
        assert_eq!(test_signing(path), Ok(()));
        fs::write(path.join(PASSWORD), "another").expect("a file");
        let wrong_password =
            "secrets/intermediate_password does not decrypt secrets/intermediate_ca_key";
        assert_eq!(test_signing(path), Err(wrong_password.to_owned()));
        fs::write(path.join(PASSWORD), "s3cret").expect("a file");
        fs::write(path.join(INTERMEDIATE), OTHER).expect("a file");
        let mismatch = "secrets/intermediate_ca_key does not match certs/intermediate_ca.crt";
        assert_eq!(test_signing(path), Err(mismatch.to_owned()));
        // Truncated by a power loss.
        fs::write(path.join(INTERMEDIATE), &OTHER[..100]).expect("a file");
        assert_error(test_signing(path), "is not a certificate");
    }

    #[test]
    fn an_unencrypted_key_must_match_its_certificate() {
        let directory = place();
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
            .expect("a key")
            .serialize_pem();
        fs::write(directory.path().join(KEY), key).expect("a file");
        let mismatch = "secrets/intermediate_ca_key does not match certs/intermediate_ca.crt";
        assert_eq!(test_signing(directory.path()), Err(mismatch.to_owned()));
    }
}
