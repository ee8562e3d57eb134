//! The rules for steps that replace the cluster's data or membership as a whole.

use formats::etcd::quorum::Quorum;

use crate::{
    etcd_cluster::{change::Desired, spec::restore::Restored},
    name::NodeKey,
    observation::observed::Observed,
};

/// The rule that restoring `nodes` while the cluster is created would break.
pub(super) fn restore_at_creation(
    desired: &Desired,
    observed: &Observed,
    nodes: &[NodeKey],
) -> Option<&'static str> {
    let has_data = nodes.iter().any(|node| observed.has_data(desired, node));
    (observed.bootstrapped() || has_data)
        .then_some("it would replace data without stopping the members")
}

/// The restore marks on all hosts.
fn marks(desired: &Desired, observed: &Observed) -> Vec<Restored> {
    let keys = desired.nodes.keys();
    keys.filter_map(|key| observed.manifest(key)?.restored).collect()
}

/// The rule that replacing the data of `nodes` would break.
pub(super) fn restore_in_place(
    desired: &Desired,
    observed: &Observed,
    nodes: &[NodeKey],
    from: &str,
) -> Option<&'static str> {
    let requested = desired.restore.as_ref().filter(|restore| {
        restore.trigger.is_some() && restore.source_member().is_none() && restore.from == from
    });
    let Some(restore) = requested else {
        return Some("the configuration does not request this restore");
    };
    let marks = marks(desired, observed);
    let is_applied = |mark: &Restored| mark.is_done && mark.trigger == restore.trigger;
    let is_restored = |key: &NodeKey| {
        let mark = observed.manifest(key).and_then(|manifest| manifest.restored);
        mark.is_some_and(|mark| is_applied(&mark))
    };
    let is_finished = (desired.change.is_restore_applied || marks.iter().any(is_applied))
        && marks.iter().all(|mark| mark.is_done);
    let (reachable, unreachable): (Vec<&NodeKey>, Vec<&NodeKey>) =
        desired.nodes.keys().partition(|key| observed.host(key).is_some());
    if is_finished || nodes.iter().any(is_restored) {
        Some("this trigger was applied already")
    } else if !unreachable.iter().all(|key| restore.is_lost(key)) {
        Some("a member that cannot be stopped may keep serving its old data")
    } else if reachable.len() < Quorum::of(desired.nodes.len()).size() {
        Some("the restored members would have no quorum")
    } else if !reachable.iter().all(|key| nodes.contains(key) || is_restored(key)) {
        Some("a member would keep its old data")
    } else {
        None
    }
}

/// The rule that forming a new cluster from the data of `node` would break.
pub(super) fn force_new_cluster(
    desired: &Desired,
    observed: &Observed,
    node: &NodeKey,
) -> Option<&'static str> {
    let requested = desired.restore.as_ref().filter(|restore| {
        restore.trigger.is_some() && restore.source_member() == Some(node.as_str())
    });
    let Some(restore) = requested else {
        return Some("the configuration does not name it as the surviving member");
    };
    let mut marks = marks(desired, observed);
    marks.retain(|mark| mark.trigger == restore.trigger && mark.backup == restore.from);
    let is_resumed = !marks.is_empty();
    let may_return = |key: &&NodeKey| {
        let is_unreachable = observed.host(key).is_none() && !restore.is_lost(key);
        *key != node && (is_unreachable || observed.has_data(desired, key))
    };
    let others = desired.nodes.keys().filter(may_return).count();
    let largest = desired.nodes.len() + desired.change.former.len();
    // After an interrupted attempt the member may be a quorum by itself.
    let has_quorum = observed.members().is_some_and(|members| members.len() > 1 || !is_resumed);
    // An interrupted attempt may have moved the data aside, after it had built the replacement.
    let may_have_built_data = is_resumed && observed.host(node).is_some();
    if !observed.has_data(desired, node) && !may_have_built_data {
        Some("it is not known to have data")
    } else if marks.iter().any(|mark| mark.is_done) {
        Some("this trigger was applied already")
    } else if has_quorum {
        Some("the cluster has quorum")
    } else if !is_resumed && others > 0 && others + 1 >= Quorum::of(largest).size() {
        Some("members that may still have their data could form a quorum")
    } else {
        None
    }
}
