//! Removal of the old members, and withdrawal of the new ones.

use std::assert_matches;

use super::*;

#[test]
fn the_confirmation_removes_dead_old_members_first() {
    let mut observed = joined();
    stop_old(&mut observed, OLD[2]);
    expect![[r#"
        remove old member a3 (https://10.0.2.3:2380) from the cluster, which then has 5 members and tolerates 2 failures
        remove old member a1 (https://10.0.2.1:2380) from the cluster, which then has 4 members and tolerates 1 failure
        remove old member a2 (https://10.0.2.2:2380) from the cluster, which then has 3 members and tolerates 1 failure
    "#]].assert_eq(&planned(&cutover(), &observed));
}

#[test]
fn the_first_removal_needs_all_new_members_and_later_ones_a_quorum() {
    let mut observed = joined();
    lose(&mut observed, "3");
    let mut text = planned(&cutover(), &observed);
    unlist(&mut observed, |id| id == OLD[0]);
    text += &planned(&cutover(), &observed);
    expect![[r#"
        blocked: the old members cannot be removed: 3 of the 3 new members must be healthy voters (2 of 3 members healthy; node 3 (10.0.1.13) is unreachable)
        remove old member a2 (https://10.0.2.2:2380) from the cluster, which then has 4 members and tolerates no failure
        remove old member a3 (https://10.0.2.3:2380) from the cluster, which then has 3 members and tolerates no failure
    "#]].assert_eq(&text);
}

#[test]
fn the_confirmation_is_refused_until_all_nodes_have_joined() {
    let (mut partly, mut by_hand) = (joined(), prepared(true));
    unlist(&mut partly, |member| member == id(&key("3")));
    lose_data(&joining(), &mut partly, "3");
    unlist(&mut by_hand, |id| id == OLD[0]);
    for observed in [prepared(true), partly, by_hand] {
        let mut found = Diagnostics::default();
        warn(&ClusterState::new(&joining(), &observed), &mut found);
        assert!(found.0[0].summary.ends_with("nodes to join"), "{found:?}");
        check_confirmation(&ClusterState::new(&cutover(), &observed), &mut found);
        assert!(found.has_errors());
        let next = crate::etcd_cluster::phases::plan(&cutover(), &observed).sentences();
        assert!(!next.concat().contains("remove old member"));
    }
    let mut found = Diagnostics::default();
    check_confirmation(&ClusterState::new(&cutover(), &joined()), &mut found);
    let other = cutover().with(|next| next.migration.endpoints.truncate(2));
    check_change(&joining(), &other, &mut found);
    assert_eq!(errors(&found), ["join_endpoints cannot change together with clients_moved"]);
}

#[test]
fn an_interrupted_destroy_finishes_without_the_last_host() {
    let mut observed = joined();
    lose(&mut observed, "3");
    for node in ["1", "2"] {
        *host_mut(&mut observed, node) = bare(&joining(), &key(node));
    }
    assert_eq!(planned(&withdrawal(), &observed), "");
    lose(&mut observed, "2");
    assert!(planned(&withdrawal(), &observed).starts_with("blocked: "));
}

#[test]
fn a_member_that_appears_after_the_migration_is_left_alone() {
    let finished = cutover().with(|next| next.change.is_cutover = false);
    assert_eq!(planned(&finished.clone().with_previous(&finished), &joined()), "");
}

#[test]
fn a_destroy_withdraws_unhealthy_members_first_and_the_leader_last() {
    let mut observed = joined();
    silence(&mut observed, "3");
    expect![[r#"
        withdraw node 3 from the old cluster
        withdraw node 2 from the old cluster
        withdraw node 1 from the old cluster
    "#]]
    .assert_eq(&planned(&withdrawal(), &observed));
    assert_eq!(planned(&withdrawal(), &prepared(true)), "");
}

#[test]
fn a_destroy_is_refused_unless_the_old_members_can_serve_alone() {
    let (mut weak, mut shrunk, mut unknown) = (joined(), joined(), joined());
    stop_old(&mut weak, OLD[0]);
    stop_old(&mut weak, OLD[1]);
    unlist(&mut shrunk, |id| id == OLD[0]);
    for etcd in unknown.responses_mut() {
        (etcd.linearizable, etcd.leader_id) = (false, 0);
    }
    let text = [weak, shrunk, unknown].map(|observed| planned(&withdrawal(), &observed));
    expect![[r#"
        blocked: the new members cannot leave the old cluster: 1 of the 3 old members are healthy, and on their own they need 2. Repair them first
        blocked: the new members cannot leave the old cluster: the member list has fewer old members than join_endpoints has URLs, so their removal is in progress. Set clients_moved = true and apply to finish the migration. If you removed an old member yourself, remove its URL from join_endpoints and apply
        blocked: the new members cannot leave the old cluster: no member with quorum returned the member list (0 of 3 members healthy; node 1 (10.0.1.11) has no leader; node 2 (10.0.1.12) has no leader; node 3 (10.0.1.13) has no leader). The quorum counts both old and new members, so start those that are down
    "#]].assert_eq(&text.concat());
}

#[test]
fn the_linter_rejects_unsafe_removals_and_a_bootstrap() {
    let remove = |member_id| Step::RemoveOldMember {
        member_id,
        peer_url: String::new(),
        members: 5,
        tolerance: 2,
    };
    let withdraw = || Step::RemoveMember {
        node: key("1"),
        member_id: Some(id(&key("1"))),
        why: Removal::Withdrawn,
    };
    let (mut few_new, mut few_old) = (joined(), joined());
    silence(&mut few_new, "2");
    silence(&mut few_new, "3");
    stop_old(&mut few_old, OLD[0]);
    stop_old(&mut few_old, OLD[1]);
    let start = Step::StartMembers { nodes: vec![key("1")] };
    let cases = [
        (joining(), joined(), remove(OLD[0])),
        (cutover(), joined(), remove(id(&key("2")))),
        (cutover(), few_new, remove(OLD[0])),
        (joining(), joined(), withdraw()),
        (withdrawal(), few_old, withdraw()),
        (joining(), prepared(false), start),
    ];
    let text = cases.map(|(desired, observed, step)| {
        let plan = Plan { steps: vec![step], blocked: Vec::new() };
        let violations = lint(&desired, &observed, &plan);
        let why = violations[0].0.rsplit(": ").next().expect("a reason");
        format!("{why}\n")
    });
    expect![[r#"
        the user has not confirmed that the clients have moved
        its member belongs to a node
        the new members alone are not known to be a quorum
        only a destroy withdraws members, and only its own
        the old members alone are not known to be a quorum
        the members would form a cluster of their own
    "#]]
    .assert_eq(&text.concat());
}

#[test]
fn a_revocation_list_that_cannot_be_written_does_not_keep_the_old_members() {
    use formats::pki::revocation::{list_path, render};

    use crate::etcd_cluster::apply::Run;

    let (desired, mut observed) = (cutover(), joined());
    let list = fixture::file_mut(&mut observed, "2", &list_path(&desired.name));
    list.content = Some(render(&[7.into()].into()));
    let mut run = Run::new(observed.clone(), Some(fixture::plan(&desired, &observed).consent()));
    let wave = run.next(&desired, &observed).expect("a plan").wave();
    assert_matches!(wave[..], [Step::Revoke { .. }]);
    run.complete(&wave[0]);
    let wave = run.next(&desired, &observed).expect("a plan").wave();
    assert_matches!(wave[..], [Step::RemoveOldMember { .. }]);
}
