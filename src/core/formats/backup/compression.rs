//! The compression of a backup, which is applied before its encryption.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Compression {
    #[default]
    None,
    /// One Zstandard frame.
    Zstd,
}

impl Compression {
    /// Whether the data is stored as it is.
    pub fn is_none(&self) -> bool {
        *self == Self::None
    }
}
