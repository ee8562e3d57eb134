//! The object names of deltas, and of the markers that tie snapshots to them.

use std::fmt;

use time::{OffsetDateTime, PrimitiveDateTime};

use crate::{
    backup::{name::INSTANT, retention::ClusterSchedule},
    name::Name,
};

const BASE: &str = ".base";
const DELTA: &str = ".delta.age";
const MANIFEST: &str = ".delta.json";

/// The folder of a cluster's deltas. It is beside the folder of its snapshots, so that no listing
/// of those, by any release, contains them. A cluster's name has no dot.
pub fn folder(prefix: &str, cluster: &Name) -> String {
    format!("{prefix}{cluster}.deltas/")
}

/// The subfolder of one schedule.
pub fn series(owner: ClusterSchedule<'_>) -> String {
    format!("{}-{}/", owner.cluster_id, owner.schedule)
}

/// The start of the names of all entries in the hour of `at_s`.
pub fn hour_prefix(at_s: i64) -> String {
    stamp(at_s).chars().take("20261221T09".len()).collect()
}

fn stamp(at_s: i64) -> String {
    let at = OffsetDateTime::from_unix_timestamp(at_s).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    at.format(INSTANT).unwrap_or_default()
}

/// A stretch of a cluster's history in which a revision number has one meaning.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timeline {
    /// See [`membership`](super::membership).
    pub membership: String,
    /// How often the revision has decreased under this membership, as after a rollback of all
    /// disks.
    pub epoch: u32,
}

impl fmt::Display for Timeline {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.membership, self.epoch)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntryKind {
    /// An empty object. The snapshot taken at `at_s` has a revision between `from` and `to`.
    Base,
    /// The changes after revision `from`, up to `to`. No later revision existed shortly before
    /// `at_s`.
    Delta,
}

/// An object in a [`series`]: `20261221T093001Z-0123456789ab.0-1200-1290.delta.age`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entry {
    /// In Unix seconds.
    pub at_s: i64,
    pub kind: EntryKind,
    pub timeline: Timeline,
    pub from: i64,
    pub to: i64,
}

impl Entry {
    /// Parses the name of a marker or a delta.
    pub fn parse(path: &str) -> Option<Self> {
        let (stem, kind) = match path.strip_suffix(BASE) {
            Some(stem) => (stem, EntryKind::Base),
            None => (path.strip_suffix(DELTA)?, EntryKind::Delta),
        };
        let [at, timeline, from, to] = stem.split('-').collect::<Vec<_>>()[..] else {
            return None;
        };
        let (membership, epoch) = timeline.split_once('.')?;
        let entry = Self {
            at_s: PrimitiveDateTime::parse(at, INSTANT).ok()?.assume_utc().unix_timestamp(),
            kind,
            timeline: Timeline { membership: membership.to_owned(), epoch: epoch.parse().ok()? },
            from: from.parse().ok()?,
            to: to.parse().ok()?,
        };
        let is_hex = membership.bytes().all(|byte| byte.is_ascii_hexdigit());
        (is_hex && entry.from <= entry.to && entry.stem() == stem).then_some(entry)
    }

    /// The entry that an object belongs to: itself, or the delta of a manifest.
    pub(in crate::backup) fn for_object(path: &str) -> Option<Self> {
        match path.strip_suffix(MANIFEST) {
            Some(stem) => Self::parse(&format!("{stem}{DELTA}")),
            None => Self::parse(path),
        }
    }

    fn stem(&self) -> String {
        format!("{}-{}-{}-{}", stamp(self.at_s), self.timeline, self.from, self.to)
    }

    /// The object's name.
    pub fn path(&self) -> String {
        let suffix = match self.kind {
            EntryKind::Base => BASE,
            EntryKind::Delta => DELTA,
        };
        format!("{}{suffix}", self.stem())
    }

    /// The manifest of a delta. It exists only if the delta has a key of its own, and is written
    /// first.
    pub fn manifest(&self) -> String {
        format!("{}{MANIFEST}", self.stem())
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::fixture::{base, delta},
        *,
    };
    use crate::backup::BackupName;

    #[test]
    fn names_round_trip() {
        let entry = delta("0123456789ab", 1_797_845_401, 1200, 1290);
        let path = "20261221T093001Z-0123456789ab.0-1200-1290.delta.age";
        assert_eq!(entry.path(), path);
        assert!(path.starts_with(&hour_prefix(entry.at_s - 1801)));
        assert!(!path.starts_with(&hour_prefix(entry.at_s - 1802)));
        assert_eq!(Entry::parse(path).as_ref(), Some(&entry));
        assert_eq!(Entry::parse(&entry.manifest()), None);
        assert_eq!(Entry::for_object(&entry.manifest()), Some(entry));
        let marker = base("a", 0, 5, 7);
        assert_eq!(Entry::parse(&marker.path()), Some(marker));
        for other in [
            "20261221T093001Z-a.0-9-8.delta.age",
            "20261221T093001Z-a.0-08-9.delta.age",
            "20261221T093001Z-a-8-9.delta.age",
            "20261221T093001Z-../a.0-8-9.delta.age",
            "notes.base",
        ] {
            assert_eq!(Entry::parse(other), None, "{other}");
        }
    }

    #[test]
    fn no_object_is_taken_for_a_snapshot() {
        let cluster = Name::parse("k8s").expect("a name");
        assert!(!folder("etcd/", &cluster).starts_with(&crate::backup::folder("etcd/", &cluster)));
        assert!(Name::parse("k8s.deltas").is_err());
        let entry = delta("a", 1_797_845_401, 1, 2);
        for path in [entry.path(), entry.manifest(), base("a", 0, 1, 2).path()] {
            assert_eq!(BackupName::parse(&path), None);
        }
    }
}
