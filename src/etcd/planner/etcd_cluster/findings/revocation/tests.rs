use std::collections::BTreeSet;

use formats::pki::{
    revocation::{list_path, render},
    serial::Serial,
};

use crate::{
    consent::Consent,
    etcd_cluster::{
        apply::Run,
        change::Desired,
        fixture::{desired, etcd_mut, file_mut, host_mut, key, lose, observed, plan, stop},
        state::{cluster::ClusterState, delivery, revocation::required},
        step::Step,
    },
    lifecycle::on_hosts::OnHosts as _,
    observation::observed::Observed,
    pki::revocation::Delivery,
    problem::ProblemKind,
};

fn set_list(facts: &mut Observed, node: &str, serials: &BTreeSet<Serial>) {
    file_mut(facts, node, &list_path(&desired(3).name)).content = Some(render(serials));
}

fn serials_of(node: &str) -> BTreeSet<Serial> {
    (0..3).map(|role| Serial::for_node(&desired(3).id, &key(node), role)).collect()
}

fn revoke(nodes: &[&str]) -> Step {
    Step::Revoke { nodes: nodes.iter().map(|node| key(node)).collect() }
}

#[test]
fn a_list_that_is_behind_catches_up_even_after_all_hosts_were_replaced() {
    let (desired, mut facts) = (desired(3), observed(&desired(3)));
    set_list(&mut facts, "2", &[7.into()].into());
    assert_eq!(plan(&desired, &facts).steps, [revoke(&["1", "3"])]);
    let replaced = observed(&desired).with_last_known_machines(&facts);
    let stored = Observed::stored(&replaced.store());
    assert_eq!(plan(&desired, &stored).steps, [revoke(&["1", "2", "3"])]);
}

#[test]
fn a_member_is_revoked_only_after_it_has_left_the_member_list() {
    let before = desired(4);
    let mut facts = observed(&before);
    lose(&mut facts, "4");
    let mut facts = facts.with_last_known_machines(&observed(&before));
    let next = desired(3).with_previous(&before);
    assert_eq!(required(&ClusterState::new(&next, &facts)), [].into());
    assert_eq!(plan(&next, &facts).steps.last(), Some(&revoke(&["1", "2", "3"])));
    for node in ["1", "2", "3"] {
        etcd_mut(&mut facts, node).members.pop();
    }
    assert_eq!(required(&ClusterState::new(&next, &facts)), serials_of("4"));
}

#[test]
fn the_number_of_a_current_member_or_an_intermediate_is_never_required() {
    let (desired, mut facts) = (desired(3), observed(&desired(3)));
    let intermediate = Serial::from(9);
    for certificate in host_mut(&mut facts, "1").certificates.values_mut() {
        certificate.issuer_serials.insert(intermediate);
    }
    let listed = serials_of("2").into_iter().chain(serials_of("3")).chain([intermediate]);
    set_list(&mut facts, "1", &listed.collect());
    lose(&mut facts, "3");
    let facts = facts.with_last_known_machines(&observed(&desired));
    assert_eq!(required(&ClusterState::new(&desired, &facts)), [].into());
    let steps = plan(&desired, &facts).steps;
    let is_reissue =
        |step: &Step| matches!(step, Step::IssueCertificate { node, .. } if *node == key("2"));
    assert!(steps.iter().take_while(|step| is_reissue(step)).count() == 3, "{steps:?}");
}

/// Members that were started without a CRL.
fn upgraded(desired: &Desired) -> Observed {
    observed(&desired.with(|earlier| earlier.checks_revocation = false))
}

fn restarts(desired: &Desired, facts: &Observed) -> usize {
    let steps = plan(desired, facts).steps.into_iter();
    steps.filter(|step| matches!(step, Step::RestartMember { .. })).count()
}

fn is_reported(desired: &Desired, facts: &Observed) -> bool {
    let problems = desired.diagnose(facts).problems;
    problems.iter().any(|problem| problem.kind == ProblemKind::RevocationDeferred)
}

#[test]
fn the_restart_of_an_upgrade_waits_unless_it_is_harmless_or_requested() {
    let healthy = desired(3);
    assert_eq!(restarts(&healthy, &upgraded(&healthy)), 3);
    assert!(!is_reported(&healthy, &upgraded(&healthy)));

    let mut degraded = upgraded(&healthy);
    lose(&mut degraded, "3");
    for (desired, facts) in [(&healthy, degraded), (&desired(1), upgraded(&desired(1)))] {
        assert_eq!(restarts(desired, &facts), 0);
        assert!(is_reported(desired, &facts));
    }
    for (minor, is_deferred) in [(5, false), (6, true)] {
        let patroni = healthy.with(|next| {
            (next.admin_user, next.has_gateway) = (Some("root".to_owned()), true);
            next.version = semver::Version::new(3, minor, 35);
        });
        assert_eq!(is_reported(&patroni, &upgraded(&patroni)), is_deferred);
    }
    let requested =
        desired(1).with(|next| next.demands_revocation = true).with_previous(&desired(1));
    assert_eq!(restarts(&requested, &upgraded(&requested)), 1);
}

#[test]
fn an_apply_that_repairs_the_cluster_adds_no_restart_to_its_plan() {
    let desired = desired(3);
    let mut planned_from = upgraded(&desired);
    stop(&mut planned_from, "3");
    let consent: Consent = plan(&desired, &planned_from).consent();
    let run = Run::new(planned_from, Some(consent));
    let steps = run.next(&desired, &upgraded(&desired)).expect("a plan").steps;
    assert!(!steps.iter().any(Step::disrupts), "{steps:?}");
}

#[test]
fn a_revocation_is_enforced_only_by_a_member_that_has_read_the_option() {
    let desired = desired(1);
    let path = desired.configuration_path(&key("1"));
    let of = |facts: &mut Observed| delivery(host_mut(facts, "1"), "etcd-k8s-1.service", &path);
    let (mut current, mut earlier) = (observed(&desired), upgraded(&desired));
    assert_eq!([of(&mut current), of(&mut earlier)], [Delivery::Enforced, Delivery::Ignored]);
    let written = file_mut(&mut earlier, "1", &path);
    written.content.clone_from(&file_mut(&mut current, "1", &path).content);
    written.modified_ms = i64::MAX;
    assert_eq!(of(&mut earlier), Delivery::AwaitsRestart);
}
