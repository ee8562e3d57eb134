//! The AWS access key of a block, and the `kms_credentials` blocks.

use formats::{backup::Credentials, text::trim_value};
use model::{Attr, Block, Diagnostics, Model};

use crate::config::secrets::is_unset;

/// Flatten it with [`AccessKey::described`].
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct AccessKey {
    /// ID of an access key.
    #[tf(optional)]
    pub access_key_id: Attr<String>,
    /// Secret access key for `access_key_id`.
    #[tf(optional, write_only)]
    pub secret_access_key: Attr<String>,
}

/// The `kms_credentials` block for writing backups. See [`describe_kms_credentials`].
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct KmsEncryptKey {
    #[tf(flatten = AccessKey::described("ID of an access key that has `kms:Encrypt`."))]
    pub key: AccessKey,
}

/// The `kms_credentials` block for reading backups. See [`describe_kms_credentials`].
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct KmsDecryptKey {
    #[tf(flatten = AccessKey::described("ID of an access key that has `kms:Decrypt`."))]
    pub key: AccessKey,
}

/// The description of a `kms_credentials` block. `default` is what an empty block selects.
pub fn describe_kms_credentials(default: &str) -> String {
    format!(
        "Credentials for KMS, if they differ from the bucket's, as for a bucket outside AWS. An \
         empty block selects {default}."
    )
}

impl AccessKey {
    /// The attributes, with `rights` as the description of `access_key_id`.
    pub fn described(rights: impl Into<String>) -> Block {
        Self::block().describe(Self::ACCESS_KEY_ID, rights)
    }

    /// The key, if both of its parts are known.
    pub fn credentials(&self) -> Option<Credentials> {
        Some(Credentials {
            access_key_id: trim_value(self.access_key_id.known()?).to_owned(),
            secret_access_key: trim_value(self.secret_access_key.known()?).to_owned(),
        })
    }

    /// Whether the key has an ID but no secret. Such a key must be refused where it is used,
    /// because the SDK would silently fall back to other credentials. Call it only on
    /// configurations: plans and states contain no secrets.
    pub fn lacks_secret(&self) -> bool {
        self.access_key_id.known().is_some() && is_unset(&self.secret_access_key)
    }

    /// Rejects a secret without its ID.
    pub fn check(&self) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        if self.access_key_id.is_null() && self.secret_access_key.known().is_some() {
            let cause = "secret_access_key is set, but access_key_id is not. Set both or neither.";
            diagnostics.error(Self::SECRET_ACCESS_KEY, "Incomplete access key", cause);
        }
        diagnostics
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_needs_its_id_and_an_id_without_its_secret_is_detected() {
        let refused = |access_key_id, secret_access_key| {
            AccessKey { access_key_id, secret_access_key }.check().has_errors()
        };
        let given = || Attr::from("x");
        assert!(!refused(given(), Attr::Null) && refused(Attr::Null, given()));
        let lacks = |secret_access_key| {
            AccessKey { access_key_id: given(), secret_access_key }.lacks_secret()
        };
        assert_eq!(
            [Attr::Null, "\n".into(), given(), Attr::unknown()].map(lacks),
            [true, true, false, false]
        );
        assert!(!refused(given(), given()) && !refused(given(), Attr::unknown()));
        assert!(!refused(Attr::Null, Attr::Null));
    }
}
