//! The users, roles and permissions of a cluster, as etcd stores them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use formats::pki::role::ROOT_USER;
use serde::{Deserialize, Serialize};

/// The `range_end` of a range that has no end. It is also the lowest possible key.
const UNBOUNDED: &[u8] = b"\0";

/// Everything that decides who may access a cluster, except for passwords, which etcd does not
/// reveal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rules {
    /// Whether authentication is enabled.
    pub is_enabled: bool,
    /// The roles of each user.
    pub users: BTreeMap<String, BTreeSet<String>>,
    /// The permissions of each role.
    pub roles: BTreeMap<String, BTreeSet<Permission>>,
}

impl Rules {
    /// Removes the user root and the role root, which no configuration manages.
    #[must_use]
    pub fn without_root(mut self) -> Self {
        self.users.remove(ROOT_USER);
        self.roles.remove(ROOT_USER);
        self
    }
}

/// Access to a range of keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Permission {
    pub keys: Keys,
    pub access: Access,
}

impl fmt::Display for Permission {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} access to {}", self.access.as_str(), self.keys)
    }
}

/// What a permission allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Access {
    Read,
    Write,
    ReadWrite,
}

impl Access {
    pub(super) const ALL: [Self; 3] = [Self::Read, Self::Write, Self::ReadWrite];

    /// The name in a configuration, which is also etcdctl's.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::ReadWrite => "readwrite",
        }
    }

    pub(super) fn includes(self, other: Self) -> bool {
        self == other || self == Self::ReadWrite
    }
}

/// The keys from `key` up to but excluding `range_end`, or only `key` if `range_end` is empty.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Keys {
    pub key: Vec<u8>,
    pub range_end: Vec<u8>,
}

impl Keys {
    /// The keys that start with `prefix`.
    pub(super) fn with_prefix(prefix: &str) -> Self {
        let mut range_end = prefix.as_bytes().to_vec();
        let Some(last) = range_end.last_mut() else {
            return Self { key: UNBOUNDED.to_vec(), range_end: UNBOUNDED.to_vec() };
        };
        // UTF-8 never contains the byte 0xff.
        *last += 1;
        Self { key: prefix.into(), range_end }
    }

    /// The prefix that selects exactly these keys, if there is one.
    pub fn prefix(&self) -> Option<&str> {
        let candidates = [str::from_utf8(&self.key).ok()?, ""];
        candidates.into_iter().find(|prefix| *self == Self::with_prefix(prefix))
    }

    /// The first key after the range; `None` if it has no end.
    pub(super) fn end(&self) -> Option<Vec<u8>> {
        match self.range_end.as_slice() {
            [] => Some([self.key.as_slice(), UNBOUNDED].concat()),
            UNBOUNDED => None,
            end => Some(end.to_vec()),
        }
    }
}

impl fmt::Display for Keys {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quote = |bytes: &[u8]| match str::from_utf8(bytes) {
            Ok(text) => format!("{text:?}"),
            Err(_) => format!("\"{}\"", bytes.escape_ascii()),
        };
        let key = quote(&self.key);
        match (self.prefix(), self.range_end.as_slice()) {
            (Some(""), _) => formatter.write_str("all keys"),
            (Some(_), _) => write!(formatter, "prefix {key}"),
            (None, []) => write!(formatter, "key {key}"),
            (None, UNBOUNDED) => write!(formatter, "all keys from {key}"),
            (None, end) => write!(formatter, "range [{key}, {})", quote(end)),
        }
    }
}
