//! Decrypts the password-protected provisioner keys that step-ca publishes.
//!
//! They are in JWE compact serialization (RFC 7516). PBES2 (RFC 7518, 4.8) derives a key from the
//! password, which wraps the content encryption key.

use std::num::NonZeroU32;

use aws_lc_rs::{
    aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey},
    key_wrap::{AES_128, AesKek, KeyWrap as _},
    pbkdf2::{self, PBKDF2_HMAC_SHA256},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::Deserialize;
use zeroize::Zeroizing;

/// The algorithms that the step CLI uses.
const ALGORITHMS: (&str, &str) = ("PBES2-HS256+A128KW", "A256GCM");

/// Ten times the step CLI's default. More would only tie up the processor.
const MAX_ROUNDS: u32 = 6_000_000;

#[derive(Deserialize)]
struct Header {
    alg: String,
    enc: String,
    #[serde(default, rename = "p2c")]
    rounds: u32,
    #[serde(default, rename = "p2s")]
    salt: String,
}

/// Decrypts a JWE with its password.
pub(crate) fn open(text: &str, password: &[u8]) -> Result<Zeroizing<Vec<u8>>, &'static str> {
    const MALFORMED: &str = "its encrypted key is malformed";
    let parts: Vec<&str> = text.trim().split('.').collect();
    let &[protected, wrapped, nonce, content, tag] = parts.as_slice() else {
        return Err(MALFORMED);
    };
    let decode = |part: &str| URL_SAFE_NO_PAD.decode(part).map_err(|_| MALFORMED);
    let header: Header = serde_json::from_slice(&decode(protected)?).map_err(|_| MALFORMED)?;
    if (header.alg.as_str(), header.enc.as_str()) != ALGORITHMS {
        return Err("its key is encrypted with an unsupported algorithm");
    }
    let rounds = NonZeroU32::new(header.rounds).filter(|rounds| rounds.get() <= MAX_ROUNDS);
    let salt = [header.alg.as_bytes(), &[0], &decode(&header.salt)?].concat();
    let mut outer = [0; 16];
    pbkdf2::derive(PBKDF2_HMAC_SHA256, rounds.ok_or(MALFORMED)?, &salt, password, &mut outer);
    let outer = Zeroizing::new(outer);
    let wrong = |_| "the password does not decrypt its key";
    let kek = AesKek::new(&AES_128, outer.as_slice()).map_err(wrong)?;
    let mut inner = [0; 32];
    let inner = Zeroizing::new(kek.unwrap(&decode(wrapped)?, &mut inner).map_err(wrong)?.to_vec());
    let key = UnboundKey::new(&AES_256_GCM, inner.as_slice()).map_err(wrong)?;
    let nonce = Nonce::try_assume_unique_for_key(&decode(nonce)?).map_err(|_| MALFORMED)?;
    let mut sealed = [decode(content)?, decode(tag)?].concat();
    let length = LessSafeKey::new(key)
        .open_in_place(nonce, Aad::from(protected.as_bytes()), &mut sealed)
        .map_err(wrong)?
        .len();
    sealed.truncate(length);
    Ok(Zeroizing::new(sealed))
}

#[cfg(test)]
mod tests {
    use property::assert_error;

    use super::*;

    /// Encrypted with the step CLI's algorithms and few rounds. The example in RFC 7517, appendix
    /// C, uses other algorithms.
    const SAMPLE: &str = include_str!("sample/provisioner_key.jwe");

    #[test]
    fn decrypts_only_with_the_right_password() {
        let opened = open(SAMPLE, b"s3cret").expect("a key");
        assert_eq!(opened.as_slice(), br#"{"kty":"EC"}"#);
        assert_error(open(SAMPLE, b"other"), "does not decrypt");
        let other = SAMPLE.replacen('.', ".A", 1);
        assert_error(open(&other, b"s3cret"), "does not decrypt");
        assert_error(open("a.b", b"s3cret"), "malformed");
    }
}
