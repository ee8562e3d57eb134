//! Upgrades and downgrades: the path from the running version to the desired one.
//!
//! etcd changes one minor version at a time, and only from a patch release that the next minor
//! version accepts. A version change is therefore a series of hops, and all members complete each
//! hop before the next one begins.

use std::collections::BTreeSet;

use model::Diagnostic;
use semver::Version;

use crate::{
    etcd_cluster::{
        change::Desired,
        phases::{
            recovery::restore::replaces_all_data,
            transitions::stage::{Convergence, Halt, Progress, Stage, Task},
        },
        state::{cluster::ClusterState, hosts::unobserved::why_unobserved},
    },
    name::NodeKey,
    observation::facts::{EtcdFact, Transient},
    release::version::{self, Line},
};

/// One stage for each version hop. A hop begins when the cluster has settled on the version before
/// it.
pub(crate) fn stages(
    progress: &Progress<'_>,
    state: &ClusterState<'_>,
) -> Result<Vec<Stage>, Halt> {
    let desired = state.desired;
    let path = if progress.is_creation {
        vec![desired.version.clone()]
    } else {
        version_path(state).map_err(Halt::NoVersionPath)?
    };
    let converge = |version: &Version, awaits: Option<&Version>, hop_of: Option<&Desired>| {
        Stage::Perform(Task::Converge(Box::new(Convergence {
            desired: at_version(desired, version),
            awaits: awaits.cloned(),
            hop_of: hop_of.cloned(),
            rollback: None,
        })))
    };
    let mut stages = Vec::new();
    let mut previous = None;
    for version in &path {
        if let Some(previous) = previous {
            stages.push(Stage::Note(describe_next_hop(previous, version)));
        }
        stages.push(converge(version, previous, Some(desired)));
        previous = Some(version);
    }
    if changes_minor(state) {
        stages.push(converge(&desired.version, previous, None));
    }
    Ok(stages)
}

fn describe_next_hop(previous: &Version, next: &Version) -> String {
    if previous.minor == LAST_MINOR_READING_V2_LOG && next.minor > previous.minor {
        format!(
            "continue to etcd {next} once that restart has cleared all members' logs of v2 \
             entries, which it cannot read"
        )
    } else {
        format!("continue to etcd {next} in the same way once all members run the previous version")
    }
}

/// Whether a member works as the minor version `line`, such as `3.6`, and stores its data in that
/// format.
pub fn has_settled(etcd: &EtcdFact, line: &str) -> bool {
    let is_of = |version: &Transient<String>| {
        version.observed().is_some_and(|text| text == line || text.starts_with(&format!("{line}.")))
    };
    // A member of 3.5 does not report the format of its data.
    is_of(&etcd.cluster_version)
        && (etcd.version.starts_with("3.5.") || is_of(&etcd.storage_version))
}

/// The last minor version that can read v2 entries in the write-ahead log.
const LAST_MINOR_READING_V2_LOG: u64 = 6;

/// The versions that all members pass through, ending with the desired one.
///
/// # Errors
/// The desired version cannot be reached, or not now.
pub fn version_path(state: &ClusterState<'_>) -> Result<Vec<Version>, Diagnostic> {
    let configured = &state.desired.version;
    // The previous tool controls the version of adopted members.
    let keys = state.nodes().filter(|key| state.origin(key).is_none());
    let running = versions_of(state, keys);
    let (Some(lowest), Some(highest)) = (running.first(), running.last()) else {
        return Ok(vec![configured.clone()]);
    };
    let path = if highest.minor > configured.minor {
        let mut path = downgrade_path(highest, configured);
        // A downgrade can be enabled only when all members are present. Until then, a joining
        // member must run the same version as the others.
        if !are_all_healthy(state) && !is_data_readable_by(state, &path[0]) {
            path.insert(0, highest.clone());
        }
        path
    } else if lowest.minor + 1 == configured.minor && replaces_all_data(state) {
        // No member of the old version runs beside the new one, and the old logs are discarded.
        vec![configured.clone()]
    } else {
        let mut path = upgrade_path(lowest, highest, configured);
        // Only a serving member can provide the snapshot that a rollback needs.
        if path[0].minor > highest.minor
            && state.is_unavailable()
            && !state.desired.restores_backup()
        {
            path.insert(0, highest.clone());
        }
        path
    };
    if (highest.minor != configured.minor || lowest.minor != configured.minor)
        && let Some(why) = state.nodes().find_map(|key| why_unobserved(state, key))
    {
        return Err(Diagnostic::refusal(
            format!("{why}, and the minor version changes only when all members are ready"),
            "bring that host back first.",
        ));
    }
    Ok(path)
}

/// The versions that these members run.
///
/// If no member reports a version and no unit names one, a change of the minor version starts from
/// the manifests of the hosts with data. A failed apply can leave its target version in a manifest,
/// so only one on the path of this change counts.
fn versions_of<'a>(
    state: &ClusterState<'_>,
    keys: impl Iterator<Item = &'a NodeKey>,
) -> BTreeSet<Version> {
    let keys: Vec<&NodeKey> = keys.collect();
    let running: BTreeSet<Version> = keys.iter().filter_map(|key| state.version(key)).collect();
    let Some(former) = &state.desired.change.former_version else {
        return running;
    };
    if !running.is_empty() || replaces_all_data(state) {
        return running;
    }
    let from = former.minor;
    let to = state.desired.version.minor;
    let is_on_path = |version: &Version| (from.min(to)..=from.max(to)).contains(&version.minor);
    let with_data = keys.into_iter().filter(|key| state.has_data(key));
    with_data
        .filter_map(|key| version::plain(&state.manifest(key)?.version))
        .map(|recorded| if is_on_path(&recorded) { recorded } else { former.clone() })
        .collect()
}

fn are_all_healthy(state: &ClusterState<'_>) -> bool {
    state.nodes().all(|key| state.is_healthy(key))
}

/// Whether this version can read the members' data: one of them runs it or an older one, or the
/// downgrade to it has taken effect. A refresh and the following apply must get the same result.
fn is_data_readable_by(state: &ClusterState<'_>, next: &Version) -> bool {
    let mut members = state.statuses();
    // A pending downgrade cannot take effect while a member is down.
    let line = format!("3.{}", next.minor);
    let is_downgraded = members.any(|etcd| {
        let target = version::plain(&etcd.downgrade_target);
        target.is_some_and(|target| target.minor <= next.minor) && has_settled(etcd, &line)
    });
    // The unit of a node that has no data was never started.
    let keys = state.nodes().filter(|key| state.has_data(key));
    let mut versions = versions_of(state, keys).into_iter();
    is_downgraded || versions.any(|version| version.minor <= next.minor)
}

/// The downgrade path through each minor version, newest first. A patch release that cannot run
/// beside the next minor version is reached through the newest patch of its own minor version.
fn downgrade_path(highest: &Version, desired: &Version) -> Vec<Version> {
    let needs_newest_patch =
        version::line(desired).is_some_and(|line| desired.patch < line.min_patch_for_upgrade);
    let between = (desired.minor + u64::from(!needs_newest_patch)..highest.minor).rev();
    let newest = |minor| version::line(&Version::new(3, minor, 0)).map(Line::newest_version);
    between.filter_map(newest).chain([desired.clone()]).collect()
}

fn upgrade_path(lowest: &Version, highest: &Version, desired: &Version) -> Vec<Version> {
    let mut path = Vec::new();
    let mut at = lowest.clone();
    while at.minor < desired.minor {
        let Some(line) = version::line(&at) else {
            break;
        };
        // On 3.6, all members must also compact their log before the first one continues.
        let needs_log_compaction = line.minor == LAST_MINOR_READING_V2_LOG
            && highest.minor == LAST_MINOR_READING_V2_LOG
            && path.is_empty();
        if at.patch < line.min_patch_for_upgrade || needs_log_compaction {
            // A newer provider may have installed a patch release that this one does not know.
            path.push(line.newest_version().max(at.clone()));
        }
        let next = Version::new(3, at.minor + 1, 0);
        at = match version::line(&next) {
            Some(line) if next.minor < desired.minor => line.newest_version(),
            _ => desired.clone(),
        };
        path.push(at.clone());
    }
    if path.is_empty() {
        path.push(desired.clone());
    }
    path
}

/// The configuration for one intermediate version.
///
/// etcd 3.7 panics if it finds v2 entries in its log (observed with 3.7.3), and 3.5 writes some at
/// each member start. They are dropped with the next raft snapshot, which may be 10,000 writes
/// away. Before 3.7, each 3.6 member therefore takes a raft snapshot after every entry.
pub(crate) fn at_version(desired: &Desired, version: &Version) -> Desired {
    let mut between = desired.with(|next| {
        next.version.clone_from(version);
        next.change.final_version = Some(desired.version.clone());
    });
    if version.minor == LAST_MINOR_READING_V2_LOG
        && desired.version.minor > LAST_MINOR_READING_V2_LOG
    {
        between.options.set("snapshot-count", "1");
    }
    between
}

/// Whether any member changes its minor version. The storage version then follows a few seconds
/// later.
fn changes_minor(state: &ClusterState<'_>) -> bool {
    let mut versions = versions_of(state, state.nodes()).into_iter();
    versions.any(|version| version.minor != state.desired.version.minor)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            change::Change,
            fixture::{
                desired, etcd_mut, host, host_mut, key, lose, lose_data, observed, plan, silence,
                stop,
            },
            phases::transitions::roll_back::rollback_version,
            step::Step,
        },
        observation::observed::Observed,
    };

    fn version(text: &str) -> Version {
        Version::parse(text).expect("a version")
    }

    /// The version path for three members that run these versions.
    fn path_of(running: [&str; 3], configured: &str) -> Result<Vec<String>, Diagnostic> {
        let configured = at_version(&desired(3), &version(configured));
        let mut facts = observed(&configured);
        for (node, running) in ["1", "2", "3"].into_iter().zip(running) {
            running.clone_into(&mut etcd_mut(&mut facts, node).version);
        }
        let path = version_path(&ClusterState::new(&configured, &facts))?.into_iter();
        Ok(path.map(|version| version.to_string()).collect())
    }

    #[test]
    fn each_minor_line_is_left_from_a_patch_that_the_next_one_accepts() {
        let of = |running, desired| path_of([running; 3], desired).expect("a version path");
        assert_eq!(of("3.5.37", "3.5.37"), ["3.5.37"]);
        assert_eq!(of("3.5.21", "3.5.37"), ["3.5.37"]);
        assert_eq!(of("3.5.37", "3.5.33"), ["3.5.33"]);
        assert_eq!(of("3.5.33", "3.6.18"), ["3.6.18"]);
        assert_eq!(of("3.5.21", "3.7.5"), ["3.5.37", "3.6.18", "3.7.5"]);
        assert_eq!(of("3.6.5", "3.7.5"), ["3.6.18", "3.7.5"]);
        assert_eq!(of("3.6.18", "3.7.5"), ["3.6.18", "3.7.5"]);
        assert_eq!(of("3.6.99", "3.7.5"), ["3.6.99", "3.7.5"]);
    }

    #[test]
    fn an_interrupted_upgrade_resumes_from_the_oldest_member() {
        let of = |running| path_of(running, "3.7.5").expect("a version path");
        assert_eq!(of(["3.5.37", "3.5.21", "3.5.37"]), ["3.5.37", "3.6.18", "3.7.5"]);
        assert_eq!(of(["3.6.18", "3.5.37", "3.5.37"]), ["3.6.18", "3.7.5"]);
        assert_eq!(of(["3.6.18", "3.7.5", "3.6.18"]), ["3.7.5"]);
        // While one member still runs the old version, the others may return to it.
        let back = path_of(["3.6.18", "3.5.37", "3.5.37"], "3.5.37");
        assert_eq!(back, Ok(vec!["3.5.37".to_owned()]));
    }

    #[test]
    fn a_downgrade_passes_through_each_minor_version() {
        let of = |running, desired| path_of(running, desired).expect("a version path");
        assert_eq!(of(["3.7.5"; 3], "3.6.14"), ["3.6.14"]);
        assert_eq!(of(["3.7.5"; 3], "3.6.5"), ["3.6.18", "3.6.5"]);
        assert_eq!(of(["3.6.18"; 3], "3.5.21"), ["3.5.37", "3.5.21"]);
        assert_eq!(of(["3.6.18"; 3], "3.6.5"), ["3.6.5"]);
        assert_eq!(of(["3.7.5"; 3], "3.5.37"), ["3.6.18", "3.5.37"]);
        assert_eq!(of(["3.6.18", "3.7.5", "3.7.5"], "3.5.37"), ["3.6.18", "3.5.37"]);
    }

    #[test]
    fn a_missing_member_rejoins_before_a_downgrade() {
        let configured = at_version(&desired(3), &version("3.6.18"));
        let mut facts = observed(&at_version(&desired(3), &version("3.7.5")));
        silence(&mut facts, "3");
        let both = vec![version("3.7.5"), version("3.6.18")];
        assert_eq!(version_path(&ClusterState::new(&configured, &facts)), Ok(both));
    }

    #[test]
    fn the_downgrade_is_enabled_before_the_first_restart() {
        let configured = at_version(&desired(3), &version("3.6.18"));
        let mut facts = observed(&at_version(&desired(3), &version("3.7.5")));
        let set_versions = |facts: &mut Observed, cluster: &str, target: &str| {
            for node in ["1", "2", "3"] {
                let etcd = etcd_mut(facts, node);
                cluster.clone_into(etcd.cluster_version.to_mut());
                cluster.clone_into(etcd.storage_version.to_mut());
                target.clone_into(&mut etcd.downgrade_target);
            }
        };
        let sentence_for = |configured: &Desired, facts: &Observed| {
            let steps = plan(configured, facts).steps;
            let loud = steps.iter().find(|step| matches!(step, Step::ChangeFormat { .. }));
            loud.map(ToString::to_string)
        };
        set_versions(&mut facts, "3.7.0", "");
        let older = "enable the downgrade to etcd 3.6";
        assert_eq!(sentence_for(&configured, &facts).as_deref(), Some(older));
        set_versions(&mut facts, "3.6.0", "3.6.0");
        assert_eq!(sentence_for(&configured, &facts), None);
        // The configuration returns to the newer version partway through.
        let again = "cancel the downgrade and return to the storage version of etcd 3.7";
        let former = at_version(&desired(3), &version("3.7.5"));
        assert_eq!(sentence_for(&former, &facts).as_deref(), Some(again));
    }

    #[test]
    fn a_first_member_that_fails_to_start_is_rolled_back() {
        let configured = at_version(&desired(3), &version("3.6.18"));
        let mut facts = observed(&at_version(&desired(3), &version("3.5.37")));
        assert_eq!(rollback_version(&ClusterState::new(&configured, &facts)), None);
        let first = host(&configured, &key("1"));
        *host_mut(&mut facts, "1") = first;
        silence(&mut facts, "1");
        assert_eq!(
            rollback_version(&ClusterState::new(&configured, &facts)),
            Some(version("3.5.37"))
        );
        // If a second member already runs the new version, the version is not the cause.
        etcd_mut(&mut facts, "2").version = "3.6.18".to_owned();
        assert_eq!(rollback_version(&ClusterState::new(&configured, &facts)), None);
    }

    #[test]
    fn members_compact_their_log_before_they_run_3_7() {
        let count = |configured: &str, between: &str| {
            let configured = at_version(&desired(3), &version(configured));
            at_version(&configured, &version(between)).options.number("snapshot-count")
        };
        assert_eq!(count("3.7.5", "3.6.18"), 1);
        for (configured, between) in [("3.7.5", "3.7.5"), ("3.7.5", "3.5.37"), ("3.6.18", "3.6.18")]
        {
            assert_eq!(count(configured, between), 10_000, "{between} on the way to {configured}");
        }
    }

    #[test]
    fn the_minor_version_does_not_change_while_a_host_is_unreachable() {
        let configured = at_version(&desired(3), &version("3.6.18"));
        let mut facts = observed(&desired(3));
        assert!(version_path(&ClusterState::new(&configured, &facts)).is_ok());
        lose(&mut facts, "2");
        let unreachable =
            version_path(&ClusterState::new(&configured, &facts)).expect_err("it may run anything");
        assert!(
            unreachable.cause.starts_with("node 2 (10.0.1.12) is unreachable"),
            "{unreachable:?}"
        );
        assert!(version_path(&ClusterState::new(&desired(3), &facts)).is_ok(), "the same line");
    }

    #[test]
    fn members_are_restarted_one_at_a_time_after_a_snapshot() {
        let former = at_version(&desired(3), &version("3.5.33"));
        let configured = at_version(&desired(3), &version("3.5.37"));
        let steps = |facts: &Observed| {
            let steps = plan(&configured, facts).steps;
            steps.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        let mut facts = observed(&former);
        let all = steps(&facts);
        let (installs, rest) = all.split_at(3);
        assert_eq!(installs[0], "install etcd 3.5.37 on node 1");
        assert_eq!(
            rest[0],
            "take a snapshot before changing to etcd 3.5.37, and store it on node 1"
        );
        let restart =
            "restart node 2 as etcd 3.5.37; the cluster keeps serving, unless another member fails";
        let written =
            rest.iter().position(|step| step == "write configuration and units on node 2");
        assert_eq!(rest.iter().position(|step| step == restart), written.map(|at| at + 1));
        assert!(rest.last().is_some_and(|last| last == "wait until node 1 is healthy"), "{rest:?}");
        // An unresponsive member counts with the version that its unit starts.
        silence(&mut facts, "3");
        assert!(ClusterState::new(&configured, &facts).runs_other_version(&key("3")));
        // Nothing is left to do when all run it.
        assert_eq!(steps(&observed(&configured)), Vec::<String>::new());
    }

    #[test]
    fn a_cluster_that_is_down_starts_as_it_was_for_its_snapshot() {
        let mut facts = observed(&at_version(&desired(1), &version("3.5.33")));
        stop(&mut facts, "1");
        let path_of = |configured| {
            version_path(&ClusterState::new(&at_version(&desired(1), &version(configured)), &facts))
        };
        assert_eq!(path_of("3.6.18"), Ok(["3.5.33", "3.6.18"].map(version).to_vec()));
        // Another patch release reads the same data, and may be what lets the member start.
        assert_eq!(path_of("3.5.37"), Ok(vec![version("3.5.37")]));
    }

    #[test]
    fn a_stopped_cluster_without_units_skips_no_version() {
        let path_of = |recorded, before, configured| {
            let at = |text| at_version(&desired(1), &version(text));
            let mut facts = observed(&at(recorded));
            stop(&mut facts, "1");
            host_mut(&mut facts, "1").units.clear();
            let change = Change::between(&at(before), &at(configured));
            let configured = at(configured).with(|next| next.change = change);
            version_path(&ClusterState::new(&configured, &facts))
        };
        let mut path = ["3.5.37", "3.6.18", "3.7.5"].map(version).to_vec();
        assert_eq!(path_of("3.5.37", "3.5.37", "3.7.5"), Ok(path.clone()));
        path.reverse();
        assert_eq!(path_of("3.7.5", "3.7.5", "3.5.37"), Ok(path));
        // A downgrade failed before its first restart, and was reverted.
        let upgrade = ["3.6.18", "3.7.5"].map(version).to_vec();
        assert_eq!(path_of("3.5.37", "3.6.18", "3.7.5"), Ok(upgrade));
        assert_eq!(path_of("3.6.18", "3.7.5", "3.7.5"), Ok(vec![version("3.7.5")]));
    }

    #[test]
    fn a_unit_without_data_does_not_determine_the_storage_version() {
        let configured = at_version(&desired(3), &version("3.6.18"));
        let mut facts = observed(&at_version(&desired(3), &version("3.7.5")));
        *host_mut(&mut facts, "3") = host(&configured, &key("3"));
        lose_data(&configured, &mut facts, "3");
        assert_eq!(
            version_path(&ClusterState::new(&configured, &facts)),
            Ok(["3.7.5", "3.6.18"].map(version).to_vec())
        );
    }
}
