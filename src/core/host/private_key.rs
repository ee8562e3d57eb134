//! Decoding of private keys, including those that a CI variable has mangled.

use aws_lc_rs::{
    cipher::{
        AES_128, AES_192, AES_256, DecryptionContext, PaddedBlockDecryptingKey, UnboundCipherKey,
    },
    iv::FixedLength,
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use formats::text::normalize_pem;
use md5::{Digest as _, Md5};
use russh::keys::{PrivateKey, PublicKey, decode_secret_key};
use zeroize::Zeroizing;

use crate::host_key::type_and_key;

/// Why a text yields no private key. No variant quotes the text.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum KeyError {
    #[error("it needs a passphrase and none is configured")]
    Encrypted(Option<Box<PublicKey>>),
    #[error("it is a public key, not a private key")]
    Public(Box<PublicKey>),
    #[error("it cannot be decrypted; the passphrase may be wrong")]
    Passphrase,
    #[error(
        "its legacy PEM encryption is not supported; convert it with `ssh-keygen -p -f FILE`, or \
         use an agent"
    )]
    Cipher,
    #[error("it is truncated: the END line is missing")]
    Truncated,
    #[error("it is a path, not a key; use private_key_file instead")]
    Path,
    #[error("it is empty")]
    Empty,
    #[error("it is not a private key in OpenSSH, PEM or PuTTY format")]
    Format,
}

/// Decodes a key whose line breaks may have been escaped, replaced or removed, and which may be
/// base64-encoded.
pub(crate) fn decode(text: &str, passphrase: Option<&str>) -> Result<PrivateKey, KeyError> {
    let text = Zeroizing::new(normalize_pem(text));
    if text.trim_start().starts_with("PuTTY-User-Key-File-") {
        return decode_putty(text.trim_start(), passphrase);
    }
    if text.contains("PRIVATE KEY-----") {
        return Pem::parse(&text)?.decode(passphrase);
    }
    if let Ok(public) = PublicKey::from_openssh(&type_and_key(&text)) {
        return Err(KeyError::Public(Box::new(public)));
    }
    let compact = Zeroizing::new(text.split_whitespace().collect::<String>());
    let unwrapped = Zeroizing::new(STANDARD.decode(&*compact).unwrap_or_default());
    match std::str::from_utf8(&unwrapped) {
        Ok(inner) if inner.contains("PRIVATE KEY-----") => Pem::parse(inner)?.decode(passphrase),
        _ if compact.is_empty() => Err(KeyError::Empty),
        _ if compact.starts_with(['/', '~', '.']) => Err(KeyError::Path),
        _ => Err(KeyError::Format),
    }
}

fn decode_putty(text: &str, passphrase: Option<&str>) -> Result<PrivateKey, KeyError> {
    match (text.contains("Encryption: none"), passphrase) {
        (true, _) => decode_secret_key(text, None).map_err(|_| KeyError::Format),
        (false, None) => Err(KeyError::Encrypted(None)),
        (false, _) => decode_secret_key(text, passphrase).map_err(|_| KeyError::Passphrase),
    }
}

/// The first private key block of a text. The `pem` crate reads no escaped line breaks, and leaves
/// copies of a key in memory.
struct Pem {
    label: String,
    /// Cipher name and IV of OpenSSL's traditional encryption (RFC 1423).
    encryption: Option<(String, [u8; 16])>,
    der: Zeroizing<Vec<u8>>,
}

impl Pem {
    fn parse(text: &str) -> Result<Self, KeyError> {
        let mut blocks = text.split("-----BEGIN ").skip(1);
        let (label, rest) = blocks
            .find_map(|block| {
                let (label, rest) = block.split_once("-----")?;
                label.ends_with("PRIVATE KEY").then_some((label, rest))
            })
            .ok_or(KeyError::Format)?;
        let (body, _) = rest.split_once("-----END").ok_or(KeyError::Truncated)?;
        // Base64 contains no backslash, so each one starts an escaped line break.
        let mut compact = Zeroizing::new(String::with_capacity(body.len()));
        let mut is_escaped = false;
        for character in body.chars() {
            let is_break = is_escaped && matches!(character, 'n' | 'r');
            is_escaped = character == '\\';
            if !is_escaped && !is_break && !character.is_whitespace() {
                compact.push(character);
            }
        }
        let (encryption, base64) = match compact.split_once("DEK-Info:") {
            None => (None, compact.as_str()),
            Some((_, info)) => {
                let (cipher, rest) = info.split_once(',').ok_or(KeyError::Format)?;
                if !cipher.starts_with("AES-") {
                    return Err(KeyError::Cipher);
                }
                let (digits, base64) = rest.split_at_checked(32).ok_or(KeyError::Format)?;
                let mut iv = [0; 16];
                hex::decode_to_slice(digits, &mut iv).map_err(|_| KeyError::Format)?;
                (Some((cipher.to_owned(), iv)), base64)
            }
        };
        Ok(Self {
            label: label.to_owned(),
            encryption,
            der: Zeroizing::new(STANDARD.decode(base64).map_err(|_| KeyError::Format)?),
        })
    }

    fn decode(&self, passphrase: Option<&str>) -> Result<PrivateKey, KeyError> {
        let required = || passphrase.ok_or(KeyError::Encrypted(None));
        if let Some((cipher, iv)) = &self.encryption {
            let der = decrypt(cipher, *iv, &self.der, required()?)?;
            return self.parse_der(&der, None).ok_or(KeyError::Passphrase);
        }
        match self.label.as_str() {
            "ENCRYPTED PRIVATE KEY" => {
                self.parse_der(&self.der, Some(required()?)).ok_or(KeyError::Passphrase)
            }
            "OPENSSH PRIVATE KEY" => {
                let key = PrivateKey::from_bytes(&self.der).map_err(|_| KeyError::Format)?;
                match passphrase {
                    _ if !key.is_encrypted() => Ok(key),
                    Some(passphrase) => key.decrypt(passphrase).map_err(|_| KeyError::Passphrase),
                    None => Err(KeyError::Encrypted(Some(key.public_key().clone().into()))),
                }
            }
            _ => self.parse_der(&self.der, None).ok_or(KeyError::Format),
        }
    }

    /// russh reads these formats only from PEM.
    fn parse_der(&self, der: &[u8], passphrase: Option<&str>) -> Option<PrivateKey> {
        let label = &self.label;
        let base64 = Zeroizing::new(STANDARD.encode(der));
        let pem = format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", *base64);
        decode_secret_key(&Zeroizing::new(pem), passphrase).ok()
    }
}

/// AES-CBC with a key from OpenSSL's `EVP_BytesToKey`: one round of MD5, salted with the start of
/// the IV.
fn decrypt(
    cipher: &str,
    iv: [u8; 16],
    ciphertext: &[u8],
    passphrase: &str,
) -> Result<Zeroizing<Vec<u8>>, KeyError> {
    let (algorithm, key_bytes) = match cipher {
        "AES-128-CBC" => (&AES_128, 16),
        "AES-192-CBC" => (&AES_192, 24),
        "AES-256-CBC" => (&AES_256, 32),
        _ => return Err(KeyError::Cipher),
    };
    let mut material = Zeroizing::new(Vec::with_capacity(32));
    for _ in 0..2 {
        let mut hash = Md5::new();
        for part in [&material[..], passphrase.as_bytes(), &iv[..8]] {
            hash.update(part);
        }
        material.extend_from_slice(&hash.finalize());
    }
    let mut plaintext = Zeroizing::new(ciphertext.to_vec());
    let length = UnboundCipherKey::new(algorithm, &material[..key_bytes])
        .and_then(PaddedBlockDecryptingKey::cbc_pkcs7)
        .and_then(|key| {
            let context = DecryptionContext::Iv128(FixedLength::from(iv));
            key.decrypt(&mut plaintext, context).map(|der| der.len())
        })
        .map_err(|_| KeyError::Passphrase)?;
    plaintext.truncate(length);
    Ok(plaintext)
}
