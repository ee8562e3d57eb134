//! The order of the histories in a folder.

use std::collections::BTreeMap;

use super::Catalogue;
use crate::{backup::history::Lineage, identity::ClusterIdentity};

impl Catalogue {
    /// When each history started: at its marker or its oldest snapshot, whichever is earlier.
    pub(super) fn starts(&self) -> BTreeMap<ClusterIdentity<'_>, i64> {
        let markers = self.files.iter().filter_map(|file| {
            Some((
                ClusterIdentity::of_marker(&file.path)?,
                Some(file.written_s).filter(|at_s| *at_s > 0),
            ))
        });
        let snapshots = self.snapshots.iter().map(|name| (name.history(), Some(name.taken_s)));
        let mut starts = BTreeMap::new();
        for (history, at_s) in markers.chain(snapshots) {
            let earliest_s = starts.entry(history).or_insert(i64::MAX);
            *earliest_s = at_s.unwrap_or(i64::MAX).min(*earliest_s);
        }
        starts
    }

    /// The highest incarnation of a cluster that has a marker or a snapshot.
    pub fn incarnation(&self, id: &str) -> u32 {
        let histories = self.starts().into_keys().filter(|history| history.id == id);
        histories.map(|history| history.incarnation).max().unwrap_or(1)
    }

    /// The histories of a lineage, latest first, each with the time at which the next one started.
    /// What it has from then on was written by a superseded cluster.
    pub(super) fn ends(&self, lineage: &Lineage) -> Vec<(ClusterIdentity<'_>, i64)> {
        let (starts, mut histories, mut end_s) = (self.starts(), Vec::new(), i64::MAX);
        for id in lineage.ids() {
            let is_own =
                |history: &ClusterIdentity<'_>| history.id == id && lineage.includes(*history);
            for (history, first_s) in starts.iter().rev().filter(|(history, _)| is_own(history)) {
                if histories.iter().all(|(listed, _)| listed != history) {
                    histories.push((*history, end_s));
                    end_s = end_s.min(*first_s);
                }
            }
        }
        histories
    }
}
