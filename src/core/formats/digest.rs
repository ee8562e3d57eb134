//! Content hashes.

use sha2::{Digest, Sha256};

/// SHA-256, lower-case hex.
pub fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

/// A SHA-256 fingerprint in lower-case hex, from any form that step, OpenSSL or a browser prints.
pub fn fingerprint(text: &str) -> Option<String> {
    let digits = crate::text::trim_value(text).rsplit('=').next()?.replace([':', ' '], "");
    let is_valid = digits.len() == 64 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_valid.then(|| digits.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::fingerprint;

    #[test]
    fn a_fingerprint_may_be_written_as_openssl_prints_it() {
        let printed = format!("sha256 Fingerprint={}\n", ["AB"; 32].join(":"));
        assert_eq!(fingerprint(&printed), Some("ab".repeat(32)));
        assert_eq!(fingerprint(&"ab".repeat(20)), None);
    }
}
