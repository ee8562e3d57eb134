//! Moves members to other data directories on their hosts.
//!
//! No file is copied. One at a time, each member is removed, its data is moved aside, and it
//! rejoins on the new disks. There is therefore never a second copy with the same member ID that a
//! start could pick up. The manifest records where the data is at each point.

use crate::{
    etcd_cluster::{
        blocker::{Blocker, Location, Obstacle},
        findings::Remedy,
        phases::{
            draft::Draft,
            members::{
                join_members::{can_run, join, join_obstacle},
                move_leader::move_leader_first,
            },
        },
        state::{
            cluster::ClusterState,
            inputs::{membership::Standing, voters::tolerance},
            safety::may_disrupt,
            status::why_not_healthy,
        },
        step::{Removal, Step},
    },
    name::NodeKey,
};

/// The smallest cluster that keeps two copies of the data while one member is removed.
pub(crate) const MIN_MEMBERS_TO_MOVE: usize = 3;

/// Adds the steps for voters whose data is in other directories: first one that is down, the leader
/// last.
pub(crate) fn plan(state: &ClusterState<'_>, plan: &mut Draft<'_>) {
    let mut nodes: Vec<&NodeKey> = plan
        .findings()
        .nodes_with(Remedy::Relocate)
        .filter(|key| can_run(state, key) && !state.is_outdated(key))
        .collect();
    nodes.sort_by_key(|key| (state.is_healthy(key), state.leads(key)));
    for key in nodes {
        let member_id = match may_relocate(state, key) {
            Ok(member_id) => member_id,
            Err(why) => {
                plan.block(Blocker::CannotMoveData { node: Location::of(state.desired, key), why });
                continue;
            }
        };
        let node = || key.clone();
        plan.extend(move_leader_first(state, key));
        plan.extend([
            Step::RemoveMember {
                node: node(),
                member_id: Some(member_id),
                why: Removal::Relocated(tolerance(state.desired)),
            },
            Step::StopMember { node: node() },
            Step::ChangeDisks { node: node(), to: state.desired.disks.to_string() },
        ]);
        plan.extend(join(key));
    }
}

/// Whether a stopped member moves without being started first. A full disk may be the reason for
/// the move.
pub(crate) fn moves_instead_of_starting(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    !state.is_healthy(key)
        && state.is_on_other_disks(key)
        && !state.moves_by_rename(key)
        && may_relocate(state, key).is_ok()
}

/// The ID of a member that may be removed. A move is not urgent, so all other members must be
/// healthy.
fn may_relocate(state: &ClusterState<'_>, key: &NodeKey) -> Result<u64, Obstacle> {
    if state.desired.nodes.len() < MIN_MEMBERS_TO_MOVE {
        return Err(Obstacle::TooFewToMove(MIN_MEMBERS_TO_MOVE));
    }

    let mut others = state.nodes().filter(|other| *other != key);
    if let Some(unhealthy) = others.find(|other| !state.is_healthy(other)) {
        return Err(Obstacle::Diagnosed(why_not_healthy(state, unhealthy)));
    }
    may_disrupt(state, key)?;
    if let Some(why) = join_obstacle(state) {
        return Err(why);
    }
    match state.standing(key) {
        Standing::Voter(member) => Ok(member.id),
        _ => Err(Obstacle::NoMemberList),
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use expect_test::expect;
    use model::Diagnostics;

    use crate::{
        etcd_cluster::{
            change::Desired,
            fixture::{data_mut, desired, host_mut, key, lose, observed, planned, stop, unlist},
            preflight::hosts::data_directories::{admit, refuse},
            spec::disks::Disks,
            state::cluster::ClusterState,
        },
        observation::observed::Observed,
    };

    fn moved(members: usize) -> Desired {
        let disks = Disks { data: "/srv/data".to_owned(), wal: Some("/srv/wal".to_owned()) };
        desired(members).with(|next| next.disks = disks)
    }

    #[test]
    fn members_rejoin_one_at_a_time_and_the_leader_last() {
        expect![[r#"
            prepare the host of node 1
            prepare the host of node 2
            prepare the host of node 3
            remove node 2 from the cluster to move its data; the cluster keeps serving, unless another member fails
            stop node 2, which is not in the member list
            move the data of node 2 aside, and create empty directories in /srv/data (write-ahead log in /srv/wal)
            add node 2 as a learner
            start node 2
            promote node 2 when it has caught up
            remove node 3 from the cluster to move its data; the cluster keeps serving, unless another member fails
            stop node 3, which is not in the member list
            move the data of node 3 aside, and create empty directories in /srv/data (write-ahead log in /srv/wal)
            add node 3 as a learner
            start node 3
            promote node 3 when it has caught up
            move leadership from node 1 to node 2
            remove node 1 from the cluster to move its data; the cluster keeps serving, unless another member fails
            stop node 1, which is not in the member list
            move the data of node 1 aside, and create empty directories in /srv/data (write-ahead log in /srv/wal)
            add node 1 as a learner
            start node 1
            promote node 1 when it has caught up
        "#]].assert_eq(&planned(&moved(3), &observed(&desired(3))));
        assert_eq!(planned(&moved(3), &observed(&moved(3))), "");
    }

    #[test]
    fn a_member_that_has_left_is_back_before_the_next_one_leaves() {
        let mut facts = observed(&desired(3));
        unlist(&mut facts, "3");
        let plan = planned(&moved(3), &facts);
        assert!(
            plan.find("promote node 3").expect("it joins")
                < plan.find("remove node 2 from the cluster to move").expect("it moves"),
            "{plan}"
        );
    }

    #[test]
    fn no_data_moves_while_a_host_is_unreachable() {
        let mut facts = observed(&desired(5));
        lose(&mut facts, "5");
        let plan = planned(&moved(5), &facts);
        assert!(
            plan.contains("cannot be moved") && !plan.contains("from the cluster to move"),
            "{plan}"
        );
    }

    #[test]
    fn a_member_that_lost_either_disk_has_no_data() {
        let cluster = moved(3);
        for path in cluster.paths(&key("2")).contents() {
            let mut facts = observed(&cluster);
            host_mut(&mut facts, "2").files.remove(&path);
            assert!(planned(&cluster, &facts).contains("of node 2, whose data is lost"), "{path}");
        }
    }

    #[test]
    fn a_directory_of_another_user_and_a_single_member_are_refused() {
        let (mut facts, mut diagnostics) = (observed(&desired(1)), Diagnostics::default());
        let of_member = data_mut(&mut facts, "1").clone();
        host_mut(&mut facts, "1").files.insert("/srv/wal".to_owned(), of_member);
        admit(&ClusterState::new(&moved(1), &facts), &mut diagnostics);
        refuse(&desired(1), &ClusterState::new(&moved(1), &facts), false, &mut diagnostics);
        let places: Vec<_> =
            diagnostics.0.iter().map(|diagnostic| diagnostic.path.dotted()).collect();
        assert_eq!(places, ["wal_dir", "data_dir"]);
    }

    #[test]
    fn the_only_member_that_is_down_moves_first_and_is_not_started_before() {
        let mut facts = observed(&desired(3));
        stop(&mut facts, "3");
        let first = |facts: &Observed| {
            let plan = planned(&moved(3), facts);
            assert!(!plan.contains("blocked"), "{plan}");
            plan.lines().find(|line| !line.starts_with("prepare")).expect("a step").to_owned()
        };
        assert!(first(&facts).starts_with("remove node 3 from the cluster to move"));
        stop(&mut facts, "2");
        assert!(first(&facts).starts_with("start"));
    }

    #[test]
    fn no_data_moves_in_a_cluster_of_fewer_than_three_members() {
        for members in [1, 2] {
            let plan = planned(&moved(members), &observed(&desired(members)));
            assert!(plan.contains("moving data requires at least 3 members"), "{plan}");
            assert!(!plan.contains("from the cluster to move"), "{plan}");
        }
    }
}
