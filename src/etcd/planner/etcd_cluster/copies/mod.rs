//! Lists the copies of a cluster's data, to find the newest one. The plans of recoveries and
//! `doctor` all read this list (ADR 49).
//!
//! Host 1 has been down for a week, and returns after the other two were lost. It has the only
//! member, so a forced new cluster from it looks right, but last night's backup has a week of
//! writes that it lacks. If all three VMs were rebuilt instead, their data disks are newer than any
//! backup. Neither kind of copy is better than the other, so each is listed with what is known:
//!
//! | Copy | Incarnation | Revision |
//! |---|---|---|
//! | A member that responds | From its host's manifest | Exact |
//! | Any other member | The same | A lower bound: its log may have more than its database |
//! | A directory that no ledger lists | Unknown | The same |
//! | The newest backup | From its name | Exact with deltas; else a lower bound or unknown |
//!
//! The incarnation decides first, because an old cluster may keep writing. Within one, a copy is
//! proven to be newer only than one whose revision is exact. Where nothing is proven, the advice
//! follows the highest known revision, and says that it does.

mod advice;
mod disk;
mod history;
mod route;
#[cfg(test)]
mod tests;
mod unfinished;

use std::{cmp::Ordering, collections::BTreeSet, fmt};

pub use advice::Advice;
pub(crate) use advice::{recovery_warning, uncompared_backups};
pub(crate) use disk::replaces_old_directories;
pub use disk::{find_database, has_unmanaged_data, old_directories};
use formats::terminal::printable;
use formats::{
    backup::{BucketCopy, folder},
    etcd::identity::ClusterIdentity,
    timestamp::rfc3339,
};
pub(crate) use history::of_same_history;
pub use route::{Instruction, recover_command};

use crate::{
    etcd_cluster::state::{
        cluster::ClusterState,
        hosts::unmanaged::is_unmanaged_data,
        lineage::has_unfinished_recovery,
        status::{Unavailable, unavailable},
    },
    name::NodeKey,
    observation::facts::{DatabaseFact, HostFacts},
};

/// The latest revision that a copy is known to contain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Revision {
    Exact(i64),
    AtLeast(i64),
    /// The revision could not be determined, for the given reason.
    Unknown(String),
}

impl Revision {
    pub(crate) fn known(&self) -> Option<i64> {
        match self {
            Self::Exact(revision) | Self::AtLeast(revision) => Some(*revision),
            Self::Unknown(_) => None,
        }
    }
}

impl fmt::Display for Revision {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exact(revision) => write!(formatter, "{revision}"),
            Self::AtLeast(revision) => write!(formatter, "{revision} or later"),
            Self::Unknown(why) => write!(formatter, "unknown, because {why}"),
        }
    }
}

/// Where a copy is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// A voter with its log, from which a new cluster can be forced.
    Member(NodeKey),
    /// A data directory from which only the database can be restored.
    Directory {
        key: NodeKey,
        /// Whether the database is this cluster's, by the ledger or by its member list.
        is_own: bool,
    },
    /// A directory in `deleted` that later data may have superseded.
    SetAside {
        key: NodeKey,
        is_own: bool,
    },
    /// A host that could not be observed.
    Unreachable(NodeKey),
    Bucket(Box<BucketCopy>),
    /// The backup that a `restore` block selects.
    Selected,
}

/// One copy of a cluster's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataCopy {
    pub(crate) place: Place,
    /// Its name in messages.
    pub label: String,
    /// `None` if it is unknown.
    pub incarnation: Option<u32>,
    pub revision: Revision,
    /// `None` for a backup.
    pub(crate) database: Option<DatabaseFact>,
}

impl DataCopy {
    /// Whether it has writes that `other` lacks (`Greater`), or all of them (`Equal`). `None` if
    /// neither is proven.
    pub(crate) fn proven_order(&self, other: &Self) -> Option<Ordering> {
        let order = match (self.incarnation?.cmp(&other.incarnation?), &other.revision) {
            (Ordering::Equal, Revision::Exact(revision)) => self.revision.known()?.cmp(revision),
            (Ordering::Equal, _) => return None,
            (order, _) => order,
        };
        order.is_ge().then_some(order)
    }

    /// Whether its database is not known to be damaged.
    fn is_readable(&self) -> bool {
        self.database.as_ref().is_none_or(|database| database.error.is_empty())
    }

    pub(crate) fn node(&self) -> Option<&NodeKey> {
        match &self.place {
            Place::Member(key)
            | Place::Directory { key, .. }
            | Place::SetAside { key, .. }
            | Place::Unreachable(key) => Some(key),
            Place::Bucket(_) | Place::Selected => None,
        }
    }
}

impl fmt::Display for DataCopy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: ", self.label)?;
        match (self.incarnation, &self.revision) {
            (Some(number), _) => write!(formatter, "incarnation {number}, ")?,
            (None, Revision::Unknown(_)) => {}
            (None, _) => formatter.write_str("incarnation unknown, ")?,
        }
        write!(formatter, "revision {}", self.revision)
    }
}

/// All known copies of a cluster's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Copies {
    /// The copies on the hosts, ordered by node, followed by the backups.
    pub all: Vec<DataCopy>,
    /// The incarnation that the state and the hosts know.
    pub(crate) current: u32,
}

/// Whether a host lacks the cluster, or only has what an unfinished recovery has installed.
fn is_vacant(state: &ClusterState<'_>, host: &HostFacts) -> bool {
    host.owner.is_none() || has_unfinished_recovery(host, state.desired.identity())
}

/// Whether the cluster may need a recovery, so that its copies should be read.
pub fn are_needed(state: &ClusterState<'_>) -> bool {
    let has_existed = state.is_bootstrapped() || state.hosts().all(|host| is_vacant(state, host));
    matches!(unavailable(state), Some(Unavailable::QuorumLost | Unavailable::HostsUnreachable(_)))
        && has_existed
        && !state.is_only_adopted()
        && !state.desired.is_migrating()
}

impl Copies {
    /// `buckets` lists backups in addition to those that the hosts have reported.
    pub(crate) fn of(state: &ClusterState<'_>, buckets: &[BucketCopy]) -> Self {
        let reported = state.hosts().flat_map(|host| &host.copies).flat_map(|fact| &fact.buckets);
        let mut buckets: Vec<&BucketCopy> = buckets.iter().chain(reported).collect();
        // Of several reports on one bucket, the most informative comes first.
        buckets.sort_by_key(|bucket| (!bucket.is_complete(), bucket.point.is_err()));
        let mut seen = BTreeSet::new();
        buckets.retain(|BucketCopy { s3, .. }| seen.insert((&s3.endpoint, &s3.bucket, &s3.prefix)));
        let points = buckets.iter().flat_map(|bucket| bucket.point.iter().flatten());
        let backup_ms = points.map(|point| point.at_s.saturating_mul(1000)).max();
        let mut all: Vec<DataCopy> =
            state.nodes().flat_map(|key| on_host(state, key, backup_ms)).collect();
        all.extend(buckets.into_iter().filter_map(|bucket| in_bucket(state, bucket)));
        let current = match &state.desired.change.predecessor {
            Some(lost) => lost.lineage.incarnation,
            None => state.incarnation(),
        };
        Self { all, current }
    }

    /// The order of preference where none is proven: an unknown incarnation counts as the current
    /// one. Among equals, a member is best, because its log may have more.
    pub(crate) fn rank(&self, copy: &DataCopy) -> impl Ord + use<> {
        let raft_index = copy.database.as_ref().map(|database| database.raft_index);
        let is_member = matches!(copy.place, Place::Member(_));
        (self.position(copy), raft_index, is_member)
    }

    /// The incarnation and the revision of a copy: the part of its rank that the list shows.
    pub(crate) fn position(&self, copy: &DataCopy) -> (u32, Option<i64>) {
        (copy.incarnation.unwrap_or(self.current), copy.revision.known())
    }

    /// One indented line for each copy, which the CLI does not wrap.
    pub(crate) fn lines(&self) -> String {
        self.all.iter().map(|copy| printable(&format!("  {copy}"))).collect::<Vec<_>>().join("\n")
    }
}

/// `backup_ms` is the time of the latest backup.
fn on_host(state: &ClusterState<'_>, key: &NodeKey, backup_ms: Option<i64>) -> Vec<DataCopy> {
    let label = state.desired.label(key);
    let Some(host) = state.host(key) else {
        return vec![DataCopy {
            place: Place::Unreachable(key.clone()),
            label,
            incarnation: None,
            revision: Revision::Unknown("the host is unreachable".to_owned()),
            database: None,
        }];
    };
    let data_path = state.located(key).paths(key).data;
    let databases = host.copies.iter().flat_map(|fact| &fact.databases);
    let (current, set_aside): (Vec<_>, Vec<_>) = databases.partition(|fact| fact.path == data_path);
    let mut found = Vec::new();
    if !current.is_empty() || host.files.get(&data_path).is_some_and(|data| data.populated) {
        found.push(in_data_directory(state, key, host, current.first().copied()));
    }
    for database in set_aside {
        let is_own = has_own_members(state, key, database);
        // A recovery, or the `leave` before it, has moved the host's last data aside. That is still
        // current, unless the cluster has been backed up since it was written.
        let is_recent = match backup_ms {
            Some(backup_ms) => database.modified_ms >= Some(backup_ms),
            None => has_unfinished_recovery(host, state.desired.identity()),
        };
        let place = if found.is_empty() && is_own && is_recent && is_vacant(state, host) {
            Place::Directory { key: key.clone(), is_own }
        } else {
            Place::SetAside { key: key.clone(), is_own }
        };
        let members = members_suffix(database, is_own);
        found.push(DataCopy {
            place,
            label: format!("{} on {label}, moved aside{members}", database.path),
            incarnation: None,
            revision: lower_bound(Some(database)),
            database: Some(database.clone()),
        });
    }
    found
}

fn in_data_directory(
    state: &ClusterState<'_>,
    key: &NodeKey,
    host: &HostFacts,
    database: Option<&DatabaseFact>,
) -> DataCopy {
    let desired = state.desired;
    let node = desired.label(key);
    let path = state.located(key).paths(key).data;
    let mut copy = DataCopy {
        place: Place::Directory { key: key.clone(), is_own: true },
        label: format!("{path} on {node}"),
        incarnation: None,
        revision: lower_bound(database),
        database: database.cloned(),
    };
    let manifest = state.manifest(key).filter(|manifest| manifest.id == desired.id);
    let is_unmanaged = host.files.get(&path).is_some_and(is_unmanaged_data);
    let Some(manifest) = manifest.filter(|_| !is_unmanaged) else {
        let is_own = is_vacant(state, host)
            && database.is_some_and(|fact| has_own_members(state, key, fact));
        let members = database.map_or_default(|fact| members_suffix(fact, is_own));
        copy.place = Place::Directory { key: key.clone(), is_own };
        copy.label = format!("{path} on {node}, unverified{members}");
        return copy;
    };
    copy.incarnation = Some(manifest.identity().incarnation);
    let status = state.member(key);
    let stored = host.copies.as_ref().and_then(|copies| copies.member_revision);
    let reported = status.and_then(|status| status.revision.observed().copied().or(stored));
    // Earlier facts may have stored 0 for a member that has not reported its revision.
    if let Some(revision) = reported.filter(|revision| *revision > 0) {
        copy.revision = Revision::Exact(revision);
    }
    if let Some(database) = database.filter(|database| !database.log_error.is_empty()) {
        copy.label = format!("{path} on {node}, without its log ({})", database.log_error);
        copy.revision = lower_bound(Some(database));
    } else if state.has_data(key) && status.is_none_or(|status| !status.is_learner) {
        let condition = match status {
            Some(_) => "running",
            None if state.is_up(key) => "not responding",
            None => "stopped",
        };
        copy.place = Place::Member(key.clone());
        copy.label = format!("the member of {node}, {condition}");
    }
    copy
}

fn lower_bound(database: Option<&DatabaseFact>) -> Revision {
    match database {
        Some(database) if database.error.is_empty() => Revision::AtLeast(database.revision),
        Some(database) => {
            Revision::Unknown(format!("its database cannot be read ({})", database.error))
        }
        None => Revision::Unknown("its database was not read".to_owned()),
    }
}

/// Whether `database` lists the node as a member, at its address in the state or else the
/// configured one. Its other members prove nothing: the disk may predate a change of them, and etcd
/// before 3.5.20 did not store every change.
fn has_own_members(state: &ClusterState<'_>, key: &NodeKey, database: &DatabaseFact) -> bool {
    let desired = state.desired;
    match &desired.change.predecessor {
        Some(lost) if !lost.peer_urls.is_empty() => {
            lost.peer_urls.iter().any(|url| database.peer_urls.contains(url))
        }
        _ => database.peer_urls.contains(&desired.peer_url(&desired.nodes[key])),
    }
}

fn members_suffix(database: &DatabaseFact, is_own: bool) -> String {
    match &database.peer_urls[..] {
        [] => String::new(),
        _ if is_own => ", with this cluster's members".to_owned(),
        urls => format!(", with other members ({})", urls.join(", ")),
    }
}

fn in_bucket(state: &ClusterState<'_>, bucket: &BucketCopy) -> Option<DataCopy> {
    let s3 = &bucket.s3;
    let label = format!(
        "the latest backup in s3://{}/{}",
        s3.bucket,
        folder(&s3.prefix, &state.desired.name)
    );
    let place = Place::Bucket(Box::new(bucket.clone()));
    let point = match &bucket.point {
        Ok(point) => point.as_ref()?,
        Err(why) => {
            let revision = Revision::Unknown(format!("the bucket cannot be listed ({why})"));
            return Some(DataCopy { place, label, incarnation: None, revision, database: None });
        }
    };
    let revision = match point.revision {
        Some(revision) if point.is_exact => Revision::Exact(revision),
        Some(revision) => Revision::AtLeast(revision),
        None => Revision::Unknown("no available key can read its manifest".to_owned()),
    };
    Some(DataCopy {
        place,
        label: format!("{label}, of {}", rfc3339(point.at_s.saturating_mul(1000))),
        incarnation: Some(ClusterIdentity::parse(&point.history).incarnation),
        revision,
        database: None,
    })
}
