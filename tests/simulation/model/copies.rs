//! The copies of a member's data on a host (`src/node/etcd/copies`).

use std::collections::BTreeSet;

use formats::{
    backup::{BucketCopy, Catalogue, Lineage, Manifest, NewestPoint, Search, delta},
    name::NodeKey,
    pki::serial::Serial,
};
use node::proto::{DatabaseFact, ReadCopiesRequest, ReadCopiesResponse, failure::Kind};

use super::{
    backup::snapshot::Snapshot,
    etcd::database::Point,
    names,
    staging::Staged,
    world::{CallResult, Host, World, failed},
};

const CORRUPT: &str = "the database is corrupt";

/// A damaged page of a database, which only a recovery reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Damage {
    None,
    Unnoticed,
    /// A recovery has found it.
    Recorded,
}

/// A data directory that no member uses.
#[derive(Clone, Debug)]
pub(crate) struct OldDirectory {
    pub(crate) path: String,
    pub(crate) content: Snapshot,
    pub(crate) damage: Damage,
    peer_urls: Vec<String>,
    member_ids: Vec<u64>,
    modified_ms: i64,
    /// The copy of the host's revocation list.
    revoked: Option<BTreeSet<Serial>>,
}

impl OldDirectory {
    pub(crate) fn is_set_aside(&self) -> bool {
        self.path.contains("/deleted/")
    }
}

impl Host {
    /// Whether `path` belongs to a directory that has survived a reinstallation.
    pub(crate) fn has_unmanaged(&self, path: &str) -> bool {
        let is_part = |old: &OldDirectory| {
            let below = path.strip_prefix(&old.path);
            below.is_some_and(|below| ["", "/member/snap", "/member/wal"].contains(&below))
        };
        self.old_directories.iter().any(is_part)
    }

    /// Returns its new path.
    fn keep(&mut self, old: OldDirectory) -> String {
        let (parent, name) = old.path.rsplit_once('/').expect("an absolute path");
        let path = format!("{parent}/deleted/{name}-{}", self.old_directories.len());
        self.old_directories.insert(0, OldDirectory { path: path.clone(), ..old });
        path
    }

    pub(crate) fn set_unmanaged_aside(&mut self, path: &str) -> String {
        let found = self.old_directories.extract_if(.., |old| old.path == path).next();
        found.map_or_default(|old| self.keep(old))
    }
}

impl World {
    /// The last write that the member on a host has, if it belongs to the current cluster.
    pub(crate) fn point_of(&self, key: &NodeKey) -> Option<Point> {
        let data = self.hosts[key].data.filter(|data| data.cluster_id == self.cluster_id)?;
        let start = self.database.start;
        Some(Point { revision: start.revision + data.index.cast_signed(), ..start })
    }

    /// The data directory of a member, as it would be found without its host.
    pub(crate) fn directory_of(&self, key: &NodeKey) -> Option<OldDirectory> {
        let host = &self.hosts[key];
        let Some(point) = self.point_of(key) else {
            return host.data.and_then(|_| host.superseded.clone());
        };
        let members = self.member_list.iter();
        let removed = self.database.removed_members.iter().copied();
        Some(OldDirectory {
            path: host.data_paths[0].clone(),
            content: Snapshot { point, index: host.data?.index, ..self.snapshot() },
            damage: host.damage,
            peer_urls: members.clone().map(|member| member.peer_url.clone()).collect(),
            member_ids: members.map(|member| member.id).chain(removed).collect(),
            modified_ms: self.now_ms,
            revoked: host.files.contains_key(names::REVOKED).then(|| host.revoked()),
        })
    }

    /// Whether a copy has a damaged page that no plan can know of.
    pub(crate) fn has_unnoticed_damage(&self) -> bool {
        self.hosts.values().any(|host| {
            let surviving = host.old_directories.iter().filter(|old| !old.is_set_aside());
            surviving.map(|old| old.damage).chain([host.damage]).any(|one| one == Damage::Unnoticed)
        })
    }

    /// Moves the data directory of a member to `deleted`.
    pub(crate) fn keep_own_directory(&mut self, key: &NodeKey) {
        if let Some(own) = self.directory_of(key) {
            self.host(key).keep(own);
        }
        self.host(key).damage = Damage::None;
    }

    /// Reinstalls the machines of these members at once, and attaches their data disks again.
    pub(crate) fn rebuild_with_disks(&mut self, keys: &[NodeKey]) {
        let disks: Vec<_> = keys.iter().map(|key| self.directory_of(key)).collect();
        for (key, disk) in keys.iter().zip(disks) {
            self.rebuild(key);
            self.host(key).old_directories.extend(disk);
        }
    }

    pub(crate) fn read_copies(
        &self,
        key: &NodeKey,
        request: &ReadCopiesRequest,
    ) -> ReadCopiesResponse {
        let own = self.directory_of(key).filter(|own| own.path == request.data_path);
        let fact = |old: &OldDirectory| DatabaseFact {
            path: old.path.clone(),
            error: if old.damage == Damage::Recorded { CORRUPT } else { "" }.to_owned(),
            revision: old.content.point.revision,
            raft_index: old.content.index,
            size_bytes: old.content.to_text().len() as u64,
            peer_urls: old.peer_urls.clone(),
            member_ids: old.member_ids.clone(),
            modified_ms: old.modified_ms,
            log_error: String::new(),
        };
        let host = &self.hosts[key];
        let directories = own.iter().chain(&host.old_directories);
        let lists: Vec<_> = directories.clone().filter_map(|old| old.revoked.as_ref()).collect();
        let bucket = self.newest_point(key, &request.cluster_id);
        let buckets =
            bucket.iter().map(|bucket| serde_json::to_string(bucket).expect("plain data"));
        ReadCopiesResponse {
            databases: directories.map(fact).collect(),
            buckets: buckets.collect(),
            has_revocation_list: !lists.is_empty(),
            revoked: lists.into_iter().flatten().map(Serial::to_string).collect(),
            has_built_data: host.staged.as_ref().is_some_and(Staged::is_built),
        }
    }

    fn newest_point(&self, key: &NodeKey, cluster_id: &str) -> Option<BucketCopy> {
        let job = self
            .job(key, names::CLUSTER)
            .ok()
            .filter(|job| job.cluster_identity().id == cluster_id)?;
        let s3 = job.s3.as_ref()?;
        let deltas = self.list(&delta::folder(&s3.prefix, &job.cluster));
        let catalogue = Catalogue::new(self.list(&job.folder()), Some(deltas));
        let lineage = Lineage::latest_of(cluster_id);
        let search = Search::latest(&lineage);
        let point = catalogue.find(&search).map_err(|error| error.to_string()).map(|choice| {
            let manifest = &self.bucket.whole[&(job.folder() + &choice.snapshot.manifest())];
            let manifest: Manifest = serde_json::from_slice(manifest).expect("a manifest");
            Some(NewestPoint::of(
                &choice,
                self.hosts_read_bucket.then_some(manifest.revision_at_least),
            ))
        });
        Some(BucketCopy::new(s3, &job.encryption, point))
    }

    pub(crate) fn read_database(&mut self, key: &NodeKey, path: &str) -> CallResult<Vec<u8>> {
        match self.host(key).old_directories.iter_mut().find(|old| old.path == path) {
            Some(old) if old.damage == Damage::None => Ok(old.content.to_text().into_bytes()),
            Some(old) => {
                old.damage = Damage::Recorded;
                failed(Kind::ChecksumMismatch, CORRUPT)
            }
            None => failed(Kind::NotFound, format!("{path} has no database")),
        }
    }
}
