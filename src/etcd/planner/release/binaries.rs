//! The binaries of a release on a host, and the symlinks through which units start them.

use semver::Version;

use crate::{
    host::permissions::{PUBLIC, exposed},
    observation::facts::{FileKind, HostFacts},
    release::{
        archive::{Architecture, Project, Release},
        checksums::Archives,
    },
};

/// Where operators find the step CLI.
pub const STEP_LINK: &str = "/opt/bin/step";

/// A directory that exists on every host and that this version observes. Facts from older versions
/// lack it.
const OBSERVED_DIRECTORY: &str = "/opt";

/// Whether `owner` is missing from the recorded users of an installed binary. Removing the last of
/// those would delete it.
pub(crate) fn is_unclaimed(path: &str, host: &HostFacts, owner: &str) -> bool {
    host.files.get(path).is_some_and(|file| file.owner != owner)
}

/// How a binary differs from the installed one, if it does.
pub(crate) fn binary_fault(path: &str, host: &HostFacts) -> Option<String> {
    let Some(file) = host.files.get(path) else {
        return Some(format!("{path} is missing"));
    };
    if file.is_edited() {
        return Some(format!("{path} differs from the binary that was installed"));
    }
    exposed(path, file, PUBLIC, "root", "root")
}

/// Reports binaries that were extracted from an archive with a checksum other than the expected
/// one: the mirror served a different archive, or the pin has changed.
pub(crate) fn other_archive(
    project: Project,
    version: &Version,
    host: &HostFacts,
    archives: &Archives,
) -> Option<String> {
    let directory = project.directory(version);
    let found = &host.files.get(&directory)?.recorded_sha256;
    let desired = archives.expected(&Release {
        project,
        version: version.clone(),
        architecture: Architecture::from_machine(&host.architecture)?,
    })?;
    (!found.is_empty() && *found != desired.sha256).then(|| {
        format!(
            "{directory} was extracted from an archive with SHA-256 {found}, expected {}",
            desired.sha256
        )
    })
}

/// The drift sentence for the symlink through which units start a binary.
pub(crate) fn lost_link(path: &str, target: &str, host: &HostFacts) -> Option<String> {
    match host.files.get(path) {
        None if host.files.contains_key(OBSERVED_DIRECTORY) => Some(format!("{path} is missing")),
        Some(file) if file.kind != FileKind::Link || file.link_target != target => {
            Some(format!("{path} does not point to {target}"))
        }
        None | Some(_) => None,
    }
}
