//! Checks the free disk space on a host.

use crate::{observation::facts::HostFacts, problem::Problems};

/// Where binaries are installed, and the bytes needed for two etcd versions, step-ca and step.
pub const BINARIES: (&str, u64) = ("/opt", 300 << 20);

/// Where members store their data, and the bytes that a new member needs at once: two WAL segments,
/// an initial database and some headroom. A member that runs out of space during its first start
/// leaves a data directory that it can never open.
pub const DATA: (&str, u64) = ("/var/lib/etcd", 200 << 20);

/// Collects the problems of the observed file systems.
pub(crate) fn check(
    name: &str,
    host: &HostFacts,
    needs: &[(&str, u64)],
    place: &[&str],
    problems: &mut Problems,
) {
    for (path, bytes) in needs {
        let Some(space) = host.space.get(*path) else {
            continue;
        };
        if space.read_only {
            problems.error(
                place,
                format!("{path} on {name} is read-only"),
                "Mount it read-write. Nothing was changed.",
            );
        } else if space.free_bytes < *bytes {
            problems.error(
                place,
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
                place,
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
        check(
            "h",
            &host,
            &[BINARIES, DATA],
            &["nodes", "1"],
            &mut problems,
        );
        problems
            .0
            .into_iter()
            .map(|problem| problem.summary)
            .collect()
    }

    #[test]
    fn reports_full_read_only_and_noexec_file_systems() {
        let enough = SpaceFact {
            free_bytes: 1 << 40,
            ..SpaceFact::default()
        };
        assert_eq!(problems_of(enough.clone()), Vec::<String>::new());
        assert_eq!(
            problems_of(SpaceFact::default()),
            ["Not enough free space in /opt on h"]
        );
        assert_eq!(
            problems_of(SpaceFact {
                read_only: true,
                ..enough.clone()
            }),
            ["/opt on h is read-only"]
        );
        assert_eq!(
            problems_of(SpaceFact {
                noexec: true,
                ..enough
            }),
            ["/opt on h is mounted noexec"]
        );
    }
}
