//! How archives reach hosts.

use std::str::FromStr;

/// The preferred route of an archive. `Direct` falls back to `Relay`, and that to `Upload`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// Like `Upload`, but hosts try the controller's source if that is [slow](super::slow_link).
    #[default]
    Auto,
    /// The controller uploads the archive to every host.
    Upload,
    /// The controller uploads it to one host, and the others fetch it from that host.
    Relay,
    /// Every host downloads it from the mirror or the release page.
    Direct,
}

impl Delivery {
    /// Whether hosts may open a port, to pass archives and the helper to each other.
    pub(crate) fn relays(self) -> bool {
        matches!(self, Self::Relay | Self::Direct)
    }
}

impl FromStr for Delivery {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "auto" => Ok(Self::Auto),
            "upload" => Ok(Self::Upload),
            "relay" => Ok(Self::Relay),
            "direct" => Ok(Self::Direct),
            _ => Err(format!(
                "Expected \"auto\", \"upload\", \"relay\" or \"direct\", but got {text:?}."
            )),
        }
    }
}
