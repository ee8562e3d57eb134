//! The etcd versions that members run.

use semver::Version;

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        state::inputs::membership::{Standing, standing},
        step::Step,
    },
    name::NodeKey,
    observation::{facts::EtcdFact, observed::Observed},
    release::version,
};

/// The version that a member reports or, if it is unreachable, that its unit starts.
pub(crate) fn running(desired: &Desired, observed: &Observed, key: &NodeKey) -> Option<Version> {
    let reported = observed.member(key).map(|etcd| etcd.version.as_str());
    let started = || {
        let unit = names::unit(&desired.name, key);
        let commands = &observed.host(key)?.units.get(&unit)?.exec_start;
        let binary =
            commands.iter().find_map(|command| command.strip_prefix(&desired.binary_prefix()))?;
        binary.split_whitespace().next()
    };
    // Third-party builds may add a suffix to the version.
    version::plain(reported.or_else(started)?)
}

/// Whether a downgrade must be cancelled before the member of a node starts.
///
/// While a downgrade is enabled and has taken effect, a new member of either version refuses to
/// join (`allowedVersionRange`), and 3.5 does not report that state. Cancelling is safe once the
/// learner is listed: the cluster version rises only if every member has reported a newer one
/// (`decideClusterVersion`).
pub fn downgrade_blocks_start(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    desired.change.is_downgrade
        && matches!(standing(desired, observed, key), Standing::Learner(_))
        && !observed.has_data(desired, key)
}

/// The step that enables a downgrade before the first member runs the older version, or cancels a
/// downgrade that is no longer desired.
pub(crate) fn change_format(desired: &Desired, observed: &Observed) -> Option<Step> {
    let configured = Some(desired.version.minor);
    let minor = |text: &str| version::plain(text).map(|version| version.minor);
    let members: Vec<&EtcdFact> =
        desired.nodes.keys().filter_map(|key| observed.member(key)).collect();
    let is_too_low = members.iter().any(|etcd| {
        let target = minor(&etcd.downgrade_target);
        target.is_some() && target < configured
    });
    let runs_newer = members.iter().any(|etcd| minor(&etcd.version) > configured);
    let writes_newer = members.iter().any(|etcd| {
        let (Some(cluster), Some(storage)) =
            (etcd.cluster_version.observed(), etcd.storage_version.observed())
        else {
            // A plan announces the step, which the apply skips if it has taken effect.
            return true;
        };
        cluster.is_empty() || minor(cluster) > configured || minor(storage) > configured
    });
    let mut keys = desired.nodes.keys();
    let node = keys.find(|key| observed.is_healthy(key))?;
    (is_too_low || (runs_newer && writes_newer)).then(|| Step::ChangeFormat {
        node: node.clone(),
        line: format!("3.{}", desired.version.minor),
        is_older: !is_too_low,
    })
}
