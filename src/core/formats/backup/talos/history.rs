//! Which history a snapshot of a Talos cluster belongs to.
//!
//! A cluster that is bootstrapped again has the same addresses, secrets and etcd cluster ID, and no
//! data. So each backup records the members and the Raft position in the name of an empty object,
//! and the next one checks that it continues them. For a cluster with the ID `a`:
//!
//! | Event | Members | Index | History |
//! |---|---|---|---|
//! | The first backup | 1, 2, 3 | 900 | `a` |
//! | A control plane is replaced | 1, 2, 4 | 950 | `a` |
//! | All are lost, and bootstrapped empty | 1, 5, 6 | 20 | `aempty2` |
//! | They are recovered from a snapshot | 7, 8, 9 | 20 | `ar3` |
//!
//! No history prunes another. `latest` is refused while `aempty2` has the newest backup.

use std::{cmp::Reverse, collections::BTreeSet};

use super::Address;
use crate::{
    backup::{listed::Listed, name::BackupName},
    etcd::identity::ClusterIdentity,
};

/// The subfolder of a cluster's folder that has the records.
const RECORDS: &str = "positions/";
const EMPTY: &str = "empty";

/// A new cluster is not expected to pass this index before its first backup.
const ESTABLISHED_INDEX: u64 = 100_000;

/// How a cluster was bootstrapped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BootstrapMode {
    Empty,
    Recovered,
}

/// The Raft position and the member list that a voter reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position {
    pub term: u64,
    pub index: u64,
    pub members: BTreeSet<u64>,
    /// The first member, if it is still listed. Records omit it.
    pub first_member: Option<(u64, BootstrapMode)>,
}

impl Position {
    /// Only the first member gets the same ID in another cluster.
    fn shares_members(&self, other: &Self) -> bool {
        self.members.intersection(&other.members).count() > 1
    }

    /// Whether this is a later state of the same cluster.
    pub fn continues(&self, earlier: &Self) -> bool {
        let has_advanced = self.term >= earlier.term && self.index >= earlier.index;
        let has_new_first_member =
            self.first_member.is_some_and(|(id, _)| !earlier.members.contains(&id));
        let is_plausible =
            earlier.index >= ESTABLISHED_INDEX || earlier.members.is_subset(&self.members);
        self.shares_members(earlier) || (has_advanced && is_plausible && !has_new_first_member)
    }

    /// The path of its record, relative to the cluster's folder.
    pub fn path(&self, history: &str, at_ms: i64) -> String {
        let members: Vec<_> = self.members.iter().map(|id| format!("{id:x}")).collect();
        format!("{RECORDS}{history}-{at_ms}-{}-{}-{}", self.term, self.index, members.join("."))
    }
}

#[derive(Debug)]
struct Record {
    history: String,
    at_ms: i64,
    position: Position,
}

impl Record {
    fn parse(path: &str) -> Option<Self> {
        let fields: Vec<_> = path.strip_prefix(RECORDS)?.split('-').collect();
        let [history, at_ms, term, index, members] = fields[..] else { return None };
        let members = members.split('.').map(|id| u64::from_str_radix(id, 16).ok());
        let term = term.parse().ok()?;
        let index = index.parse().ok()?;
        let position =
            Position { term, index, members: members.collect::<Option<_>>()?, first_member: None };
        Some(Self { history: history.to_owned(), at_ms: at_ms.parse().ok()?, position })
    }

    /// The sort key that puts the latest record first. The index outranks the time, because it does
    /// not depend on the clock of the host that wrote the record.
    fn latest_first(&self) -> impl Ord + use<> {
        Reverse((split(&self.history).1, self.position.index, self.at_ms))
    }
}

/// The records of a history other than its latest.
pub(in crate::backup) fn outdated_records(files: &[Listed], history: &str) -> Vec<String> {
    let records = files.iter().filter_map(|file| Some((Record::parse(&file.path)?, &file.path)));
    let mut own: Vec<_> = records.filter(|(record, _)| record.history == history).collect();
    own.sort_by_key(|(record, _)| record.latest_first());
    own.into_iter().skip(1).map(|(_, path)| path.clone()).collect()
}

/// The ID of the cluster, if this history is not known to have that cluster's data.
pub fn emptied_cluster(history: &str) -> Option<&str> {
    Some(history.split_once(EMPTY)?.0)
}

/// The cluster's ID, and the number of the history.
fn split(history: &str) -> (&str, u32) {
    let ClusterIdentity { id, incarnation } = ClusterIdentity::parse(history);
    id.split_once(EMPTY).map_or((id, incarnation), |(id, number)| (id, number.parse().unwrap_or(1)))
}

/// The position records and the histories that a folder has of one Talos cluster.
#[derive(Debug)]
pub struct Histories<'a> {
    id: &'a str,
    /// Latest first.
    records: Vec<Record>,
    with_backups: BTreeSet<String>,
}

/// The etcd cluster to back up.
#[derive(Debug, PartialEq, Eq)]
pub struct Selection {
    pub history: String,
    /// The control planes that belong to another etcd cluster.
    pub other_cluster_nodes: Vec<Address>,
    /// Whether the selected etcd cluster may lack the data of the latest backups.
    is_disputed: bool,
}

impl<'a> Histories<'a> {
    pub fn read(id: &'a str, files: &[Listed]) -> Self {
        let records = files.iter().filter_map(|file| Record::parse(&file.path));
        let mut records: Vec<_> = records.filter(|one| split(&one.history).0 == id).collect();
        records.sort_by_key(Record::latest_first);
        let names =
            files.iter().filter_map(|file| Some(BackupName::parse(&file.path)?.0.cluster_id));
        Self { id, records, with_backups: names.filter(|name| split(name).0 == id).collect() }
    }

    pub fn is_empty(&self) -> bool {
        self.records.is_empty() && self.with_backups.is_empty()
    }

    fn continued_by(&self, position: &Position) -> Option<&Record> {
        let same = self.records.iter().find(|record| position.shares_members(&record.position));
        same.or_else(|| self.records.first().filter(|latest| position.continues(&latest.position)))
    }

    /// The history that `position` continues, or else a new one. If the voters disagree, the first
    /// backup may be of the wrong voters, so a new history is then marked as empty.
    fn history_of(&self, position: &Position, is_unanimous: bool) -> String {
        if let Some(record) = self.continued_by(position) {
            return record.history.clone();
        }
        let known = self.records.iter().map(|record| &record.history).chain(&self.with_backups);
        let number = known.map(|history| split(history).1).max().unwrap_or(0).saturating_add(1);
        let is_recovered = matches!(position.first_member, Some((_, BootstrapMode::Recovered)));
        if is_unanimous && (number == 1 || is_recovered) {
            ClusterIdentity { id: self.id, incarnation: number }.to_string()
        } else {
            format!("{}{EMPTY}{number}", self.id)
        }
    }

    /// Prefers the voters that are known to have the cluster's data, and then the largest group.
    pub fn select(&self, voters: &[(&Address, &Position)]) -> Option<Selection> {
        let selections = voters.iter().map(|(_, own)| {
            let agrees =
                |other: &Position| own.members == other.members || own.shares_members(other);
            let others = voters.iter().filter(|(_, other)| !agrees(other));
            let other_cluster_nodes: Vec<_> =
                others.map(|(address, _)| (*address).clone()).collect();
            let history = self.history_of(own, other_cluster_nodes.is_empty());
            let is_empty = |history| emptied_cluster(history).is_some();
            let is_disputed = self.with_backups.iter().any(|other| {
                let supersedes = !is_empty(other) && split(other).1 > split(&history).1;
                supersedes || (is_empty(&history) && *other != history)
            });
            Selection { history, other_cluster_nodes, is_disputed }
        });
        selections.min_by_key(|one| (one.is_disputed, one.other_cluster_nodes.len()))
    }
}

impl Selection {
    /// The warnings that a backup has to report.
    pub fn warnings(&self) -> Vec<String> {
        let other_cluster_nodes = self.other_cluster_nodes.iter().map(|address| {
            format!("Control plane {address} lists other etcd members, and was not backed up.")
        });
        let dispute = self.is_disputed.then(|| {
            "etcd does not continue its earlier backups, as after an empty bootstrap. They are \
             kept, and `latest` is refused. To keep the present data, as for a cluster that was \
             created again, set a new s3.prefix or directory for the schedule, and apply. If the \
             data was lost instead, and the cluster still has its secrets, recover it with \
             `--from`."
                .to_owned()
        });
        other_cluster_nodes.chain(dispute).collect()
    }
}

#[cfg(test)]
mod tests;
