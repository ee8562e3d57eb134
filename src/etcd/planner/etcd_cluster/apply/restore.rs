//! What each host does within the step that restores a backup.

use formats::backup::access::Rules;
use model::Diagnostic;

use crate::{
    etcd_cluster::{
        change::Desired, render::running::running_config, state::cluster::ClusterState,
    },
    name::NodeKey,
    observation::facts::UnitFact,
};

/// When a host builds its member's data from the snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Build {
    /// The host builds the data while the cluster still serves, which shortens the outage.
    BeforeShutdown,
    /// The host waits for the shutdown, because the member's directories do not exist yet or belong
    /// to another user.
    AfterShutdown,
    /// The cluster is new, so there is no data to replace.
    New,
    /// The cluster is new, but an interrupted restore has left only the WAL. Since a reboot,
    /// systemd keeps retrying the unit, which must be stopped first.
    NewAfterStop,
}

/// The part of one node in a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeRestore<'a> {
    /// The node.
    pub key: &'a NodeKey,
    /// When it builds its data.
    pub build: Build,
    /// Whether etcdutl reads the whole database there before any member stops.
    pub inspects: bool,
    /// Whether the restored member runs as another user.
    pub changes_user: bool,
}

impl<'a> NodeRestore<'a> {
    /// `stops` is whether the cluster exists, and `has_checksum` whether the backup has one.
    pub fn all(
        state: &ClusterState<'_>,
        nodes: &'a [NodeKey],
        stops: bool,
        has_checksum: bool,
    ) -> Vec<Self> {
        let of_node = |(index, key)| {
            let changes_user = running_config(state, key).user != state.desired.user;
            let needs_stop = state.unit(key).is_some_and(UnitFact::needs_stop);
            let build = match (stops, state.has_data(key)) {
                (true, true) if !changes_user => Build::BeforeShutdown,
                (true, _) => Build::AfterShutdown,
                (false, false) if needs_stop => Build::NewAfterStop,
                (false, _) => Build::New,
            };
            // A build verifies the checksum, so one host can inspect the database for all hosts
            // that build before the shutdown.
            let inspects = index == 0 || !has_checksum || build == Build::AfterShutdown;
            Self { key, build, inspects, changes_user }
        };
        nodes.iter().enumerate().map(of_node).collect()
    }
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
    match (on_hosts.max_by_key(|rules| rules.revision), saved, fault) {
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

    /// The parts of three nodes, of which the last has no data and a unit in this state.
    fn parts(last: ActiveState, stops: bool, has_checksum: bool) -> Vec<(Build, bool)> {
        let (desired, nodes) = (desired(3), ["1", "2", "3"].map(key));
        let mut facts = observed(&desired);
        lose_data(&desired, &mut facts, "3");
        let units = &mut host_mut(&mut facts, "3").units;
        units.get_mut("etcd-k8s-3.service").expect("its unit").active_state = last;
        let state = ClusterState::new(&desired, &facts);
        let parts = NodeRestore::all(&state, &nodes, stops, has_checksum).into_iter();
        parts.map(|part| (part.build, part.inspects)).collect()
    }

    #[test]
    fn every_copy_is_verified_before_the_shutdown() {
        let (before, after) = (Build::BeforeShutdown, Build::AfterShutdown);
        let in_place = |has_checksum| parts(ActiveState::Failed, true, has_checksum);
        assert_eq!(in_place(true), [(before, true), (before, false), (after, true)]);
        assert_eq!(in_place(false), [(before, true), (before, true), (after, true)]);
    }

    #[test]
    fn a_new_member_is_stopped_unless_it_is_known_to_have_no_process() {
        for state in ["activating", "deactivating", "active", "refreshing"] {
            assert_eq!(parts(ActiveState::parse(state), false, true)[2].0, Build::NewAfterStop);
        }
        assert_eq!(parts(ActiveState::Inactive, false, true)[2].0, Build::New);
    }
}
