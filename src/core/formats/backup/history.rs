//! The histories in a cluster's folder, and the markers with which one supersedes another (ADR 42).
//! A history is all that one [`ClusterIdentity`] has written there.

use super::listed::Listed;
use crate::etcd::identity::{ClusterIdentity, Relation};

/// The subfolder of a cluster's folder that has the markers.
pub(super) const MARKERS: &str = "incarnations/";

impl<'a> ClusterIdentity<'a> {
    /// The history of a marker, whose path is relative to the cluster's folder.
    pub(super) fn of_marker(path: &'a str) -> Option<Self> {
        Some(Self::parse(path.strip_prefix(MARKERS)?)).filter(|history| history.incarnation > 1)
    }

    /// The empty object that stops the timers of earlier incarnations.
    pub fn marker(self) -> String {
        format!("{MARKERS}{self}")
    }

    /// The start of the paths of all markers of this cluster.
    pub fn marker_prefix(self) -> String {
        format!("{MARKERS}{}r", self.id)
    }

    /// What the markers mean for a host of this history. `listed` is the listing of
    /// [`Self::marker_prefix`], without that prefix.
    pub fn fence(self, listed: &[Listed]) -> Fence {
        let paths: Vec<_> = listed.iter().map(|file| self.marker_prefix() + &file.path).collect();
        self.fence_among(paths.iter().filter_map(|path| ClusterIdentity::of_marker(path)))
    }

    /// Like [`Self::fence`], for the `marked` histories of any cluster. Writers and readers both
    /// use this rule.
    pub(super) fn fence_among<'b>(
        self,
        marked: impl Iterator<Item = ClusterIdentity<'b>>,
    ) -> Fence {
        let highest = marked.filter(|marked| marked.id == self.id).map(|marked| marked.incarnation);
        let current = Self::new(self.id, highest.max());
        match self.relative_to(current) {
            Relation::Earlier => Fence::Superseded(current.marker()),
            Relation::Later => Fence::Unmarked,
            Relation::Same | Relation::Other => Fence::Current,
        }
    }
}

/// Whether a history may still be continued.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fence {
    Current,
    /// The history is current, and its marker has yet to be written.
    Unmarked,
    /// A later incarnation has superseded the history, and has written this marker.
    Superseded(String),
}

/// The clusters whose backups count as those of the cluster that is restored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lineage {
    /// Empty if the cluster does not exist yet.
    pub id: String,
    /// The latest incarnation that the state or a host knows.
    pub incarnation: u32,
    /// The IDs of the clusters that it was restored from, nearest first.
    pub ancestors: Vec<String>,
    /// The history that it was last restored from, if that is known.
    pub source: Option<String>,
}

impl Lineage {
    /// A cluster without known ancestors, in whichever incarnation is the latest.
    pub fn latest_of(id: &str) -> Self {
        Self { id: id.to_owned(), incarnation: u32::MAX, ..Self::default() }
    }

    /// The identity of the present cluster, which is the last one of the lineage.
    pub fn identity(&self) -> ClusterIdentity<'_> {
        ClusterIdentity { id: &self.id, incarnation: self.incarnation }
    }

    /// Whether a history of one of [`Self::ids`] leads to this cluster. A restore from one
    /// incarnation passes over the later ones, such as a drill's.
    pub(super) fn includes(&self, history: ClusterIdentity<'_>) -> bool {
        let source = self.source.as_deref().map(ClusterIdentity::parse);
        match history.relative_to(self.identity()) {
            Relation::Same => true,
            Relation::Later => false,
            Relation::Earlier | Relation::Other => {
                source.is_none_or(|source| history.relative_to(source) != Relation::Later)
            }
        }
    }

    /// Those of the `histories` that lead to this cluster, latest first.
    pub(super) fn order<'a>(
        &self,
        histories: impl Iterator<Item = ClusterIdentity<'a>>,
    ) -> Vec<ClusterIdentity<'a>> {
        let distance = |history: &ClusterIdentity<'_>| self.ids().position(|id| id == history.id);
        let mut own: Vec<_> = histories
            .filter(|history| distance(history).is_some() && self.includes(*history))
            .collect();
        own.sort_by_key(|history| (distance(history), std::cmp::Reverse(history.incarnation)));
        own
    }

    /// Its own ID, and then those of its ancestors.
    pub(super) fn ids(&self) -> impl Iterator<Item = &str> {
        [&self.id].into_iter().chain(&self.ancestors).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_higher_marker_supersedes_a_history() {
        let fence = |incarnation, paths: &[&str]| {
            let listed = |path: &&str| Listed { path: (*path).to_owned(), size: 0, written_s: 0 };
            ClusterIdentity { id: "0af", incarnation }
                .fence(&paths.iter().map(listed).collect::<Vec<_>>())
        };
        assert_eq!(fence(1, &[]), Fence::Current);
        assert_eq!(fence(1, &["2.bak", "1", "xr2"]), Fence::Current);
        assert_eq!(fence(3, &["2"]), Fence::Unmarked);
        assert_eq!(fence(3, &["2", "3"]), Fence::Current);
        assert_eq!(fence(3, &["10", "3"]), Fence::Superseded("incarnations/0afr10".to_owned()));
    }
}
