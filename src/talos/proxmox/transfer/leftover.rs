//! What a failed transfer leaves on the storage.

use std::fmt;

/// What a failed transfer has left on the storage.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum Leftover {
    /// The storage is unchanged.
    #[default]
    Nothing,
    /// A partial file was written and has been deleted.
    Removed(String),
    /// A partial file remains at this volume ID, or the previous file is corrupted.
    Remains(String),
    /// The previous file was lost.
    Lost(String),
    /// It is unknown whether a partial file remains at this volume ID.
    Unknown(String),
}

impl fmt::Display for Leftover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nothing => Ok(()),
            Self::Removed(volume) => write!(f, "; the partial file at {volume} was deleted"),
            Self::Remains(volume) => write!(f, "; an incomplete file remains at {volume}"),
            Self::Lost(volume) => write!(f, "; the previous file at {volume} was lost"),
            Self::Unknown(volume) => {
                write!(f, "; an incomplete file may remain at {volume}")
            }
        }
    }
}
