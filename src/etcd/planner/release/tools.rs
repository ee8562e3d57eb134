//! The versions of step and step-ca that a host gets.
//!
//! No argument sets them, so a provider upgrade replaces them. But an air-gapped installation may
//! upgrade the provider first, and its mirror later. If a host dies in between, it must still be
//! replaceable. So each host gets the current version only if its archive is available, and
//! otherwise keeps, or is given, the earlier one.

use semver::Version;

use crate::{
    observation::facts::HostFacts,
    release::{archive::Project, version},
};

/// step or step-ca.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tool {
    pub project: Project,
    name: &'static str,
    current: &'static Version,
}

pub const STEP: Tool = Tool { project: Project::Step, name: "step", current: &version::STEP };
pub const STEP_CA: Tool =
    Tool { project: Project::StepCa, name: "step-ca", current: &version::STEP_CA };

impl Tool {
    pub fn current(self) -> Version {
        self.current.clone()
    }

    /// The path of its binary.
    pub fn binary(self, version: &Version) -> String {
        format!("{}/{}", self.project.directory(version), self.name)
    }

    /// The versions that a host may have or get, the current one first.
    pub fn versions(self) -> [Version; 2] {
        [self.current(), version::EARLIER_STEP]
    }

    /// Whether the resource `owner` has installed the current version on a host.
    pub fn is_current(self, host: &HostFacts, owner: &str) -> bool {
        host.files.get(&self.binary(self.current)).is_some_and(|file| file.owner == owner)
    }

    /// Whether a host has the earlier version, or should have it.
    pub(crate) fn has_earlier(self, host: &HostFacts) -> bool {
        let path = self.binary(&version::EARLIER_STEP);
        host.files.contains_key(&path) || host.deleted.contains(&path)
    }

    /// The version for the resource `owner` on a host.
    pub fn version_on(self, host: &HostFacts, owner: &str) -> Version {
        let is_available = |version| host.is_available(self.project, version) == Some(true);
        if self.is_current(host, owner) || is_available(self.current) {
            self.current()
        } else if self.has_earlier(host) || is_available(&version::EARLIER_STEP) {
            version::EARLIER_STEP
        } else {
            self.current()
        }
    }
}

impl HostFacts {
    /// Whether the archive of a release can be installed on this host, if that was checked.
    pub fn is_available(&self, project: Project, version: &Version) -> Option<bool> {
        self.archives.get(&project.directory(version)).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::facts::FileFact;

    #[test]
    fn a_host_gets_the_current_version_only_if_it_is_available() {
        let [current, earlier] = &STEP.versions();
        for (installed, available, expected) in [
            (Some(earlier), Some(current), current),
            (Some(earlier), None, earlier),
            (Some(current), Some(earlier), current),
            (None, Some(earlier), earlier),
            (None, None, current),
        ] {
            let mut host = HostFacts::default();
            let file = FileFact { owner: "a".to_owned(), ..FileFact::default() };
            host.files.extend(installed.map(|version| (STEP.binary(version), file)));
            host.archives.extend(available.map(|version| (STEP.project.directory(version), true)));
            assert_eq!(STEP.version_on(&host, "a"), *expected, "{installed:?}, {available:?}");
        }
    }
}
