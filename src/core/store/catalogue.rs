//! Lists the backups of a cluster in a bucket.

use std::{ops::RangeInclusive, time::Duration};

use formats::{
    backup::{
        BackupName, CLAIMS, Catalogue, Credentials, Lineage, Manifest, NewestPoint, S3, Search,
        delta, folder, skip_outside,
    },
    name::Name,
};
use futures::future::join_all;

use crate::{Bucket, Error, ErrorKind};

/// Largest manifest, in bytes.
pub const MAX_MANIFEST_BYTES: u64 = 1 << 20;

/// How long the search for the newest recovery point may delay a diagnosis.
const NEWEST_TIMEOUT: Duration = Duration::from_secs(15);

/// How far before a period its snapshots are listed, in each attempt but the last.
const SNAPSHOT_MARGINS_S: [i64; 2] = [2 * 86_400, 64 * 86_400];

/// How many manifests are read at once.
const CONCURRENT_MANIFESTS: usize = 8;

/// What `latest` would restore of the cluster with this name and ID, or why that is unknown.
pub async fn newest_point(
    s3: &S3,
    credentials: Option<&Credentials>,
    cluster: &Name,
    id: &str,
) -> Result<Option<NewestPoint>, String> {
    let lineage = Lineage::latest_of(id);
    let search = Search::latest(&lineage);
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

    /// The snapshots of all clusters with this name, and their deltas from `period` before the
    /// newest snapshot on. `None` lists no deltas.
    pub async fn catalogue(
        &self,
        prefix: &str,
        cluster: &Name,
        period: Option<Duration>,
    ) -> Result<Catalogue, Error> {
        let mut catalogue = self.snapshots(&folder(prefix, cluster), None).await?;
        let Some(period) = period else { return Ok(catalogue) };
        let newest_s = catalogue.newest_taken_s().unwrap_or(0);
        let since_s = newest_s.saturating_sub_unsigned(period.as_secs()).max(0);
        let skip = |path: &str| skip_outside(Some(since_s..=i64::MAX), path);
        match unless_denied(self.list_skipping(&delta::folder(prefix, cluster), skip).await)? {
            Some(listing) if listing.has_skipped => {
                catalogue.set_deltas_since(listing.files, since_s);
            }
            listing => catalogue.set_deltas(listing.map(|listing| listing.files)),
        }
        Ok(catalogue)
    }

    /// All snapshots, and only the deltas that a search needs.
    pub async fn search(
        &self,
        prefix: &str,
        cluster: &Name,
        search: &Search<'_>,
    ) -> Result<Catalogue, Error> {
        let catalogue = self.snapshots(&folder(prefix, cluster), None).await?;
        self.add_deltas(prefix, cluster, catalogue, search).await
    }

    /// Like [`Self::search`], but lists only the deltas between the snapshots around a revision.
    /// If a rollback has repeated that revision, it may find only the newest history that has it. A
    /// restore must ask which one is meant, so it does not use this.
    pub async fn search_by_manifests(
        &self,
        prefix: &str,
        cluster: &Name,
        search: &Search<'_>,
    ) -> Result<Catalogue, Error> {
        let folder = folder(prefix, cluster);
        let catalogue = self.snapshots(&folder, None).await?;
        let mut search = search.clone();
        if let (None, Some(delta::RecoveryTarget::Revision(revision))) =
            (&search.snapshot, search.target)
        {
            let snapshots = catalogue.successive_snapshots(search.lineage);
            search.period = self.period_of(&folder, &snapshots, revision).await;
        }
        self.add_deltas(prefix, cluster, catalogue, &search).await
    }

    /// The deltas of a lineage in a period of Unix seconds, and the snapshots that show whose they
    /// are.
    pub async fn search_period(
        &self,
        prefix: &str,
        cluster: &Name,
        lineage: &Lineage,
        period: &RangeInclusive<i64>,
    ) -> Result<Catalogue, Error> {
        let folder = folder(prefix, cluster);
        let search = Search { period: Some(period.clone()), ..Search::latest(lineage) };
        for margin_s in SNAPSHOT_MARGINS_S {
            let catalogue = self.snapshots(&folder, Some(period.start() - margin_s)).await?;
            if catalogue.had_started(lineage, *period.start()) {
                return self.add_deltas(prefix, cluster, catalogue, &search).await;
            }
        }
        self.search(prefix, cluster, &search).await
    }

    /// A catalogue without deltas, and without the snapshots before `since_s`.
    async fn snapshots(&self, folder: &str, since_s: Option<i64>) -> Result<Catalogue, Error> {
        let first = since_s.map(|since_s| BackupName::lower_bound(since_s.max(0)));
        let skip = |path: &str| {
            if path.starts_with(CLAIMS) { Some(format!("{CLAIMS}~")) } else { first.clone() }
        };
        let mut files = self.list_skipping(folder, skip).await?.files;
        files.retain(|file| first.as_ref().is_none_or(|first| file.path >= *first));
        Ok(Catalogue::new(files, None))
    }

    async fn add_deltas(
        &self,
        prefix: &str,
        cluster: &Name,
        mut catalogue: Catalogue,
        search: &Search<'_>,
    ) -> Result<Catalogue, Error> {
        let delta_folder = delta::folder(prefix, cluster);
        self.read_manifests(&folder(prefix, cluster), &mut catalogue, search.lineage).await?;
        let lists_period = search.target == Some(delta::RecoveryTarget::Latest);
        for margin_s in search.margins_s() {
            let skip = |path: &str| catalogue.skip_deltas(search, (*margin_s)?, path);
            let listing = unless_denied(self.list_skipping(&delta_folder, skip).await)?;
            catalogue.skips_deltas = listing.as_ref().is_some_and(|listing| listing.has_skipped);
            catalogue.set_deltas(listing.map(|listing| listing.files));
            if catalogue.is_conclusive(search)
                && (!lists_period || catalogue.has_whole_period(search, margin_s.unwrap_or(0)))
            {
                break;
            }
        }
        Ok(catalogue)
    }

    /// From the last snapshot before a revision to the next one. `None` if a manifest is
    /// unreadable. Revisions fall at a rollback, so a bisection could end in an abandoned history.
    async fn period_of(
        &self,
        folder: &str,
        snapshots: &[BackupName],
        revision: i64,
    ) -> Option<RangeInclusive<i64>> {
        let mut next = snapshots.len();
        'search: for names in snapshots.rchunks(CONCURRENT_MANIFESTS) {
            let reads = names.iter().rev().map(|name| self.revision_at_least(folder, name));
            for first_revision in join_all(reads).await {
                if first_revision? <= revision {
                    break 'search;
                }
                next -= 1;
            }
        }
        // A manifest has a lower bound, so the snapshot before it may be the one that is needed.
        let start_s = snapshots.get(next.saturating_sub(2))?.taken_s;
        Some(start_s..=snapshots.get(next).map_or(i64::MAX, |name| name.taken_s))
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
    use std::ops::Range;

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
        add_history(&cloud, "a", 1..MINUTES, 0, unlinked);
        cloud
    }

    /// The revision of each minute is lower than its number by `lost`.
    fn add_history(cloud: &Cloud, membership: &str, minutes: Range<i64>, lost: i64, unlinked: i64) {
        for minute in minutes {
            let to = minute - lost;
            let put = |kind, from| {
                let timeline = Timeline { membership: membership.to_owned(), epoch: 0 };
                let entry = Entry { at_s: at_s(minute), kind, timeline, from, to };
                cloud.put(&format!("k8s.deltas/a-k8s/{}", entry.path()), Vec::new());
            };
            put(EntryKind::Delta, to - 1);
            if minute % SNAPSHOT_INTERVAL_MINUTES == 0 {
                let draft = Manifest::draft("k8s", "a", "1", at_s(minute) * 1000);
                let manifest = Manifest { revision_at_least: to, ..draft };
                let manifest = serde_json::to_vec(&manifest).expect("JSON");
                cloud.put(&format!("k8s/{}", snapshot(minute).snapshot()), Vec::new());
                cloud.put(&format!("k8s/{}", snapshot(minute).manifest()), manifest);
                if minute < unlinked {
                    put(EntryKind::Base, to);
                }
            }
        }
    }

    #[tokio::test]
    async fn a_command_takes_no_revision_from_a_history_that_a_rollback_has_abandoned() {
        let name = Name::parse("k8s").expect("a name");
        let lineage = &Lineage { incarnation: 1, ..Lineage::latest_of("a") };
        let (cloud, rollback) = (Cloud::start(), 7200);
        add_history(&cloud, "a", 1..rollback, 0, MINUTES);
        add_history(&cloud, "b", rollback..MINUTES, 6000, MINUTES);
        let search = Search { target: Some(Revision(2500)), ..Search::latest(lineage) };
        let bucket = open(&cloud).await;
        let found = bucket.search_by_manifests("", &name, &search).await.expect("a listing");
        let choice = found.find(&search).expect("a recovery point");
        assert_eq!(choice.snapshot, snapshot(8280));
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
            let whole = bucket.catalogue("", &name, Some(Duration::MAX)).await.expect("a listing");
            assert_eq!(pages(), 13);
            for &(minute, target, max_pages) in searches {
                let (search, before) = (
                    Search { lineage, snapshot: minute.map(snapshot), target, period: None },
                    pages(),
                );
                let found = bucket.search("", &name, &search).await.expect("a listing");
                assert_eq!(found.find(&search), Ok(whole.find(&search).expect("a point")));
                assert!(pages() - before <= max_pages, "{search:?}: {}", pages() - before);
            }
        }
    }

    #[tokio::test]
    async fn commands_list_only_the_period_that_they_need() {
        let name = Name::parse("k8s").expect("a name");
        let lineage = &Lineage { incarnation: 1, ..Lineage::latest_of("a") };
        let cloud = aged(MINUTES);
        let bucket = open(&cloud).await;
        let pages = || cloud.log().iter().filter(|line| line.contains("ListObjectsV2")).count();
        let whole = bucket.catalogue("", &name, Some(Duration::MAX)).await.expect("a listing");
        let mut before = pages();
        let mut expect_pages = |limit: usize| {
            let count = pages() - std::mem::replace(&mut before, pages());
            assert!(count <= limit, "{count} pages");
        };
        for minutes in [MINUTES - 10..=MINUTES, 5000..=5010] {
            let period = at_s(*minutes.start())..=at_s(*minutes.end());
            let found = bucket.search_period("", &name, lineage, &period).await.expect("a listing");
            assert_eq!(found.span(lineage, &period), whole.span(lineage, &period));
            expect_pages(4);
        }
        for revision in [400, 5000, MINUTES - 5] {
            let search = Search { target: Some(Revision(revision)), ..Search::latest(lineage) };
            let found = bucket.search_by_manifests("", &name, &search).await.expect("a listing");
            assert_eq!(found.find(&search), Ok(whole.find(&search).expect("a point")));
            expect_pages(4);
        }
        let day = Some(Duration::from_hours(24));
        let recent = bucket.catalogue("", &name, day).await.expect("a listing");
        let [window] = &recent.windows()[..] else { panic!("{:?}", recent.windows().len()) };
        assert_eq!(Some(window.first.at_s), recent.deltas_since_s);
        assert_eq!(window.last, whole.windows()[0].last);
        expect_pages(4);
    }
}
