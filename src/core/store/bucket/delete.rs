//! Deletes objects and their versions.

use std::collections::{BTreeMap, BTreeSet};

use aws_sdk_s3::{
    primitives::DateTime,
    types::{Delete, DeletedObject, ObjectIdentifier},
};
use formats::backup::Listed;

use super::{Bucket, MAX_LISTED, checksum::md5};
use crate::error::{self, Error, ErrorKind};

/// The maximum number of objects in one `DeleteObjects` request.
const BATCH: usize = 1000;

/// The result of a deletion.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Deleted {
    /// The number of objects.
    pub count: usize,
    /// Whether the bucket is versioned and only added delete markers, so that no space was freed.
    pub keeps_versions: bool,
}

/// An object, or one version of it.
struct Object {
    path: String,
    version: Option<String>,
}

/// One version of an object, or a delete marker.
struct Version {
    file: Listed,
    id: Option<String>,
    /// Whether it is what a listing of the objects shows.
    is_current: bool,
}

impl Bucket {
    /// Deletes the objects under the prefix `folder` that `select` returns from their listing.
    /// Returns the first failure.
    pub async fn delete_selected(
        &self,
        folder: &str,
        select: impl Fn(&[Listed]) -> Vec<String>,
    ) -> Result<Deleted, Error> {
        let paths = select(&self.list(folder).await?);
        let paths: Vec<String> = paths.iter().map(|path| format!("{folder}{path}")).collect();
        Ok(Deleted {
            count: paths.len(),
            keeps_versions: self.delete_targets(&objects(&paths)).await?,
        })
    }

    /// Deletes objects, ignoring missing ones. Returns the first failure.
    pub async fn delete(&self, paths: &[String]) -> Result<(), Error> {
        self.delete_targets(&objects(paths)).await.map(drop)
    }

    /// Like [`Self::list`], but includes the objects behind delete markers.
    pub async fn list_with_hidden(&self, folder: &str) -> Result<Vec<Listed>, Error> {
        self.list_with_hidden_at_most(folder, MAX_LISTED).await
    }

    pub(super) async fn list_with_hidden_at_most(
        &self,
        folder: &str,
        max_versions: usize,
    ) -> Result<Vec<Listed>, Error> {
        let mut all = BTreeMap::new();
        for Version { file, .. } in self.versions(folder, max_versions).await? {
            all.entry(file.path.clone()).or_insert(file);
        }
        Ok(all.into_values().collect())
    }

    /// Like [`Self::delete_selected`], but permanently deletes all versions. An object behind a
    /// delete marker is deleted only if `select` would return it without the markers, so a backup
    /// that was deleted too early stays recoverable.
    pub async fn delete_selected_versions(
        &self,
        folder: &str,
        select: impl Fn(&[Listed]) -> Vec<String>,
    ) -> Result<Deleted, Error> {
        let versions = self.versions(folder, MAX_LISTED).await?;
        let mut current = BTreeMap::new();
        let mut all = BTreeMap::new();
        for Version { file, is_current, .. } in &versions {
            if *is_current {
                current.insert(&file.path, file.clone());
                all.insert(&file.path, file.clone());
            } else {
                all.entry(&file.path).or_insert_with(|| file.clone());
            }
        }
        let mut hidden = select(&all.into_values().collect::<Vec<_>>());
        hidden.retain(|path| !current.contains_key(path));
        let visible = select(&current.into_values().collect::<Vec<_>>());
        let selected: BTreeSet<String> = visible.into_iter().chain(hidden).collect();
        let targets: Vec<Object> = versions
            .into_iter()
            .filter(|version| selected.contains(&version.file.path))
            .map(|version| Object {
                path: format!("{folder}{}", version.file.path),
                version: version.id,
            })
            .collect();
        self.delete_targets(&targets).await?;
        Ok(Deleted { count: selected.len(), keeps_versions: false })
    }

    /// All versions under the prefix `folder`, then all delete markers, with the prefix removed.
    async fn versions(&self, folder: &str, max_versions: usize) -> Result<Vec<Version>, Error> {
        let file = |key: Option<&str>, size: Option<i64>, written: Option<&DateTime>| {
            Some(Listed {
                path: key?.strip_prefix(folder)?.to_owned(),
                size: u64::try_from(size.unwrap_or_default()).unwrap_or_default(),
                written_s: written.map_or(0, DateTime::secs),
            })
        };
        let mut versions = Vec::new();
        let mut markers = Vec::new();
        let mut count = 0;
        let mut call = self.client.list_object_versions();
        call = call.bucket(&self.name).prefix(folder);
        loop {
            let page = Box::pin(call.clone().send()).await;
            let page =
                page.map_err(|error| self.failed("listing the versions of", folder, &error))?;
            // An empty page counts too, so that every listing ends.
            count += (page.versions().len() + page.delete_markers().len()).max(1);
            if count > max_versions {
                return Err(self.too_many("versions and delete markers", folder, max_versions));
            }
            versions.extend(page.versions().iter().filter_map(|version| {
                Some(Version {
                    file: file(version.key(), version.size(), version.last_modified())?,
                    id: version.version_id.clone(),
                    is_current: version.is_latest() == Some(true),
                })
            }));
            markers.extend(page.delete_markers().iter().filter_map(|marker| {
                Some(Version {
                    file: file(marker.key(), None, marker.last_modified())?,
                    id: marker.version_id.clone(),
                    is_current: false,
                })
            }));
            if page.is_truncated != Some(true) || page.next_key_marker.is_none() {
                versions.append(&mut markers);
                return Ok(versions);
            }
            call = call
                .set_key_marker(page.next_key_marker)
                .set_version_id_marker(page.next_version_id_marker);
        }
    }

    /// Returns whether the store reported a delete marker.
    async fn delete_targets(&self, targets: &[Object]) -> Result<bool, Error> {
        let mut has_markers = false;
        for batch in targets.chunks(BATCH) {
            match Box::pin(self.delete_batch(batch)).await {
                // Not every store has `DeleteObjects`.
                Err(error) if error.is_rejection() => {
                    for target in batch {
                        has_markers |= Box::pin(self.delete_one(target)).await?;
                    }
                }
                deleted => has_markers |= deleted?,
            }
        }
        Ok(has_markers)
    }

    async fn delete_batch(&self, batch: &[Object]) -> Result<bool, Error> {
        let objects = batch.iter().map(|target| {
            let object = ObjectIdentifier::builder().key(&target.path);
            object.set_version_id(target.version.clone()).build()
        });
        let objects: Result<Vec<_>, _> = objects.collect();
        let delete = Delete::builder().set_objects(objects.ok()).build();
        let delete =
            delete.map_err(|error| Error::new(ErrorKind::Other, "deleting", error.to_string()))?;
        let call = self.client.delete_objects().bucket(&self.name);
        // The SDK sends only a CRC32, which MinIO did not accept before its release of 2025-01-20.
        let call = call.delete(delete).customize().mutate_request(|request| {
            if let Some(checksum) = request.body().bytes().map(md5) {
                request.headers_mut().insert("content-md5", checksum);
            }
        });
        let answer =
            call.send().await.map_err(|error| self.failed("deleting", &batch[0].path, &error))?;
        let mut failures = answer.errors().iter();
        if let Some(first) = failures.find(|failure| failure.code() != Some("NoSuchKey")) {
            let code = first.code().unwrap_or_default();
            return Err(Error::new(
                error::kind(code, first.message().unwrap_or_default(), 0),
                self.doing("deleting", first.key().unwrap_or_default()),
                first.message().unwrap_or(code),
            ));
        }
        let mut markers = answer.deleted().iter().map(DeletedObject::delete_marker);
        Ok(markers.any(|marker| marker == Some(true)))
    }

    async fn delete_one(&self, Object { path, version }: &Object) -> Result<bool, Error> {
        let call = self.client.delete_object().bucket(&self.name).key(path);
        let answer = call.set_version_id(version.clone()).send().await;
        match answer.map_err(|error| self.failed("deleting", path, &error)) {
            Ok(answer) => Ok(answer.delete_marker == Some(true)),
            Err(error) if error.kind == ErrorKind::Missing => Ok(false),
            Err(error) => Err(error),
        }
    }
}

fn objects(paths: &[String]) -> Vec<Object> {
    let object = |path: &String| Object { path: path.clone(), version: None };
    paths.iter().map(object).collect()
}
