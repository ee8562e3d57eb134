//! How archives reach hosts.

use std::str::FromStr;

/// The preferred route of an archive. Each one falls back to the one before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// The controller uploads the archive to every host.
    #[default]
    Upload,
    /// The controller uploads it to one host, and the others fetch it from that host.
    Relay,
    /// Every host downloads it from the mirror or the release page.
    Direct,
}

impl FromStr for Delivery {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "upload" => Ok(Self::Upload),
            "relay" => Ok(Self::Relay),
            "direct" => Ok(Self::Direct),
            _ => Err(format!("Expected \"upload\", \"relay\" or \"direct\", but got {text:?}.")),
        }
    }
}
