//! The secrets that a schedule's configuration calls for.

use std::collections::BTreeSet;

use formats::{
    backup::{SecretInventory, SecretName},
    text::trim_value,
};

use super::config::Config;
use crate::backup::AccessKey;

/// The secrets that a configuration calls for, without their values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Needs {
    /// The secrets that at least one host requires.
    pub(super) required: SecretInventory,
    pub(super) has_ping: bool,
    /// Whether the previous configuration has the same `secrets_version`.
    pub(super) is_version_applied: bool,
    /// The access keys whose ID differs from that of the previous configuration.
    pub(super) new_key_ids: BTreeSet<SecretName>,
    /// Whether a recipient was removed, which may be that of the stored identity.
    pub(super) replaces_identity: bool,
}

impl Needs {
    pub(super) fn of(config: &Config) -> Self {
        let id = |key: AccessKey| key.access_key_id.as_deref().map(|id| trim_value(id).to_owned());
        let storage = &config.storage;
        let rehearsal = config.rehearsal.or_default();
        let rehearses = config.rehearsal.known().is_some();
        let has_passphrase = storage.passphrase.known().is_some();
        let has_recipients = !storage.keys.recipients().is_empty();
        let all = [
            (SecretName::BucketKey, id(storage.s3.or_default().key)),
            (SecretName::KmsKey, id(storage.kms_credentials.or_default().key)),
            (SecretName::ProtectedKey, has_passphrase.then(String::new)),
            (SecretName::Passphrase, (rehearses && has_passphrase).then(String::new)),
            (SecretName::DeletingKey, id(config.retention.or_default().key)),
            (SecretName::KmsReadingKey, id(rehearsal.kms_credentials.or_default().key)),
            (SecretName::ReadingKey, id(rehearsal.key)),
            (SecretName::Identity, (rehearses && has_recipients).then(String::new)),
            (SecretName::ProxyUrl, config.proxy.known().is_some().then(String::new)),
        ];
        Self {
            required: all.into_iter().filter_map(|(name, id)| Some((name, id?))).collect(),
            has_ping: config.ping.known().is_some(),
            ..Self::default()
        }
    }

    /// A copy with only the access key IDs. Of these needs, only a change of an ID counts as a
    /// change of the settings.
    pub(super) fn key_ids(&self) -> Self {
        let mut required = self.required.clone();
        required.retain(|_, id| !id.is_empty());
        Self { required, ..Self::default() }
    }
}
