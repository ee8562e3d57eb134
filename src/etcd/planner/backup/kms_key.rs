//! The attributes of `etcd_backup_key`.

use formats::{backup::BackupKey, text::trim_value};
use model::{Attr, Diagnostics, List, Map, Model, Number};
use planning::config::{descriptions::AWS_CREDENTIALS, endpoint::check_base};

const DEFAULT_DELETION_DAYS: i64 = 30;
const DEFAULT_ROTATION_DAYS: i64 = 365;

/// The waiting period in days that `ScheduleKeyDeletion` accepts (KMS API reference).
const DELETION_WINDOW_DAYS: std::ops::RangeInclusive<i64> = 7..=30;
/// The rotation period in days that `EnableKeyRotation` accepts.
const ROTATION_PERIOD_DAYS: std::ops::RangeInclusive<i64> = 90..=2560;

#[derive(Clone, Debug, Default, PartialEq, Model)]
#[tf(description = format!(
    "Manages an AWS KMS key for encrypting backups. Its key policy lets the hosts encrypt backups \
     without being able to decrypt them.\n\nCredentials come from {AWS_CREDENTIALS}. KMS and IAM \
     are eventually consistent, so the provider waits up to 2 minutes for a new key or principal \
     to become visible. For an endpoint with a private CA, set `AWS_CA_BUNDLE`.\n\n\
     The caller needs the KMS actions `CreateKey`, `DescribeKey`, `EnableKey`, \
     `ScheduleKeyDeletion`, `CancelKeyDeletion`, `GetKeyPolicy`, `PutKeyPolicy`, \
     `GetKeyRotationStatus`, `EnableKeyRotation`, `CreateAlias`, `UpdateAlias`, `DeleteAlias`, \
     `ListResourceTags`, `TagResource` and `UntagResource`.\n\n\
     **Warning:** Once the key is deleted, no backup that was encrypted with it can be restored."
))]
pub struct BackupKeyConfig {
    /// Alias of the key, without the `alias/` prefix. Cannot be changed.
    pub alias: Attr<String>,
    /// ARNs of the IAM principals that may encrypt backups, such as the hosts' instance role.
    #[tf(optional)]
    pub encrypters: List<String>,
    /// ARNs of the IAM principals that may decrypt backups to restore them. The key policy grants
    /// decryption to no other principal, including account administrators. An administrator can
    /// change the policy, which the next plan reports as drift if the change is still in place.
    pub decrypters: List<String>,
    /// Tags of the key. Tags that were never set here are left alone.
    #[tf(optional)]
    pub tags: Map<String>,
    /// Period of automatic key rotation in days, from 90 to 2560. Existing backups remain readable
    /// after a rotation. Default: `365`.
    #[tf(optional)]
    pub rotation_days: Attr<Number>,
    /// Waiting period in days, from 7 to 30, during which the deletion of a destroyed key can be
    /// canceled. Default: `30`.
    #[tf(optional)]
    pub deletion_days: Attr<Number>,
    /// Whether to refuse to destroy the key. To destroy it, set this to `false` and apply first.
    /// Default: `true`.
    #[tf(optional)]
    pub deletion_protection: Attr<bool>,
    /// AWS region of the key. Cannot be changed. Default: `AWS_REGION`, or the region of the AWS
    /// profile.
    #[tf(optional)]
    pub region: Attr<String>,
    /// Custom endpoint URL for the KMS API. Default: the AWS endpoint of the region.
    #[tf(optional)]
    pub endpoint: Attr<String>,
    /// ARN of the key, for the `kms_key_id` argument of backups and snapshots.
    #[tf(computed)]
    pub arn: Attr<String>,
    /// Changes made to the key outside the provider, one sentence each. It is always planned as
    /// empty, so any drift appears in the plan and the apply repairs it.
    #[tf(computed)]
    pub drift: List<String>,
}

impl BackupKeyConfig {
    /// The desired key, with the defaults applied.
    pub fn key(&self) -> BackupKey {
        let days = |days: &Attr<Number>| days.known().and_then(Number::as_i64);
        BackupKey {
            alias: self.alias.or_default(),
            encrypters: self.encrypters.to_vec(),
            decrypters: self.decrypters.to_vec(),
            rotation_days: days(&self.rotation_days).unwrap_or(DEFAULT_ROTATION_DAYS),
            deletion_days: days(&self.deletion_days).unwrap_or(DEFAULT_DELETION_DAYS),
            tags: self.tags.to_map(),
        }
    }

    /// Validates the attributes that are known.
    pub fn check(&self) -> Diagnostics {
        let key = self.key();
        let mut diagnostics = Diagnostics::new();
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/_-".contains(&byte);
        let is_reserved = key.alias.starts_with("aws/") || key.alias.starts_with("alias/");
        let alias = &key.alias;
        if alias.is_empty() || alias.len() > 250 || !alias.bytes().all(plain) || is_reserved {
            let detail = "Use 1 to 250 letters, digits, hyphens, underscores and slashes, without \
                          the \"alias/\" prefix.";
            diagnostics.error(Self::ALIAS, "Invalid alias", detail);
        }
        if key.decrypters.is_empty() {
            let detail = "List the principals that run restores, such as your CI role. The key \
                          policy lets no other principal decrypt, not even an account \
                          administrator.";
            diagnostics.error(Self::DECRYPTERS, "No principal could decrypt the backups", detail);
        }
        for (attribute, arns) in
            [(Self::ENCRYPTERS, &key.encrypters), (Self::DECRYPTERS, &key.decrypters)]
        {
            for arn in arns.iter().filter(|arn| !arn.starts_with("arn:")) {
                let detail = format!(
                    "\"{arn}\" is not the ARN of a role or user, such as \
                     arn:aws:iam::111122223333:role/etcd."
                );
                diagnostics.error(attribute, "Invalid ARN", detail);
            }
        }
        let limits = [
            (Self::ROTATION_DAYS, &self.rotation_days, ROTATION_PERIOD_DAYS),
            (Self::DELETION_DAYS, &self.deletion_days, DELETION_WINDOW_DAYS),
        ];
        for (attribute, days, allowed) in limits {
            let is_allowed =
                |days: &Number| days.as_i64().is_some_and(|days| allowed.contains(&days));
            if !days.known().is_none_or(is_allowed) {
                let least = allowed.start();
                let most = allowed.end();
                let detail = format!("KMS accepts {least} to {most} whole days.");
                diagnostics.error(attribute, "Invalid number of days", detail);
            }
        }
        check_tags(&key, &mut diagnostics);
        if let Some(url) = self.endpoint.as_deref() {
            check_base(Self::ENDPOINT, trim_value(url), &mut diagnostics);
        }
        let all = diagnostics.clone();
        diagnostics.remove_at_attributes(&self.unknown_inputs());
        diagnostics.extend_known(all, &self.to_value());
        diagnostics
    }
}

/// The limits are those of `TagResource` in the KMS API reference.
fn check_tags(key: &BackupKey, diagnostics: &mut Diagnostics) {
    if key.tags.len() > 50 {
        diagnostics.error(BackupKeyConfig::TAGS, "Too many tags", "A KMS key can have 50 tags.");
    }
    for (name, value) in &key.tags {
        let fits = (1..=128).contains(&name.chars().count()) && value.chars().count() <= 256;
        if !fits || name.to_lowercase().starts_with("aws:") {
            let detail = format!(
                "The tag \"{name}\" needs a key of 1 to 128 characters that does not start with \
                 \"aws:\", and a value of at most 256 characters."
            );
            diagnostics.error(BackupKeyConfig::TAGS, "Invalid tag", detail);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_invalid_keys() {
        let summaries_after = |change: fn(&mut BackupKeyConfig)| {
            let mut key = BackupKeyConfig {
                alias: "etcd-backup".into(),
                encrypters: ["arn:aws:iam::111122223333:role/hosts"].into_iter().collect(),
                decrypters: ["arn:aws:iam::111122223333:role/ci"].into_iter().collect(),
                ..BackupKeyConfig::default()
            };
            change(&mut key);
            let summaries = key.check().0.into_iter().map(|diagnostic| diagnostic.summary);
            summaries.collect::<Vec<_>>().join(", ")
        };
        assert_eq!(summaries_after(|_| {}), "");
        assert_eq!(
            summaries_after(|key| key.tags = [("AWS:x", "")].into_iter().collect()),
            "Invalid tag"
        );
        assert_eq!(
            summaries_after(|key| key.decrypters = Vec::new().into()),
            "No principal could decrypt the backups"
        );
        assert_eq!(
            summaries_after(|key| key.encrypters = [""].into_iter().collect()),
            "Invalid ARN"
        );
        assert_eq!(
            summaries_after(|key| key.deletion_days = Number::from(1_i64).into()),
            "Invalid number of days"
        );
        assert_eq!(
            summaries_after(
                |key| key.deletion_days = Number::parse("7.5").expect("a number").into()
            ),
            "Invalid number of days"
        );
        assert_eq!(summaries_after(|key| key.alias = "alias/a".into()), "Invalid alias");
    }
}
