//! The server certificates of adopted members, which no root on their hosts needs to have signed
//! (ADR 17).
//!
//! They are comments in the bundle of roots, so every caller that has the bundle has them, and etcd
//! does not trust them.

use std::fmt;

use crate::terminal::printable;
const PREFIX: &str = "# member certificate: ";

/// A certificate that identifies a member by itself.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pin {
    /// The certificate's SHA-256 in hex.
    Fingerprint(String),
    /// The certificate's absolute path on this host, where the previous tool may renew it.
    File(String),
}

impl Pin {
    pub fn in_bundle(bundle: &str) -> impl Iterator<Item = Self> {
        let values = bundle.lines().filter_map(|line| line.strip_prefix(PREFIX));
        values.map(|value| {
            if value.starts_with('/') {
                Self::File(value.to_owned())
            } else {
                Self::Fingerprint(value.to_owned())
            }
        })
    }
}

impl fmt::Display for Pin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Fingerprint(value) | Self::File(value)) = self;
        // A host supplied the value, and a line break in it could add a root.
        writeln!(formatter, "{PREFIX}{}", printable(value))
    }
}
