//! Backup storage settings: the `s3` block and the attributes beside it.

use model::{Attribute, NestedBlock, Problems, Type, Value};
use planner::backup::{S3, S3Config};
use runtime::{
    diagnostics,
    values::{text, texts},
};
use store::Credentials;

pub(crate) fn compression_attribute() -> Attribute {
    Attribute::optional(
        "compression",
        Type::String,
        "Compression to apply before encryption: `zstd` or `none`. `zstd` is recommended. A restore \
         detects the compression by itself. Default: `none`.",
    )
}

/// Validates the recipients and the CA certificate, which the planner cannot parse.
pub(crate) fn check(values: &Value) -> Problems {
    let mut problems = check_ca_certificate(values);
    let recipients = texts(values, "recipients");
    if !recipients.is_empty()
        && let Err(error) = store::check_recipients(&recipients)
    {
        let why = diagnostics::sentence(&error.to_string());
        problems.error(&["recipients"], "Invalid age recipient", why);
    }
    problems
}

/// Validates `s3.ca_certificate`, also for an endpoint without TLS.
pub(crate) fn check_ca_certificate(values: &Value) -> Problems {
    let mut problems = Problems::default();
    if let Some(pem) = text(values.get("s3"), "ca_certificate")
        && store::web::check_certificates(&pem).is_err()
    {
        problems.error(
            &["s3", "ca_certificate"],
            "Invalid CA certificate",
            "ca_certificate contains no PEM-encoded certificate. Pass the content of the file, as \
             in file(\"ca.pem\").",
        );
    }
    problems
}

/// Rejects an incomplete access key in any block, because the SDK would silently fall back to other
/// credentials. Call it only on configurations: plans and states contain no secrets.
pub(crate) fn check_access_keys(config: &Value) -> Problems {
    const KEY_PARTS: [&str; 2] = ["access_key_id", "secret_access_key"];
    let mut problems = Problems::default();
    let Some(attributes) = config.as_map() else {
        return problems;
    };
    for [given, other] in [KEY_PARTS, [KEY_PARTS[1], KEY_PARTS[0]]] {
        if config.get(given).as_str().is_some() && config.get(other).is_null() {
            problems.error(
                &[given],
                "Incomplete access key",
                format!("{given} is set, but {other} is not. Set both or neither."),
            );
        }
    }
    for (name, value) in attributes {
        problems.extend_in(name.as_str(), check_access_keys(value));
    }
    problems
}

/// The `s3` block with an access key. `rights` is the description of `access_key_id`.
pub(crate) fn block(rights: &str) -> NestedBlock {
    let mut block = place();
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    block.block.attributes.extend([
        text("access_key_id", rights),
        text(
            "secret_access_key",
            "Secret access key for `access_key_id`.",
        )
        .write_only(),
    ]);
    block
}

/// Adds the attributes that only uploads need to an `s3` block.
pub(crate) fn for_uploads(mut block: NestedBlock) -> NestedBlock {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    block.block.attributes.extend([
        text(
            "server_side_encryption",
            "The server-side encryption to request with each upload, for a bucket whose policy \
             requires the header: `AES256`, `aws:kms` or `aws:kms:dsse`. Backups are encrypted \
             before the upload in any case. Default: the bucket's own setting.",
        ),
        text(
            "sse_kms_key_id",
            "The KMS key for `server_side_encryption`. Uploads need `kms:GenerateDataKey` and \
             `kms:Decrypt` on it, so it cannot be an `etcd_backup_key`. Default: the service's own key.",
        ),
    ]);
    block
}

/// The `s3` block without an access key, for uses in which the key would be stored in the state.
pub(crate) fn place() -> NestedBlock {
    let text = |name, description: &str| Attribute::optional(name, Type::String, description);
    let attributes = vec![
        Attribute::required("bucket", Type::String, "Name of the bucket."),
        text(
            "prefix",
            "Prefix for all object keys in the bucket. Default: none.",
        ),
        text(
            "region",
            "Region of the bucket. Required unless `endpoint` is set, in which case the default \
             is `us-east-1`.",
        ),
        text(
            "endpoint",
            "URL of an S3-compatible service, such as `https://minio.example:9000`. Default: \
             Amazon S3.",
        ),
        Attribute::optional(
            "path_style",
            Type::Bool,
            "Whether to use path-style URLs instead of virtual-hosted-style URLs. Default: `true` \
             if `endpoint` is set.",
        ),
        text(
            "ca_certificate",
            "PEM-encoded CA certificates to trust in addition to the system's, such as \
             `file(\"ca.pem\")`.",
        ),
    ];
    NestedBlock::single(
        "s3",
        "The Amazon S3 or S3-compatible bucket that holds the backups.",
        attributes,
    )
}

pub(crate) fn read(s3: &Value) -> S3Config {
    let text = |name| text(s3, name);
    S3Config {
        bucket: text("bucket").unwrap_or_default(),
        prefix: text("prefix"),
        region: text("region"),
        endpoint: text("endpoint"),
        path_style: s3.get("path_style").as_bool(),
        ca_pem: text("ca_certificate"),
        server_side_encryption: text("server_side_encryption"),
        sse_kms_key_id: text("sse_kms_key_id"),
    }
}

/// The access key of a block, if it is set.
pub(crate) fn credentials(s3: &Value) -> Option<Credentials> {
    let key = text(s3, "access_key_id").zip(text(s3, "secret_access_key"));
    key.map(|(access_key_id, secret_access_key)| Credentials {
        access_key_id,
        secret_access_key,
    })
}

/// The bucket settings of a block, if the block is present and valid.
pub(crate) fn known(s3: &Value) -> Option<S3> {
    let mut problems = Problems::default();
    let bucket = read(s3).checked(&mut problems);
    (s3.as_map().is_some() && !problems.has_errors()).then_some(bucket)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_an_incomplete_access_key_in_any_block() {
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
