//! The directory in which a member's new data is built.
//!
//! It is on the file system of the data, so that a rename installs the result. For the data
//! directory `/srv/etcd/etcd-k8s-1`, it is `/srv/etcd/restore-etcd-k8s-1`. If the data directory is
//! itself a mount point, it is in `deleted` inside that, which stays when the data is moved aside.
//! Only root can enter it, and the ledger lists it, so it is removed with its cluster.

use std::{ffi::OsStr, io, path::PathBuf};

use formats::digest::sha256;

use super::response;
use crate::{
    disk_space,
    failure::Failed,
    files::{
        atomic,
        root::Root,
        tree::{SET_ASIDE_DIRECTORY, Tree},
    },
    proto::{self, Outcome, RestoreResponse, failure::Kind},
    state::set_aside::OTHER_PLACES,
    state::{
        ledger::{ItemKind, Ledger, Ownership},
        lock,
    },
};

/// The staged database.
pub(super) const DATABASE: &str = "db";
const BUILT_PREFIX: &str = "built-";

/// A possible location of the directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Place {
    /// A directory whose ancestors root owns.
    pub(super) above: String,
    /// Whether `above` is the data directory, which the member's user owns.
    is_in_data: bool,
    name: String,
}

impl Place {
    /// Beside the data, inside it, and then the other places.
    fn all(data_path: &str) -> Vec<Self> {
        let (parent, member) = data_path.rsplit_once('/').unwrap_or_default();
        let place = |above: &str| Self {
            above: above.to_owned(),
            is_in_data: above == data_path,
            name: format!("restore-{member}"),
        };
        [parent, data_path].into_iter().chain(OTHER_PLACES).map(place).collect()
    }

    /// The place on the file system of the data.
    pub(super) fn near(root: &Root, data_path: &str) -> Result<Self, Failed> {
        let mut all = Self::all(data_path);
        let is_mount_point = match Tree::find(&root.checked_path(data_path)?)? {
            Some(data) => Tree::open(&root.at(&all[0].above))?
                .check_rename_to(&data)
                .is_err_and(|error| error.kind() == io::ErrorKind::CrossesDevices),
            None => false,
        };
        Ok(all.swap_remove(usize::from(is_mount_point)))
    }

    pub(super) fn others(data_path: &str) -> Vec<Self> {
        Self::all(data_path).split_off(2)
    }

    fn path(&self) -> String {
        let Self { above, name, .. } = self;
        if self.is_in_data {
            format!("{above}/{SET_ASIDE_DIRECTORY}/{name}")
        } else {
            format!("{above}/{name}")
        }
    }

    pub(super) fn free_bytes(&self, root: &Root) -> u64 {
        disk_space::free_bytes(&root.at(&self.above))
    }

    fn parent(&self, root: &Root) -> Result<Tree, Failed> {
        let above = Tree::open(&root.at(&self.above))?;
        if self.is_in_data { above.private_subdirectory(SET_ASIDE_DIRECTORY) } else { Ok(above) }
    }

    fn exists(&self, root: &Root) -> bool {
        root.at(&self.path()).is_dir()
    }

    /// Waits for a call of an earlier connection that is still using the directory.
    fn open(self, root: &Root) -> Result<Staging, Failed> {
        let tree = self.parent(root)?.private_subdirectory(&self.name)?;
        tree.lock()?;
        Ok(Staging { tree, place: self })
    }

    /// The error for a restore that needs more than the free space here.
    pub(super) fn lacks_room(&self, root: &Root, needed_bytes: u64) -> Failed {
        let above = &self.above;
        let free = self.free_bytes(root);
        let missing = needed_bytes.saturating_sub(free);
        let message = format!(
            "the restored data needs {} MiB in {above}, but only {} MiB are free",
            needed_bytes.div_ceil(1 << 20),
            free >> 20
        );
        Failed::new(Kind::DiskFull, above, message).hint(format!(
            "No data was replaced. Free up {missing} bytes ({} MiB) there, for example in the \
             `deleted` directory, and apply again.",
            missing.div_ceil(1 << 20)
        ))
    }
}

/// The open directory, which no other call uses meanwhile.
pub(super) struct Staging {
    pub(super) tree: Tree,
    pub(super) place: Place,
}

impl Staging {
    /// Creates the directory, after [`discard`].
    pub(super) fn create(
        root: &Root,
        request: &proto::Staging,
        place: Place,
        operator: &str,
    ) -> Result<Self, Failed> {
        let path = place.path();
        {
            let _lock = lock::host(root, operator)?;
            let mut ledger = Ledger::load(root)?;
            ledger.owner_mut(&request.owner, &request.id)?;
            ledger.track(root, &request.owner, &path, ItemKind::Directory, None);
            ledger.save(root)?;
        }
        let above = root.at(&place.above);
        atomic::create_directories(&above)
            .map_err(|error| Failed::io("creating", &above, &error))?;
        let parent = place.parent(root)?;
        let staging = place.open(root)?;
        parent.sync()?;
        Ok(staging)
    }

    pub(super) fn open(root: &Root, request: &proto::Staging) -> Result<Self, Failed> {
        root.checked_path(&request.data_path)?;
        let ledger = Ledger::load(root)?;
        let is_own = |place: &Place| {
            ledger.ownership(&place.path(), &request.owner) == Ownership::Own && place.exists(root)
        };
        let found = Place::all(&request.data_path).into_iter().find(is_own);
        found.ok_or_else(|| missing(&request.data_path))?.open(root)
    }

    /// The path of an entry, which stays valid even if the directory is renamed.
    pub(super) fn entry(&self, name: &str) -> PathBuf {
        self.tree.by_descriptor().join(name)
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.tree.has(name.as_ref())
    }

    /// The error of an operation on the staged database.
    pub(super) fn failed(&self, doing: &str, error: &io::Error) -> Failed {
        Failed::io(doing, &self.tree.path().join(DATABASE), error)
    }
}

/// The name of the data that was built with `token`.
pub(super) fn built(token: &str) -> String {
    format!("{BUILT_PREFIX}{}", &sha256(token.as_bytes())[..16])
}

pub(super) fn missing(data_path: &str) -> Failed {
    let message = format!("the restored data for {data_path} is no longer on this host");
    Failed::new(Kind::NotFound, data_path, message).hint(
        "Apply again. If that fails too, run `terraform-provider-etcd doctor`, which lists the \
         other copies of the data.",
    )
}

/// Whether a restore of this data directory only has to be installed.
pub(crate) fn has_built_data(root: &Root, data_path: &str) -> bool {
    let is_built = |name: &OsStr| name.to_string_lossy().starts_with(BUILT_PREFIX);
    Place::all(data_path).iter().any(|place| {
        let names = Tree::open(&root.at(&place.path())).and_then(|tree| tree.names());
        names.unwrap_or_default().iter().any(|name| is_built(name))
    })
}

/// Deletes the directory wherever it is, also one that has outlived the host's ledger.
pub(crate) fn discard(
    root: &Root,
    request: &proto::Staging,
    operator: &str,
) -> Result<RestoreResponse, Failed> {
    root.checked_path(&request.data_path)?;
    let places = Place::all(&request.data_path);
    let mut outcome = Outcome::NotNeeded;
    for place in places.iter().filter(|place| place.exists(root)) {
        let path = place.path();
        if let Ownership::Other(other) = Ledger::load(root)?.ownership(&path, &request.owner) {
            return Err(Failed::conflict(&path, other));
        }
        let _unused = place.clone().open(root)?;
        place.parent(root)?.remove(place.name.as_ref())?;
        if place.is_in_data {
            Tree::open(&root.at(&place.above))?.remove_if_empty(SET_ASIDE_DIRECTORY.as_ref())?;
        }
        outcome = Outcome::Updated;
    }
    if outcome == Outcome::Updated {
        let _lock = lock::host(root, operator)?;
        let mut ledger = Ledger::load(root)?;
        if let Some(owner) = ledger.owners.get_mut(&request.owner) {
            owner.items.retain(|path, _| places.iter().all(|place| place.path() != *path));
            ledger.save(root)?;
        }
    }
    Ok(response(outcome))
}
