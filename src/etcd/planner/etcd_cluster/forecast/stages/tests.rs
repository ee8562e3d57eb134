use std::assert_matches;

use expect_test::expect;
use semver::Version;

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{
            bare, crash_loop, desired, host_mut, id, key, lose, lose_data, observed, plan, relist,
            silence, stop, without_quorum,
        },
        phases::transitions::change_version::at_version,
        spec::restore::Restore,
        state::{cluster::ClusterState, inputs::configuration_file::other_trusted_roots},
        step::Removal,
    },
    lifecycle::on_hosts::OnHosts as _,
    name::Name,
};

fn running(members: usize, version: &str) -> Desired {
    desired(members).with(|next| next.version = Version::parse(version).expect("a version"))
}

fn forecast(before: &Desired, after: Desired, facts: Observed) -> UpdateForecast {
    UpdateForecast::of(&View {
        before: Some(before.clone()),
        known: facts.clone(),
        ..View::of(after.with_previous(before), facts)
    })
}

/// The lines from the second version hop on.
fn later_hops(forecast: &UpdateForecast) -> String {
    let lines = forecast.lines.iter().map(String::as_str);
    let lines = lines.skip_while(|line| !line.starts_with("continue to"));
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn a_later_upgrade_hop_is_planned_by_the_table() {
    let before = running(3, "3.5.37");
    let forecast = forecast(&before, running(3, "3.7.5"), observed(&before));
    expect![[r"
        continue to etcd 3.7.5 once that restart has cleared all members' logs of v2 entries, which it cannot read
        install etcd 3.7.5 on node 1
        install etcd 3.7.5 on node 2
        install etcd 3.7.5 on node 3
        take a snapshot before changing to etcd 3.7.5, and store it on node 1
        reconfigure and restart nodes 1, 2, 3 one at a time (the leader last) as etcd 3.7.5; the cluster keeps serving, unless another member fails"]]
    .assert_eq(&later_hops(&forecast));
    assert_eq!(forecast.blocked, []);
}

#[test]
fn a_later_downgrade_hop_enables_its_downgrade() {
    let before = running(1, "3.7.5");
    let forecast = forecast(&before, running(1, "3.5.37"), observed(&before));
    expect![[r"
        continue to etcd 3.5.37 in the same way once all members run the previous version
        install etcd 3.5.37 on node 1
        take a snapshot before changing to etcd 3.5.37, and store it on node 1
        enable the downgrade to etcd 3.5
        write configuration and units on node 1
        restart node 1 as etcd 3.5.37; the cluster is unavailable meanwhile
        wait until node 1 is healthy"]]
    .assert_eq(&later_hops(&forecast));
}

#[test]
fn a_later_hop_repeats_no_repair_and_no_restore() {
    let before = running(3, "3.5.37");
    let clean = later_hops(&forecast(&before, running(3, "3.7.5"), observed(&before)));
    let faults: [fn(&Desired, &mut Observed); 3] = [
        |_, facts| stop(facts, "2"),
        |before, facts| lose_data(before, facts, "2"),
        |before, facts| *host_mut(facts, "2") = bare(before, &key("2")),
    ];
    for fault in faults {
        let mut facts = observed(&before);
        fault(&before, &mut facts);
        assert_eq!(later_hops(&forecast(&before, running(3, "3.7.5"), facts)), clean);
    }
    let restoring = running(3, "3.7.5").with(|next| {
        next.restore = Some(Restore {
            from: "latest".to_owned(),
            trigger: Some("now".to_owned()),
            ..Restore::default()
        });
    });
    assert_eq!(later_hops(&forecast(&before, restoring, observed(&before))), clean);
}

/// Fails if a new kind of finding is missing from the expected facts.
#[test]
fn the_expected_facts_plan_like_those_that_an_apply_leaves() {
    let (before, last) = (running(3, "3.5.37"), running(3, "3.7.5"));
    let hop = at_version(&last, &Version::new(3, 6, 18));
    let expected = forecast(&before, hop.clone(), observed(&before).without_leader()).facts;
    assert_eq!(
        plan(&last, &expected.expect("facts")),
        plan(&last, &observed(&hop).without_leader())
    );
}

#[test]
fn a_resumed_rotation_announces_the_restarts_of_members_that_the_refresh_cannot_query() {
    let before = desired(3);
    let after = before.with(|next| next.issuer.name = Name::parse("next").expect("a name"));
    let rotation = after.clone().with_previous(&before);
    let stages = crate::etcd_cluster::phases::transitions::rotate_ca::configurations(
        &ClusterState::new(&rotation, &observed(&before)),
    );
    let mut facts = observed(&stages[1]);
    *host_mut(&mut facts, "1") = host_mut(&mut observed(&stages[2]), "1").clone();
    for node in ["1", "2", "3"] {
        silence(&mut facts, node);
    }
    let forecast = forecast(&before, after, facts);
    let restarted = forecast.steps.iter().filter_map(Step::outage);
    let mut restarted: Vec<_> = restarted.collect();
    restarted.sort();
    assert_eq!(restarted, [(&key("2"), Some(0)), (&key("3"), Some(0))]);
    assert_eq!(forecast.blocked, []);
}

#[test]
fn a_resumed_rotation_announces_the_replacement_of_a_member_that_lost_its_data() {
    let before = desired(3);
    let after = before.with(|next| next.issuer.name = Name::parse("next").expect("a name"));
    let mut facts = observed(&after);
    lose_data(&after, &mut facts, "3");
    for node in ["1", "2"] {
        let response = host_mut(&mut facts, node).etcd.clone();
        silence(&mut facts, node);
        assert_eq!(
            other_trusted_roots(&before, &facts, &key(node)),
            Some("/etc/etcd/ssl/next-root_ca.crt")
        );
        assert_eq!(other_trusted_roots(&after, &facts, &key(node)), None);
        host_mut(&mut facts, node).etcd_in_rotation = response;
    }
    let removal =
        Step::RemoveMember { node: key("3"), member_id: Some(id(&key("3"))), why: Removal::Lost };
    let forecast = forecast(&before, after, facts);
    assert!(forecast.steps.contains(&removal), "{:?}", forecast.lines);
}

#[test]
fn a_rotation_without_a_member_list_announces_the_replacement_of_a_member_that_lost_its_data() {
    let before = desired(3);
    let after = before.with(|next| next.issuer.name = Name::parse("next").expect("a name"));
    let mut facts = observed(&before);
    lose_data(&before, &mut facts, "3");
    for node in ["1", "2"] {
        crash_loop(&mut facts, node);
        host_mut(&mut facts, node).certificates.clear();
    }
    let removal = Step::RemoveMember { node: key("3"), member_id: None, why: Removal::Lost };
    let forecast = forecast(&before, after, facts);
    assert!(forecast.steps.iter().any(|step| matches!(step, Step::RestartTogether { .. })));
    assert!(forecast.steps.contains(&removal), "{:?}", forecast.lines);
}

#[test]
fn a_resumed_rotation_reports_a_split_brain() {
    let before = desired(3);
    let after = before.with(|next| next.issuer.name = Name::parse("next").expect("a name"));
    let mut facts = observed(&after);
    for node in ["2", "3"] {
        stop(&mut facts, node);
    }
    for etcd in facts.responses_mut() {
        etcd.members.truncate(1);
    }
    let blocked = forecast(&before, after, facts).blocked;
    assert_matches!(blocked[..], [Blocker::SplitBrain(_)]);
}

/// Gives `moved` new addresses on their machines, and the last node a new machine. No member has a
/// quorum.
fn readdressed_and_replaced(before: &Desired, moved: &[&str]) -> (Desired, Observed) {
    let (mut after, mut facts) = (before.clone(), observed(before));
    let last = before.nodes.len().to_string();
    for name in moved.iter().copied().chain([last.as_str()]) {
        let node = after.nodes.get_mut(&key(name)).expect("a node");
        node.advertise = format!("10.0.2.1{name}");
        node.address = node.advertise.parse().expect("an address");
        if name == last {
            node.host.clone_from(&node.advertise);
            *host_mut(&mut facts, name) = bare(&after, &key(name));
        } else {
            host_mut(&mut facts, name).addresses = vec![node.advertise.clone()];
            crash_loop(&mut facts, name);
        }
    }
    without_quorum(&mut facts);
    (after, facts)
}

#[test]
fn a_member_that_kept_its_address_restarts_on_request_after_a_reconnection() {
    let before = desired(3);
    let (mut after, facts) = readdressed_and_replaced(&before, &["1"]);
    after.restart_trigger = Some("now".to_owned());
    let forecast = forecast(&before, after, facts);
    let is_restart =
        |step: &Step| matches!(step, Step::RestartMember { node, .. } if *node == key("2"));
    assert!(forecast.steps.iter().any(is_restart), "{:#?}", forecast.lines);
    assert_eq!(forecast.blocked, []);
}

#[test]
fn a_reconnection_announces_the_removals_that_follow_it() {
    let before = desired(5);
    let (after, mut facts) = readdressed_and_replaced(&before, &["1", "2", "3"]);
    lose_data(&before, &mut facts, "4");
    let forecast = forecast(&before, after, facts);
    assert_eq!(forecast.blocked, []);
    let lost = Step::RemoveMember { node: key("4"), member_id: None, why: Removal::Lost };
    assert!(forecast.steps.contains(&lost), "{:?}", forecast.lines);
    assert!(forecast.steps.iter().any(|step| matches!(step, Step::RetireMember { .. })));
}

#[test]
fn a_lost_member_is_replaced_after_the_others_have_reconnected() {
    let before = desired(3);
    let (after, facts) = readdressed_and_replaced(&before, &["1", "2"]);
    let forecast = forecast(&before, after, facts);
    expect![[r"
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the peer certificate of node 2
        issue the server certificate of node 2
        reconnect nodes 1, 2 at the new addresses through a temporary proxy; the outage lasts until then
        wait until nodes 1, 2 are healthy
        set https://10.0.2.11:2380 as the peer URL of node 1
        set https://10.0.2.12:2380 as the peer URL of node 2
        prepare the host of node 3
        install etcd 3.5.37 on node 3
        issue the peer certificate of node 3
        issue the server certificate of node 3
        issue the client certificate of node 3
        write configuration and units on node 3
        enable the unit and timers on node 3
        remove node 3 (10.0.1.13) from the cluster, which then has 2 members and tolerates no failure
        record on node 3 that the cluster exists
        add node 3 as a learner
        start node 3
        promote node 3 when it has caught up
        reconfigure and restart nodes 1, 2 one at a time (the leader last); the cluster keeps serving, unless another member fails"]].assert_eq(&forecast.lines.join("\n"));
    assert_eq!(forecast.blocked, []);
}

/// The members of `stopped` are stopped, and node 3 gets a new host.
fn moved_without_quorum(stopped: &[&str], is_dead: bool) -> UpdateForecast {
    let before = desired(3);
    let after = before.with(|next| {
        let node = next.nodes.get_mut(&key("3")).expect("a node");
        (node.host, node.advertise) = ("10.0.1.14".to_owned(), "10.0.1.14".to_owned());
        node.address = [10, 0, 1, 14].into();
    });
    let mut facts = observed(&before);
    for node in stopped {
        stop(&mut facts, node);
    }
    if is_dead {
        lose(&mut facts, "3");
    }
    without_quorum(&mut facts);
    forecast(&before, after, facts)
}

#[test]
fn a_move_is_announced_in_full_if_the_apply_first_restores_the_quorum() {
    for (stopped, is_dead) in [(&["2"][..], true), (&["1", "2"], false)] {
        let forecast = moved_without_quorum(stopped, is_dead);
        assert_eq!(forecast.blocked, []);
        let disruptions = forecast.steps.iter().filter(|step| step.needs_consent());
        let disruptions: Vec<String> = disruptions.map(|step| format!("{step:#}")).collect();
        assert_eq!(disruptions, ["remove node 3 from the cluster", "add node 3 as a learner"]);
    }
}

#[test]
fn a_new_peer_port_announces_all_restarts_if_the_apply_first_restores_the_quorum() {
    let before = desired(3);
    let mut facts = observed(&before);
    stop(&mut facts, "1");
    stop(&mut facts, "2");
    without_quorum(&mut facts);
    let forecast = forecast(&before, before.with(|next| next.peer_port = 2390), facts);
    assert_eq!(forecast.blocked, []);
    let restarts = forecast.steps.iter().filter(|step| matches!(step, Step::RestartMember { .. }));
    assert_eq!(restarts.count(), 3, "{:?}", forecast.lines);
}

#[test]
fn no_working_member_is_retired_if_etcd_would_refuse_its_successor() {
    let before = at_version(&desired(5), &Version::new(3, 6, 10));
    let after = before.with(|next| {
        for (node, last) in [("1", 21), ("2", 22)] {
            let node = next.nodes.get_mut(&key(node)).expect("a node");
            node.address = [10, 0, 1, last].into();
            (node.host, node.advertise) = (node.address.to_string(), node.address.to_string());
        }
    });
    let mut facts = observed(&before);
    stop(&mut facts, "3");
    stop(&mut facts, "4");
    lose(&mut facts, "5");
    without_quorum(&mut facts);
    let known = facts.clone();
    for node in ["1", "2"] {
        *host_mut(&mut facts, node) = bare(&after, &key(node));
    }
    let desired = after.with_previous(&before);
    let view = View { before: Some(before), known, ..View::of(desired, facts) };
    let forecast = Desired::forecast(&view);
    assert!(!forecast.diagnostics.has_errors(), "{:?}", forecast.diagnostics);
    assert_eq!(forecast.steps[0], "start nodes 3, 4");
    assert_eq!(forecast.consent, Consent::default(), "{:?}", forecast.steps);
    assert!(forecast.blocked.concat().contains("cannot join"), "{:?}", forecast.blocked);
}

#[test]
fn a_leaving_member_that_runs_counts_once_the_quorum_is_back() {
    let before = desired(5);
    let mut facts = observed(&before);
    for node in ["1", "2", "3"] {
        stop(&mut facts, node);
    }
    without_quorum(&mut facts);
    let lines = forecast(&before, desired(3), facts).lines.join("\n");
    assert!(lines.contains("has 4 members and tolerates 1 failure"), "{lines}");
}

#[test]
fn a_member_whose_peer_url_has_changed_restarts_before_the_next_url_changes() {
    let before = desired(3);
    let mut facts = observed(&before);
    relist(&mut facts, |members| members[2].peer_urls = vec!["https://10.0.1.13:2390".to_owned()]);
    let steps = forecast(&before, before.with(|next| next.peer_port = 2390), facts).steps;
    let first = steps.iter().find(|step| step.needs_consent());
    assert_matches!(first, Some(Step::RestartMember { node, .. }) if *node == key("3"));
}
