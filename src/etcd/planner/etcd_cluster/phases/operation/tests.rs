use expect_test::expect;
use formats::unit_state::UnitFileState;

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{
            desired, edit, forecast, host_mut, key, lose, observed, plan, planned, silence, stop,
            unit_mut, without_quorum,
        },
        lint::lint,
        plan::Plan,
        state::cluster::ClusterState,
    },
    observation::{facts::CheckResult, observed::Observed},
};

fn three(operation: Operation) -> (Desired, Observed) {
    (desired(3).performing(operation), observed(&desired(3)))
}

/// Sets an option that the member has not loaded yet.
fn edit_configuration(desired: &Desired, facts: &mut Observed) {
    let path = desired.configuration_path(&key("2"));
    let (from, to) = ("\ndata-dir: ", "\nmax-wals: 77\ndata-dir: ");
    edit(facts, "2", &path, from, to);
}

#[test]
fn restarts_each_member_once_and_the_leader_last() {
    let (desired, facts) = three(Operation::Restart);
    expect![[r#"
        restart node 2; the cluster keeps serving, unless another member fails
        wait until node 2 is healthy
        restart node 3; the cluster keeps serving, unless another member fails
        wait until node 3 is healthy
        move leadership from node 1 to node 2
        restart node 1; the cluster keeps serving, unless another member fails
        wait until node 1 is healthy
    "#]]
    .assert_eq(&planned(&desired, &facts));
}

#[test]
fn an_operation_ends_after_its_steps() {
    for operation in [Operation::Restart, Operation::Defragment, Operation::Compact] {
        let (desired, facts) = three(operation);
        let steps = plan(&desired, &facts).steps;
        assert!(!steps.is_empty(), "{operation:?}");
        assert_eq!(planned(&remaining_after(&desired, &steps), &facts), "");
    }
}

#[test]
fn waits_for_a_restarted_member_although_the_others_are_a_quorum() {
    let (desired, mut facts) = (desired(5).performing(Operation::Restart), observed(&desired(5)));
    let first = plan(&desired, &facts).wave();
    silence(&mut facts, "2");
    let nodes = vec![key("2")];
    assert_eq!(
        plan(&remaining_after(&desired, &first), &facts).wave(),
        [Step::AwaitHealthy { nodes }]
    );
}

/// A reissue on three members whose certificates have distinct fingerprints.
fn reissue_on_three() -> (Desired, Observed) {
    let (desired, mut facts) = three(Operation::ReissueCertificates);
    for node in ["1", "2", "3"] {
        let certificates = host_mut(&mut facts, node).certificates.values_mut();
        for fact in certificates.filter(|fact| !fact.common_name.is_empty()) {
            fact.fingerprint = format!("{} of {node}", fact.common_name);
        }
    }
    (desired, facts)
}

#[test]
fn a_reissue_does_not_wait_for_an_unhealthy_member() {
    let (desired, mut facts) = reissue_on_three();
    silence(&mut facts, "2");
    let plan = planned(&renewing(&ClusterState::new(&desired, &facts)), &facts);
    assert_eq!(plan.lines().count(), 9, "{plan}");
    assert!(plan.lines().all(|step| step.starts_with("issue ")), "{plan}");
    // The last wave, when no certificate is left to replace.
    assert_eq!(planned(&desired, &facts), "");
}

#[test]
fn reissues_every_certificate_and_restarts_nothing() {
    let (desired, facts) = reissue_on_three();
    let steps = forecast(&desired, &facts).steps;
    let (last, issued) = steps.split_last().expect("steps");
    assert!(last.starts_with("verify "), "{steps:?}");
    assert_eq!(issued.len(), 9, "{steps:?}");
    assert!(issued.iter().all(|step| step.starts_with("issue ")));
}

#[test]
fn drift_is_not_repaired() {
    for operation in [Operation::Restart, Operation::Defragment, Operation::Compact] {
        let (performing, mut facts) = three(operation);
        let without_drift = planned(&performing, &facts);
        unit_mut(&mut facts, "2").unit_file_state = UnitFileState::Disabled;
        if operation != Operation::Restart {
            edit_configuration(&performing, &mut facts);
        }
        assert_ne!(planned(&desired(3), &facts), "");
        assert_eq!(planned(&performing, &facts), without_drift);
    }
}

#[test]
fn an_edited_configuration_blocks_a_restart() {
    let (desired, mut facts) = three(Operation::Restart);
    edit_configuration(&desired, &mut facts);
    let plan = planned(&desired, &facts);
    assert!(plan.starts_with("blocked: node 2 (10.0.1.12) needs an apply first: "), "{plan}");
    assert_eq!(plan.lines().count(), 1, "{plan}");
}

#[test]
fn a_certificate_that_peers_reject_blocks_a_restart_but_not_a_reissue() {
    let (restart, mut untrusted) = three(Operation::Restart);
    let mut unlisted = untrusted.clone();
    let stem = restart.certificate_stem(&key("2"), "peer");
    let certificates = &mut host_mut(&mut untrusted, "2").certificates;
    let peer = certificates.get_mut(&format!("{stem}.crt"));
    peer.expect("a certificate").chain = CheckResult::Failed("unknown issuer".to_owned());
    host_mut(&mut unlisted, "2").sources = vec!["10.9.9.2".to_owned()];
    let reissue = desired(3).performing(Operation::ReissueCertificates);
    for (facts, why) in [(untrusted, "was not issued by"), (unlisted, "10.9.9.2")] {
        let plan = planned(&restart, &facts);
        assert!(plan.starts_with("blocked: node 2 (10.0.1.12) needs an apply first: "), "{plan}");
        assert!(plan.contains(why), "{plan}");
        assert_eq!(planned(&reissue, &facts), "issue the peer certificate of node 2\n");
    }
}

#[test]
fn only_a_compaction_proceeds_without_a_member() {
    for fault in [lose, stop] {
        let mut facts = observed(&desired(5));
        fault(&mut facts, "1");
        let of = |operation| plan(&desired(5).performing(operation), &facts);
        for operation in [Operation::Restart, Operation::Defragment, Operation::ReissueCertificates]
        {
            let Plan { steps, blocked } = of(operation);
            assert_eq!((steps.len(), blocked.len()), (0, 1), "{operation:?}");
        }
        assert_eq!(of(Operation::Compact).steps, [Step::Compact { node: key("2") }]);
    }
}

#[test]
fn a_compaction_needs_quorum() {
    let (desired, mut facts) = three(Operation::Compact);
    without_quorum(&mut facts);
    assert_eq!(planned(&desired, &facts), "blocked: no member is known to have quorum\n");
}

#[test]
fn two_members_are_not_restarted() {
    let plan = plan(&desired(2).performing(Operation::Restart), &observed(&desired(2)));
    assert_eq!((plan.steps.len(), plan.blocked.len()), (0, 2));
}

#[test]
fn the_linter_rejects_steps_of_other_operations() {
    let (desired, facts) = three(Operation::Defragment);
    let node = key("2");
    for step in [Step::Compact { node: node.clone() }, Step::EnableUnits { node }] {
        let plan = Plan { steps: vec![step], blocked: Vec::new() };
        let violations = lint(&desired, &facts, &plan);
        let is_foreign = |text: &str| text.ends_with("it is not part of the requested operation");
        assert!(violations.iter().any(|violation| is_foreign(&violation.0)), "{violations:?}");
    }
}
