//! Who has access to a cluster, saved at each change so that no restore reverts it (ADR 35).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{manifest::Manifest, retention::Listed};
use crate::digest::sha256;

/// The subfolder of a cluster's folder that has the records.
pub const FOLDER: &str = "access/";
const SUFFIX: &str = ".record";

/// etcd's users, roles and password hashes. It has no `Debug`.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rules {
    /// Whether authentication is enabled.
    pub is_enabled: bool,
    /// etcd raises it with each change. It is at most 1 before the first.
    pub revision: u64,
    /// The keys and values of etcd's buckets, in hex.
    pub buckets: BTreeMap<String, BTreeMap<String, String>>,
    /// They come from a record, which can be older than a snapshot.
    #[serde(default)]
    pub is_saved: bool,
}

impl Rules {
    /// Whether a restore puts them in place of those in its snapshot. It never disables
    /// authentication.
    pub fn replace(&self, snapshot: &Self) -> bool {
        self.is_enabled
            && self.buckets != snapshot.buckets
            && !(self.is_saved && self.revision < snapshot.revision)
    }

    pub fn parse(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("plain data serializes to JSON")
    }
}

/// An object in the [`FOLDER`].
#[derive(Serialize, Deserialize)]
pub struct Record {
    /// It has the format, the encryption, and the revoked serial numbers, which are not secret.
    pub manifest: Manifest,
    /// The [`Rules`] as an age file, in hex.
    pub rules: String,
}

/// The name of a record. Hosts may not read objects, so it shows whether the record is current.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordName {
    /// In Unix seconds.
    pub at_s: i64,
    /// A digest of the client name, which a restored cluster inherits.
    lineage: String,
    cluster_id: String,
    revoked: usize,
    digest: String,
    /// Each schedule encrypts to its own keys.
    pub schedule: String,
}

fn short(text: &str) -> String {
    sha256(text.as_bytes())[..12].to_owned()
}

impl RecordName {
    /// The name for a new record, unless `files` has an equal or a better one. `keys`
    /// identifies the encryption.
    pub fn next(
        files: &[Listed],
        manifest: &Manifest,
        rules: &Rules,
        schedule: &str,
        keys: &str,
    ) -> Option<Self> {
        let revoked = manifest.revoked.as_ref().map_or(0, BTreeSet::len);
        let digest = short(&format!("{keys} {:?} {}", manifest.revoked, rules.to_json()));
        let all = Self::all(files, &manifest.client_name);
        // This host may have missed a revocation.
        let is_covered = |newest: &Self| {
            newest.cluster_id == manifest.cluster_id
                && (newest.digest == digest || newest.revoked > revoked)
        };
        (!all.iter().find(|name| name.schedule == schedule).is_some_and(is_covered)).then(|| Self {
            schedule: schedule.to_owned(),
            at_s: all
                .first()
                .map_or(0, |newest| newest.at_s.saturating_add(1))
                .max(manifest.taken_ms / 1000),
            lineage: short(&manifest.client_name),
            cluster_id: manifest.cluster_id.clone(),
            revoked,
            digest,
        })
    }

    /// The records of a cluster, its ancestors and its descendants, newest first.
    pub fn all(files: &[Listed], client_name: &str) -> Vec<Self> {
        let lineage = short(client_name);
        let names = files.iter().filter_map(|file| Self::parse(&file.path));
        names
            .filter(|name| name.lineage == lineage)
            .collect::<BTreeSet<_>>()
            .into_iter()
            .rev()
            .collect()
    }

    fn parse(path: &str) -> Option<Self> {
        let mut parts = path.rsplit('/').next()?.strip_suffix(SUFFIX)?.splitn(6, '-');
        Some(Self {
            at_s: parts.next()?.parse().ok()?,
            lineage: parts.next()?.to_owned(),
            cluster_id: parts.next()?.to_owned(),
            revoked: parts.next()?.parse().ok()?,
            digest: parts.next()?.to_owned(),
            schedule: parts.next()?.to_owned(),
        })
    }

    /// Relative to the cluster's folder.
    pub fn path(&self) -> String {
        let Self { at_s, lineage, cluster_id, revoked, digest, schedule } = self;
        format!("{FOLDER}{at_s}-{lineage}-{cluster_id}-{revoked}-{digest}-{schedule}{SUFFIX}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(revision: u64) -> Rules {
        Rules {
            is_enabled: true,
            revision,
            buckets: [(revision.to_string(), BTreeMap::new())].into(),
            is_saved: false,
        }
    }

    #[test]
    fn a_record_is_written_for_each_change_and_sorts_last() {
        let mut files = Vec::new();
        let mut saves = |revision, revoked: &[u64]| {
            let manifest = Manifest {
                revoked: Some(revoked.iter().copied().collect()),
                ..Manifest::draft("k8s", "a", "1", 5000)
            };
            let name = RecordName::next(&files, &manifest, &rules(revision), "k8s-daily", "")?;
            files.push(Listed { path: name.path(), size: 1, written_s: 0 });
            assert_eq!(RecordName::all(&files, "another"), []);
            RecordName::all(&files, "").first().map(|newest| newest.at_s)
        };
        assert_eq!(
            [saves(2, &[]), saves(2, &[]), saves(3, &[]), saves(3, &[7]), saves(3, &[])],
            [Some(5), None, Some(6), Some(7), None]
        );
    }

    #[test]
    fn a_restore_takes_neither_disabled_nor_outdated_rules() {
        assert!(rules(2).replace(&rules(3)));
        assert!(!Rules { is_saved: true, ..rules(2) }.replace(&rules(3)));
        assert!(!Rules { is_enabled: false, ..rules(4) }.replace(&rules(3)));
    }
}
