//! The markers that stop the backups of a CA's former hosts (ADR 42).
//!
//! A CA has no quorum that would show a returning host that it was replaced. Such a host has missed
//! an apply of the schedule, though, and so has a lower generation than the current hosts. For
//! example, a standby fails at generation 1, and the apply that replaces it writes the marker of
//! generation 2. The standby finds that marker when it returns, and uploads nothing.

use super::{
    history::{Fence, MARKERS},
    job::Job,
    listed::Listed,
};

/// The last apply of a CA's backup schedule that has reached a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CaMarker {
    /// The schedule's `id`.
    pub id: String,
    /// The schedule's `generation`.
    pub generation: u32,
    /// When the job was written, in Unix seconds. It orders schedules with different IDs, as after
    /// a recovery without the state.
    pub installed_s: i64,
}

impl CaMarker {
    /// The start of the paths of a schedule's markers, relative to the CA's folder.
    pub fn prefix(job: &Job) -> String {
        format!("{MARKERS}{}-{}/", job.cluster_id, job.name)
    }

    /// The name of the marker, which is an empty object below [`Self::prefix`].
    pub fn name(&self) -> String {
        format!("{}-{}-{}", self.installed_s, self.id, self.generation)
    }

    fn parse(name: &str) -> Option<Self> {
        let [installed_s, id, generation] = name.split('-').collect::<Vec<_>>()[..] else {
            return None;
        };
        Some(Self {
            id: id.to_owned(),
            generation: generation.parse().ok()?,
            installed_s: installed_s.parse().ok()?,
        })
    }

    /// Decides from the listing of [`Self::prefix`] whether this host is superseded. If an apply
    /// `is_running` on the host, the host is about to get the next generation.
    pub fn fence(&self, listed: &[Listed], is_running: bool) -> Fence {
        let markers: Vec<Self> = listed.iter().filter_map(|file| Self::parse(&file.path)).collect();
        let newest = markers.iter().chain([self]).max_by_key(|marker| marker.installed_s);
        let id = &newest.unwrap_or(self).id;
        let current =
            markers.iter().filter(|marker| marker.id == *id).max_by_key(|marker| marker.generation);
        match current {
            Some(current)
                if *id != self.id || (current.generation > self.generation && !is_running) =>
            {
                Fence::Superseded(current.name())
            }
            Some(current) if current.generation >= self.generation => Fence::Current,
            _ => Fence::Unmarked,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fence(own: &str, names: &[&str], is_running: bool) -> Fence {
        let listed = |name: &&str| Listed { path: (*name).to_owned(), size: 0, written_s: 0 };
        let own = CaMarker::parse(own).expect("a marker");
        own.fence(&names.iter().map(listed).collect::<Vec<_>>(), is_running)
    }

    #[test]
    fn a_host_that_has_missed_an_apply_is_superseded_whatever_its_clock() {
        let markers = ["100-a-1", "50-a-2", "notes.txt"];
        assert_eq!(fence("900-a-1", &markers, false), Fence::Superseded("50-a-2".to_owned()));
        assert_eq!(fence("900-a-1", &markers, true), Fence::Current);
        assert_eq!(fence("10-a-2", &markers, false), Fence::Current);
        assert_eq!(fence("10-a-3", &markers, false), Fence::Unmarked);
        assert_eq!(fence("10-a-3", &[], false), Fence::Unmarked);
    }

    #[test]
    fn a_schedule_that_was_created_again_supersedes_the_previous_one() {
        assert_eq!(fence("200-b-1", &["100-a-7"], false), Fence::Unmarked);
        let both = ["100-a-7", "200-b-1"];
        assert_eq!(fence("100-a-7", &both, true), Fence::Superseded("200-b-1".to_owned()));
        assert_eq!(fence("90-b-1", &both, false), Fence::Current);
    }
}
