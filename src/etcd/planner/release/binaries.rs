//! The binaries of a release on a host.

use semver::Version;

use crate::{
    observation::facts::HostFacts,
    release::{
        archive::{Architecture, Project, Release},
        checksums::Archives,
    },
};

/// Where operators find the step CLI.
pub const STEP_LINK: &str = "/opt/bin/step";

/// The directory of the links to the binaries.
const LINK_DIRECTORY: &str = "/opt/bin";

/// The directories of a release and of the step CLI, each after its parent.
pub(crate) fn binary_directories(
    project: Project,
    version: &Version,
    step: &Version,
) -> Vec<String> {
    vec![
        "/opt".to_owned(),
        LINK_DIRECTORY.to_owned(),
        project.parent_directory(),
        Project::Step.parent_directory(),
        project.directory(version),
        Project::Step.directory(step),
    ]
}

/// Reports binaries that were extracted from an archive with a checksum other than the expected
/// one: the mirror served a different archive, or the pin has changed.
pub(crate) fn archive_mismatch(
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
