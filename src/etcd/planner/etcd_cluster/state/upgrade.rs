//! The restarts that a provider upgrade causes without a change of the configuration, and when they
//! wait.
//!
//! For example, an earlier release has created a cluster without `version` and `data_dir`. It runs
//! an etcd with a known vulnerability, in a directory that `kubeadm reset` deletes. The next plan
//! sets both attributes, and one rolling restart applies them. Nobody has asked for that restart,
//! so it waits while clients would notice it, and while it could hold up a repair.

use model::Attr;
use semver::Version;

use crate::{
    config::common::Common,
    etcd_cluster::{
        change::{Change, Desired},
        names::{CONVENTIONAL_HOME, HOME},
        spec::{Disks, Trust, config::Config},
        state::{cluster::ClusterState, safety::may_disrupt},
    },
    host::conventional_home,
    name::NodeKey,
    problem::{Problem, ProblemKind},
    release::{archive::Project, version::security_update},
};

/// Why members are not restarted for something that the configuration does not ask for.
pub(crate) fn deferral(state: &ClusterState<'_>) -> Option<&'static str> {
    let desired = state.desired;
    // From etcd 3.6 on, Patroni before 4.1.1 does not log in again after its member has restarted.
    let may_demote_patroni =
        desired.admin_user.is_some() && desired.access().serves_http && desired.version.minor >= 6;
    let is_safe = |key| state.is_healthy(key) && may_disrupt(state, key).is_ok();
    if may_demote_patroni {
        Some("it could demote a Patroni before 4.1.1")
    } else if desired.nodes.len() < 3 {
        Some("it would interrupt the cluster")
    } else if !state.nodes().all(is_safe) {
        Some("not all members are healthy")
    } else {
        None
    }
}

/// The values that an unchanged configuration gets.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Upgrade {
    version: Option<Version>,
    moves_data: bool,
    /// A written `data_dir` would be reached in the same restart.
    can_rename: bool,
}

impl Upgrade {
    /// `state` is the cluster as the last refresh has observed it.
    pub fn due(state: &ClusterState<'_>, config: &Config) -> Self {
        // A written checksum selects a release, as a written version does.
        let has_version = !config.version.is_null() || !config.release_sha256.is_null();
        let version = security_update(&state.desired.version).filter(|_| !has_version);
        let may_move = config.data_dir.is_null() && state.desired.disks.data == CONVENTIONAL_HOME;
        let has_moved = may_move && state.nodes().any(|key| is_in_home(state, key));
        let moves_data = has_moved || (may_move && hazard(state).is_some() && can_rename(state));
        let has_started = has_moved
            || (version.is_some() && state.nodes().any(|key| state.version(key) == version));
        let is_available = |version| is_available(state, version) == Some(true);
        let is_safe = deferral(state).is_none() && version.iter().all(is_available);
        // An interrupted upgrade is finished, because its revert would restart members too.
        if !has_other_members(state) && (is_safe || has_started) {
            Self { can_rename: version.is_some() && can_rename(state), version, moves_data }
        } else {
            Self::default()
        }
    }

    /// Sets its values in `planned`, unless the plan has a change that must be applied on its own.
    /// `desired` is `None` if the configuration has unknown values.
    pub fn plan(
        self,
        (prior, before): (&Config, &Desired),
        desired: Option<&Desired>,
        planned: &mut Config,
    ) {
        // The plan that Core repeats with all values may replace only unknown ones.
        let desired = desired.filter(|_| !planned.unknown().contains(&Common::NODES));
        let has_other_nodes = prior.common.nodes != planned.common.nodes;
        if desired.is_some_and(|desired| has_other_nodes || self.is_excluded_by(before, desired)) {
            return;
        }
        let value = |text: String| if desired.is_some() { text.into() } else { Attr::unknown() };
        if let Some(version) = self.version {
            planned.version = value(version.to_string());
        }
        if self.moves_data {
            planned.data_dir = value(HOME.to_owned());
        }
    }

    /// Whether a change cannot be combined with a new version or directory.
    fn is_excluded_by(&self, before: &Desired, desired: &Desired) -> bool {
        let is_rename =
            self.can_rename && before.disks.in_other_home().as_ref() == Some(&desired.disks);
        let change = Change::between(before, desired);
        change.former_issuer.is_some()
            || change.former_version.is_some()
            || !change.former_places.is_empty()
            || (desired.restore.is_some() && !change.is_restore_applied)
            || before.trust != desired.trust
            || before.migration != desired.migration
            || (before.disks != desired.disks && !is_rename)
            || before.is_password_only != desired.is_password_only
    }
}

/// Whether another tool still runs members of the cluster.
fn has_other_members(state: &ClusterState<'_>) -> bool {
    let desired = state.desired;
    let is_unconverged = |key| state.host(key).is_none() || state.origin(key).is_some();
    desired.is_migrating()
        || (desired.trust == Trust::PreviousTool && state.nodes().any(is_unconverged))
}

/// Whether every host can get a release, if the refresh has checked that.
fn is_available(state: &ClusterState<'_>, version: &Version) -> Option<bool> {
    let hosts = state.nodes().map(|key| state.host(key)?.is_available(Project::Etcd, version));
    hosts.collect::<Option<Vec<bool>>>().map(|all| !all.contains(&false))
}

fn is_in_home(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    state.located(key).disks.data == HOME
}

/// Whether every member's data is in the default `data_dir`, or can be renamed into it.
fn can_rename(state: &ClusterState<'_>) -> bool {
    let disks = Disks { data: HOME.to_owned(), wal: state.desired.disks.wal.clone() };
    let moved = state.desired.with(|next| next.disks = disks);
    let moved = state.towards(&moved);
    let is_ready = |key: &NodeKey| {
        moved.host(key).is_some() && (!moved.is_on_other_disks(key) || moved.moves_by_rename(key))
    };
    state.desired.disks.data == CONVENTIONAL_HOME && state.nodes().all(is_ready)
}

/// Describes the command that would delete the conventional directory on one of the hosts.
pub(crate) fn hazard(state: &ClusterState<'_>) -> Option<String> {
    state.nodes().find_map(|key| {
        let command = conventional_home::hazard(state.host(key)?)?;
        let host = &state.desired.nodes[key].host;
        Some(format!("`{command}` on {host} would delete {CONVENTIONAL_HOME}"))
    })
}

/// Whether the last update had no `version`. A state does not show that.
pub(crate) fn has_default_version(state: &ClusterState<'_>) -> bool {
    let generations = state.hosts().filter_map(|host| host.generation.as_ref());
    let latest = generations.filter(|one| one.id == state.desired.id).max_by_key(|one| one.number);
    latest.is_some_and(|generation| generation.has_default_version)
}

/// What no plan has repaired by itself, each with the line that does.
pub(crate) fn problems(state: &ClusterState<'_>) -> Vec<Problem> {
    let desired = state.desired;
    let mut found = Vec::new();
    if let Some(update) = security_update(&desired.version)
        && has_default_version(state)
    {
        let lacks_archive = is_available(state, &update) == Some(false);
        let why = deferral(state)
            .or_else(|| lacks_archive.then_some("its archive is not available"))
            .or_else(|| has_other_members(state).then_some("another tool runs members"));
        let sentence = format!(
            "etcd {} has known vulnerabilities, and its upgrade waits{}: set version = \
             \"{update}\" and apply",
            desired.version,
            why.map_or_default(|why| format!(" because {why}"))
        );
        found.push(Problem::new(ProblemKind::UpgradeDeferred, sentence));
    }
    if let Some(attribute) = desired.disks.attribute_in_conventional_home()
        && let Some(hazard) = hazard(state)
    {
        let remedy = if can_rename(state) {
            format!("set data_dir = \"{HOME}\" and apply")
        } else {
            format!("remove that program, or set {attribute} to another disk")
        };
        let sentence = format!("{hazard} with the members' data: {remedy}");
        found.push(Problem::new(ProblemKind::DataAtRisk, sentence));
    }
    found
}

#[cfg(test)]
mod tests;
