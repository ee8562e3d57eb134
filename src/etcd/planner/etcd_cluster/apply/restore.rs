//! What each host does within the step that restores a backup.

use formats::{backup::access::Rules, etcd::quorum::Quorum};
use model::Diagnostic;

use crate::{
    etcd_cluster::{
        change::Desired,
        copies::of_same_history,
        names,
        render::{restoration::backup_in_progress, running::has_former_user},
        spec::restore::Restore,
        state::cluster::ClusterState,
    },
    name::NodeKey,
    observation::{facts::UnitFact, observed::Observed},
};

/// What a host has in the place of the restored data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Previous {
    /// A member of the existing cluster, whose data is moved aside.
    Member,
    /// The cluster is new.
    Nothing,
    /// The cluster is new, but an interrupted restore has left only the WAL. Since a reboot,
    /// systemd keeps retrying the unit, which must be stopped first.
    RetryingUnit,
}

/// The part of one node in a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeRestore<'a> {
    /// The node.
    pub key: &'a NodeKey,
    /// What the restored data replaces.
    pub previous: Previous,
    /// Whether the restored member runs as another user.
    pub changes_user: bool,
}

impl<'a> NodeRestore<'a> {
    /// `is_in_place` is whether the cluster exists.
    pub fn of(state: &ClusterState<'_>, key: &'a NodeKey, is_in_place: bool) -> Self {
        let previous = if is_in_place {
            Previous::Member
        } else if state.unit(key).is_some_and(UnitFact::needs_stop) && !state.has_data(key) {
            Previous::RetryingUnit
        } else {
            Previous::Nothing
        };
        Self { key, previous, changes_user: has_former_user(state, key) }
    }
}

/// The data directories whose users and roles may be later than those of the restored data. An
/// unverified directory counts only if it has the history of the disk that is restored.
pub fn directories_with_rules(state: &ClusterState<'_>) -> Vec<(NodeKey, String)> {
    let desired = state.desired;
    if let Some(source) = desired.restore.as_ref().and_then(Restore::source_disk) {
        return of_same_history(state, &source);
    }
    let current = state.incarnation();
    let mut found = Vec::new();
    for key in state.nodes() {
        let manifest = state.manifest(key);
        if manifest.is_some_and(|manifest| manifest.identity().incarnation >= current) {
            found.push((key.clone(), state.located(key).paths(key).data));
        }
    }
    found
}

/// The files in which an unfinished restore may keep its users and roles on a host. An
/// interruption can leave one beside a completed restore, where it would return access that has
/// since been withdrawn.
pub fn kept_rules_in_use(desired: &Desired, observed: &Observed, key: &NodeKey) -> Vec<String> {
    let is_complete = observed.manifest(key).is_some_and(|manifest| {
        manifest.bootstrapped && manifest.restored.is_none_or(|mark| mark.is_done)
    });
    let is_resumed = backup_in_progress(desired, observed).is_some();
    if is_resumed || !is_complete {
        names::restored_rules(desired.disks.home(), &desired.name, key)
    } else {
        Vec::new()
    }
}

/// The nodes whose schedules back up the cluster at the end of an apply that has restored it. The
/// newest backup would otherwise have the data that was discarded.
pub fn nodes_to_back_up<'a>(state: &ClusterState<'a>, is_creation: bool) -> Vec<&'a NodeKey> {
    let desired = state.desired;
    let is_requested = desired.restore.as_ref().is_some_and(|restore| {
        is_creation || (restore.trigger.is_some() && !desired.change.is_restore_applied)
    });
    let is_restored = |key: &&NodeKey| {
        let mark = state.manifest(key).and_then(|manifest| manifest.restored);
        mark.is_some_and(|mark| mark.has_completed(desired.restore_trigger()))
    };
    state.nodes().filter(|key| is_requested && state.is_healthy(key) && is_restored(key)).collect()
}

/// The members to stop because their data differs: all whose hash no majority of `hashes` has.
pub fn diverged_members<'a>(hashes: &[(&'a NodeKey, String)]) -> Vec<&'a NodeKey> {
    let quorum = Quorum::of(hashes.len());
    let is_shared =
        |hash: &String| quorum.is_met_by(hashes.iter().filter(|(_, other)| other == hash).count());
    hashes.iter().filter(|(_, hash)| !is_shared(hash)).map(|(key, _)| *key).collect()
}

/// The users and roles that a restore puts into its snapshot (ADR 35): the newest that the hosts
/// have, or else those that are saved beside the backup.
///
/// # Errors
/// The saved users and roles are needed, and have a `fault` that the plan did not announce.
pub fn restored_rules(
    desired: &Desired,
    is_resumed: bool,
    on_hosts: impl Iterator<Item = Rules>,
    saved: Option<&Rules>,
    fault: Option<&str>,
) -> Result<Option<Rules>, Diagnostic> {
    let mut newest = on_hosts.max_by_key(|rules| rules.revision);
    let restore = desired.restore.as_ref();
    let is_from_host = restore.is_some_and(|restore| {
        restore.source_member().is_some() || restore.source_disk().is_some()
    });
    if let Some(rules) = &mut newest {
        // The source itself may have later ones, for example in its log.
        rules.is_saved |= is_from_host;
    }
    match (newest, saved, fault) {
        (newest, ..) if newest.is_some() || is_resumed || !desired.keeps_rules() => Ok(newest),
        (_, None, Some(why)) => Err(Diagnostic::refusal(
            format!(
                "the record {why}, so the restore would bring back the users and roles of the \
                 snapshot, which the plan did not announce"
            ),
            "No data was replaced. Make the record readable, or plan again to accept that.",
        )),
        _ => Ok(saved.cloned()),
    }
}

#[cfg(test)]
mod tests {
    use formats::unit_state::ActiveState;

    use super::*;
    use crate::etcd_cluster::fixture::{desired, host_mut, key, lose_data, observed};

    #[test]
    fn a_new_member_is_stopped_unless_it_is_known_to_have_no_process() {
        let previous = |unit: &str| {
            let desired = desired(3);
            let mut facts = observed(&desired);
            lose_data(&desired, &mut facts, "3");
            let units = &mut host_mut(&mut facts, "3").units;
            units.get_mut("etcd-k8s-3.service").expect("its unit").active_state =
                ActiveState::parse(unit);
            NodeRestore::of(&ClusterState::new(&desired, &facts), &key("3"), false).previous
        };
        for state in ["activating", "deactivating", "active", "refreshing"] {
            assert_eq!(previous(state), Previous::RetryingUnit);
        }
        assert_eq!(previous("inactive"), Previous::Nothing);
    }

    #[test]
    fn only_a_majority_with_the_same_hash_keeps_running() {
        let nodes = ["1", "2", "3"].map(key);
        let diverged = |hashes: &str| {
            let hashes: Vec<_> = nodes.iter().zip(hashes.chars().map(String::from)).collect();
            diverged_members(&hashes).into_iter().map(NodeKey::as_str).collect::<String>()
        };
        assert_eq!(["aaa", "aba", "abc", "ab"].map(diverged), ["", "2", "123", "12"]);
    }
}
