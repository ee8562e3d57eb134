//! The [`Record`] of the last apply's login, in a resource's private state.
//!
//! Core compares no private state, so a colleague's other login causes no diff. The record follows
//! the bytes of the resource itself, which never sees it.

use runtime::ssh::Record;
use serde::{Deserialize, Serialize};

/// Precedes the record. Its JSON has no NUL.
const MARKER: &[u8] = b"\0ssh-login\0";

/// A record, and when the apply ran.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct StoredLogin {
    pub(crate) at_ms: i64,
    pub(crate) record: Record,
}

impl StoredLogin {
    /// `None` if no apply has recorded a login.
    pub(crate) fn load(mut private: Vec<u8>) -> Option<Self> {
        serde_json::from_slice(take(&mut private).strip_prefix(MARKER)?).ok()
    }

    /// The bytes to append to private state.
    pub(super) fn encode(&self) -> Vec<u8> {
        [MARKER, &serde_json::to_vec(self).expect("plain data serializes to JSON")].concat()
    }
}

/// Removes the record from private state, and returns its bytes.
pub(super) fn take(private: &mut Vec<u8>) -> Vec<u8> {
    let start = private.windows(MARKER.len()).rposition(|window| window == MARKER);
    private.split_off(start.unwrap_or(private.len()))
}
