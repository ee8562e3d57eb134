//! Lists the backups of a cluster in a bucket.

use std::time::Duration;

use formats::{
    backup::{
        BackupName, CLAIMS, Catalogue, Credentials, Lineage, Manifest, NewestPoint, S3, Search,
        delta, folder,
    },
    name::Name,
};

use crate::{Bucket, Error, ErrorKind};

/// Largest manifest, in bytes.
pub const MAX_MANIFEST_BYTES: u64 = 1 << 20;

/// How long the search for the newest recovery point may delay a diagnosis.
const NEWEST_TIMEOUT: Duration = Duration::from_secs(15);

/// What `latest` would restore of the cluster with this name and ID, or why that is unknown.
pub async fn newest_point(
    s3: &S3,
    credentials: Option<&Credentials>,
    cluster: &Name,
    id: &str,
) -> Result<Option<NewestPoint>, String> {
    let lineage = Lineage::latest_of(id);
    let search =
        Search { lineage: &lineage, snapshot: None, target: Some(delta::RecoveryTarget::Latest) };
    let find = async {
        let bucket = Bucket::open(s3, credentials).await.map_err(|error| error.to_string())?;
        let catalogue = bucket.search(&s3.prefix, cluster, &search).await;
        let catalogue = catalogue.map_err(|error| error.to_string())?;
        if catalogue.snapshots().iter().all(|name| name.cluster_identity().id != id) {
            return Ok(None);
        }
        let choice = catalogue.find(&search).map_err(|error| error.to_string())?;
        let revision =
            bucket.revision_at_least(&folder(&s3.prefix, cluster), &choice.snapshot).await;
        Ok(Some(NewestPoint::of(&choice, revision)))
    };
    let found = tokio::time::timeout(NEWEST_TIMEOUT, Box::pin(find)).await;
    found
        .map_err(|_| format!("the bucket did not respond within {} s", NEWEST_TIMEOUT.as_secs()))?
}

impl Bucket {
    /// The revision in the manifest of a snapshot, if that can be read.
    pub async fn revision_at_least(&self, folder: &str, name: &BackupName) -> Option<i64> {
        let text = self.read(&format!("{folder}{}", name.manifest()), MAX_MANIFEST_BYTES).await;
        let manifest: Manifest = serde_json::from_slice(&text.ok()?).ok()?;
        Some(manifest.revision_at_least)
    }

    /// The snapshots and deltas of all clusters with this name.
    pub async fn catalogue(&self, prefix: &str, cluster: &Name) -> Result<Catalogue, Error> {
        // The deltas are listed first, so that the snapshot of every listed delta is complete.
        let deltas = unless_denied(self.list(&delta::folder(prefix, cluster)).await)?;
        Ok(Catalogue::new(self.list(&folder(prefix, cluster)).await?, deltas))
    }

    /// Like [`Self::catalogue`], with only the deltas that a search needs.
    pub async fn search(
        &self,
        prefix: &str,
        cluster: &Name,
        search: &Search<'_>,
    ) -> Result<Catalogue, Error> {
        let delta_folder = delta::folder(prefix, cluster);
        let folder = folder(prefix, cluster);
        let skip_claims = |path: &str| path.starts_with(CLAIMS).then(|| format!("{CLAIMS}~"));
        let mut catalogue =
            Catalogue::new(self.list_skipping(&folder, skip_claims).await?.files, None);
        self.read_manifests(&folder, &mut catalogue, search.lineage).await?;
        for margin_s in search.margins_s() {
            let skip = |path: &str| catalogue.skip_deltas(search, (*margin_s)?, path);
            let listing = unless_denied(self.list_skipping(&delta_folder, skip).await)?;
            catalogue.skips_deltas = listing.as_ref().is_some_and(|listing| listing.has_skipped);
            catalogue.set_deltas(listing.map(|listing| listing.files));
            if catalogue.is_conclusive(search) {
                break;
            }
        }
        Ok(catalogue)
    }

    /// Adds the manifests in `folder` on which the choice of the latest backup depends.
    pub async fn read_manifests(
        &self,
        folder: &str,
        catalogue: &mut Catalogue,
        lineage: &Lineage,
    ) -> Result<(), Error> {
        loop {
            let unread = catalogue.unread_manifests(lineage);
            if unread.is_empty() {
                return Ok(());
            }
            for name in unread {
                let text = match self
                    .read(&format!("{folder}{}", name.manifest()), MAX_MANIFEST_BYTES)
                    .await
                {
                    Err(error)
                        if matches!(error.kind, ErrorKind::Unreachable | ErrorKind::Busy) =>
                    {
                        return Err(error);
                    }
                    // An unreadable manifest is reported only if its backup is chosen.
                    read => read.unwrap_or_default(),
                };
                catalogue.add_manifest(name, serde_json::from_slice(&text).ok().as_ref());
            }
        }
    }
}

/// Returns `None` if listing the deltas is denied. A policy that was written for snapshots may
/// cover only their folder.
fn unless_denied<T>(deltas: Result<T, Error>) -> Result<Option<T>, Error> {
    match deltas {
        Err(error) if error.kind == ErrorKind::Denied => Ok(None),
        listed => listed.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use cloud::Cloud;
    use formats::backup::{
        BackupName,
        delta::{
            Entry, EntryKind,
            RecoveryTarget::{Latest, Revision, Time},
            Timeline,
        },
    };

    use super::*;
    use crate::bucket::tests::open;

    const MINUTES: i64 = 8 * 1440;
    const SNAPSHOT_INTERVAL_MINUTES: i64 = 360;

    fn at_s(minute: i64) -> i64 {
        1_700_000_000 + minute * 60
    }

    fn snapshot(minute: i64) -> BackupName {
        BackupName { taken_s: at_s(minute), cluster_id: "a".to_owned(), schedule: "k8s".to_owned() }
    }

    /// One delta and one revision per minute. Snapshots from `unlinked` on lack their markers.
    fn aged(unlinked: i64) -> Cloud {
        let cloud = Cloud::start();
        for minute in 1..MINUTES {
            let put = |kind, from| {
                let timeline = Timeline { membership: "a".to_owned(), epoch: 0 };
                let entry = Entry { at_s: at_s(minute), kind, timeline, from, to: minute };
                cloud.put(&format!("k8s.deltas/a-k8s/{}", entry.path()), Vec::new());
            };
            put(EntryKind::Delta, minute - 1);
            if minute % SNAPSHOT_INTERVAL_MINUTES == 0 {
                for path in [snapshot(minute).snapshot(), snapshot(minute).manifest()] {
                    cloud.put(&format!("k8s/{path}"), Vec::new());
                }
                if minute < unlinked {
                    put(EntryKind::Base, minute);
                }
            }
        }
        cloud
    }

    #[tokio::test]
    async fn a_search_lists_few_pages_and_finds_what_a_whole_listing_does() {
        let (name, lineage) = (Name::parse("k8s").expect("a name"), &Lineage::default());
        let usual = [
            (Some(3600), None, 4),
            (Some(3600), Some(Revision(3700)), 4),
            (None, Some(Latest), 3),
            (None, Some(Time(at_s(5000))), 4),
            (Some(10_080), Some(Latest), 4),
            (Some(3600), Some(Revision(6000)), 16),
        ];
        for (unlinked, searches) in [(MINUTES, &usual[..]), (10_500, &[(None, Some(Latest), 8)])] {
            let cloud = aged(unlinked);
            let bucket = open(&cloud).await;
            let pages = || cloud.log().iter().filter(|line| line.contains("ListObjectsV2")).count();
            let whole = bucket.catalogue("", &name).await.expect("a listing");
            assert_eq!(pages(), 13);
            for &(minute, target, max_pages) in searches {
                let (search, before) =
                    (Search { lineage, snapshot: minute.map(snapshot), target }, pages());
                let found = bucket.search("", &name, &search).await.expect("a listing");
                assert_eq!(found.find(&search), Ok(whole.find(&search).expect("a point")));
                assert!(pages() - before <= max_pages, "{search:?}: {}", pages() - before);
            }
        }
    }
}
