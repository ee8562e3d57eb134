//! Members that join once the quorum is back.

use expect_test::expect;
use semver::Version;

use crate::{
    etcd_cluster::fixture::{
        bare, desired, host_mut, key, lose, lose_data, observed, planned, stop, without_quorum,
    },
    lifecycle::on_hosts::OnHosts as _,
};

#[test]
fn a_member_without_data_is_replaced_after_the_start_of_the_others() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    lose_data(&desired, &mut facts, "2");
    stop(&mut facts, "3");
    without_quorum(&mut facts);
    expect![[r"
        start node 3
        wait until nodes 1, 3 are healthy
        remove the member of node 2, whose data is lost
        add node 2 as a learner
        start node 2
        promote node 2 when it has caught up
    "]]
    .assert_eq(&planned(&desired, &facts));
}

#[test]
fn a_reinstalled_host_is_prepared_once_the_quorum_is_back() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    *host_mut(&mut facts, "2") = bare(&desired, &key("2"));
    stop(&mut facts, "3");
    without_quorum(&mut facts);
    expect![[r"
        start node 3
        wait until nodes 1, 3 are healthy
        prepare the host of node 2
        install etcd 3.5.37 on node 2
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        write configuration and units on node 2
        enable the unit and timers on node 2
        record on node 2 that the cluster exists
        remove the member of node 2, whose data is lost
        add node 2 as a learner
        start node 2
        promote node 2 when it has caught up
    "]]
    .assert_eq(&planned(&desired, &facts));
}

#[test]
fn a_new_node_has_no_member_to_remove() {
    let before = desired(3);
    let desired = desired(4).with_previous(&before);
    let mut facts = observed(&desired);
    *host_mut(&mut facts, "4") = bare(&desired, &key("4"));
    stop(&mut facts, "2");
    stop(&mut facts, "3");
    without_quorum(&mut facts);
    let steps = planned(&desired, &facts);
    assert!(steps.contains("add node 4 as a learner"), "{steps}");
    assert!(!steps.contains("remove") && !steps.contains("blocked"), "{steps}");
}

#[test]
fn no_member_is_removed_if_etcd_would_refuse_its_successor() {
    for (version, is_replaced) in [("3.5.21", false), ("3.5.37", true)] {
        let version = Version::parse(version).expect("a version");
        let desired = desired(5).with(|next| next.version = version);
        let mut facts = observed(&desired);
        lose_data(&desired, &mut facts, "2");
        stop(&mut facts, "3");
        lose(&mut facts, "5");
        without_quorum(&mut facts);
        let steps = planned(&desired, &facts);
        assert_eq!(steps.contains("remove the member of node 2"), is_replaced, "{steps}");
    }
}
