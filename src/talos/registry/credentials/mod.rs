//! Registry credentials, as Docker and Podman store them.

mod file;
mod helper;
mod keychain;

pub use file::CredentialsFileError;
pub use helper::HelperError;
pub use keychain::Keychain;

use crate::Secret;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Credentials {
    Anonymous,
    /// A username with a password or access token.
    Basic {
        user: String,
        password: Secret,
    },
    /// A refresh token that is exchanged for access tokens (`identitytoken`).
    Identity(Secret),
    /// A token that is sent directly (`registrytoken`).
    Bearer(Secret),
}

impl Credentials {
    /// Describes the credentials without revealing a secret.
    pub(crate) fn describe(&self) -> String {
        match self {
            Self::Anonymous => {
                "an anonymous client (no credentials are configured for this registry)".to_owned()
            }
            Self::Basic { user, .. } => format!("user {user:?}"),
            Self::Identity(_) => "the identity token".to_owned(),
            Self::Bearer(_) => "the registry token".to_owned(),
        }
    }
}

/// The lookup of credentials failed.
#[derive(Debug, thiserror::Error)]
pub enum CredentialsError {
    #[error(transparent)]
    File(#[from] CredentialsFileError),
    #[error(transparent)]
    Helper(#[from] HelperError),
}
