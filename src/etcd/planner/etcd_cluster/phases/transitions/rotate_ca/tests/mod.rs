mod damaged_members;

use expect_test::expect;
use formats::pki::role::Role;
use model::{Diagnostic, Diagnostics};

use super::*;
use crate::{
    consent::Consent,
    etcd_cluster::{
        apply::rollout::Rollout,
        fixture::{
            bare, desired, edit, forecast, host_mut, id, key, lines, lose, observed, rewrite,
            run_check, silence,
        },
        lint::lint,
        phases::plan::{plan, plan_without_ca},
        preflight::changes::ca_rotation::{check_roots, has_unfinished_rotation, warn},
        render::notes::{Note, Notes},
        spec::trust::Trust,
        state::cluster::ClusterState,
        step::Step,
    },
    lifecycle::on_hosts::View,
    name::Name,
    observation::{
        facts::{CheckResult, Fact},
        observed::Observed,
    },
};

/// Three members that rotate from the CA `main` to `next`.
fn moving() -> Desired {
    moving_with(3)
}

fn moving_with(members: usize) -> Desired {
    let mut configured = desired(members);
    configured.change.former_issuer = Some(configured.issuer.clone());
    configured.issuer.name = Name::parse("next").expect("a name");
    configured.issuer.fingerprint = Some("f00d".to_owned());
    configured
}

#[test]
fn members_trust_both_before_the_first_certificate_changes() {
    let configured = moving();
    let facts = observed(&desired(3));
    expect![[r#"
        configure all members to trust both next and main
        reconfigure and restart nodes 1, 2, 3 one at a time (the leader last); the cluster keeps serving, unless another member fails
        reissue all certificates from next, without a restart
        prepare the host of node 1
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        write configuration and units on node 1
        prepare the host of node 2
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        write configuration and units on node 2
        prepare the host of node 3
        issue the peer certificate of node 3
        issue the server certificate of node 3
        issue the client certificate of node 3
        write configuration and units on node 3
        configure all members to trust only next
        reconfigure and restart nodes 1, 2, 3 one at a time (the leader last); the cluster keeps serving, unless another member fails"#]]
    .assert_eq(&announced(&configured, &facts));
    let roots = "/etc/etcd/ssl/main-next-roots.crt";
    let [prepared, issued, last] = &configurations(&ClusterState::new(&configured, &facts))[..]
    else {
        panic!("three stages");
    };
    assert_eq!(prepared.trusted_path(), roots);
    assert!(prepared.has_outgoing_issuer() && !issued.has_outgoing_issuer());
    assert_eq!(issued.trusted_path(), roots);
    assert_eq!(issued.issuer, configured.issuer);
    assert_eq!(last.trusted_path(), "/etc/etcd/ssl/next-root_ca.crt");
}

#[test]
fn an_interrupted_rotation_resumes() {
    let configured = moving();
    let mut facts = observed(&desired(3));
    let mut trust = |node: &str, from: &str, to: &str| {
        let file = format!("/etc/etcd/etcd-k8s-{node}-conf.yaml");
        let path = |name: &str| format!("/etc/etcd/ssl/{name}");
        edit(&mut facts, node, &file, &path(from), &path(to));
        configurations(&ClusterState::new(&configured, &facts)).len()
    };
    let (main, both, next) = ("main-root_ca.crt", "main-next-roots.crt", "next-root_ca.crt");
    assert_eq!(trust("1", main, both), 3);
    assert_eq!(trust("2", main, both), 3);
    assert_eq!(trust("3", main, both), 2, "all trust both");
    assert_eq!(trust("1", both, next), 1, "all have new certificates");
}

/// The announced steps, and a line for each blocker.
fn announced(desired: &Desired, observed: &Observed) -> String {
    let announced = forecast(desired, observed);
    let blocked = announced.blocked.into_iter();
    let blocked = blocked.map(|reason| format!("blocked: {reason}"));
    announced.steps.into_iter().chain(blocked).collect::<Vec<_>>().join("\n")
}

/// The warnings of a plan, abbreviated.
fn warned(desired: &Desired, observed: &Observed) -> Vec<String> {
    let mut diagnostics = Diagnostics::default();
    warn(&ClusterState::new(desired, observed), &mut diagnostics);
    diagnostics.0.into_iter().map(|diagnostic| diagnostic.summary).collect()
}

/// Expires all certificates of a member, so that it rejects every connection.
fn expire(observed: &mut Observed, node: &str) {
    let host = host_mut(observed, node);
    for fact in host.certificates.values_mut().filter(|fact| fact.not_after_ms != 0) {
        fact.not_after_ms = host.now_ms - 1;
    }
    silence(observed, node);
}

#[test]
fn a_rotation_skips_a_lost_host() {
    let (configured, mut facts) = (moving(), observed(&desired(3)));
    lose(&mut facts, "3");
    expect![[r#"
        skip node 3 (10.0.1.13), which is unreachable: it gets certificates from next when it is back
        configure all members to trust both next and main
        reconfigure and restart nodes 1, 2 one at a time (the leader last); the cluster is unavailable meanwhile
        reissue all certificates from next, without a restart
        prepare the host of node 1
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        write configuration and units on node 1
        prepare the host of node 2
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        write configuration and units on node 2
        configure all members to trust only next
        reconfigure and restart nodes 1, 2 one at a time (the leader last); the cluster is unavailable meanwhile"#]]
    .assert_eq(&announced(&configured, &facts));
    assert_eq!(
        warned(&configured, &facts),
        ["Cluster k8s will be unavailable for a few seconds at each restart"]
    );
    let stages = configurations(&ClusterState::new(&configured, &facts));
    let plan = plan_without_ca(&stages[0], &facts);
    assert_eq!(lint(&stages[0], &facts, &plan), [], "it is safe as announced");
    // With five members, the others keep quorum throughout.
    let (configured, mut facts) = (moving_with(5), observed(&desired(5)));
    lose(&mut facts, "3");
    assert_eq!(warned(&configured, &facts), [""; 0]);
    assert_eq!(forecast(&configured, &facts).blocked, [""; 0]);
}

#[test]
fn a_two_member_cluster_rotates_with_brief_outages() {
    let (configured, facts) = (moving_with(2), observed(&desired(2)));
    expect![[r#"
        configure all members to trust both next and main
        reconfigure and restart nodes 1, 2 one at a time (the leader last); the cluster is unavailable meanwhile
        reissue all certificates from next, without a restart
        prepare the host of node 1
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        write configuration and units on node 1
        prepare the host of node 2
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        write configuration and units on node 2
        configure all members to trust only next
        reconfigure and restart nodes 1, 2 one at a time (the leader last); the cluster is unavailable meanwhile"#]]
    .assert_eq(&announced(&configured, &facts));
    assert_eq!(warned(&configured, &facts).len(), 1);
    // A member restarts only while the other one is serving.
    let mut facts = facts;
    silence(&mut facts, "2");
    let stage = &configurations(&ClusterState::new(&configured, &facts))[0];
    let plan = plan_without_ca(stage, &facts);
    assert_eq!(lint(stage, &facts, &plan), []);
    assert_eq!(plan.steps[0].node(), Some(&key("2")), "{plan:?}");
}

#[test]
fn members_with_expired_certificates_restart_together() {
    let (configured, mut facts) = (moving(), observed(&desired(3)));
    for node in ["1", "2"] {
        expire(&mut facts, node);
    }
    lose(&mut facts, "3");
    expect![[r#"
        skip node 3 (10.0.1.13), which is unreachable: it gets certificates from next when it is back
        prepare the host of node 1
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        write configuration and units on node 1
        prepare the host of node 2
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        write configuration and units on node 2
        restart all members together with new certificates (outage): peers reject the old certificates
        wait until nodes 1, 2 are healthy"#]]
    .assert_eq(&announced(&configured, &facts));
    let [stage] = &configurations(&ClusterState::new(&configured, &facts))[..] else {
        panic!("there is nothing to keep up");
    };
    expect![[r#"
        prepare the host of node 1
        issue the peer certificate of node 1
        issue the server certificate of node 1
        issue the client certificate of node 1
        write configuration and units on node 1
        prepare the host of node 2
        issue the peer certificate of node 2
        issue the server certificate of node 2
        issue the client certificate of node 2
        write configuration and units on node 2
        restart all members together with new certificates (outage): peers reject the old certificates
        wait until nodes 1, 2 are healthy
    "#]]
    .assert_eq(&lines(stage, &facts, &plan(stage, &facts)));
    // The apply was interrupted after the first member got its new certificates.
    let host = host_mut(&mut facts, "1");
    for fact in host.certificates.values_mut().filter(|fact| fact.not_after_ms != 0) {
        fact.not_after_ms = host.now_ms + 1;
        fact.chain = CheckResult::Failed("not signed by main".to_owned());
    }
    assert_eq!(configurations(&ClusterState::new(&configured, &facts)).len(), 1);
    // If only one member's certificates have expired, the others keep serving.
    let mut facts = observed(&desired(3));
    expire(&mut facts, "1");
    assert_eq!(configurations(&ClusterState::new(&configured, &facts)).len(), 3);
    let plan = plan_without_ca(&configurations(&ClusterState::new(&configured, &facts))[0], &facts);
    let restarts = plan.steps.iter().filter(|step| matches!(step, Step::RestartMember { .. }));
    assert_eq!(restarts.count(), 2, "{plan:?}");
}

#[test]
fn a_member_that_serves_is_not_left_behind() {
    let (configured, mut facts) = (moving(), observed(&desired(3)));
    lose(&mut facts, "3");
    assert_eq!(check_unreachable_members(&ClusterState::new(&configured, &facts)), None);
    host_mut(&mut facts, "1").healthy_remote_voters.insert(id(&key("3")));
    let refusal = check_unreachable_members(&ClusterState::new(&configured, &facts))
        .expect("the others hear it");
    assert!(
        refusal.cause.starts_with("the member on node 3 (10.0.1.13) is serving"),
        "{refusal:?}"
    );
}

#[test]
fn a_member_that_serves_during_an_election_is_not_left_behind() {
    let (configured, mut facts) = (moving(), observed(&desired(3)));
    lose(&mut facts, "3");
    host_mut(&mut facts, "1").leaderless_remote_voters.to_mut().insert(id(&key("3")));
    assert!(check_unreachable_members(&ClusterState::new(&configured, &facts)).is_some());
}

#[test]
fn a_member_returning_with_the_old_ca_is_repaired_without_reverting_the_others() {
    let mut desired = moving();
    desired.change.former_issuer = None;
    let mut facts = observed(&desired);
    let revert = |facts: &mut Observed, node: &str| {
        let path = format!("/etc/etcd/etcd-k8s-{node}-conf.yaml");
        rewrite(facts, node, &path, |text| text.replace("next-root_ca.crt", "main-root_ca.crt"));
    };
    revert(&mut facts, "3");
    assert!(!has_unfinished_rotation(&ClusterState::new(&desired, &facts)));
    revert(&mut facts, "2");
    assert!(
        has_unfinished_rotation(&ClusterState::new(&desired, &facts)),
        "most trust the other one"
    );
}

#[test]
fn no_certificate_is_requested_from_a_lost_ca() {
    let mut configured = moving();
    let mut facts = observed(&desired(3));
    // The certificates must be reissued, and the lost CA cannot sign them.
    configured.certificate_lifetime_s = 3600;
    let stage = &configurations(&ClusterState::new(&configured, &facts))[0];
    for fact in facts.hosts.values_mut() {
        if let Fact::Known(host) = fact {
            host.ca_connection = Err("connection refused".to_owned()).into();
        }
    }
    let steps = plan_without_ca(stage, &facts).steps;
    assert_ne!(steps.len(), 0);
    let issues = |step: &&Step| matches!(step, Step::IssueCertificate { .. });
    assert_eq!(steps.iter().find(issues), None);
}

#[test]
fn members_that_trust_both_roots_rotate_without_a_restart() {
    let (mut before, mut configured) = (desired(3), moving());
    before.trusted_roots.0.insert("f00d".to_owned(), "root".to_owned());
    configured.trusted_roots = before.trusted_roots.clone();
    let is_refused = |facts: &Observed| {
        let mut diagnostics = Diagnostics::default();
        run_check(check_roots, None, &configured, facts, &mut diagnostics);
        diagnostics.has_errors()
    };
    assert!(is_refused(&observed(&desired(3))), "they trust one root");
    let facts = observed(&before);
    assert!(!is_refused(&facts));
    let steps = announced(&configured, &facts);
    assert!(
        steps.contains("reissue all certificates from next") && !steps.contains("restart"),
        "{steps}"
    );

    let mut diagnostics = Diagnostics::default();
    before.trusted_roots.check(&before.issuer, &mut diagnostics);
    assert!(diagnostics.has_errors(), "the root of main is not among them");
}

#[test]
fn trusted_roots_are_refused_until_a_takeover_has_ended() {
    let errors = |trust: Trust, ends_takeover: bool| -> Vec<String> {
        let mut configured = desired(3);
        configured.trusted_roots.0.insert("f00d".to_owned(), "root".to_owned());
        configured.trust = trust;
        configured.change.ends_takeover = ends_takeover;
        let mut diagnostics = Diagnostics::default();
        run_check(check_roots, None, &configured, &observed(&desired(3)), &mut diagnostics);
        let errors = diagnostics.0.into_iter().filter(Diagnostic::is_error);
        errors.map(|diagnostic| diagnostic.summary).collect()
    };
    let refused = ["trusted_roots cannot be set during a takeover"];
    assert_eq!(errors(Trust::PreviousTool, false), refused);
    assert_eq!(errors(Trust::Issuer, true), refused);
    assert_eq!(errors(Trust::Issuer, false), [""; 0]);
}

#[test]
fn trusted_roots_do_not_block_recovery_from_a_lost_ca() {
    let (mut before, mut configured) = (desired(3), moving());
    before.trusted_roots.0.insert("beef".to_owned(), "root".to_owned());
    configured.change.has_new_roots = true;
    let (mut facts, mut diagnostics) = (observed(&before), Diagnostics::default());
    lose(&mut facts, "3");
    run_check(check_roots, None, &configured, &facts, &mut diagnostics);
    assert_eq!(diagnostics.0, []);
    assert_eq!(
        configurations(&ClusterState::new(&configured, &facts))[0].verification_path(),
        "/etc/etcd/ssl/main-next-roots.crt"
    );
}

#[test]
fn a_ca_is_free_only_when_no_member_has_a_certificate_from_it() {
    let (registered, mut facts) = (moving(), observed(&desired(3)));
    for node in ["1", "2", "3"] {
        assert!(!has_left(&ClusterState::new(&registered, &facts)));
        for fact in host_mut(&mut facts, node).certificates.values_mut() {
            fact.chain = CheckResult::Failed("not signed by next".to_owned());
        }
    }
    assert!(has_left(&ClusterState::new(&registered, &facts)));
    assert!(!has_left(&ClusterState::new(&desired(3), &facts)), "it is still their issuer");
    lose(&mut facts, "3");
    assert!(!has_left(&ClusterState::new(&registered, &facts)));
}
