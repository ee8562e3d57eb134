use expect_test::expect;

use super::*;
use crate::{
    etcd_cluster::fixture::{
        bare, config, host_mut, id, key, lose, observed, planned, read, unlist,
    },
    lifecycle::on_hosts::OnHosts as _,
    observation::facts::Fact,
};

/// Three members with names, of which those in `moved` get the hosts 10.0.1.2x.
fn named(moved: &[&str]) -> Desired {
    let mut config = config(3);
    for (key, node) in config.common.nodes.iter_mut() {
        node.advertise = Some(format!("db{key}.example"));
        if moved.contains(&key.as_str()) {
            node.host = format!("10.0.1.2{key}");
        }
    }
    read(&config)
}

/// The move of those nodes, while the name of node 3 resolves to `record`.
fn moving(moved: &[&str], record: &str, is_dead: bool) -> View {
    let before = named(&[]);
    let desired = named(moved).with_previous(&before);
    let mut known = observed(&before);
    for node in ["1", "2"] {
        let addresses = [record.parse().expect("an address")].into();
        host_mut(&mut known, node).resolved.insert("db3.example".to_owned(), addresses);
    }
    if is_dead {
        lose(&mut known, "3");
    }
    let mut view =
        View { before: Some(before), known: known.clone(), ..View::of(desired.clone(), known) };
    for node in moved {
        view.observed.hosts.insert(key(node), Fact::Known(bare(&desired, &key(node))));
        view.joining.insert(key(node));
    }
    view
}

fn found(view: &View, check: fn(&View, &ClusterState<'_>, &mut Diagnostics)) -> String {
    let mut diagnostics = Diagnostics::default();
    check(view, &ClusterState::new(&view.desired, &view.observed), &mut diagnostics);
    diagnostics
        .iter()
        .map(|one| format!("{}\n{}", one.summary, one.detail()))
        .collect::<Vec<_>>()
        .join("\n")
}

#[test]
fn a_healthy_member_stays_until_its_record_has_changed() {
    let mut stale = moving(&["3"], "10.0.1.13", false);
    expect![[r#"
        The name of node "3" still leads to its former host
        db3.example resolves to 10.0.1.13 (the former host of node 3) on 10.0.1.11, 10.0.1.12, but node 3 is at 10.0.1.23. Unless that changes, the apply stops before it removes the member.
        Hint: Point db3.example at 10.0.1.23 (behind NAT, at its public address). Change only the records of node "3", and apply once the hosts have stopped caching the old answer."#]].assert_eq(&found(&stale, check_plan));
    let steps = crate::etcd_cluster::forecast::forecast(&stale).steps.join("\n");
    assert!(
        steps.contains("cannot share a peer URL") && steps.contains("promote node 3"),
        "{steps}"
    );
    host_mut(&mut stale.observed, "1").healthy_remote_voters.insert(id(&key("3")));
    assert!(found(&stale, refuse).contains("resolves to 10.0.1.13"));

    let corrected = moving(&["3"], "10.0.1.23", false);
    assert_eq!(found(&corrected, check_plan) + &found(&corrected, refuse), "");
}

#[test]
fn a_member_that_serves_stays_although_ssh_to_its_host_fails() {
    let mut view = moving(&["3"], "10.0.1.13", true);
    host_mut(&mut view.observed, "1").healthy_remote_voters.insert(id(&key("3")));
    assert!(found(&view, refuse).contains("Its member is healthy"));
}

#[test]
fn behind_nat_the_answer_of_the_former_member_shows_a_stale_name() {
    let mut view = moving(&["3"], "203.0.113.3", false);
    assert_eq!(found(&view, refuse), "");
    host_mut(&mut view.observed, "1").healthy_remote_voters.insert(id(&key("3")));
    assert!(found(&view, refuse).contains("still answers at https://db3.example:2379"));
}

#[test]
fn a_stale_name_delays_the_join_but_not_the_removal_of_a_dead_member() {
    let mut view = moving(&["3"], "10.0.1.13", true);
    assert_eq!(found(&view, refuse), "");
    *host_mut(&mut view.observed, "3") =
        crate::etcd_cluster::fixture::host(&view.desired, &key("3"));
    crate::etcd_cluster::fixture::lose_data(&view.desired, &mut view.observed, "3");
    let steps = planned(&view.desired, &view.observed);
    assert!(
        steps.contains("remove member") && steps.contains("cannot join: db3.example resolves"),
        "{steps}"
    );
    unlist(&mut view.observed, "3");
    assert!(!planned(&view.desired, &view.observed).contains("as a learner"));
}

#[test]
fn nodes_that_keep_their_names_move_one_in_each_apply() {
    expect![[r#"
        Nodes that keep their names move one in each apply
        2 nodes would move. While one joins, its name must lead to its new host, and the names of the others to their current hosts. Nothing was changed.
        Hint: Change only the host of node "3" for now. Point db3.example at 10.0.1.23 (behind NAT, at its public address). Change only the records of node "3", and apply once the hosts have stopped caching the old answer."#]].assert_eq(&found(&moving(&["1", "3"], "10.0.1.13", true), check_plan));
}
