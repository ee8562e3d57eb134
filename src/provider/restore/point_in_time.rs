//! The target of a point-in-time recovery, and the deltas that lead to it.

use std::collections::BTreeSet;

use futures::future::try_join_all;
use planner::{
    backup::{
        BackupName, complete,
        delta::{Catalog, Entry, Target, select},
    },
    problem::Problems,
    timestamp::rfc3339,
};
use store::Bucket;
use tf_plugin::{Attribute, Type, Value};

use super::{
    Error, Keys, MAX_MANIFEST_BYTES,
    backup::{Backup, Place, Replay},
    read_manifest,
};
use crate::config::values::text;

/// The number of deltas that are checked at the same time.
const CONCURRENT_CHECKS: usize = 16;

pub(super) fn attributes() -> [Attribute; 2] {
    [
        Attribute::optional(
            "to_time",
            Type::String,
            "Restores the last recovery point at or before this time, in RFC 3339 format, such as \
             `2026-12-21T14:03:00+01:00`. Requires a backup schedule with `point_in_time_recovery`. See \
             [Point-in-time recovery](../guides/point-in-time-recovery.md).",
        ),
        Attribute::optional(
            "to_revision",
            Type::Number,
            "Restores the data as it was at exactly this etcd revision. Requires a backup schedule with \
             `point_in_time_recovery`. Conflicts with `to_time`.",
        ),
    ]
}

fn revision(block: &Value) -> Option<i64> {
    match block.get("to_revision").plain() {
        Value::Number(number) => number.as_i64().filter(|revision| *revision > 0),
        _ => None,
    }
}

/// Validates the target in the `restore` block of a configuration.
pub(crate) fn check(values: &Value) -> Problems {
    let (block, mut problems) = (values.get("restore"), Problems::default());
    let is_set = |name: &&str| !block.get(name).is_null() && !block.get(name).is_unknown();
    let given: Vec<&str> = ["to_time", "to_revision"]
        .into_iter()
        .filter(is_set)
        .collect();
    if let Some(time) = text(block, "to_time").filter(|time| Target::time(time).is_none()) {
        let detail = format!(
            "{time:?} is not in RFC 3339 format. Write the date, the time with seconds, and the offset, as in \
             \"2026-12-21T14:03:00Z\" or \"2026-12-21T15:03:00+01:00\"."
        );
        problems.error(&["restore", "to_time"], "Invalid time", detail);
    }
    if given.contains(&"to_revision") && revision(block).is_none() {
        let detail = "restore.to_revision must be a whole number greater than 0.";
        problems.error(&["restore", "to_revision"], "Invalid revision", detail);
    }
    let from = text(block, "from").unwrap_or_default();
    let is_pinned = Target::split(&from).1.is_some();
    let Some(name) = given
        .first()
        .copied()
        .or_else(|| is_pinned.then_some("from"))
    else {
        return problems;
    };
    if given.len() + usize::from(is_pinned) > 1 {
        let detail = "Set only one of to_time, to_revision and a target after @ in from.";
        problems.error(&["restore", name], "Conflicting restore targets", detail);
    }
    let is_other = !from.is_empty() && from != "latest" && !is_pinned && !from.ends_with(".db.age");
    if block.get("s3").is_null() || is_other {
        let detail = "Deltas are stored in the bucket of a backup schedule. Add an s3 block, and set from to \
             \"latest\" or to the path of one of the schedule's snapshots.";
        problems.error(&["restore", name], "This source has no deltas", detail);
    }
    problems
}

/// The snapshot that `from` names, and where to stop after it. A target in `from` was chosen by the
/// plan or by an interrupted restore, so it takes precedence.
pub(super) fn target<'a>(block: &Value, from: &'a str) -> (&'a str, Option<Target>) {
    let (from, pinned) = Target::split(from);
    let target = pinned
        .or_else(|| Target::time(&text(block, "to_time")?))
        .or_else(|| revision(block).map(Target::Revision))
        .or_else(|| (from == "latest").then_some(Target::Latest));
    (from, target)
}

/// Where a cluster's snapshots and deltas are.
pub(super) struct Search<'a> {
    pub(super) bucket: &'a Bucket,
    pub(super) keys: &'a Keys<'a>,
    pub(super) snapshots: &'a str,
    pub(super) deltas: String,
}

impl Search<'_> {
    /// The snapshot to start from, and what follows it. Unless `is_named`, `snapshot` is only the
    /// cluster's newest one.
    pub(super) async fn run(
        &self,
        snapshot: BackupName,
        is_named: bool,
        target: Target,
    ) -> Result<(BackupName, Replay), Error> {
        let files = match self.bucket.list(&self.deltas).await {
            // A policy that was written for snapshots may cover only their folder.
            Err(error)
                if error.kind == store::Kind::Denied && !is_named && target == Target::Latest =>
            {
                let description = format!(
                    "No deltas are replayed, because the credentials may not list {}. That matters only if a \
                     schedule has point_in_time_recovery.",
                    self.deltas
                );
                return Ok((
                    snapshot,
                    Replay {
                        description,
                        ..Replay::default()
                    },
                ));
            }
            files => files?,
        };
        let catalog = Catalog::read(&files);
        let mut snapshots = BTreeSet::from([snapshot.clone()]);
        if !is_named && !files.is_empty() {
            let all = complete(&self.bucket.list(self.snapshots).await?).into_iter();
            snapshots.extend(
                all.map(|(name, _)| name)
                    .filter(|name| name.cluster_id == snapshot.cluster_id),
            );
        }
        let recovery = match select(&catalog.windows(&snapshots), target) {
            found if target == Target::Latest => found
                .ok()
                .filter(|found| found.point_s >= Some(snapshot.taken_s)),
            found => Some(found?),
        };
        let reached_s = recovery
            .as_ref()
            .and_then(|found| found.point_s)
            .unwrap_or(snapshot.taken_s);
        let later_s = catalog
            .newest_delta_s(&snapshot.cluster_id)
            .filter(|at_s| *at_s > reached_s);
        let mut replay = Replay::default();
        let start = recovery
            .as_ref()
            .map_or(&snapshot, |found| &found.snapshot)
            .clone();
        let mut sentences = Vec::new();
        if let Some(recovery) = recovery {
            let folder = format!("{}{}", self.deltas, recovery.series);
            let paths: BTreeSet<&str> = files.iter().map(|file| file.path.as_str()).collect();
            for entries in recovery.deltas.chunks(CONCURRENT_CHECKS) {
                let opened = entries
                    .iter()
                    .map(|entry| self.open(&paths, &folder, entry));
                replay.deltas.extend(try_join_all(opened).await?);
            }
            sentences.push(recovery.describe(target));
            (replay.revision, replay.name) = (recovery.revision, Some(recovery.name()));
        }
        if let Some(at_s) = later_s.filter(|_| target == Target::Latest) {
            sentences.push(format!(
                "Deltas were saved until {}, but no unbroken chain leads to them from this snapshot.",
                rfc3339(at_s * 1000)
            ));
        }
        replay.description = sentences.join(" ");
        Ok((start, replay))
    }

    /// Checks that a delta can be decrypted.
    async fn open(
        &self,
        paths: &BTreeSet<&str>,
        folder: &str,
        entry: &Entry,
    ) -> Result<Backup, Error> {
        let (name, path) = (entry.path(), format!("{folder}{}", entry.manifest()));
        let listed = path.strip_prefix(&self.deltas);
        let manifest = if listed.is_some_and(|path| paths.contains(path)) {
            Some(read_manifest(
                &self.bucket.read(&path, MAX_MANIFEST_BYTES).await?,
                &name,
            )?)
        } else {
            None
        };
        let place = Place::Bucket {
            bucket: self.bucket.clone(),
            path: format!("{folder}{name}"),
        };
        let delta = Box::pin(self.keys.backup(place, name, manifest)).await?;
        Ok(Box::pin(delta.verified()).await?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(from: &str, time: Option<&str>, revision: Option<i64>) -> Value {
        Value::object([
            ("from", Value::string(from)),
            ("to_time", Value::optional_string(time)),
            ("to_revision", revision.map_or(Value::Null, Value::integer)),
            ("s3", Value::object([("bucket", Value::string("acme"))])),
        ])
    }

    #[test]
    fn rejects_a_target_that_is_invalid_or_would_be_ignored() {
        let summaries = |block: Value| {
            let problems = check(&Value::object([("restore", block)])).0.into_iter();
            problems
                .map(|problem| problem.summary)
                .collect::<Vec<_>>()
                .join(", ")
        };
        let time = Some("2026-12-21T14:03:00+01:00");
        for (block, expected) in [
            (Value::Null, ""),
            (block("member:1", None, None), ""),
            (block("latest", time, None), ""),
            (block("a.db.age", None, Some(7)), ""),
            (block("latest", Some("14:03"), None), "Invalid time"),
            (block("latest", None, Some(0)), "Invalid revision"),
            (
                block("latest", time, Some(7)),
                "Conflicting restore targets",
            ),
            (
                block("a.db.age@7", time, None),
                "Conflicting restore targets",
            ),
            (block("member:1", time, None), "This source has no deltas"),
            (block("a.kms", None, Some(7)), "This source has no deltas"),
        ] {
            assert_eq!(summaries(block), expected);
        }
        let mut local = block("./a.db.age", time, None);
        local.set("s3", Value::Null);
        assert_eq!(summaries(local), "This source has no deltas");
    }

    #[test]
    fn the_revision_of_a_plan_overrides_the_configured_target() {
        let configured = block("latest", Some("1970-01-01T00:01:00Z"), None);
        assert_eq!(
            target(&configured, "latest"),
            ("latest", Some(Target::Time(60)))
        );
        assert_eq!(
            target(&configured, "a.db.age@7"),
            ("a.db.age", Some(Target::Revision(7)))
        );
        assert_eq!(target(&block("a.db.age", None, None), "a.db.age").1, None);
    }
}
