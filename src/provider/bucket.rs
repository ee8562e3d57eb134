//! Where backups go and their encryption: the block `s3`, and the attributes about keys beside it.

use planner::{
    backup::{Keys, S3, S3Config},
    problem::Problems,
};
use store::Credentials;
use tf_plugin::{Attribute, Block, NestedBlock, Nesting, Type, Value};

use crate::{
    common::{text, texts},
    report,
};

/// Attributes for the encryption keys. `needs` begins a sentence about the right to encrypt.
pub(crate) fn key_attributes(needs: &str) -> Vec<Attribute> {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    vec![
        Attribute::optional(
            "recipients",
            Type::list(Type::String),
            "Public keys that the backups are encrypted for: recipients of [age](https://age-encryption.org), which `age-keygen` prints. \
             Keep the identities off the hosts: then a host can write backups and not read them. Either this or \
             `kms_key_id`.",
        ),
        text(
            "kms_key_id",
            &format!(
                "Id, ARN or alias of an AWS KMS key that guards the key of each backup. {needs} `kms:Encrypt`, and a \
                 restore needs `kms:Decrypt`."
            ),
        ),
        text("kms_endpoint", "URL of a KMS that is not AWS' own."),
    ]
}

/// What these attributes say.
pub(crate) fn keys(values: &Value) -> Keys {
    Keys {
        recipients: texts(values, "recipients"),
        kms_key_id: text(values, "kms_key_id"),
        kms_endpoint: text(values, "kms_endpoint"),
    }
}

/// What is wrong with keys and bucket that their reading does not find.
pub(crate) fn check(values: &Value) -> Problems {
    let (mut problems, s3) = (Problems::default(), values.get("s3"));
    let recipients = texts(values, "recipients");
    if !recipients.is_empty()
        && let Err(error) = store::check_recipients(&recipients)
    {
        let why = report::sentence(&error.to_string());
        problems.error(&["recipients"], "Not a recipient", why);
    }
    if let Some(pem) = text(s3, "ca_certificate")
        && store::web::check_certificates(&pem).is_err()
    {
        problems.error(
            &["s3", "ca_certificate"],
            "Not a certificate",
            "It holds no certificate in PEM. Give the content of the file, by file(\"ca.pem\").",
        );
    }
    problems
}

/// Refuses half an access key in any block of a configuration: other credentials would be used in silence. Plans and
/// states have no secrets, so this is for configurations alone.
pub(crate) fn check_access_keys(config: &Value) -> Problems {
    const HALVES: [&str; 2] = ["access_key_id", "secret_access_key"];
    let mut problems = Problems::default();
    let Some(attributes) = config.as_map() else {
        return problems;
    };
    for [given, other] in [HALVES, [HALVES[1], HALVES[0]]] {
        if config.get(given).as_str().is_some() && config.get(other).is_null() {
            problems.error(
                &[given],
                "Half an access key",
                format!("Give {other} too, or neither."),
            );
        }
    }
    for (name, value) in attributes {
        problems.extend_in(name, check_access_keys(value));
    }
    problems
}

/// The block with an access key; `rights` says what that is for.
pub(crate) fn block(rights: &str) -> NestedBlock {
    let mut block = place();
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    block.block.attributes.extend([
        text("access_key_id", rights),
        text("secret_access_key", "Its secret part.").write_only(),
    ]);
    block
}

/// The block without one: what a data source is given stands in the state.
pub(crate) fn place() -> NestedBlock {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    let attributes = vec![
        Attribute::required("bucket", Type::String, "Name of the bucket."),
        text(
            "prefix",
            "What all paths in the bucket begin with. Default: nothing.",
        ),
        text(
            "region",
            "Region of the bucket. Default, with `endpoint`: `us-east-1`.",
        ),
        text(
            "endpoint",
            "URL of a service that is not AWS' own, such as `https://minio.example:9000`.",
        ),
        Attribute::optional(
            "path_style",
            Type::Bool,
            "Name the bucket in the path of URLs and not in the host. Default: `true` with `endpoint`.",
        ),
        text(
            "ca_certificate",
            "Certificates to trust beside those of the system, in PEM: `file(\"ca.pem\")`.",
        ),
    ];
    NestedBlock {
        name: "s3",
        nesting: Nesting::Single,
        block: Block {
            description: "A bucket of S3, or of a service that speaks like it.".to_owned(),
            attributes,
            blocks: Vec::new(),
        },
    }
}

/// What a block says.
pub(crate) fn read(s3: &Value) -> S3Config {
    let text = |name| text(s3, name);
    S3Config {
        bucket: text("bucket").unwrap_or_default(),
        prefix: text("prefix"),
        region: text("region"),
        endpoint: text("endpoint"),
        path_style: s3.get("path_style").as_bool(),
        ca_pem: text("ca_certificate"),
    }
}

/// The access key of a block, if it has one.
pub(crate) fn credentials(s3: &Value) -> Option<Credentials> {
    let key = text(s3, "access_key_id").zip(text(s3, "secret_access_key"));
    key.map(|(access_key_id, secret_access_key)| Credentials {
        access_key_id,
        secret_access_key,
    })
}

/// The bucket of a block, if it can be one.
pub(crate) fn known(s3: &Value) -> Option<S3> {
    let mut problems = Problems::default();
    let bucket = read(s3).checked(&mut problems);
    (s3.as_map().is_some() && !problems.has_errors()).then_some(bucket)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_an_access_key_is_refused_in_any_block() {
        let refused = |id: Value, secret: Value| {
            let s3 = Value::object([("access_key_id", id), ("secret_access_key", secret)]);
            check_access_keys(&Value::object([("restore", Value::object([("s3", s3)]))]))
                .has_errors()
        };
        let given = || Value::string("x");
        assert!(refused(given(), Value::Null) && refused(Value::Null, given()));
        assert!(!refused(given(), given()) && !refused(given(), Value::unknown()));
        assert!(!refused(Value::Null, Value::Null));
    }
}
