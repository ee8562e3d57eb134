//! The prefix that an operator has typed.

use std::{fmt, str::FromStr};

use crate::key::{escape, unescape};

/// The start of some keys. It is never empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prefix(Vec<u8>);

impl FromStr for Prefix {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bytes = unescape(text).ok_or(r"write a backslash as \\, and any other byte as \xNN")?;
        if bytes.is_empty() {
            return Err("an empty prefix would select all keys. Name the start of the keys");
        }
        Ok(Self(bytes))
    }
}

impl Prefix {
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    pub fn covers(&self, key: &[u8]) -> bool {
        key.starts_with(&self.0)
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&escape(&self.0))
    }
}
