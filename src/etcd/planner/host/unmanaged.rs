//! Finds files of other tools at the paths of binaries and units. The helper never replaces them,
//! so an apply would fail.

use model::{Diagnostics, Path};
use semver::Version;

use super::permissions::ABOVE_BINARIES;
use crate::observation::facts::{FileFact, FileKind, HostFacts};

const UNITS: &str = "/etc/systemd/system/";

/// The parent of each project's versions, and the binaries of a version.
const PROJECTS: [(&str, &[&str]); 3] = [
    ("/opt/etcd/", &["etcd", "etcdctl", "etcdutl"]),
    ("/opt/step/", &["step"]),
    ("/opt/step-ca/", &["step-ca"]),
];

/// The observed paths that are in no ledger entry. A host that has the resource was checked before
/// it was prepared.
fn unmanaged(host: &HostFacts) -> impl Iterator<Item = (&String, &FileFact)> {
    let files = host.files.iter();
    files.filter(|(_, file)| host.owner.is_none() && file.owner.is_empty())
}

fn version_after(path: &str, prefix: &str) -> Option<Version> {
    Version::parse(path.strip_prefix(prefix)?).ok()
}

/// Refuses unmanaged files where the binaries of a release, or the link that units start, would be
/// installed.
pub(crate) fn check_binaries(
    name: &str,
    host: &HostFacts,
    place: &Path,
    diagnostics: &mut Diagnostics,
) {
    for (path, file) in unmanaged(host) {
        let mut projects = PROJECTS.into_iter();
        let project = projects.find(|(parent, _)| version_after(path, parent).is_some());
        let is_in_the_way = if ABOVE_BINARIES.contains(&path.as_str()) {
            matches!(file.kind, FileKind::File | FileKind::Other)
        } else if let Some(version) = version_after(path, "/opt/bin/etcd-") {
            file.link_target != format!("/opt/etcd/{version}/etcd")
        } else if let Some((_, binaries)) = project {
            let exists = |binary: &&str| host.files.contains_key(&format!("{path}/{binary}"));
            let is_complete = binaries.iter().all(exists);
            if is_complete {
                // The plan has no hashes of the binaries in an archive.
                diagnostics.warning(
                    place.clone(),
                    format!("{path} on {name} has binaries that this provider did not install"),
                    "The apply uses them if they are identical to those of the release archive, \
                     and fails before it starts a service if they differ. It never replaces or \
                     removes them.",
                );
            }
            !is_complete
        } else {
            false
        };
        if is_in_the_way {
            refuse(name, path, place, diagnostics);
        }
    }
}

/// Refuses an unmanaged file at the path of an observed unit for which `is_needed` holds. It
/// reports at most one, and none after another error: another tool's installation, or a lost
/// ledger, would cause many.
pub(crate) fn check_units(
    name: &str,
    host: &HostFacts,
    is_needed: impl Fn(&str) -> bool,
    place: &Path,
    diagnostics: &mut Diagnostics,
) {
    let mut paths = unmanaged(host).map(|(path, _)| path);
    let found = paths.find(|path| path.starts_with(UNITS) && is_needed(path.as_str()));
    if let Some(path) = found
        && !diagnostics.has_errors()
    {
        refuse(name, path, place, diagnostics);
    }
}

/// Reports a path that the provider needs and that something else occupies.
pub(crate) fn refuse(name: &str, path: &str, place: &Path, diagnostics: &mut Diagnostics) {
    diagnostics
        .error(
            place.clone(),
            format!("{path} on {name} is not managed by this provider"),
            "The provider needs this path, and never replaces the files of another tool. Nothing \
             was changed.",
        )
        .hint(
            "Choose another name or version if the path contains one. Otherwise, change whatever \
             uses the path so that it works from another one, and move it there.",
        );
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{fixture::bare, observation::facts::OwnerFact};

    fn host(files: &[(&str, FileKind, &str)]) -> HostFacts {
        let file = |(path, kind, target): &(&str, FileKind, &str)| {
            let fact =
                FileFact { kind: *kind, link_target: (*target).to_owned(), ..FileFact::default() };
            ((*path).to_owned(), fact)
        };
        HostFacts { files: files.iter().map(file).collect(), ..bare() }
    }

    /// Whether each problem is an error.
    fn problems(host: &HostFacts) -> Vec<bool> {
        let mut diagnostics = Diagnostics::default();
        check_binaries("a", host, &Path::NONE, &mut diagnostics);
        check_units("a", host, |path| path.contains("k8s"), &Path::NONE, &mut diagnostics);
        diagnostics.0.iter().map(model::Diagnostic::is_error).collect()
    }

    #[test]
    fn refuses_what_the_helper_would_refuse() {
        for file in [
            ("/opt/etcd", FileKind::File, ""),
            ("/opt/bin/etcd-3.5.37", FileKind::File, ""),
            ("/opt/bin/etcd-3.5.37", FileKind::Link, "/usr/bin/etcd"),
            ("/opt/etcd/3.5.37", FileKind::Directory, ""),
            ("/opt/step-ca/0.31.0", FileKind::File, ""),
            ("/etc/systemd/system/etcd-k8s-1.service", FileKind::File, ""),
        ] {
            let mut host = host(&[file]);
            assert_eq!(problems(&host), [true], "{file:?}");
            host.owner = Some(OwnerFact::default());
            assert!(problems(&host).is_empty(), "{file:?}");
        }
    }

    #[test]
    fn accepts_the_files_of_etcd_ansible_and_of_other_resources() {
        let mut host = host(&[
            ("/opt/bin", FileKind::Directory, ""),
            ("/opt/bin/step-ca", FileKind::File, ""),
            ("/opt/bin/etcd-archive", FileKind::Directory, ""),
            ("/opt/bin/etcd-3.5.37", FileKind::Link, "/opt/etcd/3.5.37/etcd"),
            ("/opt/step/0.31.1", FileKind::Directory, ""),
            ("/etc/systemd/system/other.service", FileKind::File, ""),
        ]);
        let shared = host.files.get_mut("/opt/step/0.31.1").expect("a file");
        shared.owner = "etcd_cluster/other".to_owned();
        assert_eq!(problems(&host).len(), 0);
    }

    #[test]
    fn warns_about_binaries_that_may_be_identical() {
        let host = host(&[
            ("/opt/step/0.31.1", FileKind::Directory, ""),
            ("/opt/step/0.31.1/step", FileKind::File, ""),
        ]);
        assert_eq!(problems(&host), [false]);
    }
}
