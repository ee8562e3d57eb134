//! The copies of a member's data on a host (`src/node/etcd/copies`).

use formats::{
    backup::{BucketCopy, Catalogue, Lineage, Manifest, NewestPoint, Search, delta},
    name::NodeKey,
};
use node::proto::{
    CopyDataRequest, DatabaseFact, ReadCopiesRequest, ReadCopiesResponse, failure::Kind,
};

use super::{
    backup::snapshot::Snapshot,
    etcd::database::Point,
    names,
    world::{CallResult, Host, World, failed},
};

/// A data directory that no member uses.
#[derive(Clone, Debug)]
pub(crate) struct OldDirectory {
    pub(crate) path: String,
    pub(crate) content: Snapshot,
    voters: Vec<String>,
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
    pub(crate) fn keep(&mut self, old: OldDirectory, label: &str) -> String {
        let (parent, name) = old.path.rsplit_once('/').expect("an absolute path");
        let path = format!("{parent}/deleted/{name}-{}{label}", self.old_directories.len());
        self.old_directories.insert(0, OldDirectory { path: path.clone(), ..old });
        path
    }

    pub(crate) fn set_unmanaged_aside(&mut self, path: &str) -> String {
        let found = self.old_directories.extract_if(.., |old| old.path == path).next();
        found.map(|old| self.keep(old, "")).unwrap_or_default()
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
        let content =
            Snapshot { point: self.point_of(key)?, index: host.data?.index, ..self.snapshot() };
        let voters = self.member_list.iter().filter(|member| !member.is_learner);
        let voters = voters.map(|member| member.peer_url.clone()).collect();
        Some(OldDirectory { path: host.data_paths[0].clone(), content, voters })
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
            error: String::new(),
            revision: old.content.point.revision,
            raft_index: old.content.index,
            size_bytes: old.content.to_text().len() as u64,
            voters: old.voters.clone(),
        };
        let databases = own.iter().chain(&self.hosts[key].old_directories).map(fact).collect();
        let bucket = self.newest_point(key, &request.cluster_id);
        let buckets =
            bucket.iter().map(|bucket| serde_json::to_string(bucket).expect("plain data"));
        ReadCopiesResponse { databases, buckets: buckets.collect() }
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
        let search = Search {
            lineage: &lineage,
            snapshot: None,
            target: Some(delta::RecoveryTarget::Latest),
        };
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

    pub(crate) fn read_database(&self, key: &NodeKey, path: &str) -> CallResult<Vec<u8>> {
        match self.hosts[key].old_directories.iter().find(|old| old.path == path) {
            Some(old) => Ok(old.content.to_text().into_bytes()),
            None => failed(Kind::NotFound, format!("{path} has no database")),
        }
    }

    /// Returns the path of the copy, and whether it is new.
    pub(crate) fn copy_data(
        &mut self,
        key: &NodeKey,
        request: &CopyDataRequest,
    ) -> CallResult<(String, bool)> {
        if self.unit(key).is_up || self.now_ms < self.unit(key).stops_at_ms {
            return failed(Kind::InvalidRequest, "the unit is not stopped");
        }
        let label = format!("-{}", request.label);
        if let Some(old) =
            self.hosts[key].old_directories.iter().find(|old| old.path.ends_with(&label))
        {
            return Ok((old.path.clone(), false));
        }
        match self.directory_of(key) {
            Some(own) => Ok((self.host(key).keep(own, &label), true)),
            None => failed(Kind::NotFound, "there is no data"),
        }
    }
}
