//! Keeps databases below their quota, and disarms the NOSPACE alarm, during which etcd refuses
//! writes.

use formats::etcd::alarm::Alarm;

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        state::{
            cluster::ClusterState, inputs::voters::tolerance, quota::is_nearly_full,
            safety::may_disrupt, status::raised,
        },
        step::Step,
    },
    name::NodeKey,
};

/// The share of the quota that must be reclaimable to defragment before an alarm. etcd grows the
/// file in steps of 16 MiB.
const MIN_RECLAIM_PERCENT: u64 = 20;

/// The remedy for a full database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SpaceRemedy {
    /// Its database is full, and includes earlier revisions.
    Compact,
    /// The database file contains reclaimable space.
    Defragment,
    /// The member raised the alarm, and is below the quota again.
    Disarm,
}

impl SpaceRemedy {
    /// The drift sentence.
    pub(crate) fn sentence(self, desired: &Desired, key: &NodeKey) -> String {
        let member = names::member(&desired.name, key);
        match self {
            Self::Compact => {
                format!("the database of {member} is full, and its history has not been compacted")
            }
            Self::Defragment => {
                format!("the database of {member} is near its quota and needs defragmentation")
            }
            Self::Disarm => {
                format!(
                    "{member} refuses writes: the NOSPACE alarm is still active, although its \
                     database is below the quota"
                )
            }
        }
    }
}

/// The next action for a member whose database is full, or was when the alarm was raised. There is
/// none if live keys fill it.
pub(crate) fn space_remedy(state: &ClusterState<'_>, key: &NodeKey) -> Option<SpaceRemedy> {
    let etcd = state.member(key)?;
    let has_room = |bytes: u64| bytes > 0 && !is_nearly_full(state.desired, bytes);
    let mut alarms = raised(state);
    alarms.retain(|(_, kind)| *kind == Alarm::NoSpace);
    let size = etcd.database_size_bytes;
    let used = etcd.database_used_bytes;
    if !has_room(size) {
        // A member updates its used size at its next commit, which the alarm can postpone
        // indefinitely. All members have the same keys, so the lowest value is used.
        let voters =
            state.statuses().filter(|etcd| !alarms.is_empty() && etcd.health().is_healthy());
        let used = voters
            .map(|etcd| etcd.database_used_bytes)
            .filter(|bytes| *bytes > 0)
            .fold(used, u64::min);
        if !alarms.is_empty() && !has_room(used) && etcd.has_history {
            return Some(SpaceRemedy::Compact);
        }
        // Without an alarm, defragment only if it reclaims enough and cannot block the plan.
        let is_worthwhile = size.saturating_sub(used)
            >= state.desired.quota_bytes() / 100 * MIN_RECLAIM_PERCENT
            && may_disrupt(state, key).is_ok();
        let is_due = has_room(used) && (!alarms.is_empty() || is_worthwhile);
        return is_due.then_some(SpaceRemedy::Defragment);
    }
    // An alarm outlives the removal of the member that raised it.
    let answers = |id: u64| state.statuses().any(|etcd| etcd.member_id == id);
    let must_disarm = alarms.iter().any(|(id, _)| *id == etcd.member_id || !answers(*id));
    must_disarm.then_some(SpaceRemedy::Disarm)
}

pub(crate) fn defragment(desired: &Desired, key: &NodeKey) -> Step {
    Step::Defragment { node: key.clone(), tolerance: tolerance(desired) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            findings::drift::drift,
            fixture::{desired, etcd_mut, id, key, observed, plan},
        },
        observation::observed::Observed,
    };

    /// A cluster in which member 2 raised the alarm. The sizes apply to all databases and are in
    /// MiB.
    fn full(file: u64, used: u64) -> (Desired, Observed) {
        let desired = desired(3);
        let mut facts = observed(&desired);
        for node in ["1", "2", "3"] {
            let etcd = etcd_mut(&mut facts, node);
            etcd.alarms = vec![(id(&key("2")), Alarm::NoSpace)];
            (etcd.database_size_bytes, etcd.database_used_bytes) = (file << 20, used << 20);
        }
        (desired, facts)
    }

    fn actions(desired: &Desired, observed: &Observed) -> Vec<String> {
        let steps = plan(desired, observed).steps.into_iter();
        let actions = steps.filter(|step| !matches!(step, Step::AwaitHealthy { .. }));
        actions.map(|step| step.to_string()).collect()
    }

    #[test]
    fn disarms_the_alarm_below_the_quota() {
        let (desired, observed) = full(100, 100);
        assert_eq!(actions(&desired, &observed), ["disarm the NOSPACE alarm"]);
        assert_eq!(
            drift(&ClusterState::new(&desired, &observed)),
            ["node 2 (10.0.1.12): etcd-k8s-2 refuses writes: the NOSPACE alarm is still active, \
              although its database is below the quota"]
        );
    }

    #[test]
    fn defragments_one_member_at_a_time_before_disarming() {
        let (desired, mut observed) = full(2040, 100);
        let defragments = actions(&desired, &observed);
        assert_eq!(
            defragments,
            [
                "defragment the database of node 2; the cluster keeps serving, unless another \
                 member fails",
                "defragment the database of node 3; the cluster keeps serving, unless another \
                 member fails",
                "move leadership from node 1 to node 2",
                "defragment the database of node 1; the cluster keeps serving, unless another \
                 member fails",
                "disarm the NOSPACE alarm",
            ]
        );
        etcd_mut(&mut observed, "2").database_size_bytes = 100 << 20;
        // The other members would raise the alarm again immediately.
        assert_eq!(actions(&desired, &observed), defragments[1..]);
    }

    #[test]
    fn defragments_before_the_alarm_is_raised() {
        let (desired, mut observed) = full(2040, 100);
        for node in ["1", "2", "3"] {
            etcd_mut(&mut observed, node).alarms.clear();
        }
        let why = "node 2 (10.0.1.12): the database of etcd-k8s-2 is near its quota and needs \
                   defragmentation";
        assert_eq!(drift(&ClusterState::new(&desired, &observed))[1], why);
        assert_eq!(actions(&desired, &observed).len(), 4);
    }

    #[test]
    fn plans_nothing_if_no_space_is_reclaimable() {
        let (desired, observed) = full(2040, 2040);
        assert_eq!(actions(&desired, &observed), [""; 0]);
        assert_eq!(drift(&ClusterState::new(&desired, &observed)), [""; 0]);
    }
}
