//! Members whose data goes to other directories on their hosts.
//!
//! No file is copied. One at a time, a member leaves the cluster, its data is moved aside, and it joins again on the new
//! disks. So there is never a second copy under the same member id that a start could pick up. Its manifest says where its
//! data is at each moment.

use super::{
    Desired, Observed, Plan, Step,
    leader::move_leader_first,
    membership::{Standing, standing},
    rejoin::{hindrance, join},
    safety::{may_disrupt, may_disrupt_later, tolerance},
    status::why_not_healthy,
    step::{Removal, mended},
};
use crate::{facts::FileKind, name::NodeKey, problem::Problems, space};

/// Fewest members of which one can leave while the others keep two copies.
const FEWEST: usize = 3;

/// Adds the steps for these voters: first one that is down, the leader last.
pub(super) fn plan(
    desired: &Desired,
    observed: &Observed,
    mut nodes: Vec<&NodeKey>,
    plan: &mut Plan,
) {
    nodes.sort_by_key(|key| (observed.is_healthy(key), observed.leads(key)));
    for key in nodes {
        let member_id = match may_relocate(desired, observed, key, plan) {
            Ok(member_id) => member_id,
            Err(why) => {
                plan.blocked.push(format!(
                    "the data of {} cannot move: {why}",
                    desired.called(key)
                ));
                continue;
            }
        };
        let node = || key.clone();
        plan.steps.extend(move_leader_first(desired, observed, key));
        plan.steps.extend([
            Step::RemoveMember {
                node: node(),
                member_id,
                why: Removal::Relocated(tolerance(desired)),
            },
            Step::StopMember { node: node() },
            Step::ChangeDisks {
                node: node(),
                to: desired.disks.to_string(),
            },
        ]);
        plan.steps.extend(join(key));
    }
}

/// Whether a member that is down moves without being started first: its disk may be full, and the reason for the move.
pub(super) fn replaces_start(desired: &Desired, observed: &Observed, key: &NodeKey) -> bool {
    !observed.is_healthy(key)
        && observed.is_on_other_disks(desired, key)
        && may_relocate(desired, observed, key, &Plan::default()).is_ok()
}

/// The id of a member that may leave after the steps of `plan`. Nothing is urgent here, so all others must be healthy.
fn may_relocate(
    desired: &Desired,
    observed: &Observed,
    key: &NodeKey,
    plan: &Plan,
) -> Result<u64, String> {
    if desired.nodes.len() < FEWEST {
        return Err(format!("that takes {FEWEST} members"));
    }
    let mended = mended(&plan.steps);
    let mut others = desired.nodes.keys().filter(|other| *other != key);
    if let Some(sick) = others.find(|other| !observed.is_healthy(other) && !mended.contains(*other))
    {
        return Err(why_not_healthy(desired, observed, sick));
    }
    if let Err(reason) = may_disrupt(desired, observed, key)
        && !may_disrupt_later(desired, observed, key, &mended)
    {
        return Err(reason.to_string());
    }
    if let Some(why) = hindrance(desired, observed) {
        return Err(why);
    }
    match standing(desired, observed, key) {
        Standing::Voter(member) => Ok(member.id),
        // Foreseen: the steps before it bring a quorum back.
        _ if !mended.is_empty() => Ok(0),
        _ => Err("no member returned the member list".to_owned()),
    }
}

/// Refuses a change of directories that cannot be made, or not together with another change.
pub(super) fn refuse(
    before: &Desired,
    wanted: &Desired,
    is_rerouted: bool,
    problems: &mut Problems,
) {
    if before.disks == wanted.disks {
        return;
    }
    if wanted.nodes.len() < FEWEST {
        let attribute = if before.disks.data == wanted.disks.data {
            "wal_dir"
        } else {
            "data_dir"
        };
        problems.error(
            &[attribute],
            format!("Moving data takes {FEWEST} members"),
            "Each member gets its data from the others. Add nodes first, or restore a snapshot into a new cluster that has \
             these directories. Nothing was changed.",
        );
    }
    let others = [
        ("version", before.version != wanted.version),
        ("nodes", is_rerouted || before.nodes != wanted.nodes),
        ("issuer", before.issuer.name != wanted.issuer.name),
        ("take_over", before.trust != wanted.trust),
        (
            "restore",
            wanted
                .restore
                .as_ref()
                .is_some_and(|restore| !restore.is_over),
        ),
    ];
    problems.refuse_together(
        "data_dir or wal_dir",
        "Apply one, then the other. Nothing was changed.",
        others,
    );
}

/// Refuses directories that a member is to get, if they are too small or another user could replace what lies in them.
pub(super) fn admit(desired: &Desired, observed: &Observed, problems: &mut Problems) {
    for (key, node) in &desired.nodes {
        let Some(host) = observed.host(key) else {
            continue;
        };
        let is_new =
            (host.owner.is_none() || observed.origin(key).is_some()) && !desired.disks.is_default();
        if !is_new && !observed.is_on_other_disks(desired, key) {
            continue;
        }
        let database = observed
            .member(key)
            .map_or(0, |etcd| etcd.database_size_bytes);
        for ((attribute, path), bytes) in desired.disks.by_attribute().zip([database, 0]) {
            let needs = [(path, space::DATA.1.saturating_add(bytes))];
            space::check(&node.host, host, &needs, &[attribute], problems);
        }
        for (attribute, path) in desired.disks.ancestors() {
            let Some(found) = host.files.get(path) else {
                continue;
            };
            if found.kind != FileKind::Directory
                || found.user != "root"
                || found.mode & 0o023 != 0o001
            {
                problems.error(
                    &[attribute],
                    format!("{path} on {} cannot hold the data of a member", node.host),
                    format!(
                        "It must be a directory, not a link, that only root can write and every user can pass: otherwise \
                         another user could exchange the data. Nothing was changed.\nHint: Choose another one, or run `chown \
                         root {path} && chmod 755 {path}` there."
                    ),
                );
            }
        }
    }
}

#[cfg(test)]
#[expect(clippy::needless_raw_string_hashes, reason = "expect-test writes them")]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::etcd_cluster::{
        Disks,
        fixture::{data_mut, desired, host_mut, key, lose, observed, planned, stop, unlist},
    };

    fn moved(members: usize) -> Desired {
        let disks = Disks {
            data: "/srv/data".to_owned(),
            wal: Some("/srv/wal".to_owned()),
        };
        Desired {
            disks,
            ..desired(members)
        }
    }

    #[test]
    fn members_join_anew_one_at_a_time_and_the_leader_last() {
        expect![[r#"
            prepare the host of 1
            prepare the host of 2
            prepare the host of 3
            take 2 out of the cluster to move its data; 0 further failures tolerated meanwhile
            stop 2, which is not in the member list
            move the data of 2 aside, and give it empty directories in /srv/data (write-ahead log in /srv/wal)
            add 2 as a learner
            start 2
            promote 2 when it has caught up
            take 3 out of the cluster to move its data; 0 further failures tolerated meanwhile
            stop 3, which is not in the member list
            move the data of 3 aside, and give it empty directories in /srv/data (write-ahead log in /srv/wal)
            add 3 as a learner
            start 3
            promote 3 when it has caught up
            move leadership from 1 to 2
            take 1 out of the cluster to move its data; 0 further failures tolerated meanwhile
            stop 1, which is not in the member list
            move the data of 1 aside, and give it empty directories in /srv/data (write-ahead log in /srv/wal)
            add 1 as a learner
            start 1
            promote 1 when it has caught up
        "#]].assert_eq(&planned(&moved(3), &observed(&desired(3))));
        assert_eq!(planned(&moved(3), &observed(&moved(3))), "");
    }

    #[test]
    fn a_member_that_has_left_is_back_before_the_next_one_leaves() {
        let mut seen = observed(&desired(3));
        unlist(&mut seen, "3");
        let plan = planned(&moved(3), &seen);
        assert!(
            plan.find("promote 3").expect("it joins") < plan.find("take 2 out").expect("it moves"),
            "{plan}"
        );
    }

    #[test]
    fn no_data_moves_while_a_host_is_away() {
        let mut seen = observed(&desired(5));
        lose(&mut seen, "5");
        let plan = planned(&moved(5), &seen);
        assert!(
            plan.contains("cannot move") && !plan.contains("out of the cluster"),
            "{plan}"
        );
    }

    #[test]
    fn a_member_that_lost_either_disk_has_no_data() {
        let cluster = moved(3);
        for path in cluster.paths(&key("2")).contents() {
            let mut seen = observed(&cluster);
            host_mut(&mut seen, "2").files.remove(&path);
            assert!(
                planned(&cluster, &seen).contains("of 2, whose data is lost"),
                "{path}"
            );
        }
    }

    #[test]
    fn a_directory_of_another_user_and_a_single_member_are_refused() {
        let (mut seen, mut problems) = (observed(&desired(1)), Problems::default());
        let of_member = data_mut(&mut seen, "1").clone();
        host_mut(&mut seen, "1")
            .files
            .insert("/srv/wal".to_owned(), of_member);
        admit(&moved(1), &seen, &mut problems);
        refuse(&desired(1), &moved(1), false, &mut problems);
        let places: Vec<_> = problems
            .0
            .iter()
            .map(|problem| problem.place.join("."))
            .collect();
        assert_eq!(places, ["wal_dir", "data_dir"]);
    }

    #[test]
    fn the_only_member_that_is_down_moves_first_and_is_not_started_before() {
        let mut seen = observed(&desired(3));
        stop(&mut seen, "3");
        let first = |seen: &Observed| {
            let plan = planned(&moved(3), seen);
            assert!(!plan.contains("blocked"), "{plan}");
            plan.lines()
                .find(|line| !line.starts_with("prepare"))
                .expect("a step")
                .to_owned()
        };
        assert!(first(&seen).starts_with("take 3 out"));
        stop(&mut seen, "2");
        assert!(first(&seen).starts_with("start"));
    }
}
