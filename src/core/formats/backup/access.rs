//! Who has access to a cluster, saved at each change so that no restore reverts it (ADR 35).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{history::Lineage, listed::Listed, manifest::Manifest};
use crate::{digest::sha256, etcd::identity::ClusterIdentity};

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
    /// Whether these rules come from a record, which can be older than a snapshot.
    #[serde(default)]
    pub is_saved: bool,
}

impl Rules {
    /// Whether a restore replaces the rules in its snapshot with these. A restore never disables
    /// authentication.
    pub fn replace(&self, snapshot: &Self) -> bool {
        self.is_enabled
            && self.buckets != snapshot.buckets
            && !(self.is_saved && self.revision < snapshot.revision)
    }

    /// The names of the users that can log in.
    pub fn users_with_password(&self) -> Vec<String> {
        if !self.is_enabled {
            return Vec::new();
        }
        let users = self.buckets.get("authUsers").into_iter().flatten();
        let names = users.filter_map(|(name, user)| {
            let name = hex::decode(name).ok()?;
            let user = hex::decode(user).ok()?;
            // In `authpb.User`, the name's tag and length come first. The password is field 2, and
            // is omitted if it is empty.
            let length_bytes = user.iter().skip(1).position(|byte| *byte < 0x80)? + 1;
            let has_password = user.get(1 + length_bytes + name.len()) == Some(&0x12);
            has_password.then(|| String::from_utf8_lossy(&name).into_owned())
        });
        names.collect()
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
    /// The manifest has the format, the encryption, and the revoked serial numbers, which are not
    /// secret.
    pub manifest: Manifest,
    /// The [`Rules`] as an age file, in hex.
    pub rules: String,
}

/// The name of a record. Hosts may not read objects, so the name alone shows whether the record is
/// current.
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

fn short_digest(text: &str) -> String {
    sha256(text.as_bytes())[..12].to_owned()
}

impl RecordName {
    /// The name for a new record, unless this schedule's newest record in `files` has the same
    /// content or more revocations. `keys` identifies the encryption.
    pub fn next(
        files: &[Listed],
        manifest: &Manifest,
        rules: &Rules,
        schedule: &str,
        keys: &str,
    ) -> Option<Self> {
        let revoked = manifest.revoked.as_ref().map_or(0, BTreeSet::len);
        let serials = Some(manifest.revoked.clone().unwrap_or_default());
        let digest = short_digest(&format!("{keys} {serials:?} {}", rules.to_json()));
        let all = Self::all(files, &manifest.client_name);
        let is_own =
            |name: &&Self| name.schedule == schedule && name.cluster_id == manifest.cluster_id;
        // A host with a shorter list may have missed a revocation. A host without a list checks no
        // revocations.
        let is_covered = |newest: &Self| {
            newest.digest == digest || (manifest.revoked.is_some() && newest.revoked > revoked)
        };
        (!all.iter().find(is_own).is_some_and(is_covered)).then(|| Self {
            schedule: schedule.to_owned(),
            at_s: all
                .first()
                .map_or(0, |newest| newest.at_s.saturating_add(1))
                .max(manifest.taken_ms / 1000),
            lineage: short_digest(&manifest.client_name),
            cluster_id: manifest.cluster_id.clone(),
            revoked,
            digest,
        })
    }

    /// The records of a cluster, its ancestors and its descendants, newest first.
    pub fn all(files: &[Listed], client_name: &str) -> Vec<Self> {
        let lineage = short_digest(client_name);
        let names = files.iter().filter_map(|file| Self::parse(&file.path));
        names
            .filter(|name| name.lineage == lineage)
            .collect::<BTreeSet<_>>()
            .into_iter()
            .rev()
            .collect()
    }

    /// The records that have the current users and roles of a lineage: the newest of each schedule
    /// in the latest history that has any. `all` is newest first.
    pub fn with_rules<'a>(all: &'a [Self], lineage: &Lineage) -> Vec<&'a Self> {
        let latest = lineage.order(all.iter().map(Self::cluster_identity)).first().copied();
        let mut schedules = BTreeSet::new();
        let own = all.iter().filter(|name| Some(name.cluster_identity()) == latest);
        own.filter(|name| schedules.insert(&name.schedule)).collect()
    }

    /// The records that together contain all revocations: for each history, the newest record with
    /// the longest list.
    pub fn with_revocations(all: &[Self]) -> Vec<&Self> {
        let mut longest = BTreeMap::new();
        for name in all {
            let best = longest.entry(&name.cluster_id).or_insert(name);
            if name.revoked > best.revoked {
                *best = name;
            }
        }
        longest.into_values().collect()
    }

    /// The history that wrote this record.
    pub fn cluster_identity(&self) -> ClusterIdentity<'_> {
        ClusterIdentity::parse(&self.cluster_id)
    }

    pub(super) fn parse(path: &str) -> Option<Self> {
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

    #[test]
    fn lists_the_users_that_have_a_password() {
        let user = |name: &str, rest: &[u8]| {
            let encoded = [&[0x0a, 3], name.as_bytes(), rest].concat();
            (hex::encode(name), hex::encode(encoded))
        };
        let users =
            [user("app", b"\x12\x02pw\x1a\x01r"), user("web", b"\x1a\x01r"), user("new", b"")];
        let mut rules =
            Rules { buckets: [("authUsers".to_owned(), users.into())].into(), ..rules(2) };
        assert_eq!(rules.users_with_password(), ["app"]);
        rules.is_enabled = false;
        assert_eq!(rules.users_with_password(), [""; 0]);
    }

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
                revoked: Some(revoked.iter().copied().map(Into::into).collect()),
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

    /// Saves one record after another, each of a history and with its revocations.
    fn saved(records: &[(&str, Option<&[u64]>)]) -> Vec<RecordName> {
        let mut files = Vec::new();
        for ((history, revoked), revision) in records.iter().zip(2..) {
            let revoked = revoked.map(|serials| serials.iter().copied().map(Into::into).collect());
            let manifest = Manifest { revoked, ..Manifest::draft("k8s", history, "1", 1000) };
            let name = RecordName::next(&files, &manifest, &rules(revision), "k8s", "");
            files.push(Listed { path: name.expect("a change").path(), size: 1, written_s: 0 });
        }
        RecordName::all(&files, "")
    }

    fn times(names: &[&RecordName]) -> Vec<i64> {
        names.iter().map(|name| name.at_s).collect()
    }

    #[test]
    fn rules_come_from_the_own_history_and_revocations_from_all() {
        let all =
            saved(&[("a", Some(&[7])), ("ar2", Some(&[7])), ("a", Some(&[7, 8])), ("d", None)]);
        assert_eq!(times(&RecordName::with_rules(&all, &Lineage::latest_of("a"))), [2]);
        let restored = Lineage { ancestors: vec!["a".to_owned()], ..Lineage::latest_of("b") };
        assert_eq!(times(&RecordName::with_rules(&all, &restored)), [2]);
        assert_eq!(times(&RecordName::with_revocations(&all)), [3, 2, 4]);
    }

    #[test]
    fn rules_are_still_saved_after_revocation_is_disabled() {
        let all = saved(&[("a", Some(&[7])), ("a", None)]);
        assert_eq!(times(&RecordName::with_rules(&all, &Lineage::latest_of("a"))), [2]);
        assert_eq!(times(&RecordName::with_revocations(&all)), [1]);
    }

    #[test]
    fn a_restore_takes_neither_disabled_nor_outdated_rules() {
        assert!(rules(2).replace(&rules(3)));
        assert!(!Rules { is_saved: true, ..rules(2) }.replace(&rules(3)));
        assert!(!Rules { is_enabled: false, ..rules(4) }.replace(&rules(3)));
    }
}
