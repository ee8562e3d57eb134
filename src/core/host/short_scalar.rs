//! P-256 keys in OpenSSH's format whose private scalar is shorter than 32 bytes.
//!
//! OpenSSH writes the scalar without leading zeros, so 1 key in 512 has a short one. ssh-key
//! 0.7.0-rc.11 rejects those (`MIN_SIZE` in `private/ecdsa.rs`).

use russh::keys::{
    PrivateKey,
    ssh_encoding::Decode as _,
    ssh_key::{Cipher, Kdf, private::KeypairData},
};
use zeroize::Zeroizing;

const SCALAR_BYTES: u8 = 32;

/// Decodes such a key file (OpenSSH's `PROTOCOL.key`). Returns `None` for any other, or a wrong
/// passphrase.
pub(crate) fn decode(file: &[u8], passphrase: Option<&str>) -> Option<PrivateKey> {
    let mut rest = file.strip_prefix(b"openssh-key-v1\0")?;
    let cipher = Cipher::decode(&mut rest).ok()?;
    let kdf = Kdf::decode(&mut rest).ok()?;
    let (public, rest) = split_field(rest.strip_prefix(&1_u32.to_be_bytes())?)?;
    if split_field(public)?.0 != b"ecdsa-sha2-nistp256" {
        return None;
    }
    let (section, tag) = split_field(rest)?;
    let mut section = Zeroizing::new(section.to_vec());
    if cipher.is_some() {
        let (key, iv) = kdf.derive_key_and_iv(cipher, passphrase?).ok()?;
        let tag = tag.try_into().ok();
        cipher.decrypt(&key, &iv, &mut section, tag).ok()?;
    }
    // Two check numbers precede a copy of the public key, which proves the passphrase as well as
    // they do.
    let (scalar, _) = split_field(section.get(8..)?.strip_prefix(public)?)?;
    let zeros = usize::from(SCALAR_BYTES).checked_sub(scalar.len());
    let zeros = vec![0; zeros.filter(|count| *count > 0)?];
    let length = u32::from(SCALAR_BYTES).to_be_bytes();
    let pair = Zeroizing::new([public, length.as_slice(), zeros.as_slice(), scalar].concat());
    PrivateKey::try_from(KeypairData::decode(&mut pair.as_slice()).ok()?).ok()
}

/// Splits off a field that starts with its length.
fn split_field(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)
}
