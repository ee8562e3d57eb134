use expect_test::expect;
use formats::unit_state::ActiveState;

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{
            desired, etcd_mut, host_mut, lose, lose_data, observed, planned, stop, unit_mut,
        },
        spec::Trust,
    },
    etcd_status::fixture::schedule,
    observation::facts::{Dial, Firewall},
};

fn diagnosed(change: impl Fn(&mut Observed)) -> String {
    let desired = desired(3);
    let mut observed = observed(&desired);
    change(&mut observed);
    let findings = diagnose(&desired, &observed, &[schedule()], None).problems;
    let lines = findings
        .iter()
        .map(|problem| format!("{}: {}\n  {:?}", problem.health, problem.sentence, problem.action));
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn a_healthy_cluster_has_no_findings() {
    assert_eq!(diagnosed(|_| {}), "");
}

#[test]
fn each_finding_has_its_action() {
    let findings = diagnosed(|observed| {
        stop(observed, "2");
        unit_mut(observed, "2").reason =
            "failed to read WAL\nwal: max entry size limit exceeded".to_owned().into();
        etcd_mut(observed, "1").disk_ms = 64.into();
        let first = host_mut(observed, "1");
        first.now_ms += 90_000;
        first.ca_connection = Err("connection refused".to_owned()).into();
        let port = "10.0.1.13:2380".to_owned();
        first.dials.to_mut().insert(port, Dial::Unreachable("timed out".to_owned()));
    });
    expect![[r#"
        warning: node 1 (10.0.1.11) cannot reach the CA main
          None
        warning: node 2 (10.0.1.12): unit etcd-k8s-2.service is stopped
          Some(PlanAndApply)
        warning: node 2 (10.0.1.12): etcd-k8s-2.service logged: failed to read WAL
          None
        warning: node 2 (10.0.1.12): etcd-k8s-2.service logged: wal: max entry size limit exceeded
          Some(OnHost { host: "10.0.1.12", command: "journalctl -u etcd-k8s-2.service -n 50 --no-pager" })
        warning: 10.0.1.13:2380 cannot be reached from 10.0.1.11 (timed out): open TCP ports 2380 and 2379 between all hosts of the cluster, and 2379 to its clients. No host firewall was detected on 10.0.1.13, so check the security group or network firewall.
          None
        warning: node 1 (10.0.1.11): WAL fsync takes up to 64 ms; etcd recommends less than 10 ms
          Some(OnHost { host: "10.0.1.11", command: "cat /proc/pressure/io" })
        warning: the clock skew between the hosts is 1 min; node 1 (10.0.1.11) is ahead
          Some(OnHost { host: "10.0.1.11", command: "timedatectl timesync-status" })"#]].assert_eq(&findings);
}

#[test]
fn a_blocked_client_port_is_a_finding_of_its_own() {
    let findings = diagnosed(|observed| {
        host_mut(observed, "3").firewall = Some(Firewall::Ufw).into();
        let port = "10.0.1.13:2379".to_owned();
        host_mut(observed, "1")
            .dials
            .to_mut()
            .insert(port, Dial::Unreachable("no answer".to_owned()));
    });
    assert!(findings.starts_with("warning: 10.0.1.13:2379 cannot be reached"), "{findings}");
    assert!(findings.contains("run `ufw allow 2379/tcp` as root"), "{findings}");
}

#[test]
fn a_drained_host_is_resumed_and_not_applied() {
    let findings = diagnosed(|observed| {
        let running = unit_mut(observed, "2").clone();
        stop(observed, "2");
        host_mut(observed, "2").units.insert(names::DRAIN_UNIT.to_owned(), running);
    });
    assert!(findings.contains("is drained") && findings.contains("Resume("), "{findings}");
    assert!(!findings.contains("PlanAndApply"), "{findings}");
}

#[test]
fn a_host_that_waits_for_its_turn_is_not_drained() {
    let findings = diagnosed(|observed| {
        let mut attempt = unit_mut(observed, "2").clone();
        attempt.active_state = ActiveState::Activating;
        host_mut(observed, "2").units.insert(names::DRAIN_UNIT.to_owned(), attempt);
    });
    assert_eq!(findings, diagnosed(|_| {}));
}

#[test]
fn peer_errors_come_first_and_only_a_stall_points_to_the_mtu() {
    let findings = |errors: &[&str], is_stalled: bool| {
        diagnosed(|observed| {
            etcd_mut(observed, "3").linearizable = false;
            host_mut(observed, "3")
                .dials
                .to_mut()
                .insert("10.0.1.11:2380".to_owned(), Dial::Accepted);
            let unit = unit_mut(observed, "3");
            *unit.peer_errors.to_mut() = errors.iter().map(ToString::to_string).collect();
            unit.has_stalled_peer = is_stalled.into();
        })
    };
    assert!(!findings(&[], false).contains("MTU"));
    let mismatch = findings(&["x509: certificate is valid for etcd-2"], false);
    assert!(mismatch.contains("valid for etcd-2") && !mismatch.contains("MTU"), "{mismatch}");
    let stall = findings(&["TLS handshake timeout"], true);
    let (before, after) = stall.split_once("MTU").expect("the MTU");
    assert!(before.contains("handshake timeout") && after.contains("tracepath -n 10.0.1.11"));
}

#[test]
fn a_stopped_ca_comes_before_its_symptom_and_is_no_firewall() {
    let desired = desired(3);
    let mut observed = observed(&desired);
    host_mut(&mut observed, "1").ca_connection = Err("connection refused".to_owned()).into();
    let ca = Authority {
        zones: crate::zones::ZoneTolerance::default(),
        standbys: Vec::new(),
        backups: Vec::new(),
        name: "main".to_owned(),
        id: String::new(),
        health: Health::Critical,
        host: "10.0.1.10".to_owned(),
        consumers: None,
        expires_at: None,
        problems: vec![Problem::repairable(ProblemKind::CaDown, "step-ca is stopped")],
    };
    let findings = diagnose(&desired, &observed, &[schedule()], Some(&ca)).problems;
    assert!(!findings[2].advice().concat().contains("port"));
    assert_eq!(findings[0].sentence, "CA main: step-ca is stopped");
    assert!(findings[1].sentence.starts_with("CA main: its private keys exist only on 10.0.1.10"));
    let actions: Vec<_> = findings.into_iter().map(|finding| finding.action).collect();
    assert_eq!(actions, [Some(Action::PlanAndApply), None, None]);
}

#[test]
fn the_loss_of_all_data_leads_to_a_restore() {
    let desired = desired(3);
    let mut observed = observed(&desired);
    for node in ["1", "2", "3"] {
        lose_data(&desired, &mut observed, node);
    }
    let findings = diagnose(&desired, &observed, &[schedule()], None).problems;
    assert_eq!(findings[0].action, Some(Action::RestoreBackup));
    let plan = planned(&desired, &observed);
    assert_eq!(plan.matches("restore the latest backup in place").count(), 1, "{plan}");
    assert!(!plan.contains("Quorum is lost"), "{plan}");
    lose(&mut observed, "3");
    assert!(!planned(&desired, &observed).contains("restore the latest"), "it may have data");
}

#[test]
fn quorum_loss_comes_first() {
    let findings = diagnosed(|observed| {
        stop(observed, "1");
        stop(observed, "2");
        lose(observed, "3");
    });
    expect![[r#"
        critical: quorum is lost and the cluster rejects writes: 0 of 3 members healthy
          Some(RecoverQuorum)
        warning: node 1 (10.0.1.11): unit etcd-k8s-1.service is stopped
          Some(PlanAndApply)
        warning: node 2 (10.0.1.12): unit etcd-k8s-2.service is stopped
          Some(PlanAndApply)
        warning: node 3 (10.0.1.13) is unreachable: connection timed out
          Some(CheckSsh("10.0.1.13"))"#]]
    .assert_eq(&findings);
}

#[test]
fn only_what_was_observed_counts_as_checked() {
    let desired = desired(3);
    let mut observed = observed(&desired);
    let is_checked = |observed: &Observed, subject: &str| {
        let mut checks = diagnose(&desired, observed, &[], None).checks.into_iter();
        checks.any(|check| check.subject.contains(subject) && check.obstacle.is_none())
    };
    assert!(is_checked(&observed, "disk space"));
    assert!(!["disk latency", "backups", "CA"].iter().any(|one| is_checked(&observed, one)));
    lose(&mut observed, "2");
    assert!(!is_checked(&observed, "disk space"));
}

#[test]
fn reports_expiring_certificates_of_the_previous_tool() {
    let desired = desired(3).with(|next| next.trust = Trust::PreviousTool);
    let mut observed = observed(&desired);
    let host = host_mut(&mut observed, "1");
    let kept =
        host.certificates.entry("/etc/etcd/ssl/etcd-k8s-1-kept-peer.crt".to_owned()).or_default();
    (kept.present, kept.not_after_ms) = (true, host.now_ms + 2 * 86_400_000);
    let findings = format!("{:?}", diagnose(&desired, &observed, &[schedule()], None));
    assert!(findings.contains("certificates of the previous tool expire in 2 days"), "{findings}");
}

#[test]
fn the_drift_of_a_dependent_takes_one_line_while_quorum_is_lost() {
    let cluster = desired(3);
    let missing = |file| Problem::repairable(ProblemKind::Drift, format!("{file} is missing"));
    let dependents = [Dependent { problems: ["a", "b", "c"].map(missing).into(), ..schedule() }];
    let drift = |facts: &Observed| -> Vec<String> {
        let problems = diagnose(&cluster, facts, &dependents, None).problems.into_iter();
        let sentences = problems.map(|problem| problem.sentence);
        sentences.filter(|sentence| sentence.contains("is missing")).collect()
    };
    let mut facts = observed(&cluster);
    assert_eq!(drift(&facts).len(), 3);
    for node in ["1", "2", "3"] {
        stop(&mut facts, node);
    }
    assert_eq!(drift(&facts), ["a is missing (and 2 more, which `status` lists)"]);
}
