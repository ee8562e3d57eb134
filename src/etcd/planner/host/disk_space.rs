//! Checks the free disk space on a host.

use model::{Path, Problems};

use crate::observation::facts::HostFacts;

/// Where binaries are installed, and the bytes needed for two etcd versions, step-ca and step.
pub const BINARIES: (&str, u64) = ("/opt", 300 << 20);

/// Where members store their data, and the bytes that a new member needs at once: two WAL segments,
/// an initial database and some headroom. A member that runs out of space during its first start
/// leaves a data directory that it can never open.
pub const DATA: (&str, u64) = ("/var/lib/etcd", 200 << 20);

/// etcd allocates the next segment of its write-ahead log at this size, and exits if that fails.
const WAL_SEGMENT_BYTES: u64 = 64_000_000;

/// Warns about the observed file systems that are too full for a member to run.
pub(crate) fn warn_if_full(what: &str, name: &str, host: &HostFacts, problems: &mut Problems) {
    let full = host
        .space
        .iter()
        .filter(|(_, space)| space.free_bytes < WAL_SEGMENT_BYTES && !space.read_only);
    let full: Vec<String> =
        full.map(|(path, space)| format!("{} MiB in {path}", space.free_bytes >> 20)).collect();
    if !full.is_empty() {
        problems
            .warning(
                Path::NONE,
                format!("{what}: a disk of {name} is full"),
                format!(
                    "Free space: {}. A member exits when it cannot write, and an apply cannot \
                     repair that.",
                    full.join(", ")
                ),
            )
            .hint("Delete other files or enlarge the disk, then apply.");
    }
}

/// Collects the problems of the observed file systems.
pub(crate) fn check(
    name: &str,
    host: &HostFacts,
    needs: &[(&str, u64)],
    place: &Path,
    problems: &mut Problems,
) {
    for (path, bytes) in needs {
        let Some(space) = host.space.get(*path) else {
            continue;
        };
        if space.read_only {
            problems.error(
                place.clone(),
                format!("{path} on {name} is read-only"),
                "Mount it read-write. Nothing was changed.",
            );
        } else if space.free_bytes < *bytes {
            problems.error(
                place.clone(),
                format!("Not enough free space in {path} on {name}"),
                format!(
                    "{} MiB are free, but at least {} MiB are required. Free some space or mount \
                     a larger disk. Nothing was changed.",
                    space.free_bytes >> 20,
                    bytes >> 20
                ),
            );
        }
        if space.noexec && *path == BINARIES.0 {
            problems.error(
                place.clone(),
                format!("{path} on {name} is mounted noexec"),
                "The provider installs its binaries there. Mount it without noexec. Nothing was \
                 changed.",
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::facts::SpaceFact;

    fn problems_of(space: SpaceFact) -> Vec<String> {
        let mut host = HostFacts::default();
        host.space.insert(BINARIES.0.to_owned(), space);
        let mut problems = Problems::default();
        check("h", &host, &[BINARIES, DATA], &crate::config::node::NODES.key("1"), &mut problems);
        problems.0.into_iter().map(|problem| problem.summary).collect()
    }

    #[test]
    fn reports_full_read_only_and_noexec_file_systems() {
        let enough = SpaceFact { free_bytes: 1 << 40, ..SpaceFact::default() };
        assert_eq!(problems_of(enough.clone()), Vec::<String>::new());
        assert_eq!(problems_of(SpaceFact::default()), ["Not enough free space in /opt on h"]);
        assert_eq!(
            problems_of(SpaceFact { read_only: true, ..enough.clone() }),
            ["/opt on h is read-only"]
        );
        assert_eq!(
            problems_of(SpaceFact { noexec: true, ..enough }),
            ["/opt on h is mounted noexec"]
        );
    }

    #[test]
    fn a_full_disk_is_named_with_its_paths() {
        let space = |(path, free_bytes): (&str, u64)| {
            (path.to_owned(), SpaceFact { free_bytes, ..SpaceFact::default() })
        };
        let host = HostFacts {
            space: [("/opt", 1 << 30), ("/data", 2 << 20)].map(space).into(),
            ..HostFacts::default()
        };
        let mut problems = Problems::default();
        warn_if_full("Cluster k8s", "db1", &host, &mut problems);
        assert_eq!(problems.0[0].summary, "Cluster k8s: a disk of db1 is full");
        assert!(problems.0[0].detail().starts_with("Free space: 2 MiB in /data. "));
    }
}
