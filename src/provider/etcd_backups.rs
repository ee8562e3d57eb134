//! `etcd_backups`: the backups of a cluster in a bucket.

use async_trait::async_trait;
use futures::future::join_all;
use planner::{
    backup::{BackupName, Manifest, Rehearsed, complete, folder, rehearsed},
    name::Name,
};
use store::Bucket;
use tf_plugin::{
    Attribute, Block, Diagnostic, Diagnostics, Path, Schema, Type, Value, provider::DataSource,
};
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

use crate::{bucket, common::text, report::sentence};

/// Largest manifest, in bytes.
const MANIFEST: u64 = 1 << 20;
/// Manifests that are read, a request each: three months of backups are thousands.
const DESCRIBED: usize = 100;

/// The data source.
pub(crate) struct EtcdBackups;

fn backup() -> Type {
    Type::object([
        ("path", Type::String),
        ("cluster_id", Type::String),
        ("taken_at", Type::String),
        ("size", Type::Number),
        ("rehearsed_at", Type::String),
        ("rehearsal_failed", Type::Bool),
        ("revision_at_least", Type::Number),
    ])
}

fn newest() -> Type {
    Type::object([
        ("path", Type::String),
        ("taken_at", Type::String),
        ("database_size", Type::Number),
        ("revision_at_least", Type::Number),
        ("etcd_version", Type::String),
        ("sha256", Type::String),
    ])
}

/// In RFC 3339, from seconds since 1970.
pub(crate) fn instant(seconds: i64) -> String {
    let at = OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    at.format(&Rfc3339).unwrap_or_default()
}

#[async_trait]
impl DataSource for EtcdBackups {
    fn type_name(&self) -> &'static str {
        "etcd_backups"
    }

    fn schema(&self) -> Schema {
        Schema {
            version: 0,
            block: Block {
                description: "The backups of a cluster in a bucket. Each was confirmed by the store when it was written. \
                              Credentials come from where AWS' own tools look: `AWS_ACCESS_KEY_ID` and \
                              `AWS_SECRET_ACCESS_KEY`, a profile, or the role of the machine."
                    .to_owned(),
                attributes: vec![
                    Attribute::required("cluster", Type::String, "Name of the cluster."),
                    Attribute::computed(
                        "backups",
                        Type::list(backup()),
                        "All of them, the newest first. `path` is what `restore.from` of a cluster takes, `taken_at` is in \
                         RFC 3339, and `size` is that of the encrypted file in bytes. `rehearsed_at` is when it was restored to see that \
                         it can be, or `null`. With `rehearsal_failed`, the file `.unrestored` beside it says why. \
                         `revision_at_least` is reported for the newest 100 whose manifests can be read.",
                    ),
                    Attribute::computed(
                        "newest",
                        newest(),
                        "What is known of the newest one; `null` if there is none.",
                    ),
                ],
                blocks: vec![bucket::place()],
            },
        }
    }

    async fn read(&self, config: Value) -> (Value, Diagnostics) {
        let mut state = config.clone();
        match find(&config).await {
            Ok((backups, newest)) => {
                state.set("backups", Value::List(backups));
                state.set("newest", newest);
                (state, Diagnostics::new())
            }
            Err(diagnostic) => (state, diagnostic.into()),
        }
    }
}

async fn find(config: &Value) -> Result<(Vec<Value>, Value), Diagnostic> {
    let failed = |error: store::Error| {
        let detail = format!("{} {}", sentence(&error.to_string()), error.hint());
        Diagnostic::error("The backups cannot be listed", detail.trim())
    };
    let name = Name::parse(&text(config, "cluster").unwrap_or_default());
    let name = name.map_err(|error| {
        Diagnostic::error("Invalid name", sentence(&error.to_string()))
            .at(Path::attribute("cluster"))
    })?;
    let s3 = config.get("s3");
    let settings = bucket::known(s3).ok_or_else(|| {
        let detail = "Add a block s3 with the bucket, and its region or endpoint, as the backup schedule has it.";
        Diagnostic::error("Which bucket?", detail)
    })?;
    let bucket = Bucket::open(&settings, None).await.map_err(failed)?;
    let folder = folder(&settings.prefix, &name);
    let files = bucket.list(&folder).await.map_err(failed)?;
    let whole = complete(&files);
    let rehearsed = rehearsed(&files);
    let described = whole
        .iter()
        .take(DESCRIBED)
        .map(|(name, _)| describe(&bucket, &folder, name));
    let described = join_all(described).await;
    let newest = described.first().cloned().transpose().map_err(failed)?;
    let backups = whole.iter().enumerate().map(|(index, (name, size))| {
        let described = described
            .get(index)
            .and_then(|described| described.as_ref().ok());
        let revision = described.map_or(Value::Null, |described| {
            described.get("revision_at_least").clone()
        });
        let rehearsed = rehearsed.get(name);
        let rehearsed_at = match rehearsed {
            Some(Rehearsed::At(at_s)) => Some(instant(*at_s)),
            _ => None,
        };
        Value::object([
            ("path", Value::string(name.snapshot())),
            ("cluster_id", Value::string(&name.cluster_id)),
            ("taken_at", Value::string(instant(name.taken_s))),
            (
                "size",
                Value::integer(i64::try_from(*size).unwrap_or(i64::MAX)),
            ),
            ("rehearsed_at", Value::optional_string(rehearsed_at)),
            (
                "rehearsal_failed",
                Value::Bool(rehearsed == Some(&Rehearsed::Failed)),
            ),
            ("revision_at_least", revision),
        ])
    });
    Ok((backups.collect(), newest.unwrap_or(Value::Null)))
}

async fn describe(bucket: &Bucket, folder: &str, name: &BackupName) -> Result<Value, store::Error> {
    let path = format!("{folder}{}", name.manifest());
    let text = bucket.read(&path, MANIFEST).await?;
    let manifest: Manifest = serde_json::from_slice(&text).map_err(|error| {
        store::Error::new(
            store::Kind::Damaged,
            format!("reading {path}"),
            error.to_string(),
        )
    })?;
    let size = i64::try_from(manifest.size).unwrap_or(i64::MAX);
    Ok(Value::object([
        ("path", Value::string(name.snapshot())),
        ("taken_at", Value::string(instant(name.taken_s))),
        ("database_size", Value::integer(size)),
        (
            "revision_at_least",
            Value::integer(manifest.revision_at_least),
        ),
        (
            "etcd_version",
            Value::string(host::shown(&manifest.etcd_version)),
        ),
        ("sha256", Value::string(host::shown(&manifest.sha256))),
    ]))
}
