//! Identity files of `age`, as `age-keygen` writes them and editors save them.

use std::str::FromStr;

use age::{Identity, pq, x25519};

/// Why a text is not an identity file. It never quotes the text, which is secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidIdentity {
    /// The text has only comments and blank lines.
    #[error("the identity contains no key (AGE-SECRET-KEY-…)")]
    Empty,
    /// A line is not a key.
    #[error("in the identity, line {number} {cause}")]
    Line {
        /// Counted from 1.
        number: usize,
        /// What the line is instead.
        cause: &'static str,
    },
    /// The identity is valid, but belongs to other recipients.
    #[error("the identity matches none of the recipients")]
    Unrelated,
}

/// Parses one key per line. Comments, CRLF and a byte order mark are ignored.
pub(crate) fn parse_identities(text: &str) -> Result<Vec<Box<dyn Identity>>, InvalidIdentity> {
    let mut identities: Vec<Box<dyn Identity>> = Vec::new();
    for (index, line) in text.lines().enumerate() {
        // Concatenated files have a byte order mark in the middle.
        let line = line.trim_start_matches('\u{feff}').trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let classic = x25519::Identity::from_str(line).map(|identity| Box::new(identity) as _);
        let modern = || pq::Identity::from_str(line).map(|identity| Box::new(identity) as _);
        let invalid = |_| InvalidIdentity::Line { number: index + 1, cause: cause(line) };
        identities.push(classic.or_else(|_| modern()).map_err(invalid)?);
    }
    if identities.is_empty() {
        return Err(InvalidIdentity::Empty);
    }
    Ok(identities)
}

fn cause(line: &str) -> &'static str {
    let starts = |prefix| line.starts_with(prefix);
    if line.contains('\0') {
        "is encoded as UTF-16; save the file as UTF-8"
    } else if starts("age1") {
        "is a recipient (a public key), not a private key"
    } else if starts("AGE-SECRET-KEY-") {
        "is a truncated or altered key"
    } else if starts("AGE-PLUGIN-") {
        "needs an age plugin, which is not supported"
    } else if starts("-----BEGIN AGE") || starts("age-encryption.org/") {
        "starts an encrypted file; decrypt it with `age --decrypt` first"
    } else if starts("-----BEGIN") {
        "starts an SSH or PEM key, which is not supported"
    } else {
        "is not an age key; pass the content of the file, as in file(\"identity.txt\"), not its \
         path"
    }
}

#[cfg(test)]
mod tests {
    use crate::sealed::{check_identity, new_identity};

    #[test]
    fn accepts_files_as_editors_save_them() {
        let ((identity, recipient), (other, _)) = (new_identity(), new_identity());
        for text in [
            format!("\u{feff}# created: today\r\n{identity}\r\n"),
            format!("\u{feff}{other}\n\u{feff}{identity}"),
        ] {
            assert_eq!(check_identity(&text, std::slice::from_ref(&recipient)), Ok(()));
        }
    }

    #[test]
    fn names_the_cause_and_never_the_key() {
        let ((identity, recipient), (other, _)) = (new_identity(), new_identity());
        for (text, expected) in [
            ("# created: today", "contains no key"),
            ("identity.txt", "not its path"),
            (&format!("# key\n{recipient}"), "line 2 is a recipient"),
            (&identity[..40], "truncated"),
            (&other, "matches none"),
        ] {
            let checked = check_identity(text, std::slice::from_ref(&recipient));
            let message = checked.expect_err(expected).to_string();
            assert!(message.contains(expected) && !message.contains("KEY-1"), "{message}");
        }
    }
}
