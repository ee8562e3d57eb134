//! The secrets of a backup schedule on a host.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::job::{Encryption, Job, Kms, ProtectedKey, Proxy};
use crate::{digest::sha256, keywords::keywords};

keywords! {
    /// One entry of [`Secrets`], named after the attribute that sets it.
    SecretName {
        BucketKey = "s3.secret_access_key",
        KmsKey = "kms_credentials.secret_access_key",
        /// The key that the passphrase protects.
        ProtectedKey = "passphrase.value",
        /// The passphrase itself, which only restore tests need.
        Passphrase = "passphrase.value for rehearsal",
        DeletingKey = "retention.secret_access_key",
        ReadingKey = "rehearsal.secret_access_key",
        KmsReadingKey = "rehearsal.kms_credentials.secret_access_key",
        Identity = "rehearsal.identity",
        SuccessUrl = "ping.success_url",
        FailureUrl = "ping.failure_url",
        RehearsalUrl = "ping.rehearsal_url",
        ProxyUrl = "proxy.url",
        NoProxy = "proxy.no_proxy",
    }
}

/// Secrets by name, each with its access key ID or an empty string.
pub type SecretInventory = BTreeMap<SecretName, String>;

/// The part of a schedule's manifest that the helper reads.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnverifiedSecrets {
    /// The secrets that this host received after the other hosts. They are listed until the host
    /// has taken a backup.
    #[serde(default, rename = "unverified_secrets", skip_serializing_if = "BTreeSet::is_empty")]
    pub secrets: BTreeSet<SecretName>,
}

/// AWS credentials. They must never be printed.
#[derive(Clone, Serialize, Deserialize)]
pub struct Credentials {
    pub access_key_id: String,
    pub secret_access_key: String,
}

/// The content of a schedule's secrets file. It must never be printed.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Secrets {
    /// Credentials for the bucket. Defaults to the host's own role.
    #[serde(flatten)]
    pub writing: Option<Credentials>,
    /// Credentials for deleting expired backups. Defaults to `writing`.
    #[serde(default)]
    pub deleting: Option<Credentials>,
    /// Credentials for restore tests. Defaults to `writing`.
    #[serde(default)]
    pub reading: Option<Credentials>,
    /// The age private key that decrypts backups that are not encrypted with KMS.
    #[serde(default)]
    pub identity: Option<String>,
    /// The passphrase, on the host that runs restore tests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passphrase: Option<String>,
    /// The key of [`Encryption::Passphrase`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protected_key: Option<ProtectedKey>,
    /// The URL to call after a verified backup.
    pub success_url: Option<String>,
    /// The URL to call after a failed backup.
    pub failure_url: Option<String>,
    /// The URL to call after a successful restore test.
    #[serde(default)]
    pub rehearsal_url: Option<String>,
    /// Credentials for a KMS key that has its own. Defaults to the host's own role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kms_writing: Option<Credentials>,
    /// Credentials for KMS in restore tests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kms_reading: Option<Credentials>,
    /// The proxy for the bucket, KMS and the URLs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy: Option<Proxy>,
}

impl Job {
    /// Sends the requests to the bucket and to KMS through the proxy of the schedule's secrets.
    pub fn use_proxy(&mut self, secrets: &Secrets) {
        if let Some(s3) = &mut self.s3 {
            s3.proxy.clone_from(&secrets.proxy);
        }
        if let Encryption::Kms(kms) = &mut self.encryption {
            kms.proxy.clone_from(&secrets.proxy);
        }
    }
}

impl SecretName {
    pub fn is_ping_url(&self) -> bool {
        matches!(self, Self::SuccessUrl | Self::FailureUrl | Self::RehearsalUrl)
    }
}

impl Secrets {
    /// The secrets that are set, each with its access key ID or an empty string. The inventory
    /// reveals no more than a state does.
    pub fn inventory(&self) -> SecretInventory {
        let id = |key: &Option<Credentials>| Some(key.as_ref()?.access_key_id.clone());
        let present =
            |text: Option<&String>| text.is_some_and(|text| !text.is_empty()).then(String::new);
        let proxy = self.proxy.as_ref();
        let all = [
            (SecretName::BucketKey, id(&self.writing)),
            (SecretName::DeletingKey, id(&self.deleting)),
            (SecretName::ReadingKey, id(&self.reading)),
            (SecretName::KmsKey, id(&self.kms_writing)),
            (SecretName::KmsReadingKey, id(&self.kms_reading)),
            (SecretName::Identity, present(self.identity.as_ref())),
            (
                SecretName::ProtectedKey,
                present(self.protected_key.as_ref().map(|key| &key.identity)),
            ),
            (SecretName::Passphrase, present(self.passphrase.as_ref())),
            (SecretName::SuccessUrl, present(self.success_url.as_ref())),
            (SecretName::FailureUrl, present(self.failure_url.as_ref())),
            (SecretName::RehearsalUrl, present(self.rehearsal_url.as_ref())),
            (SecretName::ProxyUrl, present(proxy.map(|proxy| &proxy.url))),
            (SecretName::NoProxy, present(proxy.map(|proxy| &proxy.no_proxy))),
        ];
        all.into_iter().filter_map(|(name, id)| Some((name, id?))).collect()
    }

    /// These secrets, with the values of `stored` for the names in `kept`.
    ///
    /// # Errors
    /// The name of a kept secret that `stored` lacks.
    pub fn keeping(
        mut self,
        stored: &Self,
        kept: impl IntoIterator<Item = SecretName>,
    ) -> Result<Self, SecretName> {
        let available = stored.inventory();
        let stored_proxy = stored.proxy.clone().unwrap_or_default();
        for name in kept {
            match name {
                _ if !available.contains_key(&name) => return Err(name),
                SecretName::BucketKey => self.writing.clone_from(&stored.writing),
                SecretName::DeletingKey => self.deleting.clone_from(&stored.deleting),
                SecretName::ReadingKey => self.reading.clone_from(&stored.reading),
                SecretName::KmsKey => self.kms_writing.clone_from(&stored.kms_writing),
                SecretName::KmsReadingKey => self.kms_reading.clone_from(&stored.kms_reading),
                SecretName::Identity => self.identity.clone_from(&stored.identity),
                SecretName::ProtectedKey => self.protected_key.clone_from(&stored.protected_key),
                SecretName::Passphrase => self.passphrase.clone_from(&stored.passphrase),
                SecretName::SuccessUrl => self.success_url.clone_from(&stored.success_url),
                SecretName::FailureUrl => self.failure_url.clone_from(&stored.failure_url),
                SecretName::RehearsalUrl => self.rehearsal_url.clone_from(&stored.rehearsal_url),
                SecretName::ProxyUrl => {
                    self.proxy.get_or_insert_default().url.clone_from(&stored_proxy.url);
                }
                SecretName::NoProxy => {
                    self.proxy.get_or_insert_default().no_proxy.clone_from(&stored_proxy.no_proxy);
                }
                SecretName::Other(_) => return Err(name),
            }
        }
        Ok(self)
    }

    /// The digests of the secrets that no backup can verify, which the hosts of a schedule compare
    /// instead. The digests must stay as secret as the values.
    pub fn digests(&self) -> BTreeMap<SecretName, String> {
        let digest = |url: &Option<String>| {
            url.as_ref().filter(|url| !url.is_empty()).map(|url| sha256(url.as_bytes()))
        };
        let passphrase_id = self.protected_key.as_ref().and_then(|key| key.passphrase_id.clone());
        let all = [
            (SecretName::ProtectedKey, passphrase_id),
            (SecretName::SuccessUrl, digest(&self.success_url)),
            (SecretName::FailureUrl, digest(&self.failure_url)),
            (SecretName::RehearsalUrl, digest(&self.rehearsal_url)),
        ];
        all.into_iter().filter_map(|(name, digest)| Some((name, digest?))).collect()
    }

    /// The names of those secrets whose [digests](Self::digests) are not the given ones.
    pub fn differences(&self, given: impl IntoIterator<Item = (String, String)>) -> Vec<String> {
        let own = self.digests();
        let differs = |(name, digest): &(String, String)| {
            let name = SecretName::parse(name);
            match own.get(&name) {
                Some(own) => own != digest,
                // A new version has withdrawn that URL.
                None => name.is_ping_url() && own.keys().any(SecretName::is_ping_url),
            }
        };
        given.into_iter().filter(differs).map(|(name, _)| name).collect()
    }

    /// The credentials with which KMS encrypts the key of a backup.
    pub fn encrypting(&self, encryption: &Encryption) -> Option<&Credentials> {
        match encryption {
            Encryption::Kms(kms) if kms.has_own_credentials => self.kms_writing.as_ref(),
            _ => self.writing.as_ref(),
        }
    }

    /// The credentials with which KMS decrypts the key of a backup in a restore test.
    pub fn decrypting(&self, kms: &Kms) -> Option<&Credentials> {
        let default = if kms.has_own_credentials {
            self.kms_writing.as_ref()
        } else {
            self.reading.as_ref().or(self.writing.as_ref())
        };
        self.kms_reading.as_ref().or(default)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kms_with_its_own_credentials_never_gets_those_of_the_bucket() {
        let key = |id: &str| {
            Some(Credentials { access_key_id: id.to_owned(), secret_access_key: String::new() })
        };
        let used = |secrets: &Secrets, has_own_credentials| {
            let kms = Kms { has_own_credentials, ..Kms::of("alias/backups", None, None) };
            let decrypting = secrets.decrypting(&kms);
            let keys = [secrets.encrypting(&Encryption::Kms(kms)), decrypting];
            keys.map(|key| key.map_or("role", |key| key.access_key_id.as_str()).to_owned())
        };
        let mut secrets =
            Secrets { writing: key("writer"), reading: key("reader"), ..Secrets::default() };
        assert_eq!(used(&secrets, false), ["writer", "reader"]);
        assert_eq!(used(&secrets, true), ["role", "role"]);
        (secrets.kms_writing, secrets.kms_reading) = (key("encrypter"), key("decrypter"));
        assert_eq!(used(&secrets, true), ["encrypter", "decrypter"]);
    }

    fn of_week(week: &str) -> Secrets {
        let text = |what: &str| Some(format!("{what} of {week}"));
        let key = |id: &str| {
            Some(Credentials { access_key_id: id.to_owned(), secret_access_key: week.to_owned() })
        };
        Secrets {
            writing: key("writer"),
            deleting: key("deleter"),
            reading: key("reader"),
            identity: text("identity"),
            passphrase: text("passphrase"),
            protected_key: Some(ProtectedKey {
                recipient: week.to_owned(),
                identity: week.to_owned(),
                passphrase_id: text("ID"),
            }),
            success_url: text("success"),
            failure_url: text("failure"),
            rehearsal_url: text("rehearsal"),
            kms_writing: key("encrypter"),
            kms_reading: key("decrypter"),
            proxy: Some(Proxy { url: week.to_owned(), no_proxy: week.to_owned() }),
        }
    }

    fn json(secrets: &Secrets) -> String {
        serde_json::to_string(secrets).expect("plain data")
    }

    #[test]
    fn every_secret_can_be_kept_whether_or_not_another_is_given() {
        let stored = of_week("today");
        for given in [of_week("yesterday"), Secrets::default()] {
            let merged = given.keeping(&stored, stored.inventory().into_keys()).expect("stored");
            assert_eq!(json(&merged), json(&stored));
        }
        assert!(!format!("{:?}", stored.inventory()).contains("today"));
    }

    #[test]
    fn only_the_named_secrets_are_kept_and_they_must_be_stored() {
        let merged = of_week("new").keeping(&of_week("old"), [SecretName::ProxyUrl]);
        let proxy = merged.expect("stored").proxy.expect("a proxy");
        assert_eq!((&*proxy.url, &*proxy.no_proxy), ("old", "new"));
        let missing = of_week("new").keeping(&Secrets::default(), [SecretName::BucketKey]);
        assert_eq!(missing.err(), Some(SecretName::BucketKey));
    }

    #[test]
    fn a_missing_secret_is_a_difference_only_if_it_is_a_withdrawn_url() {
        let given = || {
            let digests = of_week("new").digests().into_iter();
            digests.map(|(name, digest)| (name.to_string(), digest))
        };
        let stored = Secrets { failure_url: None, ..of_week("new") };
        assert_eq!(stored.differences(given()), ["ping.failure_url"]);
        assert_eq!(of_week("old").differences(given()).len(), 4);
        assert_eq!(Secrets::default().differences(given()), [""; 0]);
        assert_eq!(of_week("new").differences(given()), [""; 0]);
    }
}
