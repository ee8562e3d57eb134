//! Tracks which resources of this run claim or hold each image file.
//!
//! Two artifacts with the same content share a file. Core does not know that, and creates, replaces
//! and deletes them in any order. Other states, and resources that Core does not pass to this
//! process, are not tracked.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::{Mutex, MutexGuard};
use talos_planner::{Desired, Observed, Recorded, VolumeKey};
use tokio::sync::{RwLock, RwLockReadGuard};

/// Where an image file is stored.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    /// On a Proxmox storage.
    Volume(VolumeKey),
    /// At a path on this machine.
    Local(String),
}

/// A resource's hold on a file.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Holding {
    content: String,
    is_owned: bool,
}

#[derive(Debug, Default)]
struct Table {
    /// The desired content at each location, by resource.
    claimed: BTreeMap<Place, BTreeMap<String, String>>,
    /// The holders of each file, by resource ID.
    held_by: BTreeMap<Place, BTreeMap<String, Holding>>,
}

/// The file claims of all resources in this run.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    table: Mutex<Table>,
    /// Read-locked during a removal, and briefly write-locked by a claim. A file that is found
    /// after a claim is therefore not about to be removed.
    removals: RwLock<()>,
}

impl Claims {
    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock()
    }

    /// Replaces the claims of `owner`. Returns a location that another resource claims for
    /// different content.
    pub(super) async fn claim(
        &self,
        owner: &str,
        content: &str,
        places: BTreeSet<Place>,
    ) -> Option<Place> {
        let _no_removals = self.removals.write().await;
        let mut table = self.table();
        for claimed in table.claimed.values_mut() {
            claimed.remove(owner);
        }
        let is_taken = |place: &&Place| {
            let claimed = table.claimed.get(*place).into_iter().flatten();
            claimed.into_iter().any(|(_, other)| other != content)
        };
        if let Some(taken) = places.iter().find(is_taken) {
            return Some(taken.clone());
        }
        for place in places {
            let claimed = table.claimed.entry(place).or_default();
            claimed.insert(owner.to_owned(), content.to_owned());
        }
        None
    }

    /// Replaces the files registered for a resource. A file that another resource wrote or handed
    /// over becomes owned by this one too, and the last holder removes it.
    pub(super) fn register(&self, id: &str, recorded: &mut Recorded) {
        let mut table = self.table();
        let mut inherited = BTreeSet::new();
        for (place, held_by) in &mut table.held_by {
            if held_by.remove(id).is_some_and(|holding| holding.is_owned) {
                inherited.insert(place.clone());
            }
        }
        let files = recorded.files.iter_mut();
        let files =
            files.map(|file| (Place::Volume(file.key()), &file.content, &mut file.is_owned));
        let local = recorded.local.iter_mut();
        let local =
            local.map(|file| (Place::Local(file.path.clone()), &file.content, &mut file.is_owned));
        for (place, content, is_owned) in files.chain(local) {
            let held_by = table.held_by.get(&place).into_iter().flat_map(BTreeMap::values);
            let mut same =
                held_by.filter(|holding| holding.is_owned && holding.content == *content);
            *is_owned |= inherited.contains(&place) || same.next().is_some();
            let holding = Holding { content: content.clone(), is_owned: *is_owned };
            table.held_by.entry(place).or_default().insert(id.to_owned(), holding);
        }
    }

    /// The files with this content that other resources of this run wrote.
    pub(super) fn written_by_others(&self, id: &str, content: &str) -> BTreeSet<VolumeKey> {
        let table = self.table();
        let is_written = |held_by: &BTreeMap<String, Holding>| {
            held_by.iter().any(|(other, holding)| {
                other != id && holding.is_owned && holding.content == content
            })
        };
        let written = table.held_by.iter().filter(|(_, held_by)| is_written(held_by));
        let volumes = written.filter_map(|(place, _)| match place {
            Place::Volume(volume) => Some(volume.clone()),
            Place::Local(_) => None,
        });
        volumes.collect()
    }

    /// Releases a resource's hold on a file. Returns true if another resource of this run holds or
    /// claims the file, which is then kept and handed over.
    pub(super) fn release(&self, id: &str, place: &Place) -> bool {
        let mut table = self.table();
        let is_claimed =
            table.claimed.get(place).is_some_and(|claimed| claimed.keys().any(|owner| owner != id));
        let Some(held_by) = table.held_by.get_mut(place) else {
            return is_claimed;
        };
        let was_owned = held_by.get(id).is_some_and(|holding| holding.is_owned);
        let is_held = held_by.keys().any(|other| other != id);
        if is_held {
            held_by.remove(id);
            for holding in held_by.values_mut() {
                holding.is_owned |= was_owned;
            }
        } else if !is_claimed {
            held_by.remove(id);
        }
        is_held || is_claimed
    }

    /// The caller holds the returned guard while it removes a file.
    pub(super) async fn lock_for_removal(&self) -> RwLockReadGuard<'_, ()> {
        self.removals.read().await
    }
}

/// The locations of the desired files. A storage counts as shared only if it was observed to be.
pub(super) fn locations(desired: &Desired, actual: &Observed) -> BTreeSet<Place> {
    let mut places = BTreeSet::new();
    let targets = if desired.has_image() { desired.targets.as_slice() } else { &[] };
    for target in targets {
        for node in &target.nodes {
            let actual = actual.storage(&target.storage, node);
            let is_shared = actual.is_some_and(|fact| fact.known().is_some_and(|it| it.is_shared));
            let on = |node: &str| {
                Place::Volume(VolumeKey {
                    storage: target.storage.clone(),
                    node: node.to_owned(),
                    volume: desired.volume(),
                })
            };
            places.insert(on(node));
            if is_shared {
                places.insert(on(""));
            }
        }
    }
    places.extend(desired.local_file.clone().map(Place::Local));
    places
}

#[cfg(test)]
mod tests {
    use talos_planner::{Bytes, RecordedFile};

    use super::*;

    fn place() -> Place {
        Place::Volume(file(true).key())
    }

    fn file(is_owned: bool) -> RecordedFile {
        RecordedFile {
            storage: "resources".to_owned(),
            node: "pve01".to_owned(),
            is_shared: true,
            volume: "iso/x.iso".to_owned(),
            content: "a".to_owned(),
            bytes: Bytes { sha256: String::new(), size_bytes: 1 },
            is_owned,
            seen_from: BTreeSet::new(),
        }
    }

    fn holding(is_owned: bool) -> Recorded {
        Recorded { files: vec![file(is_owned)], ..Recorded::default() }
    }

    #[test]
    fn the_last_holder_removes_a_shared_file() {
        let claims = Claims::default();
        claims.register("1", &mut holding(true));
        claims.register("2", &mut holding(false));
        assert!(claims.release("1", &place()), "2 has it");
        let mut second = holding(false);
        claims.register("2", &mut second);
        assert!(second.files[0].is_owned, "1 handed it over to 2");
        assert!(!claims.release("2", &place()), "no holder is left");
    }

    #[test]
    fn a_file_written_by_another_resource_is_owned_by_both() {
        let claims = Claims::default();
        claims.register("1", &mut holding(true));
        assert_eq!(claims.written_by_others("2", "a"), [file(true).key()].into());
        assert_eq!(claims.written_by_others("1", "a"), [].into());
        assert_eq!(claims.written_by_others("2", "b"), [].into());
        let mut second = holding(false);
        claims.register("2", &mut second);
        assert!(second.files[0].is_owned);
    }

    #[tokio::test]
    async fn rejects_conflicting_claims() {
        let claims = Claims::default();
        let here = || BTreeSet::from([place()]);
        assert_eq!(claims.claim("new a", "a", here()).await, None);
        assert_eq!(claims.claim("new b", "b", here()).await, Some(place()));
        assert_eq!(claims.claim("3", "a", here()).await, None, "the same image");
        // The resource is planned again with different content, and then with no location.
        assert_eq!(claims.claim("3", "b", here()).await, Some(place()));
        assert_eq!(claims.claim("3", "b", BTreeSet::new()).await, None);
        // A file is kept for a resource that has claimed it.
        assert!(claims.release("3", &place()));
    }
}
