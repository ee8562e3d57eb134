//! The histories in a cluster's folder, and the markers with which one supersedes another (ADR 42).

use std::fmt;

use super::listed::Listed;

/// The subfolder of a cluster's folder that has the markers.
const MARKERS: &str = "incarnations/";

/// The backups of one incarnation of a cluster. Object names have it in place of the cluster's ID:
/// `0123456789abcdef` for the first incarnation, and `0123456789abcdefr2` for the second. Every
/// release compares that text exactly, so even an old helper cannot touch another history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct History<'a> {
    /// The cluster's `id`.
    pub id: &'a str,
    /// It starts at 1, and rises with each recovery that leaves members behind which could return.
    pub incarnation: u32,
}

impl<'a> History<'a> {
    /// Parses the part of an object's name.
    pub fn parse(text: &'a str) -> Self {
        let later = text.rsplit_once('r').and_then(|(id, number)| {
            let history = Self { id, incarnation: number.parse().ok()? };
            (history.incarnation > 1 && history.to_string() == text).then_some(history)
        });
        later.unwrap_or(Self { id: text, incarnation: 1 })
    }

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
        let paths = listed.iter().map(|file| self.marker_prefix() + &file.path);
        let markers = paths.filter_map(|path| {
            let history = History::of_marker(&path).filter(|history| history.id == self.id)?;
            Some(history.incarnation)
        });
        match markers.max().unwrap_or(1) {
            incarnation if incarnation > self.incarnation => {
                Fence::Superseded(Self { incarnation, ..self }.marker())
            }
            incarnation if incarnation < self.incarnation => Fence::Unmarked,
            _ => Fence::Current,
        }
    }
}

impl fmt::Display for History<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.incarnation {
            0 | 1 => formatter.write_str(self.id),
            number => write!(formatter, "{}r{number}", self.id),
        }
    }
}

/// Whether a history may still be continued.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fence {
    Current,
    /// It is current, and its marker has yet to be written.
    Unmarked,
    /// A later incarnation has this marker.
    Superseded(String),
}

/// The clusters whose backups count as those of the cluster that is restored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lineage {
    /// Empty if the cluster does not exist yet.
    pub id: String,
    /// The latest one that the state or a host knows.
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

    /// Whether a history of one of [`Self::ids`] leads to this cluster. A restore from one
    /// incarnation passes over the later ones, such as a drill's.
    pub(super) fn includes(&self, history: History<'_>) -> bool {
        let is_passed_over = self.source.as_deref().map(History::parse).is_some_and(|source| {
            source.id == history.id && source.incarnation < history.incarnation
        });
        if history.id == self.id && history.incarnation >= self.incarnation {
            return history.incarnation == self.incarnation;
        }
        !is_passed_over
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
    fn only_a_canonical_number_is_an_incarnation() {
        assert_eq!(History::parse("0afr12"), History { id: "0af", incarnation: 12 });
        for first in ["0af", "0afr", "0afr1", "0afr0", "0afr02", "0afr+2", "0afr99999999999"] {
            assert_eq!(History::parse(first), History { id: first, incarnation: 1 });
        }
    }

    #[test]
    fn only_a_higher_marker_supersedes_a_history() {
        let fence = |incarnation, paths: &[&str]| {
            let listed = |path: &&str| Listed { path: (*path).to_owned(), size: 0, written_s: 0 };
            History { id: "0af", incarnation }.fence(&paths.iter().map(listed).collect::<Vec<_>>())
        };
        assert_eq!(fence(1, &[]), Fence::Current);
        assert_eq!(fence(1, &["2.bak", "1", "xr2"]), Fence::Current);
        assert_eq!(fence(3, &["2"]), Fence::Unmarked);
        assert_eq!(fence(3, &["2", "3"]), Fence::Current);
        assert_eq!(fence(3, &["10", "3"]), Fence::Superseded("incarnations/0afr10".to_owned()));
    }
}
