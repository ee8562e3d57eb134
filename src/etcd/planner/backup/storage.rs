//! Where backups are written, and how they are encrypted.

use formats::{
    backup::{Compression, Credentials, Encryption, Kms, S3},
    text::trim_value,
};
use model::{Attr, Block, Diagnostics, Model, Path};
use planning::config::{descriptions::AWS_CREDENTIALS, endpoint::check_form};

use super::{
    access_key::{AccessKey, KmsEncryptKey, describe_kms_credentials},
    keys::{Keys, Passphrase, describe_kms_key},
    s3::{S3KeylessUpload, S3Upload},
};
use crate::config::secrets::{Missing, is_unset};

/// What a snapshot and a schedule share. A schedule flattens it with [`Storage::on_hosts`].
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Storage {
    #[tf(flatten)]
    pub keys: Keys,
    #[tf(block)]
    pub s3: Attr<S3Upload>,
    #[tf(block, description = describe_kms_credentials(AWS_CREDENTIALS))]
    pub kms_credentials: Attr<KmsEncryptKey>,
    #[tf(block)]
    pub passphrase: Attr<Passphrase>,
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct LocalDirectory {
    /// Directory on the machine that runs OpenTofu or Terraform in which to store the snapshot, in
    /// addition to `s3` or instead of it. A relative path is resolved against the working
    /// directory. Under Terragrunt that directory is a disposable cache, so use an absolute path.
    #[tf(optional)]
    pub directory: Attr<String>,
}

/// The `final_snapshot` block.
#[derive(Clone, Debug, Default, PartialEq, Model)]
#[tf(description = format!(
    "Takes a snapshot before the cluster is destroyed. If the snapshot fails, nothing \
     is removed. A destroy reads this block from the state, which holds no secrets, \
     so credentials come from {AWS_CREDENTIALS}."
))]
pub struct FinalSnapshot {
    #[tf(flatten)]
    pub local: LocalDirectory,
    #[tf(flatten)]
    pub keys: Keys,
    #[tf(block)]
    pub s3: Attr<S3KeylessUpload>,
}

impl FinalSnapshot {
    /// The same settings as a snapshot without secrets.
    pub fn storage(&self) -> Storage {
        let s3 = match self.s3.clone() {
            Attr::Null => Attr::Null,
            Attr::Unknown(refinement) => Attr::Unknown(refinement),
            Attr::Known(S3KeylessUpload { place, sse }) => {
                Attr::Known(S3Upload { place, key: AccessKey::default(), sse })
            }
        };
        Storage { keys: self.keys.clone(), s3, ..Storage::default() }
    }
}

/// The validated storage and encryption of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    pub s3: Option<S3>,
    pub directory: Option<String>,
    pub encryption: Encryption,
    pub compression: Compression,
}

impl Storage {
    /// The schema for backups that the hosts write.
    pub fn on_hosts() -> Block {
        let mut block =
            Self::block().describe(Keys::KMS_KEY_ID, describe_kms_key("The hosts need"));
        for nested in &mut block.blocks {
            if nested.name == Self::S3.as_str() {
                let rights = "ID of the access key that uploads backups. It needs `s3:PutObject`, \
                              `s3:AbortMultipartUpload` and `s3:ListBucket`, and no permission to \
                              read or delete. Default: the instance role of each host.";
                nested.block = S3Upload::block().describe(AccessKey::ACCESS_KEY_ID, rights);
            } else if nested.name == Self::KMS_CREDENTIALS.as_str() {
                nested.block.description =
                    describe_kms_credentials("the instance role of each host");
            }
        }
        block
    }

    /// The access key of `s3`.
    pub fn bucket_key(&self) -> Option<Credentials> {
        self.s3.known()?.key.credentials()
    }

    /// The access key of `kms_credentials`.
    pub fn kms_credentials_key(&self) -> Option<Credentials> {
        self.kms_credentials.known()?.key.credentials()
    }

    /// The value of `passphrase`, which only a configuration has.
    pub fn passphrase(&self) -> Option<String> {
        self.passphrase.known()?.value.cloned()
    }

    pub fn missing_secrets(&self) -> Missing {
        Missing::default()
            .and("s3.secret_access_key", self.s3.or_default().key.lacks_secret())
            .and(
                "kms_credentials.secret_access_key",
                self.kms_credentials.or_default().key.lacks_secret(),
            )
            .and(
                "passphrase.value",
                self.passphrase.known().is_some_and(|block| is_unset(&block.value)),
            )
    }

    /// See [`AccessKey::check`].
    pub fn check_access_keys(&self) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        diagnostics.extend_in(Self::KMS_CREDENTIALS, self.kms_credentials.or_default().key.check());
        diagnostics.extend_in(Self::S3, self.s3.or_default().key.check());
        diagnostics
    }

    /// The bucket, if `s3` is known. Adds any errors to `diagnostics`.
    pub fn bucket(&self, diagnostics: &mut Diagnostics) -> Option<S3> {
        let mut found = Diagnostics::new();
        let s3 = self.s3.known()?.checked(&mut found);
        diagnostics.extend_in(Self::S3, found);
        Some(s3)
    }

    /// Validates the configuration and adds any errors to `diagnostics`.
    pub fn destination(
        &self,
        directory: Option<String>,
        diagnostics: &mut Diagnostics,
    ) -> Option<Destination> {
        let s3 = self.bucket(diagnostics);
        let encryption = self.encryption(s3.as_ref(), diagnostics);
        let compression = self.keys.compression(diagnostics);
        if s3.is_none() && directory.is_none() {
            diagnostics.error(
                Path::NONE,
                "No backup destination",
                "Add an `s3` block or set `directory`. Backups that are only in a directory are \
                 lost with their host.",
            );
        }
        Some(Destination { s3, directory, encryption: encryption?, compression })
    }

    /// Returns the encryption for backups in `s3`, or in a directory if `s3` is `None`. Adds any
    /// errors to `diagnostics`.
    pub fn encryption(&self, s3: Option<&S3>, diagnostics: &mut Diagnostics) -> Option<Encryption> {
        let keys = &self.keys;
        let recipients = self.keys.recipients();
        match (keys.kms_key_id.known(), recipients.is_empty(), !self.passphrase.is_null()) {
            (None, true, true) => Some(Encryption::Passphrase(None)),
            (None, false, false) => Some(Encryption::Recipients(recipients)),
            (Some(key_id), true, false) => {
                if let Some(url) = keys.kms_endpoint.known() {
                    check_form(Keys::KMS_ENDPOINT, url, diagnostics);
                }
                let mut kms = Kms::of(trim_value(key_id), keys.kms_endpoint.cloned(), s3);
                kms.has_own_credentials = !self.kms_credentials.is_null();
                match keys.kms_region.known() {
                    Some(region) if key_id.starts_with("arn:") && *region != kms.region => {
                        let detail = format!(
                            "kms_region is \"{region}\", but the key's ARN names \"{}\". Remove \
                             kms_region.",
                            kms.region
                        );
                        diagnostics.error(Keys::KMS_REGION, "Conflicting KMS regions", detail);
                    }
                    Some(region) => kms.region.clone_from(region),
                    None => {}
                }
                Some(Encryption::Kms(kms))
            }
            _ if keys.kms_key_id.is_unknown() || self.passphrase.is_unknown() => None,
            (given, _, has_passphrase) => {
                let summary = if given.is_some() || has_passphrase {
                    "Conflicting encryption settings"
                } else {
                    "Backups would not be encrypted"
                };
                diagnostics.error(
                    Keys::RECIPIENTS,
                    summary,
                    "Set exactly one of `recipients`, `kms_key_id` and, in a schedule or snapshot \
                     resource, `passphrase`. Generate a recipient with `age-keygen`, and keep its \
                     private key off the hosts.",
                );
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kms_region_overrides_the_bucket_but_not_an_arn() {
        let region = |key_id: &str| {
            let mut storage = Storage::default();
            storage.keys.kms_key_id = key_id.into();
            storage.keys.kms_region = "eu-west-1".into();
            let mut diagnostics = Diagnostics::default();
            match storage.encryption(Some(&S3::default()), &mut diagnostics) {
                Some(Encryption::Kms(kms)) if !diagnostics.has_errors() => Some(kms.region),
                _ => None,
            }
        };
        assert_eq!(region("alias/backups").as_deref(), Some("eu-west-1"));
        assert_eq!(region("arn:aws:kms:us-west-2:111122223333:key/1"), None);
    }

    #[test]
    fn names_the_missing_secrets_of_the_configured_blocks() {
        let cause = |secret: Attr<String>| {
            let key = AccessKey { access_key_id: "id".into(), secret_access_key: secret.clone() };
            let storage = Storage {
                s3: Attr::Known(S3Upload { key: key.clone(), ..S3Upload::default() }),
                kms_credentials: Attr::Known(KmsEncryptKey { key }),
                passphrase: Attr::Known(Passphrase { value: secret }),
                ..Storage::default()
            };
            storage.missing_secrets().cause()
        };
        let all = "s3.secret_access_key, kms_credentials.secret_access_key, passphrase.value are \
                   not set";
        assert_eq!(cause(Attr::Null).as_deref(), Some(all));
        assert_eq!(cause("secret".into()), None);
        assert_eq!(Storage::default().missing_secrets().cause(), None);
    }
}
