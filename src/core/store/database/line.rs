//! The content of a delta: JSON lines, so that an operator can search it for a key.

use base64::{Engine, prelude::BASE64_STANDARD};
use serde::{Deserialize, Serialize};

/// The format that this version writes. Newer formats are rejected.
pub const FORMAT: u32 = 1;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Line {
    /// The first line. The events of revision `from` repeat the end of the previous delta.
    Begin {
        format: u32,
        timeline: String,
        from: i64,
        to: i64,
    },
    /// Precedes the first put with this lease. The TTL is unknown if the lease had already ended.
    Lease {
        id: i64,
        ttl_s: Option<i64>,
    },
    Put {
        revision: i64,
        key: Key,
        created: i64,
        version: i64,
        lease: i64,
        /// In base64.
        value: String,
    },
    Delete {
        revision: i64,
        key: Key,
    },
    /// The last line. Without it, the last revision may be incomplete.
    End,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
pub enum Key {
    Text(String),
    Binary { base64: String },
}

impl Key {
    pub fn new(bytes: &[u8]) -> Self {
        match str::from_utf8(bytes) {
            Ok(text) => Self::Text(text.to_owned()),
            Err(_) => Self::Binary { base64: BASE64_STANDARD.encode(bytes) },
        }
    }

    pub fn into_bytes(self) -> Option<Vec<u8>> {
        match self {
            Self::Text(text) => Some(text.into_bytes()),
            Self::Binary { base64 } => BASE64_STANDARD.decode(base64).ok(),
        }
    }
}
