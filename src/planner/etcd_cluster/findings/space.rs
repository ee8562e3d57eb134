//! What keeps databases below their quota, and lets a cluster take writes again whose database was full: etcd refuses
//! them until its alarm is taken back.

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        state::{
            cluster::ClusterState, quota::is_nearly_full, safety::may_disrupt, status::raised,
            voters::tolerance,
        },
        step::Step,
    },
    name::NodeKey,
};

/// Free space that is given back before the alarm, as a part of the quota. etcd's file grows in steps of 16 MiB.
const WORTH_PERCENT: u64 = 20;

/// What helps the member of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relief {
    /// Its database is full, and includes earlier revisions.
    Compact,
    /// Its database has free space that the file keeps.
    Defragment,
    /// It has raised the alarm, and has room.
    Disarm,
}

impl Relief {
    /// What is wrong with the member.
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
                    "{member} refuses writes: the NOSPACE alarm is still active, although its database is below the quota"
                )
            }
        }
    }
}

/// The next action for a member whose database is full, or was when the alarm was raised. There is none if live keys fill it.
pub(crate) fn relief(state: &ClusterState<'_>, key: &NodeKey) -> Option<Relief> {
    let etcd = state.observed.member(key)?;
    let has_room = |bytes: u64| bytes > 0 && !is_nearly_full(state.desired, bytes);
    let mut alarms = raised(state.desired, &state.observed);
    alarms.retain(|(_, kind)| kind == "NOSPACE");
    let (size, used) = (etcd.database_size_bytes, etcd.database_used_bytes);
    if !has_room(size) {
        // A member updates its figure at its next commit, which the alarm can postpone indefinitely. All have the same keys.
        let members = state.nodes().filter_map(|key| state.observed.member(key));
        let voters =
            members.filter(|etcd| !alarms.is_empty() && !etcd.is_learner && etcd.linearizable);
        let used = voters
            .map(|etcd| etcd.database_used_bytes)
            .filter(|bytes| *bytes > 0)
            .fold(used, u64::min);
        if !alarms.is_empty() && !has_room(used) && etcd.has_history {
            return Some(Relief::Compact);
        }
        // Before the alarm it must be worth it, and never stand in the way of anything else.
        let pays = size.saturating_sub(used) >= state.desired.quota_bytes() / 100 * WORTH_PERCENT
            && may_disrupt(state, key).is_ok();
        let is_due = has_room(used) && (!alarms.is_empty() || pays);
        return is_due.then_some(Relief::Defragment);
    }
    // A member that has left the cluster leaves its alarm.
    let answers = |id: u64| {
        let mut members = state.nodes().filter_map(|key| state.observed.member(key));
        members.any(|etcd| etcd.member_id == id)
    };
    let is_raiser = alarms
        .iter()
        .any(|(id, _)| *id == etcd.member_id || !answers(*id));
    is_raiser.then_some(Relief::Disarm)
}

pub(crate) fn defragment(desired: &Desired, key: &NodeKey) -> Step {
    Step::Defragment {
        node: key.clone(),
        tolerance: tolerance(desired),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::{
            findings::drift::drift,
            fixture::{desired, etcd_mut, id, key, observed},
            phases::plan::plan,
        },
        observation::observed::Observed,
    };

    /// A cluster in which member 2 has raised the alarm, with these sizes of all databases in MiB.
    fn full(file: u64, used: u64) -> (Desired, Observed) {
        let desired = desired(3);
        let mut seen = observed(&desired);
        for node in ["1", "2", "3"] {
            let etcd = etcd_mut(&mut seen, node);
            etcd.alarms = vec![(id(&key("2")), "NOSPACE".to_owned())];
            (etcd.database_size_bytes, etcd.database_used_bytes) = (file << 20, used << 20);
        }
        (desired, seen)
    }

    fn loud(desired: &Desired, seen: &Observed) -> Vec<String> {
        let steps = plan(desired, seen).steps.into_iter();
        let loud = steps.filter(|step| !matches!(step, Step::AwaitHealthy { .. }));
        loud.map(|step| step.to_string()).collect()
    }

    #[test]
    fn the_alarm_is_taken_back_when_there_is_room() {
        let (desired, seen) = full(100, 100);
        assert_eq!(loud(&desired, &seen), ["disarm the NOSPACE alarm"]);
        assert_eq!(
            drift(&desired, &seen),
            [
                "2 (10.0.1.12): etcd-k8s-2 refuses writes: the NOSPACE alarm is still active, although its database is \
             below the quota"
            ]
        );
    }

    #[test]
    fn free_space_is_given_back_first_one_member_after_the_other() {
        let (desired, mut seen) = full(2040, 100);
        let defragments = loud(&desired, &seen);
        assert_eq!(
            defragments,
            [
                "defragment the database of node 2; 0 further failures tolerated meanwhile",
                "defragment the database of node 3; 0 further failures tolerated meanwhile",
                "move leadership from node 1 to node 2",
                "defragment the database of node 1; 0 further failures tolerated meanwhile",
            ]
        );
        etcd_mut(&mut seen, "2").database_size_bytes = 100 << 20;
        // The others would raise it again at once.
        assert!(
            !loud(&desired, &seen)
                .iter()
                .any(|step| step.starts_with("disarm"))
        );
    }

    #[test]
    fn free_space_is_given_back_before_the_alarm() {
        let (desired, mut seen) = full(2040, 100);
        for node in ["1", "2", "3"] {
            etcd_mut(&mut seen, node).alarms.clear();
        }
        let why =
            "2 (10.0.1.12): the database of etcd-k8s-2 is near its quota and needs defragmentation";
        assert_eq!(drift(&desired, &seen)[1], why);
        assert_eq!(loud(&desired, &seen).len(), 4);
    }

    #[test]
    fn a_database_that_is_full_of_data_needs_a_person() {
        let (desired, seen) = full(2040, 2040);
        assert_eq!(loud(&desired, &seen), [""; 0]);
        assert_eq!(drift(&desired, &seen), [""; 0]);
    }
}
