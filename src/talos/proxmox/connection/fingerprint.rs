//! Certificate fingerprints, as the Proxmox web interface shows them.

use std::{fmt, str::FromStr};

use sha2::{Digest, Sha256};

/// The SHA-256 of a DER certificate, displayed as uppercase hexadecimal pairs with colons.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fingerprint([u8; 32]);

/// The input is not a valid fingerprint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a fingerprint must be the SHA-256 of a certificate: 64 hexadecimal digits, with or without \
     colons"
)]
pub struct ParseFingerprintError;

impl Fingerprint {
    /// The fingerprint of a certificate in DER form.
    pub fn of(certificate: &[u8]) -> Self {
        Self(Sha256::digest(certificate).into())
    }
}

impl FromStr for Fingerprint {
    type Err = ParseFingerprintError;

    /// Accepts either case, with or without colons, as browsers, OpenSSL and Proxmox print it.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bare = formats::digest::fingerprint(text).ok_or(ParseFingerprintError)?;
        let mut bytes = [0; 32];
        hex::decode_to_slice(&bare, &mut bytes).map_err(|_| ParseFingerprintError)?;
        Ok(Self(bytes))
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, byte) in self.0.iter().enumerate() {
            if index > 0 {
                f.write_str(":")?;
            }
            write!(f, "{byte:02X}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Fingerprint({self})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_fingerprints_with_and_without_colons() {
        let presented = Fingerprint::of(b"certificate");
        let text = presented.to_string();
        assert_eq!(text.len(), 95);
        assert_eq!(text.parse(), Ok(presented));
        assert_eq!(text.replace(':', "").to_lowercase().parse(), Ok(presented));
        assert_eq!("AA:BB".parse::<Fingerprint>(), Err(ParseFingerprintError));
    }
}
