//! The earlier keys that `undo` writes back: from etcd's own history if that reaches far enough,
//! and otherwise from a backup.

use std::collections::{BTreeMap, BTreeSet};

use host::proto::ReadHistoryRequest;
use planner::{
    backup::delta::Unread,
    key::{Change, Stored},
    timestamp::rfc3339,
    undo::{Deletions, Destination, LiveBounds, Prefix, Refusal, Revisions},
};
use store::database::Selection;

use super::{
    backups::{Backups, Target, select},
    writer::Writer,
};
use crate::{
    command::{
        Failure,
        arguments::UndoArguments,
        cluster::Cluster,
        member::{Choice, Member},
    },
    restore::Backup,
};

const LIVE: &str = "from etcd's history";

type Keys = BTreeMap<Vec<u8>, Stored>;

#[derive(Default)]
pub(super) struct Past {
    /// The keys to write. Not empty.
    pub(super) keys: Keys,
    /// Which keys these are, such as "below /routes/, as of revision 7".
    pub(super) subject: String,
    /// Where they were read.
    pub(super) origin: String,
    /// Why they must not be written, unless a flag allows it. A dry run still lists them.
    pub(super) refusal: Option<Refusal>,
    /// Those that were deleted again later.
    pub(super) deleted_later: BTreeSet<Vec<u8>>,
}

pub(super) struct Reader<'a> {
    pub(super) arguments: &'a UndoArguments,
    pub(super) prefix: &'a Prefix,
    pub(super) cluster: &'a Cluster,
    pub(super) writer: &'a Writer<'a>,
}

impl Reader<'_> {
    /// Also returns the destination, if no download has outdated it.
    pub(super) async fn read(&self) -> Result<(Past, Option<Destination>), Failure> {
        let UndoArguments { deleted, to_revision, to_time, from, .. } = self.arguments;
        let revision = match (deleted, to_revision, from) {
            (Some(range), ..) => range.first - 1,
            (None, Some(revision @ 1..), None) => *revision,
            _ => {
                let (from, to_time) = (from.as_deref(), to_time.as_deref());
                let target = Target { from, to_time, to_revision: *to_revision };
                let backup = self.backups()?.find(target).await?;
                // A failed login or an alarm must not wait for the download.
                self.writer.destination().await?;
                return Ok((self.of_backup(&backup).await?, None));
            }
        };
        let destination = self.writer.destination().await?;
        let member = Member::find(self.cluster, Choice::Node(destination.node.as_str())).await?;
        let request = ReadHistoryRequest {
            prefixes: self.prefix.with_context(),
            after: revision,
            puts_until: deleted.map_or(revision, |range| range.last),
            with_deletions: deleted.is_some(),
            with_state: true,
            with_values: true,
            ..ReadHistoryRequest::default()
        };
        let (bounds, mut changes) = match member.history(request).await {
            // Unlike `--deleted`, this form needs no later changes.
            Err(unread) if deleted.is_none() => {
                let lack = format!("{unread}, so the deltas are needed");
                return Ok((self.of_backup(&self.backup_at(revision, &lack).await?).await?, None));
            }
            read => read?,
        };
        if deleted.is_some_and(|range| range.last > bounds.revision) {
            return Err(Refusal::FutureRevision { current: bounds.revision }.into());
        }
        if !(bounds.compacted..=bounds.revision).contains(&revision) {
            return Ok((Box::pin(self.beyond_history(revision, bounds, changes)).await?, None));
        }
        let state = changes.extract_if(.., |change| change.revision <= revision);
        let keys = state.filter_map(|change| Some((change.key, change.stored?))).collect();
        let past = if let Some(range) = *deleted {
            let mut deletions = Deletions::new(range, keys);
            deletions.follow(range.first..=bounds.revision, changes)?;
            self.of_deletions(range, deletions, LIVE)?
        } else {
            self.as_of(Selection { revision, keys }, LIVE.to_owned(), "take a revision from")?
        };
        Ok((past, Some(destination)))
    }

    fn check_managed(&self, keys: &Keys) -> Option<Refusal> {
        self.prefix.check_keys(keys).err().filter(|_| !self.arguments.allow_managed_keys)
    }

    fn backups(&self) -> Result<Backups<'_>, Failure> {
        Backups::of(self.cluster, &self.arguments.source)
    }

    /// Takes the keys of `revision` from the deltas. `live` has the changes that etcd still has.
    async fn beyond_history(
        &self,
        revision: i64,
        bounds: LiveBounds,
        live: Vec<Change>,
    ) -> Result<Past, Failure> {
        let lack = match self.arguments.deleted {
            Some(range) => format!(
                "etcd has compacted the values from before revision {}, and can revert only the \
                 deletions after revision {}. Earlier ones need the deltas of a backup schedule",
                range.first, bounds.compacted
            ),
            None => format!(
                "etcd has only revisions {} to {}, so the deltas are needed",
                bounds.compacted, bounds.revision
            ),
        };
        let backup = self.backup_at(revision, &lack).await?;
        let Some(range) = self.arguments.deleted else {
            return self.of_backup(&backup).await;
        };
        let period = backup.replay.written_by_s.unwrap_or(0)..=i64::MAX;
        let deltas = self
            .backups()?
            .deltas(&period, |delta| {
                delta.entry.to >= range.first && delta.after < bounds.compacted
            })
            .await?;
        let mut later_gaps = deltas.span.gaps.iter().filter(|gap| period.contains(&gap.after.at_s));
        if later_gaps.any(|gap| gap.until.revision < gap.after.revision.min(range.last)) {
            return Err(Refusal::OtherHistory(range.last).into());
        }
        let prefixes = self.prefix.with_context();
        let mut deletions = Deletions::new(range, select(&backup, prefixes.clone()).await?.keys);
        let filter = move |mut change: Change| {
            if let Some(stored) = change.stored.as_mut().filter(|_| change.revision > range.last) {
                stored.value = Vec::new();
            }
            prefixes.iter().any(|prefix| change.key.starts_with(prefix)).then_some(change)
        };
        let follow = |delta: &Unread, changes| {
            Ok(deletions.follow(delta.after + 1..=delta.entry.to, changes)?)
        };
        deltas.read(filter, follow).await?;
        deletions.follow(bounds.compacted + 1..=bounds.revision, live)?;
        self.of_deletions(range, deletions, "from the deltas")
    }

    /// `lack` says why a backup is needed.
    async fn backup_at(&self, revision: i64, lack: &str) -> Result<Backup, Failure> {
        let target = Target { to_revision: Some(revision), ..Target::default() };
        let found = async { self.backups()?.find(target).await };
        Ok(Box::pin(found).await.map_err(|error| format!("{lack}: {error}"))?)
    }

    async fn of_backup(&self, backup: &Backup) -> Result<Past, Failure> {
        let selection = Box::pin(select(backup, self.prefix.with_context())).await?;
        let choice = if backup.replay.written_by_s.is_some() {
            "note that a time selects the last delta before it. Take a revision from"
        } else {
            "choose a snapshot from when the keys existed, which `terraform-provider-etcd \
             backups` lists, or a revision from"
        };
        self.as_of(selection, origin(backup), choice)
    }

    fn as_of(&self, selection: Selection, origin: String, choice: &str) -> Result<Past, Failure> {
        let Selection { revision, mut keys } = selection;
        let refusal = self.check_managed(&keys);
        keys.retain(|key, _| self.prefix.covers(key));
        let subject = format!("below {}, as of revision {revision}", self.prefix);
        if keys.is_empty() {
            return Err(format!(
                "there was no key {subject} ({origin}). Check the prefix, and {choice} \
                 `terraform-provider-etcd history`"
            )
            .into());
        }
        Ok(Past { keys, subject, origin, refusal, ..Past::default() })
    }

    fn of_deletions(
        &self,
        range: Revisions,
        deletions: Deletions,
        origin: &str,
    ) -> Result<Past, Failure> {
        let (mut all, mut deleted) = deletions.finish()?;
        all.extend(deleted.keys.clone());
        deleted.keys.retain(|key, _| self.prefix.covers(key));
        if deleted.keys.is_empty() {
            return Err(format!(
                "no key below {} was deleted in {range}. Check the prefix, and take the revision \
                 of a deletion from `terraform-provider-etcd history`",
                self.prefix
            )
            .into());
        }
        let later_gap = deleted.unchecked.first().filter(|_| !self.arguments.allow_later_gaps);
        Ok(Past {
            keys: deleted.keys,
            subject: format!("below {}, deleted in {range}", self.prefix),
            origin: origin.to_owned(),
            refusal: self.check_managed(&all).or_else(|| later_gap.copied().map(Refusal::LaterGap)),
            deleted_later: deleted.deleted_later,
        })
    }
}

/// When the cluster had the backup's data.
fn origin(backup: &Backup) -> String {
    match (backup.replay.written_by_s, &backup.manifest) {
        (Some(by_s), _) => format!("written by {}", rfc3339(by_s.saturating_mul(1000))),
        (None, Some(manifest)) => format!("the snapshot of {}", rfc3339(manifest.taken_ms)),
        (None, None) => backup.name.clone(),
    }
}
