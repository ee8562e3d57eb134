//! The `etcd_backups` data source, which lists a cluster's backups in a bucket.

use async_trait::async_trait;
use futures::future::join_all;
use model::{Attribute, Block, Path, Problem, Problems, Schema, Type, Value};
use planner::{
    backup::{
        BackupName, Manifest, Rehearsed, complete, delta::Window, etcd_ansible, folder, rehearsed,
    },
    name::Name,
    timestamp::rfc3339,
};
use runtime::{config::attributes::AWS_CREDENTIALS, diagnostics::sentence, values::text};
use store::Bucket;
use tf_plugin::provider::DataSource;

/// Maximum size of a manifest, in bytes.
const MAX_MANIFEST_BYTES: u64 = 1 << 20;
/// Maximum number of manifests to read. Each takes a request, and three months of backups number in
/// the thousands.
const MAX_MANIFESTS: usize = 100;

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

fn recovery_windows() -> Attribute {
    let window = Type::object([
        ("cluster_id", Type::String),
        ("from_time", Type::String),
        ("to_time", Type::String),
        ("from_revision", Type::Number),
        ("to_revision", Type::Number),
    ]);
    Attribute::computed(
        "recovery_windows",
        Type::list(window),
        "The spans in which every revision can be [restored](../guides/point-in-time-recovery.md), newest \
         first. The space between two of them is a gap. `null` if the credentials may not list the deltas.",
    )
    .with_nested(&[
        ("cluster_id", "The `id` of the cluster that was backed up."),
        ("from_time", "The first recovery point, in RFC 3339 format."),
        ("to_time", "The last recovery point, in RFC 3339 format."),
        ("from_revision", "The lowest revision that can be restored."),
        ("to_revision", "The highest revision that can be restored."),
    ])
}

fn window_value(window: &Window) -> Value {
    Value::object([
        ("cluster_id", Value::string(host::shown(&window.cluster_id))),
        (
            "from_time",
            Value::string(rfc3339(window.first.at_s * 1000)),
        ),
        ("to_time", Value::string(rfc3339(window.last.at_s * 1000))),
        ("from_revision", Value::integer(window.first_revision)),
        ("to_revision", Value::integer(window.last.to)),
    ])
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
                description: format!(
                    "Lists the complete backups of a cluster in an S3 bucket. Use it to choose a \
                     backup to restore, or to check that the latest backup is \
                     recent.\n\nCredentials come from {AWS_CREDENTIALS}.\n\n~> **Note:** The \
                     result changes with every new backup. Using it in a resource argument causes \
                     a diff after each one."
                ),
                attributes: vec![
                    Attribute::required(
                        "cluster",
                        Type::String,
                        "Name of the cluster whose backups to list.",
                    ),
                    Attribute::computed(
                        "backups",
                        Type::list(backup()),
                        "All complete backups, newest first, including those of etcd-ansible.",
                    )
                    .with_nested(&[
                        (
                            "path",
                            "Path of the backup below the cluster's folder, for `restore.from` of \
                             `etcd_cluster`.",
                        ),
                        ("cluster_id", "The `id` of the cluster that was backed up, or `null` for a backup of etcd-ansible."),
                        ("taken_at", "When the backup was taken, in RFC 3339 format."),
                        ("size", "Size of the encrypted file in bytes."),
                        (
                            "rehearsed_at",
                            "When the backup passed a restore test, in RFC 3339 format, or `null`.",
                        ),
                        (
                            "rehearsal_failed",
                            "Whether the backup failed a restore test. The `.unrestored` file \
                             beside it has the reason.",
                        ),
                        (
                            "revision_at_least",
                            "An etcd revision that the backup is known to contain. It is set only \
                             for the latest 100 backups, and only if their manifests can be read.",
                        ),
                    ]),
                    Attribute::computed(
                        "newest",
                        newest(),
                        "Details of the latest backup, or `null` if there are no backups. For a backup of \
                         etcd-ansible, only `path` and `taken_at` are set, and its offline backups are \
                         not considered.",
                    )
                    .with_nested(&[
                        (
                            "path",
                            "Path of the backup below the cluster's folder, for `restore.from` of \
                             `etcd_cluster`.",
                        ),
                        ("taken_at", "When the backup was taken, in RFC 3339 format."),
                        ("database_size", "Size of the database in bytes."),
                        (
                            "revision_at_least",
                            "An etcd revision that the backup is known to contain. It may also \
                             contain later ones.",
                        ),
                        (
                            "etcd_version",
                            "The etcd version of the member that provided the snapshot.",
                        ),
                        (
                            "sha256",
                            "SHA-256 checksum of the database, excluding the snapshot's 32-byte \
                             trailer.",
                        ),
                    ]),
                    recovery_windows(),
                ],
                blocks: vec![<model::Attr<planner::backup::S3Place> as model::field::Blocks>::nested("s3", "")],
            },
        }
    }

    async fn read(&self, config: Value) -> (Value, Problems) {
        let mut state = config.clone();
        match find(&config).await {
            Ok((backups, newest, windows)) => {
                state.set("recovery_windows", windows);
                state.set("backups", Value::List(backups));
                state.set("newest", newest);
                (state, Problems::new())
            }
            Err(diagnostic) => (state, diagnostic.into()),
        }
    }
}

async fn find(config: &Value) -> Result<(Vec<Value>, Value, Value), Problem> {
    let failed = |error: store::Error| {
        let detail = format!("{} {}", sentence(&error.to_string()), error.hint());
        Problem::error("Cannot list the backups", detail.trim())
    };
    let name = Name::parse(&text(config, "cluster").unwrap_or_default());
    let name = name.map_err(|error| {
        Problem::error("Invalid name", sentence(&error.to_string())).at(Path::attribute("cluster"))
    })?;
    let s3 = config.get("s3");
    let settings = <planner::backup::S3Place as model::Model>::of(s3).valid().ok_or_else(|| {
        let detail = "Add an s3 block with the same bucket and the same region or endpoint as the backup \
             schedule.";
        Problem::error("Missing or invalid s3 block", detail)
    })?;
    let bucket = Bucket::open(&settings, None).await.map_err(failed)?;
    let folder = folder(&settings.prefix, &name);
    let catalogue = bucket
        .catalogue(&settings.prefix, &name)
        .await
        .map_err(failed)?;
    let windows = match catalogue.delta_files {
        Some(_) => Value::List(catalogue.windows().iter().rev().map(window_value).collect()),
        None => Value::Null,
    };
    let files = catalogue.files;
    let completed = complete(&files);
    let rehearsed = rehearsed(&files);
    let described = completed
        .iter()
        .take(MAX_MANIFESTS)
        .map(|(name, _)| describe(&bucket, &folder, name));
    let described = join_all(described).await;
    let newest = described.first().cloned().transpose().map_err(failed)?;
    let backups = completed.iter().enumerate().map(|(index, (name, size))| {
        let described = described
            .get(index)
            .and_then(|described| described.as_ref().ok());
        let revision = described.map_or(Value::Null, |described| {
            described.get("revision_at_least").clone()
        });
        let rehearsed = rehearsed.get(name);
        let rehearsed_at = match rehearsed {
            Some(Rehearsed::At(at_s)) => Some(rfc3339(at_s * 1000)),
            _ => None,
        };
        Value::object([
            ("path", Value::string(name.snapshot())),
            ("cluster_id", Value::string(&name.cluster_id)),
            ("taken_at", Value::string(rfc3339(name.taken_s * 1000))),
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
    let taken = completed.iter().map(|(name, _)| name.taken_s);
    let mut backups: Vec<(i64, Value)> = taken.zip(backups).collect();
    let inherited = etcd_ansible::backups(&files);
    let newest = match inherited.iter().find(|backup| !backup.is_offline) {
        Some(backup)
            if backups
                .first()
                .is_none_or(|(own_s, _)| backup.taken_s > *own_s) =>
        {
            inherited_newest(backup)
        }
        _ => newest.unwrap_or(Value::Null),
    };
    // A stable merge, because the names of those backups order them better than their times do.
    let mut position = 0;
    for backup in &inherited {
        position += backups[position..].partition_point(|(own_s, _)| *own_s >= backup.taken_s);
        backups.insert(position, (backup.taken_s, inherited_backup(backup)));
        position += 1;
    }
    Ok((
        backups.into_iter().map(|(_, backup)| backup).collect(),
        newest,
        windows,
    ))
}

fn inherited_newest(backup: &etcd_ansible::Backup) -> Value {
    Value::object([
        ("path", Value::string(&backup.path)),
        ("taken_at", Value::string(rfc3339(backup.taken_s * 1000))),
        ("database_size", Value::Null),
        ("revision_at_least", Value::Null),
        ("etcd_version", Value::Null),
        ("sha256", Value::Null),
    ])
}

fn inherited_backup(backup: &etcd_ansible::Backup) -> Value {
    let size = i64::try_from(backup.size).unwrap_or(i64::MAX);
    Value::object([
        ("path", Value::string(&backup.path)),
        ("cluster_id", Value::Null),
        ("taken_at", Value::string(rfc3339(backup.taken_s * 1000))),
        ("size", Value::integer(size)),
        ("rehearsed_at", Value::Null),
        ("rehearsal_failed", Value::Bool(false)),
        ("revision_at_least", Value::Null),
    ])
}

async fn describe(bucket: &Bucket, folder: &str, name: &BackupName) -> Result<Value, store::Error> {
    let path = format!("{folder}{}", name.manifest());
    let text = bucket.read(&path, MAX_MANIFEST_BYTES).await?;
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
        ("taken_at", Value::string(rfc3339(name.taken_s * 1000))),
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
