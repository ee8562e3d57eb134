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
    /// Set if the prefix covers keys of Kubernetes or Patroni.
    pub(super) managed: Option<Refusal>,
    /// Those that were deleted again later.
    pub(super) deleted_later: BTreeSet<Vec<u8>>,
    /// The revisions in which that could not be checked.
    pub(super) unchecked: Vec<Revisions>,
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
        let (bounds, mut changes) = member
            .history(ReadHistoryRequest {
                prefixes: self.prefix.with_context(),
                after: revision,
                puts_until: deleted.map_or(revision, |range| range.last),
                with_deletions: deleted.is_some(),
                with_state: true,
                with_values: true,
                ..ReadHistoryRequest::default()
            })
            .await?;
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
                "etcd has compacted the values from before revision {}, which is a gap unless the \
                 deltas have them",
                range.first
            ),
            None => format!(
                "etcd has only revisions {} to {}, so the deltas are needed",
                bounds.compacted, bounds.revision
            ),
        };
        let explain = |error: Failure| format!("{lack}: {error}");
        let backups = self.backups().map_err(explain)?;
        let target = Target { to_revision: Some(revision), ..Target::default() };
        let backup = backups.find(target).await.map_err(explain)?;
        let Some(range) = self.arguments.deleted else {
            return self.of_backup(&backup).await;
        };
        let period = backup.replay.written_by_s.unwrap_or(0)..=i64::MAX;
        let deltas = backups
            .deltas(&period, |delta| {
                delta.entry.to >= range.first && delta.after < bounds.compacted
            })
            .await?;
        let mut rollbacks = deltas.span.gaps.iter().filter(|gap| gap.after.revision >= range.first);
        if rollbacks.any(|gap| gap.until.revision < gap.after.revision.min(range.last)) {
            return Err(Refusal::OtherHistory(range.last).into());
        }
        let prefixes = self.prefix.with_context();
        let mut deletions = Deletions::new(range, select(&backup, prefixes.clone()).await?.keys);
        let filter = move |change: Change| {
            let is_needed = change.revision <= range.last || change.stored.is_none();
            let is_selected = prefixes.iter().any(|prefix| change.key.starts_with(prefix));
            (is_needed && is_selected).then_some(change)
        };
        let follow = |delta: &Unread, changes| {
            Ok(deletions.follow(delta.after + 1..=delta.entry.to, changes)?)
        };
        deltas.read(filter, follow).await?;
        deletions.follow(bounds.compacted + 1..=bounds.revision, live)?;
        self.of_deletions(range, deletions, "from the deltas")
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
        let managed = self.prefix.check_keys(&keys).err();
        keys.retain(|key, _| self.prefix.covers(key));
        let subject = format!("below {}, as of revision {revision}", self.prefix);
        if keys.is_empty() {
            return Err(format!(
                "there was no key {subject} ({origin}). Check the prefix, and {choice} \
                 `terraform-provider-etcd history`"
            )
            .into());
        }
        Ok(Past { keys, subject, origin, managed, ..Past::default() })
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
        Ok(Past {
            keys: deleted.keys,
            subject: format!("below {}, deleted in {range}", self.prefix),
            origin: origin.to_owned(),
            managed: self.prefix.check_keys(&all).err(),
            deleted_later: deleted.deleted_later,
            unchecked: deleted.unchecked,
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
