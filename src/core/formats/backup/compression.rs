//! The compression of a backup, which is applied before its encryption.

use model::Problems;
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
    /// Parses the `compression` attribute and adds any error to `problems`.
    pub fn read(text: Option<&str>, problems: &mut Problems) -> Self {
        match text {
            None | Some("none") => Self::None,
            Some("zstd") => Self::Zstd,
            Some(other) => {
                let detail = format!("\"{other}\" is not supported. Use \"zstd\" or \"none\".");
                problems.error(&["compression"], "Invalid compression", detail);
                Self::None
            }
        }
    }

    /// Whether the data is stored as it is.
    pub fn is_none(&self) -> bool {
        *self == Self::None
    }
}
