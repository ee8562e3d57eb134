//! The settings that make KMS independent of the bucket: its region and its credentials.

use model::{Attribute, Block, NestedBlock, Nesting, Problems, Type, Value};
use planner::backup::Kms;
use runtime::values::text;
use store::Credentials;

use super::bucket;

/// The name of the block with the credentials.
pub(crate) const CREDENTIALS: &str = "kms_credentials";

pub(crate) fn region_attribute() -> Attribute {
    Attribute::optional(
        "kms_region",
        Type::String,
        "AWS region of a KMS key that is not identified by its ARN. Default: the region of the bucket.",
    )
}

/// `default` completes the sentence that says what an empty block selects.
pub(crate) fn credentials_block(permission: &str, default: &str) -> NestedBlock {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    NestedBlock {
        name: CREDENTIALS,
        nesting: Nesting::Single,
        block: Block {
            description: format!(
                "Credentials for KMS, if they differ from the bucket's, as for a bucket outside AWS. \
                 An empty block selects {default}."
            ),
            attributes: vec![
                text(
                    "access_key_id",
                    &format!("ID of an access key that has `{permission}`."),
                ),
                text(
                    "secret_access_key",
                    "Secret access key for `access_key_id`.",
                )
                .write_only(),
            ],
            blocks: Vec::new(),
        },
    }
}

/// The access key for KMS in a configuration with the blocks `kms_credentials` and `s3`.
pub(crate) fn credentials(values: &Value) -> Option<Credentials> {
    match values.get(CREDENTIALS) {
        Value::Null => bucket::credentials(values.get("s3")),
        own => bucket::credentials(own),
    }
}

/// Warns if AWS KMS would get the region or the access key of another service.
pub(crate) fn check(values: &Value) -> Problems {
    let (mut problems, s3) = (Problems::default(), values.get("s3"));
    let is_unset = |name: &str| values.get(name).is_null();
    if is_unset("kms_key_id") || !is_unset("kms_endpoint") {
        return problems;
    }
    let is_elsewhere = text(s3, "endpoint").is_some_and(|url| !url.contains(".amazonaws.com"));
    if let Some(key_id) = text(values, "kms_key_id")
        && !key_id.starts_with("arn:")
        && is_unset("kms_region")
        && (s3.is_null() || is_elsewhere)
    {
        let region = Kms::of(&key_id, None, bucket::known(s3).as_ref()).region;
        let detail = format!(
            "No bucket in AWS determines the region of {key_id}, so the key is looked up in \
             \"{region}\"."
        );
        let hint = "Set kms_region, or set kms_key_id to the key's ARN.";
        problems
            .warning(
                &["kms_key_id"],
                "The region of the KMS key is not set",
                detail,
            )
            .hint(hint);
    }
    if is_elsewhere && is_unset(CREDENTIALS) && !s3.get("access_key_id").is_null() {
        problems.warning(&["kms_key_id"], "AWS KMS would get the access key of another service", "The access key in s3 is also used for KMS, but the bucket is not in AWS.").hint("Add a \
             kms_credentials block with an AWS access key, or an empty one for the default credentials.");
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warnings(endpoint: Option<&str>, more: &[(&'static str, Value)]) -> Vec<String> {
        let mut values = Value::object([("kms_key_id", Value::string("alias/backups"))]);
        if let Some(endpoint) = endpoint {
            let s3 = [
                ("bucket", "acme"),
                ("endpoint", endpoint),
                ("access_key_id", "ops"),
            ];
            values.set(
                "s3",
                Value::object(s3.map(|(name, text)| (name, Value::string(text)))),
            );
        }
        for (name, value) in more {
            values.set(name, value.clone());
        }
        let problems = check(&values).0.into_iter();
        problems.map(|problem| problem.summary).collect()
    }

    #[test]
    fn warns_if_kms_would_inherit_from_another_service() {
        let minio = Some("https://minio.example:9000");
        assert_eq!(warnings(minio, &[]).len(), 2);
        assert_eq!(
            warnings(None, &[]),
            ["The region of the KMS key is not set"]
        );
        let own = [
            ("kms_region", Value::string("eu-west-1")),
            (CREDENTIALS, Value::object([("access_key_id", Value::Null)])),
        ];
        assert_eq!(warnings(minio, &own), [""; 0]);
        assert_eq!(
            warnings(Some("https://s3.eu-west-1.amazonaws.com"), &[]),
            [""; 0]
        );
    }
}
