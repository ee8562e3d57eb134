//! The `etcd_backups` data source, which lists a cluster's backups in a bucket.

use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use model::{Attr, Diagnostic, Diagnostics, List, Model, Schema};
use planner::{
    backup::{
        BackupName, ClusterIdentity, Lineage, Manifest, RestoreTestResult, S3Place, delta::Window,
        etcd_ansible, folder, near_misses,
    },
    config::descriptions::AWS_CREDENTIALS,
    etcd_status::{WINDOWS_PERIOD, windows_period},
    name::Name,
    timestamp::rfc3339,
};
use runtime::diagnostics::sentence;
use store::Bucket;
use tf_plugin::provider::DataSource;

use crate::backup::bucket::check_ca_certificate;

/// Maximum number of manifests to read. Each takes a request, and three months of backups number in
/// the thousands.
const MAX_MANIFESTS: usize = 100;

pub(crate) struct EtcdBackups;

#[derive(Clone, Debug, Default, PartialEq, Model)]
#[tf(description = format!(
    "Lists the complete backups of a cluster in an S3 bucket. Use it to choose a \
     backup to restore, or to check that the latest backup is \
     recent.\n\nCredentials come from {AWS_CREDENTIALS}.\n\n**Note:** The \
     result changes with every new backup. Using it in a resource argument causes \
     a diff after each one."
))]
pub(crate) struct Config {
    /// Name of the cluster whose backups to list.
    cluster: Attr<String>,
    /// All complete backups, newest first, including those of etcd-ansible.
    #[tf(computed, nested)]
    backups: List<Backup>,
    /// Details of the latest backup, or `null` if there are no backups. For a backup of
    /// etcd-ansible, only `path` and `taken_at` are set, and its offline backups are not
    /// considered. Neither is what a cluster wrote after a recovery had superseded it.
    #[tf(computed, nested)]
    newest: Attr<Details>,
    /// The spans in which every revision can be [restored](../guides/point-in-time-recovery.md),
    /// newest first. The space between two of them is a gap. `null` if the credentials may not list
    /// the deltas.
    #[tf(computed, nested)]
    recovery_windows: List<RecoveryWindow>,
    /// How long before the latest backup `recovery_windows` start, if the bucket has more deltas
    /// than one request lists. Each further day of deltas costs up to two requests. Default:
    /// `"336h"` (14 days).
    #[tf(optional)]
    recovery_windows_period: Attr<String>,
    /// The start of that period in RFC 3339 format, or `null` if all deltas were listed.
    #[tf(computed)]
    recovery_windows_since: Attr<String>,
    #[tf(block)]
    s3: Attr<S3Place>,
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
struct Backup {
    /// Path of the backup below the cluster's folder, for `restore.from` of `etcd_cluster`.
    path: Attr<String>,
    /// The `id` of the cluster that was backed up, or `null` for a backup of etcd-ansible.
    cluster_id: Attr<String>,
    /// The `incarnation` of that cluster, or `null` for a backup of etcd-ansible.
    incarnation: Attr<i64>,
    /// When the backup was taken, in RFC 3339 format.
    taken_at: Attr<String>,
    /// Size of the encrypted file in bytes.
    size: Attr<i64>,
    /// When the backup passed a restore test, in RFC 3339 format, or `null`.
    rehearsed_at: Attr<String>,
    /// Whether the backup failed a restore test. The `.unrestored` file beside it has the reason.
    rehearsal_failed: Attr<bool>,
    /// An etcd revision that the backup is known to contain. It is set only for the latest 100
    /// backups, and only if their manifests can be read.
    revision_at_least: Attr<i64>,
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
struct Details {
    /// Path of the backup below the cluster's folder, for `restore.from` of `etcd_cluster`.
    path: Attr<String>,
    /// When the backup was taken, in RFC 3339 format.
    taken_at: Attr<String>,
    /// Size of the database in bytes.
    database_size: Attr<i64>,
    /// An etcd revision that the backup is known to contain. It may also contain later ones.
    revision_at_least: Attr<i64>,
    /// The etcd version of the member that provided the snapshot.
    etcd_version: Attr<String>,
    /// SHA-256 checksum of the database, excluding the snapshot's 32-byte trailer.
    sha256: Attr<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
struct RecoveryWindow {
    /// The `id` of the cluster that was backed up.
    cluster_id: Attr<String>,
    /// The first recovery point, in RFC 3339 format.
    from_time: Attr<String>,
    /// The last recovery point, in RFC 3339 format.
    to_time: Attr<String>,
    /// The lowest revision that can be restored.
    from_revision: Attr<i64>,
    /// The highest revision that can be restored.
    to_revision: Attr<i64>,
}

fn time(seconds: i64) -> Attr<String> {
    rfc3339(seconds * 1000).into()
}

fn size(bytes: u64) -> Attr<i64> {
    i64::try_from(bytes).unwrap_or(i64::MAX).into()
}

fn recovery_window(window: &Window) -> RecoveryWindow {
    RecoveryWindow {
        cluster_id: ClusterIdentity::parse(&window.cluster_id).id.into(),
        from_time: time(window.first.at_s),
        to_time: time(window.last.at_s),
        from_revision: window.first_revision.into(),
        to_revision: window.last.to.into(),
    }
}

impl DataSource<Config> for EtcdBackups {
    fn type_name(&self) -> &'static str {
        "etcd_backups"
    }

    fn schema(&self) -> Schema {
        Config::schema()
    }

    fn validate<'a>(&'a self, config: &'a Config) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let place = config.s3.or_default();
            let mut diagnostics = near_misses(&place, &Attr::Null);
            diagnostics.extend(check_ca_certificate(&place));
            if let Err(invalid) = period(config) {
                diagnostics.push(invalid);
            }
            diagnostics.extend(config.s3.known().map_or_default(S3Place::errors));
            diagnostics
        })
    }

    fn read(&self, config: Config) -> BoxFuture<'_, (Option<Config>, Diagnostics)> {
        Box::pin(async move {
            match find(&config).await {
                Ok(state) => (Some(state), Diagnostics::new()),
                Err(diagnostic) => (Some(config), diagnostic.into()),
            }
        })
    }
}

fn period(config: &Config) -> Result<Duration, Diagnostic> {
    let text = config.recovery_windows_period.as_deref().unwrap_or(WINDOWS_PERIOD);
    windows_period(text).map_err(|detail| {
        Diagnostic::error("Invalid period", detail).at(Config::RECOVERY_WINDOWS_PERIOD)
    })
}

async fn find(config: &Config) -> Result<Config, Diagnostic> {
    let failed = |error: store::Error| {
        let detail = format!("{} {}", sentence(&error.to_string()), error.hint());
        Diagnostic::error("Cannot list the backups", detail.trim())
    };
    let name = Name::parse(&config.cluster.or_default());
    let name = name.map_err(|error| {
        Diagnostic::error("Invalid name", sentence(&error.to_string())).at(Config::CLUSTER)
    })?;
    let place = config.s3.known().ok_or_else(|| {
        let detail = "Add an s3 block with the same bucket and the same region or endpoint as the \
                      backup schedule.";
        Diagnostic::error("Missing s3 block", detail)
    })?;
    // Core has validated the known values.
    let settings = place.checked(&mut Diagnostics::new());
    let bucket = Bucket::open(&settings, None).await.map_err(failed)?;
    let folder = folder(&settings.prefix, &name);
    let catalogue = bucket.catalogue(&settings.prefix, &name, Some(period(config)?)).await;
    let mut catalogue = catalogue.map_err(failed)?;
    bucket.read_manifests(&folder, &mut catalogue, &Lineage::default()).await.map_err(failed)?;
    let recovery_windows = match catalogue.delta_files {
        Some(_) => catalogue.windows().iter().rev().map(recovery_window).collect(),
        None => Attr::Null,
    };
    let completed = catalogue.backups();
    let rehearsed = catalogue.restore_tests();
    let described =
        completed.iter().take(MAX_MANIFESTS).map(|(name, _)| describe(&bucket, &folder, name));
    let described = join_all(described).await;
    let current = catalogue.newest_current();
    let newest = match &current {
        Some(name) => Some(describe(&bucket, &folder, name).await.map_err(failed)?),
        None => None,
    };
    let backups = completed.iter().enumerate().map(|(index, (name, bytes))| {
        let described = described.get(index).and_then(|described| described.as_ref().ok());
        let rehearsed = rehearsed.get(name);
        Backup {
            path: name.snapshot().into(),
            cluster_id: name.cluster_identity().id.into(),
            incarnation: i64::from(name.cluster_identity().incarnation).into(),
            taken_at: time(name.taken_s),
            size: size(*bytes),
            rehearsed_at: match rehearsed {
                Some(RestoreTestResult::At(at_s)) => time(*at_s),
                _ => Attr::Null,
            },
            rehearsal_failed: (rehearsed == Some(&RestoreTestResult::Failed)).into(),
            revision_at_least: described
                .and_then(|details| details.revision_at_least.cloned())
                .into(),
        }
    });
    let taken = completed.iter().map(|(name, _)| name.taken_s);
    let mut backups: Vec<(i64, Backup)> = taken.zip(backups).collect();
    let inherited = etcd_ansible::backups(&catalogue.files);
    let newest = match inherited.iter().find(|backup| !backup.is_offline) {
        Some(backup) if current.is_none_or(|own| backup.taken_s > own.taken_s) => Some(Details {
            path: backup.path.clone().into(),
            taken_at: time(backup.taken_s),
            ..Details::default()
        }),
        _ => newest,
    };
    // A stable merge, because the names of those backups order them better than their times do.
    let mut position = 0;
    for backup in &inherited {
        position += backups[position..].partition_point(|(own_s, _)| *own_s >= backup.taken_s);
        backups.insert(position, (backup.taken_s, inherited_backup(backup)));
        position += 1;
    }
    Ok(Config {
        backups: backups.into_iter().map(|(_, backup)| backup).collect(),
        newest: newest.into(),
        recovery_windows,
        recovery_windows_since: catalogue.deltas_since_s.map_or_default(time),
        ..config.clone()
    })
}

fn inherited_backup(backup: &etcd_ansible::Backup) -> Backup {
    Backup {
        path: backup.path.clone().into(),
        taken_at: time(backup.taken_s),
        size: size(backup.size),
        rehearsal_failed: false.into(),
        ..Backup::default()
    }
}

async fn describe(
    bucket: &Bucket,
    folder: &str,
    name: &BackupName,
) -> Result<Details, store::Error> {
    let path = format!("{folder}{}", name.manifest());
    let text = bucket.read(&path, store::MAX_MANIFEST_BYTES).await?;
    let manifest: Manifest = serde_json::from_slice(&text).map_err(|error| {
        store::Error::new(store::ErrorKind::Damaged, format!("reading {path}"), error.to_string())
    })?;
    Ok(Details {
        path: name.snapshot().into(),
        taken_at: time(name.taken_s),
        database_size: size(manifest.size),
        revision_at_least: manifest.revision_at_least.into(),
        etcd_version: host::sanitize(&manifest.etcd_version).into(),
        sha256: host::sanitize(&manifest.sha256).into(),
    })
}
