//! Validated names. They appear in unit names, paths and certificates, so they never change.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Name of a cluster or CA: 1 to 40 lower-case letters, digits and inner hyphens.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Name(String);

/// Key of an entry in `nodes`: 1 to 16 lower-case letters and digits. It has no hyphen, so the last
/// hyphen of `etcd-<cluster>-<key>` always separates the two.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct NodeKey(String);

/// The error for an invalid [`Name`] or [`NodeKey`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("\"{text}\" is invalid: use {rule}")]
pub struct InvalidName {
    text: String,
    rule: &'static str,
}

fn is_lowercase_alphanumeric(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

impl Name {
    pub fn parse(text: &str) -> Result<Self, InvalidName> {
        let bytes = text.as_bytes();
        let inner = bytes.iter().all(|byte| is_lowercase_alphanumeric(*byte) || *byte == b'-');
        let ends = bytes.first().copied().is_some_and(is_lowercase_alphanumeric)
            && bytes.last().copied().is_some_and(is_lowercase_alphanumeric);
        if inner && ends && bytes.len() <= 40 {
            Ok(Self(text.to_owned()))
        } else {
            Err(InvalidName {
                text: text.to_owned(),
                rule: "1 to 40 lowercase letters, digits and hyphens, with no hyphen at either end",
            })
        }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl NodeKey {
    pub fn parse(text: &str) -> Result<Self, InvalidName> {
        if (1..=16).contains(&text.len()) && text.bytes().all(is_lowercase_alphanumeric) {
            Ok(Self(text.to_owned()))
        } else {
            Err(InvalidName { text: text.to_owned(), rule: "1 to 16 lowercase letters and digits" })
        }
    }

    /// Suggests a valid key for an invalid one, such as `1` for `etcd-1`.
    pub fn near(text: &str) -> Option<Self> {
        let letters = text.to_lowercase();
        let letters: String = letters.chars().filter(char::is_ascii_alphanumeric).collect();
        let short = letters.strip_prefix("etcd").filter(|rest| !rest.is_empty());
        Self::parse(short.unwrap_or(&letters)).ok()
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

macro_rules! text {
    ($name:ident) => {
        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str(&self.0)
            }
        }

        impl TryFrom<String> for $name {
            type Error = InvalidName;
            fn try_from(text: String) -> Result<Self, InvalidName> {
                Self::parse(&text)
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.0
            }
        }
    };
}

text!(Name);
text!(NodeKey);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_names_that_fit_units_and_certificates() {
        for good in ["k8s", "a", "team-a-events", "9"] {
            assert!(Name::parse(good).is_ok(), "{good}");
        }
        for bad in ["", "-a", "a-", "A", "a_b", "a.b", "a/b", &"a".repeat(41)] {
            assert!(Name::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn rejects_invalid_keys_and_suggests_alternatives() {
        assert!(NodeKey::parse("1").is_ok() && NodeKey::parse("euwest1a").is_ok());
        for (bad, near) in [
            ("", None),
            ("a-1", Some("a1")),
            ("etcd-1", Some("1")),
            ("etcd_", Some("etcd")),
            ("A", Some("a")),
            ("12345678901234567", None),
        ] {
            assert!(NodeKey::parse(bad).is_err(), "{bad}");
            assert_eq!(NodeKey::near(bad).as_ref().map(NodeKey::as_str), near);
        }
    }
}
