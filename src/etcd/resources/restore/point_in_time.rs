//! The target of a point-in-time recovery, and the deltas that lead to it.

use std::collections::BTreeSet;

use futures::{
    StreamExt as _, TryStreamExt as _,
    stream::{
        FuturesOrdered, {self},
    },
};
use model::Diagnostics;
use planner::{
    backup::{
        Catalogue, Choice, RestoreConfig,
        delta::{Entry, RecoveryTarget},
    },
    etcd_cluster::spec::DiskSource,
};
use store::Bucket;
use tokio::io::AsyncReadExt as _;

use super::{
    BLOCK, Error, Keys, MAX_MANIFEST_BYTES,
    backup::{Backup, Place, Replay},
    read_manifest,
};

/// The number of deltas that are requested ahead. Most are small, so their time is that of the
/// request.
pub(crate) const READ_AHEAD: usize = 16;

const PIECE_BYTES: usize = 256 << 10;

fn revision(block: &RestoreConfig) -> Option<i64> {
    block.to_revision.known()?.as_i64().filter(|revision| *revision > 0)
}

/// Validates the target in the `restore` block of a configuration.
pub(crate) fn check(block: &RestoreConfig) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    let given: Vec<_> = [
        block.to_time.known().map(|_| RestoreConfig::TO_TIME),
        block.to_revision.known().map(|_| RestoreConfig::TO_REVISION),
    ]
    .into_iter()
    .flatten()
    .collect();
    if let Some(time) = block.to_time.known().filter(|time| RecoveryTarget::time(time).is_none()) {
        let detail = format!(
            "{time:?} is not in RFC 3339 format. Write the date, the time with seconds, and the \
             offset, as in \"2026-12-21T14:03:00Z\" or \"2026-12-21T15:03:00+01:00\"."
        );
        diagnostics.error(BLOCK.member(RestoreConfig::TO_TIME), "Invalid time", detail);
    }
    if given.contains(&RestoreConfig::TO_REVISION) && revision(block).is_none() {
        let detail = "restore.to_revision must be a whole number greater than 0.";
        diagnostics.error(BLOCK.member(RestoreConfig::TO_REVISION), "Invalid revision", detail);
    }
    let from = block.from.or_default();
    let disk = DiskSource::parse(&from);
    if let Some(Err(why)) = &disk {
        diagnostics.error(BLOCK.member(RestoreConfig::FROM), "Invalid source", format!("{why}."));
    }
    let is_pinned = disk.is_none() && RecoveryTarget::split(&from).1.is_some();
    let Some(name) = given.first().copied().or_else(|| is_pinned.then_some(RestoreConfig::FROM))
    else {
        return diagnostics;
    };
    if given.len() + usize::from(is_pinned) > 1 {
        let detail = "Set only one of to_time, to_revision and a target after @ in from.";
        diagnostics.error(BLOCK.member(name), "Conflicting restore targets", detail);
    }
    let is_other_source =
        !from.is_empty() && from != "latest" && !is_pinned && !from.ends_with(".db.age");
    if block.source.s3.is_null() || is_other_source {
        let detail = "Deltas are stored in the bucket of a backup schedule. Add an s3 block, and \
                      set from to \"latest\" or to the path of one of the schedule's snapshots.";
        diagnostics.error(BLOCK.member(name), "This source has no deltas", detail);
    }
    diagnostics
}

/// The snapshot that `from` names, and where to stop after it. A target in `from` was chosen by the
/// plan or by an interrupted restore, so it takes precedence.
pub(super) fn target<'a>(
    block: &RestoreConfig,
    from: &'a str,
) -> (&'a str, Option<RecoveryTarget>) {
    let (from, pinned) = RecoveryTarget::split(from);
    let target = pinned
        .or_else(|| RecoveryTarget::time(block.to_time.known()?))
        .or_else(|| revision(block).map(RecoveryTarget::Revision))
        .or_else(|| (from == "latest").then_some(RecoveryTarget::Latest));
    (from, target)
}

/// Whether `from` means a later point with each new backup or delta.
pub(crate) fn is_moving(block: &RestoreConfig, from: &str) -> bool {
    target(block, from).1 == Some(RecoveryTarget::Latest)
}

/// Where a cluster's deltas are.
pub(super) struct Deltas<'a> {
    pub(super) bucket: &'a Bucket,
    pub(super) keys: &'a Keys<'a>,
    pub(super) catalogue: &'a Catalogue,
    pub(super) folder: String,
}

impl Deltas<'_> {
    /// What follows the snapshot of a choice.
    pub(super) async fn replay(
        &self,
        choice: &Choice,
        target: Option<RecoveryTarget>,
    ) -> Result<Replay, Error> {
        let mut replay = Replay::default();
        if let Some((recovery, target)) = choice.recovery.as_ref().zip(target) {
            let entries: Vec<_> =
                recovery.deltas.iter().map(|entry| (recovery.series.as_str(), entry)).collect();
            replay.deltas = self.open_all(&entries).await?;
            replay.remarks.push(recovery.describe(target));
            replay.lost_writes = Some(recovery.lost_writes(target));
            replay.revision = recovery.revision;
            replay.written_by_s = Some(recovery.written_by_s);
            replay.point_s = recovery.point_s;
        }
        Ok(replay)
    }

    /// Opens deltas, each of which is given with its series. A timeline ends when the encryption
    /// changes, so the first and the last delta show whether the key fits. Each of the others is
    /// read only once, when it is needed.
    pub(super) async fn open_all(&self, entries: &[(&str, &Entry)]) -> Result<Vec<Backup>, Error> {
        let files = self.catalogue.delta_files.iter().flatten();
        let paths = &files.map(|file| file.path.as_str()).collect();
        let opened = entries.iter().enumerate().map(|(index, (series, entry))| async move {
            let delta = self.open(paths, series, entry).await?;
            let is_checked = index == 0 || index + 1 == entries.len();
            Ok(if is_checked { Box::pin(delta.verified()).await? } else { delta })
        });
        stream::iter(opened.collect::<Vec<_>>()).buffered(READ_AHEAD).try_collect().await
    }

    async fn open(
        &self,
        paths: &BTreeSet<&str>,
        series: &str,
        entry: &Entry,
    ) -> Result<Backup, Error> {
        let folder = format!("{}{series}", self.folder);
        let name = entry.path();
        let path = format!("{folder}{}", entry.manifest());
        let listed = path.strip_prefix(&self.folder);
        let manifest = if listed.is_some_and(|path| paths.contains(path)) {
            Some(read_manifest(&self.bucket.read(&path, MAX_MANIFEST_BYTES).await?, &name)?)
        } else {
            None
        };
        let place = Place::Bucket { bucket: self.bucket.clone(), path: format!("{folder}{name}") };
        Box::pin(self.keys.backup(place, name, manifest)).await
    }
}

/// Passes the decrypted content of `deltas` to `take` in order, until that returns `false`. The
/// error has the delta that cannot be read, and the cause.
pub(crate) async fn read_in_order<F: Future<Output = bool>>(
    deltas: &[Backup],
    take: impl Fn(Vec<u8>) -> F,
) -> Result<(), (&Backup, String)> {
    let mut requests = deltas.iter().map(|delta| async move { (delta, delta.read().await) });
    let mut started: FuturesOrdered<_> = requests.by_ref().take(READ_AHEAD).collect();
    while let Some((delta, opened)) = started.next().await {
        started.extend(requests.next());
        let (mut content, feeding) = opened.map_err(|error| (delta, error.to_string()))?;
        loop {
            let mut piece = Vec::with_capacity(PIECE_BYTES);
            if content.read_buf(&mut piece).await.map_err(|error| (delta, error.to_string()))? == 0
            {
                break;
            }
            if !take(piece).await {
                return Ok(());
            }
        }
        feeding.await.unwrap_or_else(|error| Err(error.to_string())).map_err(|why| (delta, why))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use model::{Attr, Number};
    use planner::backup::S3Download;

    use super::*;

    fn block(from: &str, time: Option<&str>, revision: Option<i64>) -> RestoreConfig {
        let mut block = RestoreConfig {
            from: from.into(),
            to_time: time.into(),
            to_revision: revision.map(Number::from).into(),
            ..RestoreConfig::default()
        };
        block.source.s3 = S3Download::default().into();
        block
    }

    #[test]
    fn rejects_a_target_that_is_invalid_or_would_be_ignored() {
        let summaries = |block: RestoreConfig| {
            let diagnostics = check(&block).0.into_iter();
            diagnostics.map(|diagnostic| diagnostic.summary).collect::<Vec<_>>().join(", ")
        };
        let time = Some("2026-12-21T14:03:00+01:00");
        for (block, expected) in [
            (RestoreConfig::default(), ""),
            (block("member:1", None, None), ""),
            (block("latest", time, None), ""),
            (block("a.db.age", None, Some(7)), ""),
            (block("latest", Some("14:03"), None), "Invalid time"),
            (block("latest", None, Some(0)), "Invalid revision"),
            (block("latest", time, Some(7)), "Conflicting restore targets"),
            (block("a.db.age@7", time, None), "Conflicting restore targets"),
            (block("member:1", time, None), "This source has no deltas"),
            (block("a.kms", None, Some(7)), "This source has no deltas"),
        ] {
            assert_eq!(summaries(block), expected);
        }
        let mut local = block("./a.db.age", time, None);
        local.source.s3 = Attr::Null;
        assert_eq!(summaries(local), "This source has no deltas");
    }

    #[test]
    fn the_revision_of_a_plan_overrides_the_configured_target() {
        let configured = block("latest", Some("1970-01-01T00:01:00Z"), None);
        assert_eq!(target(&configured, "latest"), ("latest", Some(RecoveryTarget::Time(60))));
        assert_eq!(
            target(&configured, "a.db.age@7"),
            ("a.db.age", Some(RecoveryTarget::Revision(7)))
        );
        assert_eq!(target(&block("a.db.age", None, None), "a.db.age").1, None);
    }
}
