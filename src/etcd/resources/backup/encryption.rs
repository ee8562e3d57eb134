//! The attributes that select how backups are encrypted.

use model::{Attribute, Type, Value};
use planner::backup::Keys;
use runtime::values::{text, texts};

use super::{kms, passphrase};

/// The encryption attributes. `needs` starts the sentence that says who needs `kms:Encrypt`.
pub(crate) fn key_attributes(needs: &str) -> Vec<Attribute> {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    vec![
        Attribute::optional(
            "recipients",
            Type::list(Type::String),
            "The [age](https://age-encryption.org) public keys to encrypt backups to, as printed \
             by `age-keygen`. Keep the private keys off the hosts, so that a host can write \
             backups but cannot read them. Backups need exactly one kind of \
             encryption: `recipients`, `kms_key_id` or, where it is available, `passphrase`.",
        ),
        text(
            "kms_key_id",
            &format!(
                "ID, ARN or alias of the AWS KMS key that encrypts each backup's data key. \
                 {needs} `kms:Encrypt`, and a restore needs `kms:Decrypt`."
            ),
        ),
        text(
            "kms_endpoint",
            "Custom endpoint URL for the KMS API. Default: the AWS endpoint of the key's region.",
        ),
        kms::region_attribute(),
    ]
}

pub(crate) fn keys(values: &Value) -> Keys {
    Keys {
        recipients: texts(values, "recipients"),
        has_passphrase: !values.get(passphrase::NAME).is_null(),
        kms_key_id: text(values, "kms_key_id"),
        kms_endpoint: text(values, "kms_endpoint"),
        kms_region: text(values, "kms_region"),
        has_kms_credentials: !values.get(kms::CREDENTIALS).is_null(),
    }
}
