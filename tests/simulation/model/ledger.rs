//! The record of what each resource owns on a host (`src/node/state/ledger.rs`).

use formats::name::NodeKey;
use node::proto::failure::Kind;
use planner::host::rendered_file::sha256;

use super::{
    names,
    world::{self, CallResult, File, Host, World, failed, violation},
};

#[derive(Clone, Debug, Default)]
pub(crate) struct Entry {
    pub(crate) id: String,
    pub(crate) manifest: String,
    pub(crate) ports: Vec<u32>,
    pub(crate) changed_ms: i64,
}

impl Host {
    /// The entry of a resource, which is created on first use. An entry with another ID is a
    /// conflict.
    pub(crate) fn enter(&mut self, owner: &str, id: &str) -> CallResult<&mut Entry> {
        let entry = self
            .ledger
            .entry(owner.to_owned())
            .or_insert_with(|| Entry { id: id.to_owned(), ..Entry::default() });
        if entry.id == id {
            Ok(entry)
        } else {
            failed(Kind::Conflict, format!("it was created with the ID {}", entry.id))
        }
    }

    pub(crate) fn has_cluster(&self) -> bool {
        self.ledger.contains_key(names::OWNER)
    }

    pub(crate) fn claim(&mut self, owner: &str, path: &str) {
        self.claims.entry(path.to_owned()).or_default().insert(owner.to_owned());
    }

    /// An owner of `path`, if possible one of `preferred`.
    pub(crate) fn owner_of(&self, path: &str, preferred: &[String]) -> Option<&String> {
        let owners = self.claims.get(path)?;
        owners.iter().min_by_key(|owner| !preferred.contains(owner))
    }

    /// Records a file in the ledger and writes it. Returns whether it changed.
    pub(crate) fn write(&mut self, owner: &str, path: &str, file: File) -> bool {
        self.claim(owner, path);
        let hash = (file.kind != world::Kind::Directory).then(|| sha256(file.content.as_bytes()));
        self.recorded.insert(path.to_owned(), hash.unwrap_or_default());
        let is_same = self.files.get(path).is_some_and(|there| {
            there.content == file.content
                && there.mode == file.mode
                && there.user == file.user
                && there.group == file.group
        });
        if !is_same {
            self.files.insert(path.to_owned(), file);
        }
        !is_same
    }

    /// Removes a resource, and every path that no other resource owns.
    pub(crate) fn uninstall(&mut self, owner: &str) {
        self.ledger.remove(owner);
        self.journal.remove(owner);
        let released =
            self.claims.extract_if(.., |_, owners| owners.remove(owner) && owners.is_empty());
        for (path, _) in released {
            self.files.remove(&path);
            self.recorded.remove(&path);
            self.certificates.remove(&path);
            self.units.retain(|name, _| names::unit_file(name) != path);
        }
        self.has_timer_helper &= !self.ledger.is_empty();
        self.ca.take_if(|copy| copy.owner == owner);
        if owner == names::OWNER {
            self.data = None;
            self.staged = None;
            self.data_paths = Default::default();
            self.data_user.clear();
            self.directories.clear();
            self.users.clear();
        }
    }
}

impl World {
    /// Removes everything that a resource has on a host.
    pub(crate) fn remove(&mut self, key: &NodeKey, owner: &str, id: &str) -> CallResult<bool> {
        let is_requested = self.destroying.iter().any(|kind| owner.starts_with(kind));
        let host = self.host(key);
        let entry = host.ledger.get(owner);
        if entry.is_some_and(|entry| entry.id != id) {
            return failed(Kind::Conflict, "it was created with another ID");
        }
        let (was_there, data, ca) =
            (entry.is_some(), host.data, host.ca.as_ref().map(|copy| copy.authority));
        host.uninstall(owner);
        if is_requested {
            if self.voters_with_data() == 0 && data.is_some() {
                self.end_cluster();
            }
        } else if owner == names::OWNER
            && data.is_some_and(|data| self.votes(data.member_id))
            && self.acknowledged > 0
        {
            return violation(format!("{key} is uninstalled while its member is a voter"));
        } else if ca.is_some_and(|ca| self.copies(ca).next().is_none()) {
            return violation(format!("the last copy of the CA's keys is removed from {key}"));
        }
        Ok(was_there)
    }
}
