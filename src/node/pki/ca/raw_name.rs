//! Puts a CA's distinguished name into a certificate or a CSR, byte for byte.
//!
//! Go matches a certificate to its issuer by the encoded name. rcgen keeps only one attribute of
//! each type, so it cannot reproduce an imported name such as `DC=corp, DC=example`.

use std::error::Error;

use rcgen::SigningKey;
use x509_parser::{der_parser::asn1_rs::Any, prelude::FromDer as _};

/// Positions in a `TBSCertificate` (RFC 5280, section 4.1).
pub(super) const ISSUER: usize = 3;
pub(super) const SUBJECT: usize = 5;
/// The position in a `CertificationRequestInfo` (RFC 2986, section 4.1).
pub(super) const REQUEST_SUBJECT: usize = 1;

const SEQUENCE: u8 = 0x30;
const BIT_STRING: u8 = 0x03;

/// Replaces the fields at `positions` with `name`, and signs again. `key` must have signed `der`,
/// whose signature algorithm is kept.
pub(super) fn replace(
    der: &[u8],
    positions: &[usize],
    name: &[u8],
    key: &impl SigningKey,
) -> Result<Vec<u8>, Box<dyn Error>> {
    let parts = elements(der)?;
    let [body, algorithm, _] = parts[..] else {
        return Err("the signed structure does not have three parts".into());
    };
    let mut fields = elements(body)?;
    for position in positions {
        *fields.get_mut(*position).ok_or("a name is missing")? = name;
    }
    let body = encode(SEQUENCE, &fields.concat());
    // The first byte of a bit string counts its unused bits.
    let signature = encode(BIT_STRING, &[vec![0], key.sign(&body)?].concat());
    let parts = [body.as_slice(), algorithm, signature.as_slice()];
    Ok(encode(SEQUENCE, &parts.concat()))
}

/// The encoded elements of a sequence.
fn elements(sequence: &[u8]) -> Result<Vec<&[u8]>, Box<dyn Error>> {
    let mut rest = Any::from_der(sequence)?.1.data;
    let mut found = Vec::new();
    while !rest.is_empty() {
        let (after, _) = Any::from_der(rest)?;
        found.push(&rest[..rest.len() - after.len()]);
        rest = after;
    }
    Ok(found)
}

fn encode(tag: u8, content: &[u8]) -> Vec<u8> {
    let length = content.len().to_be_bytes();
    let digits: Vec<u8> = length.into_iter().skip_while(|byte| *byte == 0).collect();
    let head = match u8::try_from(content.len()) {
        Ok(short) if short < 0x80 => vec![short],
        _ => {
            let count = u8::try_from(digits.len()).expect("a length has at most 8 bytes");
            [vec![0x80 | count], digits].concat()
        }
    };
    [vec![tag], head, content.to_vec()].concat()
}
