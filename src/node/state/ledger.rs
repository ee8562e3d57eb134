//! The ledger of everything that the helper manages on this host, by owner. Nothing outside it is
//! ever replaced or removed.
//!
//! Writers hold the host lock. A change is recorded as `pending` before it is made and confirmed
//! afterwards, so the files of a killed run are still recognized as managed.

mod reuse;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
};

use formats::name::Name;
use serde::{Deserialize, Serialize};

use crate::{
    failure::Failed,
    files::{
        digest::{self, Identity},
        record,
        root::{Root, parents},
    },
    proto::failure::Kind,
    secret::Secret,
};

/// The helper's state directory.
pub(crate) const HOME: &str = "/var/lib/etcd-node";
const FILE: &str = "/var/lib/etcd-node/ledger.json";
/// Written after the ledger, and read if the ledger is missing or corrupt. Without either, nothing
/// on the host could be repaired or removed.
const COPY: &str = "/etc/etcd-node/ledger.json";
const FORMAT: u32 = 1;

/// The name of the backup schedule that an owner is, if it is one.
pub(crate) fn schedule_of(owner: &str) -> Option<Name> {
    Name::parse(owner.strip_prefix("etcd_backup_schedule/")?).ok()
}

/// All owners on this host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ledger {
    format: u32,
    /// Incremented on each write, to tell whether the ledger or its copy is newer.
    #[serde(default)]
    serial: u64,
    /// Version of the helper that wrote it last.
    written_by: String,
    /// Salts the hashes of secrets, which leave the host, against brute-force guessing.
    salt: String,
    /// Resources by name: `etcd_cluster/k8s`.
    pub(crate) owners: BTreeMap<String, Owner>,
    /// Items with several owners, by path, `user:NAME` or `group:NAME`.
    pub(crate) shared: BTreeMap<String, Shared>,
}

/// A resource on this host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Owner {
    pub(crate) id: String,
    pub(crate) manifest: String,
    pub(crate) ports: Vec<u16>,
    pub(crate) items: BTreeMap<String, Item>,
    /// When an apply last wrote to it, by the controller's clock; 0 if that is not recorded.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) changed_ms: i64,
    /// The copies of its data that were moved aside. They are deleted with its data.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) set_aside: BTreeSet<String>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(time_ms: &i64) -> bool {
    *time_ms == 0
}

/// An item with a single owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Item {
    pub(crate) kind: ItemKind,
    /// Whether the helper created it, as opposed to adopting it.
    #[serde(rename = "made")]
    pub(crate) is_created: bool,
    /// The hash at the last write. Empty for items without content, and for files that renewal
    /// rewrites.
    pub(crate) sha256: String,
    /// The hash of a write in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) pending: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ItemKind {
    File,
    Unit,
    /// A private key, which is always deleted with its owner.
    Key,
    Directory,
    /// A directory whose content outlives its owner, unless deletion is requested.
    Data,
    Link,
}

/// An item with several owners.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Shared {
    pub(crate) kind: SharedKind,
    /// Whether the helper created it. If not, it is kept when its last owner is removed.
    #[serde(rename = "made")]
    pub(crate) is_created: bool,
    pub(crate) owners: BTreeSet<String>,
    pub(crate) sha256: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) pending: Option<String>,
    /// For a binary: the file that has this hash, so that it is not rehashed on every plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) identity: Option<Identity>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SharedKind {
    Unit,
    Link,
    File,
    /// A directory with the binaries of a release.
    #[serde(rename = "programs")]
    Binaries,
    Directory,
    User,
}

/// Who owns a path, from one owner's point of view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ownership<'a> {
    /// It is unmanaged.
    Unknown,
    Own,
    Shared,
    /// It belongs to this other owner.
    Other(&'a str),
}

impl Ledger {
    fn new() -> Self {
        Self {
            format: FORMAT,
            serial: 0,
            written_by: record::VERSION.to_owned(),
            salt: String::from_utf8_lossy(Secret::random(16).expose()).into_owned(),
            owners: BTreeMap::new(),
            shared: BTreeMap::new(),
        }
    }

    /// Loads the ledger, or an empty one on a new host. The copy is used if it is newer, as when an
    /// operator has restored an old ledger.
    pub(crate) fn load(root: &Root) -> Result<Self, Failed> {
        Self::current(root).map(Arc::unwrap_or_clone)
    }

    /// Like [`Self::load`], for a caller that changes nothing.
    pub(crate) fn current(root: &Root) -> Result<Arc<Self>, Failed> {
        reuse::intact(root).map_or_else(|| Self::recover(root).map(Arc::new), Ok)
    }

    /// Reads a ledger that is missing, invalid, or differs from its copy.
    fn recover(root: &Root) -> Result<Self, Failed> {
        let copy = || record::read(&root.at(COPY), FORMAT);
        match record::read::<Self>(&root.at(FILE), FORMAT) {
            Ok(Some(ledger)) => {
                let newer = copy().ok().flatten();
                let newer = newer.filter(|copy: &Self| copy.serial > ledger.serial);
                Ok(newer.unwrap_or(ledger))
            }
            Ok(None) => Ok(copy()?.unwrap_or_else(Self::new)),
            Err(broken) if broken.0.kind() == Kind::BrokenFile => {
                copy().ok().flatten().ok_or(broken)
            }
            Err(failed) => Err(failed),
        }
    }

    /// The ledger or its copy, if it is missing or cannot be parsed.
    pub(crate) fn lost_file(root: &Root) -> Option<&'static str> {
        let is_lost =
            |path: &&str| !matches!(record::read::<Self>(&root.at(path), FORMAT), Ok(Some(_)));
        reuse::intact(root).is_none().then(|| [FILE, COPY].into_iter().find(is_lost))?
    }

    /// Seeds the hash cache with the hashes recorded when the binaries were installed.
    pub(crate) fn seed_hash_cache(&self) {
        for shared in self.shared.values() {
            if shared.pending.is_none()
                && let Some(identity) = &shared.identity
            {
                digest::remember(identity.clone(), shared.sha256.clone());
            }
        }
    }

    pub(crate) fn save(&mut self, root: &Root) -> Result<(), Failed> {
        self.format = FORMAT;
        self.serial += 1;
        record::VERSION.clone_into(&mut self.written_by);
        record::write(&root.at(FILE), self)?;
        record::write(&root.at(COPY), self)
    }

    /// The owner's entry, created if it is missing. Fails if the owner exists with a different ID.
    pub(crate) fn owner_mut(&mut self, owner: &str, id: &str) -> Result<&mut Owner, Failed> {
        check_owner(owner)?;
        if id.is_empty() {
            return Err(Failed::invalid(owner, format!("{owner} has no ID in the request")));
        }
        let entry = self
            .owners
            .entry(owner.to_owned())
            .or_insert_with(|| Owner { id: id.to_owned(), ..Owner::default() });
        if entry.id == id {
            return Ok(entry);
        }
        Err(Failed::new(
            Kind::Conflict,
            owner,
            format!("{owner} already exists on this host, with the ID {}", entry.id),
        )
        .hint("Import it, or choose another name."))
    }

    pub(crate) fn ownership(&self, path: &str, owner: &str) -> Ownership<'_> {
        if self.shared.contains_key(path) {
            return Ownership::Shared;
        }
        match self.owners.iter().find(|(_, entry)| entry.items.contains_key(path)) {
            Some((name, _)) if name == owner => Ownership::Own,
            Some((name, _)) => Ownership::Other(name),
            None => Ownership::Unknown,
        }
    }

    /// Returns a path's owner, its recorded hash and its pending hash. For a shared path, an owner
    /// in `preferred` is chosen.
    pub(crate) fn find(
        &self,
        path: &str,
        preferred: &[String],
    ) -> Option<(&str, &str, Option<&str>)> {
        if let Some(shared) = self.shared.get(path) {
            let owner = shared
                .owners
                .iter()
                .find(|name| preferred.contains(name))
                .or_else(|| shared.owners.first())?;
            return Some((owner, &shared.sha256, shared.pending.as_deref()));
        }
        self.owners.iter().find_map(|(name, owner)| {
            let item = owner.items.get(path)?;
            Some((name.as_str(), item.sha256.as_str(), item.pending.as_deref()))
        })
    }

    /// Whether a path is a managed data directory.
    pub(crate) fn is_data(&self, path: &str) -> bool {
        let mut owners = self.owners.values();
        owners.any(|owner| {
            let item = owner.items.get(path);
            item.is_some_and(|item| item.kind == ItemKind::Data)
        })
    }

    /// Whether the helper created a path, as opposed to adopting it.
    pub(crate) fn is_created(&self, path: &str) -> bool {
        let item = || {
            let mut owners = self.owners.values();
            owners.find_map(|owner| owner.items.get(path))
        };
        self.shared
            .get(path)
            .map(|shared| shared.is_created)
            .or_else(|| item().map(|item| item.is_created))
            .unwrap_or_default()
    }

    /// Records an owner's item. `pending` is the hash of the content that is about to be written.
    pub(crate) fn track(
        &mut self,
        root: &Root,
        owner: &str,
        path: &str,
        kind: ItemKind,
        pending: Option<String>,
    ) {
        self.track_parents(root, owner, path);
        let is_created = !exists(&root.at(path));
        let Some(entry) = self.owners.get_mut(owner) else {
            return;
        };
        let item = entry.items.entry(path.to_owned()).or_insert_with(|| Item {
            kind,
            is_created,
            sha256: String::new(),
            pending: None,
        });
        item.kind = kind;
        item.pending = pending.filter(|pending| *pending != item.sha256);
    }

    /// Records an owner of a shared path.
    pub(crate) fn share(
        &mut self,
        root: &Root,
        owner: &str,
        path: &str,
        kind: SharedKind,
        pending: Option<String>,
    ) {
        let is_created = !exists(&root.at(path));
        self.track_parents(root, owner, path);
        self.share_key(owner, path, kind, is_created, pending);
    }

    /// Like [`Self::share`], for users and groups.
    pub(crate) fn share_key(
        &mut self,
        owner: &str,
        key: &str,
        kind: SharedKind,
        is_created: bool,
        pending: Option<String>,
    ) {
        let shared = self.add_owner(owner, key, kind, is_created);
        shared.pending = pending.filter(|pending| *pending != shared.sha256);
    }

    /// Adds an owner to a shared item without changing its pending hash.
    fn add_owner(
        &mut self,
        owner: &str,
        key: &str,
        kind: SharedKind,
        is_created: bool,
    ) -> &mut Shared {
        let shared = self.shared.entry(key.to_owned()).or_insert_with(|| Shared {
            kind,
            is_created,
            owners: BTreeSet::new(),
            sha256: String::new(),
            pending: None,
            identity: None,
        });
        shared.owners.insert(owner.to_owned());
        shared
    }

    /// Records the parents of `path` that the helper has created or is about to create as shared
    /// directories, so that they are removed with their last owner.
    fn track_parents(&mut self, root: &Root, owner: &str, path: &str) {
        for parent in parents(path) {
            if self.shared.contains_key(parent) || !exists(&root.at(parent)) {
                let inside = self.owners.values().any(|entry| entry.items.contains_key(parent));
                if !inside {
                    self.add_owner(owner, parent, SharedKind::Directory, true);
                }
            }
        }
    }

    /// Confirms the pending write of a path.
    pub(crate) fn confirm(&mut self, owner: &str, path: &str) {
        if let Some(shared) = self.shared.get_mut(path) {
            if let Some(sha256) = shared.pending.take() {
                shared.sha256 = sha256;
            }
        } else if let Some(item) =
            self.owners.get_mut(owner).and_then(|entry| entry.items.get_mut(path))
            && let Some(sha256) = item.pending.take()
        {
            item.sha256 = sha256;
        }
    }

    /// The hash that is recorded and reported for a file. It is salted for secrets.
    pub(crate) fn fingerprint(&self, path: &str, content: &[u8]) -> String {
        if !is_secret(path) {
            return digest::bytes(content);
        }
        let mut hasher = digest::Hasher::new();
        hasher.update(self.salt.as_bytes());
        hasher.update(content);
        hasher.finish()
    }

    /// The names of an owner's units, in the order of their paths.
    pub(crate) fn units<'a>(&'a self, owner: &'a str) -> impl Iterator<Item = &'a str> {
        let own = self.owners.get(owner).into_iter().flat_map(|entry| {
            entry
                .items
                .iter()
                .filter(|(_, item)| item.kind == ItemKind::Unit)
                .map(|(path, _)| path.as_str())
        });
        let shared = self
            .shared
            .iter()
            .filter(move |(_, shared)| {
                shared.kind == SharedKind::Unit && shared.owners.contains(owner)
            })
            .map(|(path, _)| path.as_str());
        own.chain(shared).filter_map(|path| path.rsplit('/').next())
    }
}

/// Whether a file's content and unsalted hash must never leave the host.
pub(crate) fn is_secret(path: &str) -> bool {
    path.contains("/secrets/") || has_extension(path, "key")
}

/// Whether this content must never leave the host. That holds for a private key in any file.
pub(crate) fn holds_secret(path: &str, content: &[u8]) -> bool {
    const MARK: &[u8] = b"PRIVATE KEY";
    is_secret(path) || content.windows(MARK.len()).any(|window| window == MARK)
}

/// Whether the last part of a path or name ends with `.extension`.
pub(crate) fn has_extension(path: &str, extension: &str) -> bool {
    Path::new(path).extension().is_some_and(|found| found == extension)
}

/// Validates an owner name, which has the form `TYPE/NAME`.
pub(crate) fn check_owner(owner: &str) -> Result<(), Failed> {
    let plain = |character: char| character.is_ascii_alphanumeric() || "-_.".contains(character);
    let is_valid = owner.split_once('/').is_some_and(|(kind, name)| {
        [kind, name]
            .iter()
            .all(|part| !part.is_empty() && !part.starts_with('.') && part.chars().all(plain))
    });
    if is_valid && owner.len() <= 150 {
        Ok(())
    } else {
        Err(Failed::invalid(
            owner,
            format!("{owner:?} is not a valid owner name, such as etcd_cluster/k8s"),
        ))
    }
}

fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::test_host::TestHost;

    const OWNER: &str = "etcd_cluster/k8s";

    fn host() -> TestHost {
        let host = TestHost::new();
        let mut ledger = Ledger::load(host.root()).expect("new");
        ledger.owner_mut(OWNER, "1").expect("an owner");
        ledger.save(host.root()).expect("saved");
        host
    }

    fn knows(host: &TestHost) -> Result<bool, Kind> {
        match Ledger::load(host.root()) {
            Ok(ledger) => Ok(ledger.owners.contains_key(OWNER)),
            Err(failed) => {
                assert!(failed.0.message.contains(FILE), "{failed}");
                Err(failed.0.kind())
            }
        }
    }

    #[test]
    fn a_missing_or_corrupt_ledger_is_recovered_from_its_copy() {
        let remove = |host: &TestHost| fs::remove_file(host.root().at(FILE)).expect("removed");
        for damage in [
            &remove as &dyn Fn(&TestHost),
            &|host: &TestHost| host.write(FILE, ""),
            &|host: &TestHost| host.write(FILE, "{\"format\": 1, \"own"),
        ] {
            let host = host();
            damage(&host);
            assert_eq!(knows(&host), Ok(true));
            let mut ledger = Ledger::load(host.root()).expect("the copy");
            ledger.save(host.root()).expect("saved");
            assert_eq!(host.read(FILE), host.read(COPY));
            remove(&host);
            fs::remove_file(host.root().at(COPY)).expect("removed");
            assert_eq!(knows(&host), Ok(false), "a host without a ledger is new");
        }
    }

    #[test]
    fn a_newer_copy_wins_over_an_older_ledger() {
        let host = host();
        let older = host.read(FILE);
        let mut ledger = Ledger::load(host.root()).expect("a ledger");
        ledger.owner_mut("etcd_cluster/par", "2").expect("an owner");
        ledger.save(host.root()).expect("saved");
        host.write(FILE, &older);
        let mut ledger = Ledger::load(host.root()).expect("the copy");
        assert!(ledger.owners.contains_key("etcd_cluster/par"));
        ledger.save(host.root()).expect("saved");
        assert_eq!(host.read(FILE), host.read(COPY));
    }

    #[test]
    fn rejects_a_newer_format_and_a_corrupt_ledger_without_a_copy() {
        let host = host();
        host.write(FILE, "{\"format\": 2, \"written_by\": \"9.1.0\"}");
        assert_eq!(knows(&host), Err(Kind::NewerFormat));
        host.write(FILE, "");
        fs::remove_file(host.root().at(COPY)).expect("removed");
        assert_eq!(knows(&host), Err(Kind::BrokenFile));
        host.write(COPY, "also corrupt");
        assert_eq!(knows(&host), Err(Kind::BrokenFile));
    }
    #[test]
    fn ledgers_of_earlier_releases_are_read_without_loss() {
        let frozen = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/ledger");
        for entry in fs::read_dir(frozen).expect("frozen copies") {
            let text = fs::read_to_string(entry.expect("a copy").path()).expect("its text");
            let host = TestHost::new();
            host.write(FILE, &text);
            let ledger = Ledger::load(host.root()).expect("it is read");
            let frozen: serde_json::Value = serde_json::from_str(&text).expect("JSON");
            assert_eq!(serde_json::to_value(&ledger).expect("JSON"), frozen);
        }
    }
}
