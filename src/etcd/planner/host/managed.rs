//! The one check of a managed path: its existence, content, owner and mode.

use super::{permissions::exposed, rendered_file::RenderedFile};
use crate::observation::facts::{FileFact, FileKind, HostFacts};

/// How a path should be.
#[derive(Clone, Copy)]
#[must_use]
pub(crate) struct Managed<'a> {
    path: &'a str,
    mode: u32,
    user: &'a str,
    group: &'a str,
    /// If set, a stricter mode is accepted while it has these bits.
    needed: Option<u32>,
}

impl<'a> Managed<'a> {
    pub(crate) fn new(path: &'a str, mode: u32, user: &'a str, group: &'a str) -> Self {
        Self { path, mode, user, group, needed: None }
    }

    pub(crate) fn of_root(path: &'a str, mode: u32) -> Self {
        Self::new(path, mode, "root", "root")
    }

    pub(crate) fn rendered(file: &'a RenderedFile) -> Self {
        Self::new(&file.path, file.mode, file.user, file.group)
    }

    /// Accepts the result of hardening, if it leaves the `needed` bits.
    pub(crate) fn or_stricter(self, needed: u32) -> Self {
        Self { needed: Some(needed), ..self }
    }

    /// The first difference, as a drift sentence.
    pub(crate) fn drift(self, host: &HostFacts) -> Option<String> {
        match host.files.get(self.path) {
            None => Some(format!("{} is missing", self.path)),
            Some(fact) if fact.is_edited() => Some(format!("{} was edited", self.path)),
            Some(fact) => self.access(fact),
        }
    }

    /// Like [`Self::drift`], for a path that the host may lack or have had before, if the provider
    /// created it.
    pub(crate) fn drift_if_created(self, host: &HostFacts) -> Option<String> {
        let fact = host.files.get(self.path).filter(|fact| fact.kind != FileKind::Link);
        if fact.is_some_and(|fact| fact.is_created) {
            self.drift(host)
        } else {
            deleted(self.path, host)
        }
    }

    /// Checks only the owner and the mode.
    pub(crate) fn access(self, fact: &FileFact) -> Option<String> {
        let is_stricter = self.needed.is_some_and(|needed| {
            // An operator who chose another group may grant access through that.
            let by_group = if fact.group == self.group { 0 } else { (fact.mode >> 3) & 0o7 };
            let is_owned =
                fact.user == self.user || (fact.user == "root" && fact.mode & 0o044 != 0);
            is_owned && fact.mode & 0o077 & !self.mode == 0 && needed & !(fact.mode | by_group) == 0
        });
        if is_stricter {
            return None;
        }
        exposed(self.path, fact, self.mode, self.user, self.group)
    }
}

/// Reports a path that the provider has installed and that no longer exists. That is all that a
/// convenience link is checked for, because another tool may replace it.
pub(crate) fn deleted(path: &str, host: &HostFacts) -> Option<String> {
    host.deleted.contains(path).then(|| format!("{path} is missing"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stricter_mode_is_drift_only_if_it_locks_the_reader_out() {
        for (mode, user, group, is_drift) in [
            (0o644, "root", "root", false),
            (0o444, "root", "root", false),
            (0o640, "root", "app", false),
            (0o640, "root", "root", true),
            (0o664, "root", "app", true),
            (0o644, "app", "root", true),
        ] {
            let fact =
                FileFact { mode, user: user.into(), group: group.into(), ..FileFact::default() };
            let found = Managed::of_root("/a", 0o644).or_stricter(0o004).access(&fact);
            assert_eq!(found.is_some(), is_drift, "{fact:?}");
        }
    }
}
