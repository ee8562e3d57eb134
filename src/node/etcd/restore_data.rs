//! Restores a member's data directory from a snapshot.
//!
//! The member's user owns the data directory and could plant symbolic links in it, so all work on
//! paths inside it is done by commands that run as that user.

use std::path::Path;

use formats::backup::revision_flags;

use super::restore::TIMEOUT;
use crate::{
    failure::Failed,
    files::{atomic, ownership::Ids, root::Root, tree::Tree},
    proto::{Outcome, RestoreDataRequest, RestoreDataResponse, failure::Kind},
    state::ledger::{ItemKind, Ledger},
    system::{account, command, unit},
};

/// The subdirectory in which the data is restored before it is renamed into place.
const UNFINISHED: &str = "restoring";

/// Restores the data directory, unless the member already has data.
pub(crate) fn restore(
    root: &Root,
    request: &RestoreDataRequest,
) -> Result<RestoreDataResponse, Failed> {
    let response = |outcome: Outcome| RestoreDataResponse { outcome: outcome.into() };
    let ledger = Ledger::load(root)?;
    let owner = ledger.owners.get(&request.owner);
    let is_data = owner
        .and_then(|owner| owner.items.get(&request.path))
        .is_some_and(|item| item.kind == ItemKind::Data);
    if !is_data {
        let message =
            format!("{} is not a managed data directory of {}", request.path, request.owner);
        return Err(Failed::new(Kind::Unmanaged, &request.path, message));
    }
    let directory = root.checked_path(&request.path)?;
    let data = NewData::of(root, request, &directory)?;
    if request.prepares {
        return data.build().map(|()| response(Outcome::Added));
    }
    let fact = unit::facts(std::slice::from_ref(&request.unit))?.remove(0);
    if unit::needs_stop(&fact) {
        return Err(Failed::invalid(
            &request.unit,
            format!("{} must be stopped, but is {}", request.unit, fact.active_state),
        ));
    }
    if directory.join("member").exists() {
        return Ok(response(Outcome::NotNeeded));
    }
    if request.prepared_in.is_empty() {
        data.build()?;
    } else {
        data.retrieve(root)?;
    }
    data.install().map(|()| response(Outcome::Added))
}

/// The restored data, until it is in place.
struct NewData<'a> {
    request: &'a RestoreDataRequest,
    ids: Ids,
    directory: String,
    unfinished: String,
    wal: String,
}

fn sync(path: &str) -> Result<(), Failed> {
    Tree::open(Path::new(path))?.sync()
}

impl<'a> NewData<'a> {
    fn of(root: &Root, request: &'a RestoreDataRequest, directory: &Path) -> Result<Self, Failed> {
        let directory = directory.to_string_lossy().into_owned();
        let unfinished = format!("{directory}/{UNFINISHED}");
        let wal = match request.wal_path.as_str() {
            "" => format!("{unfinished}/member/wal"),
            separate => format!("{separate}.{UNFINISHED}"),
        };
        Ok(Self {
            request,
            ids: account::ids(root, &request.user, &request.group)?,
            directory,
            unfinished,
            wal,
        })
    }

    fn as_user(&self, words: &[&str]) -> Result<(), Failed> {
        command::run_as(self.ids, words[0], &words[1..], TIMEOUT).map(|_| ())
    }

    fn clear(&self) -> Result<(), Failed> {
        self.as_user(&["rm", "-rf", "--", &self.unfinished, &self.wal])
    }

    fn build(&self) -> Result<(), Failed> {
        let Self { request, unfinished, wal, .. } = self;
        self.clear()?;
        let [bump, compact] = revision_flags(request.revision_bump);
        let restored = self.as_user(&[
            &request.binary,
            "snapshot",
            "restore",
            &request.snapshot,
            "--data-dir",
            unfinished,
            "--wal-dir",
            wal,
            "--name",
            &request.member,
            "--initial-cluster",
            &request.initial_cluster,
            "--initial-cluster-token",
            &request.token,
            "--initial-advertise-peer-urls",
            &request.peer_url,
            &bump,
            &compact,
        ]);
        if restored.is_err() {
            self.clear()?;
        }
        restored.map_err(|failed| {
            failed.hint(
                "Apply again, which downloads the backup again. If etcdutl still reports a \
                 wrong checksum, choose another backup.",
            )
        })?;
        // etcdutl syncs its files, but not all of their directories.
        sync(&format!("{unfinished}/member/snap"))?;
        sync(&format!("{unfinished}/member"))?;
        sync(wal)
    }

    /// Retrieves the data that was built before the stop, and then moved aside with the old data.
    fn retrieve(&self, root: &Root) -> Result<(), Failed> {
        for (kept, path) in self.request.prepared_in.iter().zip([&self.unfinished, &self.wal]) {
            let (parent, name) = path.rsplit_once('/').unwrap_or_default();
            let kept = Tree::open(&root.checked_path(kept)?)?;
            let parent = Tree::open(Path::new(parent))?;
            kept.private_subdirectory(name)?.give_to(self.ids)?;
            let moved = kept.move_entry(name.as_ref(), &parent, name.as_ref());
            moved.map_err(|error| {
                Failed::io("moving the restored data to", Path::new(path), &error)
            })?;
        }
        Ok(())
    }

    fn install(&self) -> Result<(), Failed> {
        let Self { request, directory, unfinished, wal, .. } = self;
        if !request.wal_path.is_empty() {
            // A WAL without a database is left over from an interrupted restore.
            self.as_user(&["rm", "-rf", "--", &request.wal_path])?;
            self.as_user(&["mv", "-T", "--", wal, &request.wal_path])?;
            // It may be on another disk, and `member` must not survive a power cut without it.
            let wal = Path::new(&request.wal_path);
            atomic::sync_parent(wal).map_err(|error| Failed::io("writing", wal, &error))?;
        }
        // Rename last, so that `member` is always complete and an interrupted restore starts over.
        self.as_user(&[
            "mv",
            "-T",
            "--",
            &format!("{unfinished}/member"),
            &format!("{directory}/member"),
        ])?;
        self.clear()?;
        sync(directory)
    }
}
