use super::*;
use crate::{
    etcd_cluster::{
        change::Desired,
        fixture::{
            desired, edit, etcd_mut, host_mut, key, lose, lose_data, observed, planned, stop,
            unlist, without_quorum,
        },
        spec::restore::Restored,
        state::cluster::ClusterState,
        step::Step,
    },
    etcd_status::{Cluster, Health, diagnose},
    lifecycle::on_hosts::{OnHosts as _, OnHostsExt as _},
    observation::{facts::MemberFact, observed::Observed},
};

/// The plan has no step, and each command is on a line of its own.
#[track_caller]
fn expect_blocked(plan: &str, diagnosis: &str) {
    assert!(plan.starts_with(&format!("blocked: {diagnosis}.\nTo discard ")), "{plan}");
    assert!(plan.contains("run there:\n  ") && plan.ends_with("\nThen apply\n"), "{plan}");
}

#[test]
fn a_split_brain_blocks_the_plan_and_is_critical() {
    let cluster = desired(3);
    for node in ["1", "2", "3"] {
        let mut facts = observed(&cluster);
        let etcd = etcd_mut(&mut facts, node);
        let own = etcd.member_id;
        etcd.members.retain(|member| member.id == own);
        (etcd.members[0].id, etcd.member_id, etcd.leader_id) = (7, 7, 7);
        let sentence =
            split_brain(&ClusterState::new(&cluster, &facts)).expect("a split").to_string();
        assert!(sentence.starts_with(&format!("node {node} ")), "{sentence}");
        expect_blocked(&planned(&cluster, &facts), &sentence);
        assert_eq!(cluster.drift(&facts), [sentence]);
        assert_ne!(cluster.status(&facts), "ready");
        assert_eq!(Cluster::new(&cluster, &facts, &[]).health, Health::Critical);
    }
}

#[test]
fn an_election_or_a_stale_member_list_is_not_a_split_brain() {
    let (mut election, mut lag) = (observed(&desired(3)), observed(&desired(3)));
    etcd_mut(&mut election, "2").leader_id += 1;
    etcd_mut(&mut lag, "2").members.pop();
    assert_eq!(
        [election, lag].map(|facts| split_brain(&ClusterState::new(&desired(3), &facts))),
        [None, None]
    );
}

#[test]
fn a_voter_that_never_started_is_not_waited_for() {
    let mut facts = observed(&desired(1));
    without_quorum(&mut facts);
    assert_eq!(crate::etcd_cluster::phases::plan(&desired(1), &facts).blocked, []);
    let members = &mut etcd_mut(&mut facts, "1").members;
    members.push(MemberFact { name: String::new(), peer_urls: Vec::new(), ..members[0].clone() });
    assert!(planned(&desired(1), &facts).contains("\"member:1\""));
}

#[test]
fn one_member_does_not_take_over_from_a_majority_that_is_down() {
    let mut facts = observed(&desired(3));
    let alone = etcd_mut(&mut facts, "1");
    alone.members.truncate(1);
    alone.cluster_id += 1;
    etcd_mut(&mut facts, "2").linearizable = false;
    lose(&mut facts, "3");
    let plan = planned(&desired(3), &facts);
    assert!(plan.starts_with("blocked: ") && plan.contains("may have newer writes"), "{plan}");
}

/// Member 1 was started with `force-new-cluster`, and the others are stopped.
fn forced() -> Observed {
    let mut facts = observed(&desired(3));
    etcd_mut(&mut facts, "1").members.truncate(1);
    for node in ["2", "3"] {
        stop(&mut facts, node);
    }
    facts
}

#[test]
fn data_of_a_stopped_majority_is_not_moved_aside() {
    let (cluster, mut observed) = (desired(3), forced());
    let diagnosis = excluded_majority(&ClusterState::new(&cluster, &observed))
        .expect("a split brain")
        .to_string();
    assert!(planned(&cluster, &observed).contains("mv /var/lib/etcd/etcd-k8s-2/* "), "{diagnosis}");
    expect_blocked(&planned(&cluster, &observed), &diagnosis);
    // One remaining copy can have the newer writes too.
    lose_data(&cluster, &mut observed, "3");
    assert!(excluded_majority(&ClusterState::new(&cluster, &observed)).is_some());
    lose_data(&cluster, &mut observed, "2");
    let plan = crate::etcd_cluster::phases::plan(&cluster, &observed);
    assert_eq!(plan.blocked, []);
    assert!(plan.steps.contains(&Step::AddLearner { node: key("2") }), "{plan:?}");
}

#[test]
fn unreachable_hosts_count_towards_the_excluded_majority() {
    let (cluster, mut facts) = (desired(5), observed(&desired(5)));
    for node in ["4", "5"] {
        stop(&mut facts, node);
        unlist(&mut facts, node);
    }
    assert_eq!(excluded_majority(&ClusterState::new(&cluster, &facts)), None, "a majority serves");
    lose(&mut facts, "3");
    unlist(&mut facts, "3");
    assert!(excluded_majority(&ClusterState::new(&cluster, &facts)).is_some());
}

#[test]
fn hosts_that_a_restore_block_gave_up_rejoin() {
    let (cluster, mut observed) = (desired(3), forced());
    let mark = |observed: &mut Observed, node: &str| {
        let mut manifest = observed.manifest(&key(node)).expect("a manifest");
        manifest.restored = Some(Restored {
            trigger: Some("fire".to_owned()),
            backup: "member:1".to_owned(),
            is_done: true,
            ..Restored::default()
        });
        host_mut(observed, node).owner.as_mut().expect("an owner").manifest = manifest.to_json();
    };
    mark(&mut observed, "1");
    assert_eq!(excluded_majority(&ClusterState::new(&cluster, &observed)), None);
    // A member that joined after that restore is protected again.
    mark(&mut observed, "2");
    assert!(excluded_majority(&ClusterState::new(&cluster, &observed)).is_some());
}

#[test]
fn data_left_by_a_failed_scale_up_is_no_split_brain() {
    let growing = desired(3).with(|next| next.change.new_nodes = vec![key("2"), key("3")]);
    assert_eq!(excluded_majority(&ClusterState::new(&growing, &forced())), None);
}

#[test]
fn a_reverted_scale_down_is_no_split_brain() {
    use crate::etcd_cluster::{fixture::id, state::manifests_before_step};

    let record = |step: &Step, target: &Desired, facts: &mut Observed| {
        for (node, manifest) in manifests_before_step(step, target, facts, |_| false) {
            let owner = host_mut(facts, node.as_str()).owner.as_mut();
            owner.expect("an owner").manifest = manifest.to_json();
        }
    };
    let (cluster, mut facts) = (desired(3), observed(&desired(3)));
    for node in ["3", "2"] {
        let retire = Step::RetireMember {
            node: key(node),
            host: cluster.nodes[&key(node)].host.clone(),
            member_id: id(&key(node)),
            members: 1,
            tolerance: 0,
        };
        record(&retire, &desired(1), &mut facts);
        assert_eq!(cluster.drift(&facts).is_empty(), node == "3");
        stop(&mut facts, node);
        unlist(&mut facts, node);
    }
    assert_eq!(excluded_majority(&ClusterState::new(&cluster, &facts)), None);
    let join = Step::AddLearner { node: key("2") };
    let plan = crate::etcd_cluster::phases::plan(&cluster, &facts);
    assert_eq!(plan.blocked, []);
    assert!(plan.steps.contains(&join), "{plan:?}");
    // The data that a node gets after it joins again is protected.
    record(&join, &cluster, &mut facts);
    assert!(excluded_majority(&ClusterState::new(&cluster, &facts)).is_some());
}

/// Asserts that the plan is blocked, and that `drift`, `status` and `doctor` give the same
/// diagnosis.
#[track_caller]
fn expect_reported(cluster: &Desired, facts: &Observed) {
    let diagnosis =
        split_brain(&ClusterState::new(cluster, facts)).expect("a split brain").to_string();
    expect_blocked(&planned(cluster, facts), &diagnosis);
    assert_eq!(cluster.drift(facts), std::slice::from_ref(&diagnosis));
    assert!(cluster.status(facts).ends_with(&diagnosis));
    let findings = diagnose(cluster, facts, &[], None).problems;
    let finding = findings.iter().find(|finding| finding.sentence == diagnosis);
    let finding = finding.expect("a finding");
    assert_eq!((finding.health, &finding.action), (Health::Critical, &None));
}

#[test]
fn a_forced_member_is_reported_whatever_the_other_side_does() {
    let other_sides: [fn(&mut Observed, &str); 3] = [
        stop,
        |facts, node| etcd_mut(facts, node).linearizable = false,
        |facts, node| etcd_mut(facts, node).leader_id += 1,
    ];
    for size in [2, 3, 5] {
        for other_side in other_sides {
            // `force-new-cluster` keeps the cluster ID, and a snapshot restore changes it.
            for cluster_id in [7, 8] {
                let (cluster, mut facts) = (desired(size), observed(&desired(size)));
                etcd_mut(&mut facts, "1").members.truncate(1);
                etcd_mut(&mut facts, "1").cluster_id = cluster_id;
                for node in cluster.nodes.keys().skip(1) {
                    other_side(&mut facts, node.as_str());
                }
                expect_reported(&cluster, &facts);
            }
        }
    }
}

#[test]
fn a_stopped_member_with_force_new_cluster_is_not_started() {
    let (cluster, mut facts) = (desired(3), observed(&desired(3)));
    let (file, line) = ("/etc/etcd/etcd-k8s-3-conf.yaml", "initial-cluster-state:");
    edit(&mut facts, "3", file, line, &format!("force-new-cluster: true\n{line}"));
    assert_eq!(split_brain(&ClusterState::new(&cluster, &facts)), None, "it has not read the file");
    stop(&mut facts, "3");
    expect_reported(&cluster, &facts);

    let mut discarded = facts.clone();
    lose_data(&cluster, &mut discarded, "3");
    assert_eq!(split_brain(&ClusterState::new(&cluster, &discarded)), None);

    for node in ["1", "2"] {
        stop(&mut facts, node);
    }
    expect_reported(&cluster, &facts);
    for node in ["1", "2"] {
        lose_data(&cluster, &mut facts, node);
    }
    assert_eq!(split_brain(&ClusterState::new(&cluster, &facts)), None);
}

#[test]
fn unreachable_hosts_alone_are_no_split_brain() {
    let mut facts = forced();
    for node in ["2", "3"] {
        lose(&mut facts, node);
    }
    assert_eq!(desired(3).drift(&facts), [""; 0]);
}

#[test]
fn replacing_another_node_does_not_hide_a_forced_member() {
    let mut replaced = desired(4);
    replaced.nodes.retain(|node, _| *node != key("3"));
    let replaced = replaced.with_previous(&desired(3));
    assert_eq!(replaced.change.former.len(), 1);
    let mut facts = forced();
    lose(&mut facts, "3");
    let diagnosis = excluded_majority(&ClusterState::new(&replaced, &facts))
        .expect("a split brain")
        .to_string();
    assert!(diagnosis.contains("excludes node 2 "), "{diagnosis}");
    lose_data(&replaced, &mut facts, "2");
    assert_eq!(excluded_majority(&ClusterState::new(&replaced, &facts)), None);
}

#[test]
fn a_forced_member_is_not_started_while_its_peers_are_unreachable() {
    use crate::etcd_cluster::spec::restore::Restore;

    let (cluster, mut facts) = (desired(3), observed(&desired(3)));
    let (file, line) = ("/etc/etcd/etcd-k8s-3-conf.yaml", "initial-cluster-state:");
    let option = format!("force-new-cluster: true\n{line}");
    edit(&mut facts, "3", file, line, &option);
    stop(&mut facts, "3");
    for node in ["1", "2"] {
        lose(&mut facts, node);
    }
    let diagnosis =
        split_brain(&ClusterState::new(&cluster, &facts)).expect("a split brain").to_string();
    let plan = crate::etcd_cluster::phases::plan(&cluster, &facts);
    assert_eq!(plan.steps, []);
    assert!(plan.blocked.iter().any(|blocker| blocker.to_string().starts_with(&diagnosis)));

    // A `restore` block can still give up the other hosts.
    let restore = Restore {
        from: "member:3".to_owned(),
        trigger: Some("fire".to_owned()),
        lost_nodes: ["1", "2"].iter().map(ToString::to_string).collect(),
        ..Restore::default()
    };
    let recovery = cluster.with(|next| next.restore = Some(restore));
    let steps = crate::etcd_cluster::phases::plan(&recovery, &facts).steps;
    assert!(steps.contains(&Step::ForceNewCluster { node: key("3") }), "{steps:?}");
}
