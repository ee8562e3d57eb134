//! The attributes that select how backups are encrypted and compressed.

use formats::{
    backup::Compression,
    text::{normalize, trim_value},
};
use model::{Attr, Diagnostics, List, Model};

#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Keys {
    /// The [age](https://age-encryption.org) public keys to encrypt backups to, as printed by
    /// `age-keygen`. Keep the private keys off the hosts, so that a host can write backups but
    /// cannot read them. Backups need exactly one kind of encryption: `recipients`, `kms_key_id`
    /// or, where it is available, `passphrase`.
    #[tf(optional)]
    pub recipients: List<String>,
    #[tf(optional, description = describe_kms_key("The caller needs"))]
    pub kms_key_id: Attr<String>,
    /// Custom endpoint URL for the KMS API. Default: the AWS endpoint of the key's region.
    #[tf(optional)]
    pub kms_endpoint: Attr<String>,
    /// AWS region of a KMS key that is not identified by its ARN. Default: the region of the
    /// bucket.
    #[tf(optional)]
    pub kms_region: Attr<String>,
    /// Compression to apply before encryption: `zstd` or `none`. A restore detects the compression
    /// by itself. Default: `none`.
    #[tf(optional)]
    pub compression: Attr<String>,
}

/// Encrypts backups with a passphrase instead of `recipients` or `kms_key_id`. The passphrase
/// protects a generated key that is stored in each backup's `.json` manifest, so keep the manifest
/// with the backup. No host receives the passphrase, except one that runs restore tests.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub struct Passphrase {
    /// The passphrase, at least 16 characters long. A schedule needs it only to install a host,
    /// or when `secrets_version` changes.
    #[tf(optional, write_only)]
    pub value: Attr<String>,
}

/// `needs` starts the sentence that says who needs `kms:Encrypt`.
pub(super) fn describe_kms_key(needs: &str) -> String {
    format!(
        "ID, ARN or alias of the AWS KMS key that encrypts each backup's data key. {needs} \
         `kms:Encrypt`, and a restore needs `kms:Decrypt`."
    )
}

impl Keys {
    /// The entries of `recipients`. Each may be the text of a recipients file, or what `age-keygen`
    /// prints.
    pub fn recipients(&self) -> Vec<String> {
        let entries = |text: &String| {
            let text = normalize(text);
            let lines = text.lines().map(|line| trim_value(line).trim_prefix("Public key: "));
            let keys = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
            let keys: Vec<String> = keys.map(str::to_owned).collect();
            // An entry without a key is an error, and must not shorten the list.
            if keys.is_empty() { vec![text] } else { keys }
        };
        self.recipients.elements().flat_map(entries).collect()
    }

    /// Parses `compression` and adds any error to `diagnostics`.
    pub fn compression(&self, diagnostics: &mut Diagnostics) -> Compression {
        match self.compression.as_deref() {
            None | Some("none") => Compression::None,
            Some("zstd") => Compression::Zstd,
            Some(other) => {
                let detail = format!("\"{other}\" is not supported. Use \"zstd\" or \"none\".");
                diagnostics.error(Self::COMPRESSION, "Invalid compression", detail);
                Compression::None
            }
        }
    }
}
