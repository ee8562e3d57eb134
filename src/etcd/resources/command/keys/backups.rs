//! A cluster's backups in the bucket of its schedule, from which `history` and `undo` read what
//! etcd has compacted.

use std::{
    env,
    fmt::Display,
    io::{self, ErrorKind},
    ops::RangeInclusive,
    slice,
};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use model::Number;
use planner::{
    backup::{
        Encryption, RestoreConfig,
        delta::{
            Span,
            Unavailable::{self, Abandoned, Ambiguous, LaterIncarnation, NoWindow, Outside},
            Unread,
        },
    },
    etcd_backup_schedule, etcd_cluster,
    key::Change,
    observation::observed::Observed,
};
use runtime::progress::Progress;
use store::database::{self, Database, Selection};

use crate::{
    command::{Failure, arguments::ScheduleArguments, backups::read, cluster::Cluster},
    etcd_status::{Desired, Resource},
    restore::{self, Backup, Subject, period, point_in_time::READ_AHEAD},
};

pub(super) struct Backups<'a> {
    desired: &'a etcd_cluster::Desired,
    schedule: &'a etcd_backup_schedule::Desired,
    /// The bucket and the keys, without a target.
    block: RestoreConfig,
}

/// Which backup the keys are taken from, as in a `restore` block.
#[derive(Default)]
pub(super) struct Target<'a> {
    pub(super) from: Option<&'a str>,
    pub(super) to_time: Option<&'a str>,
    pub(super) to_revision: Option<i64>,
}

/// The deltas of a period.
pub(super) struct Deltas {
    pub(super) span: Span,
    opened: Vec<Backup>,
}

impl<'a> Backups<'a> {
    /// Sends no request yet.
    pub(super) fn of(cluster: &'a Cluster, arguments: &ScheduleArguments) -> Result<Self, Failure> {
        let desired = &cluster.desired;
        let schedule = schedule(&cluster.scope.resources, desired, arguments.schedule.as_deref())?;
        let Some(s3) = &schedule.s3 else {
            return Err(format!(
                "the schedule {} has no bucket, so its backups are only on the hosts. Copy one \
                 from there, and see docs/guides/backup-and-restore.md#5-restore",
                schedule.name
            )
            .into());
        };
        let bucket = arguments.bucket.as_ref().unwrap_or(&s3.bucket);
        let mut block = read::block(bucket, &arguments.place, &arguments.keys, Some(s3))?;
        if let Encryption::Kms(kms) = &schedule.encryption
            && block.kms_endpoint.is_null()
        {
            block.kms_endpoint = kms.endpoint.clone().into();
        }
        Ok(Self { desired, schedule, block })
    }

    pub(super) fn has_deltas(&self) -> bool {
        self.schedule.deltas.is_some()
    }

    /// The flag without which the backups cannot be decrypted.
    pub(super) fn key_flag(&self) -> Option<&'static str> {
        match self.schedule.encryption {
            Encryption::Recipients(_) => Some("--key-file"),
            Encryption::Passphrase(_) => Some("--passphrase-file"),
            Encryption::Kms(_) => None,
        }
    }

    /// Finds a backup that leads to this cluster.
    pub(super) async fn find(&self, target: Target<'_>) -> Result<Backup, Failure> {
        let from = target.from.unwrap_or("latest");
        let block = RestoreConfig {
            from: from.into(),
            to_time: target.to_time.into(),
            to_revision: target.to_revision.map(Number::from).into(),
            ..self.block.clone()
        };
        read::check(&block)?;
        let backup = Box::pin(restore::find_to_read(&block, self.subject(), from)).await;
        let backup = backup.map_err(|error| self.explain(&error))?;
        if !backup.is_of_lineage {
            return Err(format!(
                "the bucket does not show that {} leads to this cluster. It is from another \
                 cluster, or was superseded, or the credentials cannot list its folder. To read it \
                 anyway, use `terraform-provider-etcd recover`",
                backup.name
            )
            .into());
        }
        Ok(backup)
    }

    /// Finds those deltas of a period in Unix seconds that are needed.
    pub(super) async fn deltas(
        &self,
        period: &RangeInclusive<i64>,
        is_needed: impl Fn(&Unread) -> bool,
    ) -> Result<Deltas, Failure> {
        read::check(&self.block)?;
        let found = Box::pin(period::find(&self.block, self.subject(), period, is_needed)).await;
        let (span, opened) = found.map_err(|error| self.explain(&error))?;
        Ok(Deltas { span, opened })
    }

    fn subject(&self) -> Subject<'_> {
        let lineage = etcd_cluster::state::lineage(self.desired, &Observed::default());
        Subject { name: &self.desired.name, lineage }
    }

    /// Formats an error so that its advice fits these commands.
    fn explain(&self, error: &restore::Error) -> String {
        match error {
            restore::Error::Target(unavailable) => self.explain_target(unavailable),
            restore::Error::Store(error) if error.kind == store::ErrorKind::NoCredentials => {
                "no AWS credentials were found on this machine, and the schedule's access key is \
                 only on the hosts. Export AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or \
                 AWS_PROFILE"
                    .to_owned()
            }
            restore::Error::Store(error) if !error.hint().is_empty() => {
                format!("{error}. {}", error.hint().trim_end_matches('.'))
            }
            other => read::explain(other),
        }
    }

    fn explain_target(&self, unavailable: &Unavailable) -> String {
        let name = &self.desired.name;
        let snapshots = format!(
            "To take the keys of a snapshot, run undo with --from and a path that \
             `terraform-provider-etcd backups {name}` lists"
        );
        match unavailable {
            NoWindow => format!(
                "cluster {name} has no deltas, which only a schedule with point_in_time_recovery \
                 saves. {snapshots}"
            ),
            Outside(_) => format!(
                "{unavailable}. If the target is newer, wait for the next delta, or run `sudo \
                 /opt/etcd-node/current/etcd-node delta {} --now` on a host. Otherwise, choose a \
                 point in a window. {snapshots}",
                self.schedule.name
            ),
            Ambiguous(snapshots) => format!(
                "the revision exists in several histories of the cluster. Pass --to-revision, and \
                 --from with a snapshot of the one that you want, such as {snapshots}"
            ),
            LaterIncarnation { found, .. } | Abandoned { found, .. } => format!(
                "the state and the bucket disagree on whether incarnation {found} is the current \
                 one of cluster {name}. Use the state that was applied last"
            ),
            _ => format!(
                "the target is outside every recovery window of this cluster, although another \
                 cluster of its name has it. {snapshots}"
            ),
        }
    }
}

impl Deltas {
    /// Passes the changes of each delta to `visit`, oldest first, after `filter`.
    pub(super) async fn read(
        &self,
        filter: impl Fn(Change) -> Option<Change> + Clone + Send + 'static,
        mut visit: impl FnMut(&Unread, Vec<Change>) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let progress = Progress::count("reading the deltas");
        let reads =
            stream::iter(self.span.deltas.iter().zip(&self.opened)).map(|(unread, delta)| {
                let (filter, after, last) = (filter.clone(), unread.after, unread.entry.to);
                let changes = read::with_deltas(slice::from_ref(delta), move |content| {
                    let mut found = Vec::new();
                    database::changes(content, after, last, |change| found.extend(filter(change)))?;
                    Ok(found)
                });
                async move { Ok::<_, Failure>((unread, changes.await?)) }
            });
        let mut reads = reads.buffered(READ_AHEAD);
        let mut done = 0;
        while let Some((unread, changes)) = reads.try_next().await? {
            visit(unread, changes)?;
            done += 1;
            progress.at(done, Some(self.opened.len() as u64));
        }
        Ok(())
    }
}

fn schedules(resources: &[Resource]) -> impl Iterator<Item = &etcd_backup_schedule::Desired> {
    resources.iter().filter_map(|resource| match &resource.desired {
        Desired::Schedule(desired) => Some(&**desired),
        _ => None,
    })
}

fn schedule<'a>(
    resources: &'a [Resource],
    cluster: &etcd_cluster::Desired,
    name: Option<&str>,
) -> Result<&'a etcd_backup_schedule::Desired, String> {
    let own = schedules(resources).filter(|one| one.cluster.id == cluster.id);
    let named = own.filter(|one| name.is_none_or(|name| one.name.as_str() == name));
    let best = named.min_by_key(|one| (one.deltas.is_none(), one.s3.is_none(), &one.name));
    best.ok_or_else(|| {
        format!(
            "the state has no backup schedule{} of cluster {}. If another state has it, pass both \
             with --state",
            name.map_or_default(|name| format!(" {name}")),
            cluster.name
        )
    })
}

/// Reads the keys with these prefixes from the snapshot and its deltas.
pub(super) async fn select(backup: &Backup, prefixes: Vec<Vec<u8>>) -> Result<Selection, Failure> {
    // The file never has a name, so not even a killed process leaves the plaintext behind.
    let unwritable = |error: &dyn Display| {
        let directory = env::temp_dir();
        format!("writing the snapshot to {} failed: {error}. Set TMPDIR", directory.display())
    };
    let file = tempfile::tempfile().map_err(|error| unwritable(&error))?;
    let file = read::download(backup, file).await.map_err(|error| {
        match error.downcast_ref().map(io::Error::kind) {
            Some(ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => unwritable(&error).into(),
            _ => error,
        }
    })?;
    let target = backup.replay.written_by_s.map(|_| backup.replay.revision);
    read::with_deltas(&backup.replay.deltas, move |deltas| {
        let is_needed = |key: &[u8]| prefixes.iter().any(|prefix| key.starts_with(prefix));
        let database = Database::new(file)?;
        let progress = Progress::bytes("searching the snapshot");
        let report = |done| progress.at(done, Some(database.size_bytes()));
        let mut selection = Selection::of_snapshot(&database, is_needed, report)?;
        drop(progress);
        if let Some(target) = target {
            let progress = Progress::revisions("searching the deltas");
            let report = |at: i64| progress.at(at.unsigned_abs(), Some(target.unsigned_abs()));
            selection.advance(&database, deltas, target, is_needed, report)?;
        }
        Ok(selection)
    })
    .await
}
