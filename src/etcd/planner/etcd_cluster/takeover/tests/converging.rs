//! Adopted members, before and while they converge.

use std::assert_matches;

use expect_test::expect;

use super::*;
use crate::{etcd_cluster::fixture::plan, lifecycle::on_hosts::OnHostsExt as _};

/// A cluster after the apply that adopts it.
fn adopted() -> (Desired, Observed) {
    let desired = requested(3).with(|next| next.adoption = Adoption::default());
    let mut observed = previous_tool(&desired);
    for node in ["1", "2", "3"] {
        prepare(&desired, &mut observed, node);
    }
    assert_eq!(
        planned(&desired, &observed),
        "adopt the running member of node 1\nadopt the running member of node 2\nadopt the \
         running member of node 3\n"
    );
    for node in ["1", "2", "3"] {
        record_manifest(&desired, &mut observed, node, Note::Bootstrapped);
    }
    (desired, observed)
}

#[test]
fn adopted_members_keep_running_until_converge_is_set() {
    let (desired, mut observed) = adopted();
    assert_eq!(planned(&desired, &observed), "");
    assert_eq!((desired.drift(&observed).len(), &*desired.status(&observed)), (0, "ready"));
    let stored = Observed::load(&observed.store()).expect("read").expect("facts");
    assert!(desired.is_same(&observed, &stored), "a refresh sees nothing new");
    let restarts = |next: &Desired, observed: &Observed| {
        planned(&next.clone().with_previous(&desired), observed).matches("with one restart").count()
    };
    assert_eq!(restarts(&requested(3), &stored), 3);
    let mut next = desired.clone();
    next.certificate_lifetime_s += 3600;
    assert_eq!(restarts(&next, &stored), 0);
    next.version.patch += 1;
    assert_eq!(restarts(&next, &stored), 3);
    // An apply was interrupted, possibly with this member stopped.
    record_manifest(&desired, &mut observed, "2", Note::TakenOver);
    assert_eq!(restarts(&desired, &observed), 3);
}

#[test]
fn other_changes_wait_until_members_have_converged() {
    let (before, observed) = adopted();
    let message = |next: &Desired| {
        let mut diagnostics = Diagnostics::default();
        run_check(check_change, Some(&before), next, &observed, &mut diagnostics);
        diagnostics
            .0
            .into_iter()
            .map(|diagnostic| diagnostic.summary.clone() + &diagnostic.detail())
            .collect::<String>()
    };
    assert_eq!(message(&requested(3)), "");
    assert!(message(&desired(3)).starts_with("take_over cannot change"));
    assert!(message(&requested(1)).starts_with("nodes cannot change"));
    let mut newer = requested(3);
    newer.version.minor += 1;
    assert!(message(&newer).contains("You can change the minor version after the takeover"));
}

#[test]
fn only_the_job_that_is_named_is_retired() {
    let (mut desired, mut observed) = adopted();
    for node in ["1", "2"] {
        host_mut(&mut observed, node).jobs = vec!["a.timer".to_owned(), "b.timer".to_owned()];
    }
    desired.adoption.retired = vec![(key("2"), "a.timer".to_owned())];
    assert_eq!(planned(&desired, &observed), "retire a.timer on node 2\n");
}

#[test]
fn a_lost_copy_is_drift_also_after_converging() {
    let (desired, mut observed) = adopted();
    for node in ["1", "2", "3"] {
        take(&desired, &mut observed, node);
    }
    let path = "/etc/etcd/ssl/etcd-k8s-2-kept-peer.crt";
    host_mut(&mut observed, "2").certificates.insert(path.to_owned(), CertificateFact::default());
    assert_eq!(desired.drift(&observed), [format!("node 2 (10.0.1.12): {path} is missing")]);
    assert_eq!(
        planned(&desired, &observed),
        "copy the certificates of etcd-k8s-2.service on node 2\n"
    );
    assert!(diagnostics(&desired, &observed).contains("accept every certificate from main"));
}

/// The errors of a plan that converges adopted members.
fn converge_errors(before: &Desired, desired: &Desired, observed: &Observed) -> String {
    let mut diagnostics = Diagnostics::default();
    run_check(check_change, Some(before), desired, observed, &mut diagnostics);
    let errors = diagnostics.0.into_iter().filter(model::Diagnostic::is_error);
    errors.map(|diagnostic| diagnostic.detail()).collect()
}

#[test]
fn dependent_units_block_converging_unless_they_are_retired_or_replaced() {
    let (before, mut observed) = adopted();
    let dependents = [
        ("patroni.service", "BindsTo"),
        ("backup.service", "Requires"),
        ("step-renew-k8s-peer.service", "Requires"),
    ];
    let dependents = dependents.map(|(unit, directive)| (unit.to_owned(), directive.to_owned()));
    host_mut(&mut observed, "2").processes.to_mut()[0].dependents = dependents.clone().into();
    let mut next = requested(3);
    next.adoption.retired = vec![(key("2"), "backup.timer".to_owned())];
    let errors = converge_errors(&before, &next, &observed);
    assert!(
        errors.starts_with("patroni.service has BindsTo=etcd-k8s-2.service. systemd stops"),
        "{errors}"
    );
    assert_eq!(converge_errors(&before, &before, &observed), "");
    assert!(diagnostics(&before, &observed).contains("which blocks converging"));

    let mut observed = previous_tool(&next);
    host_mut(&mut observed, "2").processes.to_mut()[0].dependents = dependents.into();
    assert!(
        diagnostics(&next, &observed)
            .starts_with("Converging would stop other services on 10.0.1.12")
    );
}

#[test]
fn lost_options_block_converging_until_they_are_accepted() {
    let (before, mut observed) = adopted();
    let host = host_mut(&mut observed, "1");
    host.addresses.push("10.0.9.9".to_owned());
    let process = &mut host.processes.to_mut()[0];
    process.configuration += "enable-v2: true\nmax-txn-ops: 1024\n\
        listen-client-urls: https://0.0.0.0:2379,https://localhost:2379,http://127.0.0.1:4001\n";
    // Without a second address, a wildcard serves nothing more.
    host_mut(&mut observed, "2").processes.to_mut()[0].configuration +=
        "listen-client-urls: https://[::]:2379\n";
    let mut next = requested(3);
    expect![[r#"
        The members would lose:
          - the v2 API. Its keys become unreadable, are in no backup, and block an upgrade to 3.6: migrate or delete them first
          - the listener at http://127.0.0.1:4001 (listen-client-urls)
          - the listener at https://10.0.9.9:2379 (listen-client-urls). To keep it, set client_address = "all"
          - requests above max-txn-ops = 128. To keep them, set it to 1024 in extra_options
        Nothing was changed.
        Hint: Keep the options that extra_options accepts. When nothing depends on the others any more, set
          accept_losses = ["enable-v2", "http://127.0.0.1:4001", "https://0.0.0.0:2379", "max-txn-ops"]"#]]
    .assert_eq(&converge_errors(&before, &next, &observed));
    next.options.set("max-txn-ops", "1024");
    let accepted = ["enable-v2", "http://127.0.0.1:4001", "https://0.0.0.0:2379"];
    next.adoption.accepted_losses = accepted.map(str::to_owned).into();
    assert_eq!(converge_errors(&before, &next, &observed), "");
}

#[test]
fn any_dropped_option_blocks_converging_unless_it_is_harmless_or_kept() {
    let (before, mut observed) = adopted();
    let process = &mut host_mut(&mut observed, "3").processes.to_mut()[0];
    process.configuration += "client-crl-file: /etc/clients.crl\npeer-cert-allowed-cn: peer\n\
        tls-min-version: TLS1.3\nan-option-of-the-future: 7\nlog-level: debug\ncors: '*'\n";
    let mut next = requested(3);
    expect![[r#"
        The members would lose:
          - an-option-of-the-future = 7
          - client-crl-file = /etc/clients.crl. The clients whose certificates it revokes gain access
          - peer-cert-allowed-cn = peer. Every holder of a certificate from the same CA gains access to the peer port, which bypasses RBAC
          - tls-min-version = TLS1.3
        Nothing was changed.
        Hint: Keep the options that extra_options accepts. When nothing depends on the others any more, set
          accept_losses = ["an-option-of-the-future", "client-crl-file", "peer-cert-allowed-cn", "tls-min-version"]"#]].assert_eq(&converge_errors(&before, &next, &observed));
    next.options.set("tls-min-version", "TLS1.3");
    let accepted = ["an-option-of-the-future", "client-crl-file", "peer-cert-allowed-cn"];
    next.adoption.accepted_losses = accepted.map(str::to_owned).into();
    assert_eq!(converge_errors(&before, &next, &observed), "");
}

#[test]
fn the_gateway_stays_without_restarting_members_that_converged_without_it() {
    let configured = |gateway: Option<&str>| {
        let mut config = config(1);
        config.take_over = true.into();
        let option = gateway.map(|value| ("enable-grpc-gateway".to_owned(), value.to_owned()));
        config.options.extra_options = option.into_iter().collect();
        read(&config)
    };
    let (unset, off, on) = (configured(None), configured(Some("false")), configured(Some("true")));
    let (with, without) = (observed(&unset), observed(&off));
    let file = with.configuration(&unset, &key("1")).expect("a file");
    assert_eq!(file.get("enable-grpc-gateway"), Some("true"));
    assert_eq!(planned(&unset, &without), "");
    assert!(planned(&on, &without).contains("restart node 1"));
    assert!(planned(&off, &with).contains("restart node 1"));
    let view = crate::lifecycle::on_hosts::View::of(on, Observed::default());
    assert!(!Desired::check(crate::lifecycle::check::CheckStage::PlanCreation, &view).has_errors());
}

#[test]
fn missing_certificate_copy_is_renewed_before_members_converge() {
    use formats::pki::role::Role;

    use crate::etcd_cluster::{blocker::Blocker, spec::trust::stem, step::Step};

    let (before, mut observed) = adopted();
    let next = requested(3);
    silence(&mut observed, "2");
    assert_ne!(converge_errors(&before, &next, &observed), "");
    // With its copies in place, an unresponsive member blocks the apply.
    let blocked = plan(&next, &observed).blocked;
    assert_matches!(blocked[..], [Blocker::CannotAdopt { .. }]);

    let copy = format!("{}.crt", stem(&next.name, &key("2"), Role::Server));
    host_mut(&mut observed, "2").certificates.insert(copy, CertificateFact::default());
    assert_eq!(converge_errors(&before, &next, &observed), "");
    let plan = plan(&next, &observed);
    let wave = plan.wave();
    assert_matches!(wave[..], [Step::KeepCertificates { .. }]);
    let takeovers = plan.steps.iter().filter(|step| matches!(step, Step::TakeOver { .. }));
    assert_eq!(takeovers.count(), 3, "{plan:?}");
}
