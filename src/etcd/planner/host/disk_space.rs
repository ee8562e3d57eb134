//! Checks the free disk space on a host.

use model::{Diagnostics, Path};

use crate::{
    observation::facts::HostFacts,
    problem::{Problem, ProblemKind},
};

/// Where binaries are installed, and the bytes needed for two etcd versions, step-ca and step.
pub const BINARIES: (&str, u64) = ("/opt", 300 << 20);

/// Where members store their data, and the bytes that a new member needs at once: two WAL segments,
/// an initial database and some headroom. A member that runs out of space during its first start
/// leaves a data directory that it can never open.
pub const DATA_BYTES: u64 = 200 << 20;

/// etcd allocates the next segment of its write-ahead log at this size, and exits if that fails.
const WAL_SEGMENT_BYTES: u64 = 64_000_000;

/// A disk is nearly full if less than this is free, and less than [`LOW_SPACE_PERCENT`].
pub const LOW_SPACE_BYTES: u64 = 2 << 30;
pub const LOW_SPACE_PERCENT: u64 = 10;

/// The observed file systems that are too full for a member to run, and those with its `data` that
/// soon may be.
pub(crate) fn problem(name: &str, host: &HostFacts, data: &[&str]) -> Option<Problem> {
    let has_data = |path: &str| data.contains(&path);
    let problem = |state, cause| {
        Problem::new(ProblemKind::DiskFull, format!("a disk of {name} is {state}")).detail(format!(
            "{cause}. A member exits when it cannot write, and an apply cannot repair that."
        ))
    };
    let (read_only, mut low): (Vec<_>, Vec<_>) =
        host.space.observed()?.iter().partition(|(_, space)| space.read_only);
    if let Some((path, _)) = read_only.iter().find(|(path, _)| has_data(path)) {
        let hint = "Check `dmesg` for I/O errors, and repair or replace the disk.";
        return Some(problem("read-only", format!("It holds {path}")).hint(hint));
    }
    low.retain(|(path, space)| {
        let reserve = LOW_SPACE_BYTES.min(space.total_bytes / 100 * LOW_SPACE_PERCENT);
        space.free_bytes < WAL_SEGMENT_BYTES || (has_data(path) && space.free_bytes < reserve)
    });
    let least = low.iter().map(|(_, space)| space.free_bytes).min()?;
    let free = low.iter().map(|(path, space)| format!("{} MiB in {path}", space.free_bytes >> 20));
    let state = if least < WAL_SEGMENT_BYTES { "full" } else { "nearly full" };
    Some(problem(state, format!("Free space: {}", free.collect::<Vec<_>>().join(", "))))
}

/// Collects the errors for the observed file systems.
pub(crate) fn check(
    name: &str,
    host: &HostFacts,
    needs: &[(&str, u64)],
    place: &Path,
    diagnostics: &mut Diagnostics,
) {
    for (path, bytes) in needs {
        let Some(space) = host.space(path) else {
            continue;
        };
        if space.read_only {
            diagnostics.error(
                place.clone(),
                format!("{path} on {name} is read-only"),
                "Mount it read-write. Nothing was changed.",
            );
        } else if space.free_bytes < *bytes {
            diagnostics.error(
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
            diagnostics.error(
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
    use std::collections::BTreeMap;

    use super::*;
    use crate::observation::facts::SpaceFact;

    fn problems_of(space: SpaceFact) -> Vec<String> {
        let mut host = HostFacts::default();
        host.space.to_mut().insert(BINARIES.0.to_owned(), space);
        let mut diagnostics = Diagnostics::default();
        check(
            "h",
            &host,
            &[BINARIES, ("/var/lib/etcd", DATA_BYTES)],
            &crate::config::node::NODES.key("1"),
            &mut diagnostics,
        );
        diagnostics.0.into_iter().map(|diagnostic| diagnostic.summary).collect()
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
            space: BTreeMap::from([("/opt", 1 << 30), ("/data", 2 << 20)].map(space)).into(),
            ..HostFacts::default()
        };
        let full = problem("db1", &host, &[]).expect("a problem");
        assert_eq!(full.sentence, "a disk of db1 is full");
        assert!(full.advice()[0].starts_with("Free space: 2 MiB in /data. "));
    }

    #[test]
    fn a_data_disk_is_reported_before_it_is_full() {
        let state = |free_mib: u64, total_gib: u64, read_only| {
            let (free_bytes, total_bytes) = (free_mib << 20, total_gib << 30);
            let space = SpaceFact { free_bytes, total_bytes, read_only, ..SpaceFact::default() };
            let host = HostFacts {
                space: BTreeMap::from([("/data".to_owned(), space)]).into(),
                ..HostFacts::default()
            };
            problem("db1", &host, &["/data"]).map(|problem| problem.sentence)
        };
        assert_eq!(state(900, 10, false).as_deref(), Some("a disk of db1 is nearly full"));
        assert_eq!(state(9000, 10, true).as_deref(), Some("a disk of db1 is read-only"));
        assert_eq!([state(900, 2, false), state(9000, 1000, false)], [None, None]);
    }
}
