//! Programs of a release on a host, and the links that units start them by.

use semver::Version;

use crate::{
    host::permissions::{PUBLIC, exposed},
    observation::facts::{FileKind, HostFacts},
    release::{
        archive::{Architecture, Program, Release},
        checksums::Archives,
    },
};

/// Directory that a build of this provider looks at and every host has; facts of older builds lack it.
const LOOKED_AT: &str = "/opt";

/// What is wrong with a program, in a sentence. It is empty if the program is as it should be and `owner`
/// is no user of it yet: removing its last known user would take it away.
pub(crate) fn program(path: &str, host: &HostFacts, owner: &str) -> Option<String> {
    program_fault(path, host).or_else(|| (host.files.get(path)?.owner != owner).then(String::new))
}

/// How a binary differs from the installed one, if it does.
pub(crate) fn program_fault(path: &str, host: &HostFacts) -> Option<String> {
    let Some(file) = host.files.get(path) else {
        return Some(format!("{path} is missing"));
    };
    if file.is_edited() {
        return Some(format!("{path} differs from the binary that was installed"));
    }
    exposed(path, file, PUBLIC, "root", "root")
}

/// That the programs of a version came out of another archive than the one that is known by now: its mirror lied,
/// or another one is pinned.
pub(crate) fn other_archive(
    program: Program,
    version: &Version,
    host: &HostFacts,
    archives: &Archives,
) -> Option<String> {
    let directory = program.directory(version);
    let found = &host.files.get(&directory)?.recorded_sha256;
    let desired = archives.wanted(&Release {
        program,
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

/// What is wrong with the link that units start a program by.
pub(crate) fn lost_link(path: &str, target: &str, host: &HostFacts) -> Option<String> {
    match host.files.get(path) {
        None if host.files.contains_key(LOOKED_AT) => Some(format!("{path} is missing")),
        Some(file) if file.kind != FileKind::Link || file.link_target != target => {
            Some(format!("{path} does not lead to {target}"))
        }
        None | Some(_) => None,
    }
}
