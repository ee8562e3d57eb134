mod certificate_drift;
mod host_drift;

use expect_test::{Expect, expect};
use formats::unit_state::{ActiveState, UnitFileState};

use super::*;
use crate::{
    etcd_cluster::{
        change::Desired,
        findings::drift,
        fixture::{
            NOW_MS, desired, edit, file_mut, host_mut, key, lose, lose_data, observed, planned,
            relist, rewrite, silence, stop, unit_mut, unlist, without_quorum,
        },
        names,
    },
    observation::{
        facts::{EtcdFact, JournalFact},
        observed::Observed,
    },
    release::checksums::Archives,
};

fn sentences(desired: &Desired, observed: &Observed) -> Vec<String> {
    drift::drift(&ClusterState::new(desired, observed))
}

const CONFIGURATION: &str = "/etc/etcd/etcd-k8s-2-conf.yaml";
const UNIT: &str = "/etc/systemd/system/etcd-k8s-2.service";
const PEER: &str = "/etc/etcd/ssl/etcd-k8s-2-peer.crt";

/// Drift of three members after a change of facts.
fn check(change: impl Fn(&mut Observed), expected: &Expect) {
    let desired = desired(3);
    let mut observed = observed(&desired);
    change(&mut observed);
    let drift = sentences(&desired, &observed);
    assert_eq!(drift, sentences(&desired, &observed));
    assert!(drift.is_sorted());
    // Every drift sentence has a step or a blocker.
    let plan = crate::etcd_cluster::phases::plan(&desired, &observed);
    assert!(drift.is_empty() || !plan.steps.is_empty() || !plan.blocked.is_empty());
    expected.assert_eq(&drift.join("\n"));
}

fn remove(path: &'static str) -> impl Fn(&mut Observed) {
    move |observed| {
        let host = host_mut(observed, "2");
        assert!(host.files.remove(path).is_some(), "{path}");
    }
}

#[test]
fn finds_nothing_after_an_apply() {
    for members in [1, 3, 5] {
        let desired = desired(members);
        let observed = observed(&desired);
        assert_eq!(sentences(&desired, &observed), Vec::<String>::new());
        let plan = crate::etcd_cluster::phases::plan(&desired, &observed);
        assert_eq!(plan, crate::etcd_cluster::Plan::default());
    }
}

#[test]
fn drift_sentences_do_not_change_over_time() {
    let desired = desired(3);
    let mut one = observed(&desired);
    let mut other = observed(&desired);
    for facts in [&mut one, &mut other] {
        stop(facts, "2");
        edit(facts, "3", "/etc/etcd/etcd-k8s-3-conf.yaml", "250", "251");
        host_mut(facts, "1").users.clear();
    }
    for node in ["1", "2", "3"] {
        let host = host_mut(&mut other, node);
        host.now_ms += 3_600_000;
        host.files.values_mut().for_each(|file| file.modified_ms += 60_000);
        host.units.values_mut().for_each(|unit| unit.active_since_ms += 1);
    }
    let drift = sentences(&desired, &one);
    assert_ne!(drift.len(), 0);
    assert_eq!(drift, sentences(&desired, &other));
}

#[test]
fn an_unreachable_host_is_not_drift() {
    check(|observed| lose(observed, "2"), &expect![[""]]);
    let most = |observed: &mut Observed| {
        lose(observed, "2");
        lose(observed, "3");
        without_quorum(observed);
    };
    check(most, &expect![[""]]);
}

#[test]
fn finds_edits_and_names_the_options() {
    let options = |observed: &mut Observed| {
        edit(observed, "2", CONFIGURATION, "heartbeat-interval: 250", "heartbeat-interval: 500");
        edit(observed, "2", CONFIGURATION, "pre-vote: true\n", "");
        edit(observed, "2", CONFIGURATION, "logger: zap", "logger: zap\ndebug: true");
    };
    check(
        options,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml was edited: debug is true, \
             expected to be unset, heartbeat-interval is 500, expected 250, pre-vote is missing, \
             expected true"
        ],
    );
    let block = |observed: &mut Observed| {
        edit(observed, "2", CONFIGURATION, "  client-cert-auth: true", "  client-cert-auth: false");
    };
    check(
        block,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml was edited: \
             client-transport-security.client-cert-auth is false, expected true, \
             peer-transport-security.client-cert-auth is false, expected true"
        ],
    );
    let comment = |observed: &mut Observed| {
        edit(observed, "2", CONFIGURATION, "# Written", "# Rewritten");
        edit(observed, "2", CONFIGURATION, "\"etcd-k8s-2\"", "etcd-k8s-2");
    };
    check(
        comment,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml was edited, no option differs"
        ],
    );
    let binary = |observed: &mut Observed| {
        let file = file_mut(observed, "2", CONFIGURATION);
        "other".clone_into(&mut file.sha256);
        file.content = None;
    };
    check(
        binary,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml was edited and is no longer a \
             text file"
        ],
    );
    check(
        remove(CONFIGURATION),
        &expect!["node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml is missing"],
    );
    check(
        |observed| file_mut(observed, "2", CONFIGURATION).mode = 0o600,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml has mode 0600 and owner root, \
             expected 0640 and root"
        ],
    );
    check(
        |observed| "root".clone_into(&mut file_mut(observed, "2", CONFIGURATION).group),
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-conf.yaml has group root, expected etcd"
        ],
    );
    check(
        |observed| edit(observed, "2", UNIT, "Nice=-5", "Nice=5"),
        &expect!["node 2 (10.0.1.12): /etc/systemd/system/etcd-k8s-2.service was edited"],
    );
    check(
        remove("/etc/systemd/system/step-renew-k8s-peer.timer"),
        &expect!["node 2 (10.0.1.12): /etc/systemd/system/step-renew-k8s-peer.timer is missing"],
    );
}

#[test]
fn finds_units() {
    check(
        |observed| stop(observed, "2"),
        &expect!["node 2 (10.0.1.12): unit etcd-k8s-2.service is stopped"],
    );
    let disabled = |observed: &mut Observed| {
        unit_mut(observed, "2").unit_file_state = UnitFileState::Disabled;
    };
    check(disabled, &expect!["node 2 (10.0.1.12): unit etcd-k8s-2.service is disabled"]);
    let timer = |observed: &mut Observed| {
        let units = &mut host_mut(observed, "2").units;
        let timer = units.get_mut("step-renew-k8s-peer.timer").expect("a timer");
        timer.unit_file_state = UnitFileState::NoFile;
        timer.active_state = ActiveState::Inactive;
    };
    check(
        timer,
        &expect![[r#"
            node 2 (10.0.1.12): timer step-renew-k8s-peer.timer is stopped
            node 2 (10.0.1.12): unit step-renew-k8s-peer.timer is not enabled"#]],
    );
}

#[test]
fn finds_members_that_do_not_participate() {
    check(
        |observed| silence(observed, "2"),
        &expect!["node 2 (10.0.1.12): etcd-k8s-2 is not responding"],
    );
    let absent = |observed: &mut Observed| {
        stop(observed, "2");
        unlist(observed, "2");
    };
    check(absent, &expect!["node 2 (10.0.1.12): etcd-k8s-2 is not in the member list"]);
    let learner = |observed: &mut Observed| {
        relist(observed, |members| members[1].is_learner = true);
    };
    check(learner, &expect!["node 2 (10.0.1.12): etcd-k8s-2 is a learner and does not vote"]);
    check(
        |observed| lose_data(&desired(3), observed, "2"),
        &expect![
            "node 2 (10.0.1.12): /var/lib/etcd/etcd-k8s-2/member/wal is missing: its disk is not \
             mounted, or the data is lost"
        ],
    );
    let joining = |observed: &mut Observed| {
        let host = host_mut(observed, "2");
        let file = host.files[CONFIGURATION].clone();
        host.files.insert("/etc/etcd/etcd-k8s-2-joins".to_owned(), file);
    };
    check(
        joining,
        &expect![
            "node 2 (10.0.1.12): /etc/etcd/etcd-k8s-2-joins lets etcd-k8s-2.service start without \
             its data"
        ],
    );
}

#[test]
fn without_quorum_reports_members_only_if_enough_hosts_were_observed() {
    let all = |observed: &mut Observed| {
        silence(observed, "2");
        silence(observed, "3");
        without_quorum(observed);
    };
    check(
        all,
        &expect![[r#"
            node 1 (10.0.1.11): etcd-k8s-1 has no quorum
            node 2 (10.0.1.12): etcd-k8s-2 is not responding
            node 3 (10.0.1.13): etcd-k8s-3 is not responding"#]],
    );
    let enough = |observed: &mut Observed| {
        silence(observed, "2");
        lose(observed, "3");
        without_quorum(observed);
    };
    check(
        enough,
        &expect![[r#"
            node 1 (10.0.1.11): etcd-k8s-1 has no quorum
            node 2 (10.0.1.12): etcd-k8s-2 is not responding"#]],
    );
}

#[test]
fn facts_missing_from_older_releases_are_not_drift() {
    let older = |observed: &mut Observed| {
        let host = host_mut(observed, "2");
        host.timer_helper = None;
        for file in host.files.values_mut() {
            file.group.clear();
        }
        for fact in host.certificates.values_mut() {
            (fact.mode, fact.user) = (0, String::new());
        }
        for unit in host.units.values_mut() {
            (unit.exec_start, unit.user) = (Vec::new(), String::new());
            unit.drop_ins = vec!["/etc/systemd/system/a.service.d/a.conf".to_owned()];
        }
    };
    check(older, &expect![[""]]);
}

#[test]
fn a_unit_from_an_older_release_is_not_rewritten() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    rewrite(&mut facts, "2", UNIT, |text| {
        let lines = text.split_inclusive('\n');
        lines.filter(|line| !line.starts_with("UnsetEnvironment=")).collect()
    });
    let plan = crate::etcd_cluster::phases::plan(&desired, &facts);
    assert_eq!(plan, crate::etcd_cluster::Plan::default());
}

#[test]
fn sandboxes_older_renewal_units_without_a_restart() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    let path = "/etc/systemd/system/step-renew-k8s-peer.service";
    rewrite(&mut facts, "2", path, |text| {
        let end = text.find("TimeoutStartSec=").expect("what came later");
        text[..end].to_owned()
    });
    let plan = crate::etcd_cluster::phases::plan(&desired, &facts);
    let steps: Vec<String> = plan.steps.iter().map(ToString::to_string).collect();
    expect!["write configuration and units on node 2"].assert_eq(&steps.join("\n"));
}

#[test]
fn a_drop_in_causes_neither_drift_nor_a_restart() {
    let sleeps = |observed: &mut Observed| {
        silence(observed, "2");
        let unit = unit_mut(observed, "2");
        unit.drop_ins = vec!["/etc/systemd/system/etcd-k8s-2.service.d/a.conf".to_owned()];
        unit.exec_start = vec!["/bin/sleep 1000".to_owned()];
        "other".clone_into(&mut unit.executable_sha256);
    };
    check(sleeps, &expect![[""]]);
}

#[test]
fn a_cluster_that_is_being_created_has_no_drift() {
    let new = |observed: &mut Observed| {
        for node in ["1", "2", "3"] {
            let host = host_mut(observed, node);
            host.owner = None;
            host.files.clear();
            host.etcd = Some(EtcdFact::default());
        }
    };
    check(new, &expect![[""]]);
}

#[test]
fn closes_only_its_own_journal() {
    let desired = desired(1);
    let mut facts = observed(&desired);
    let claims = |facts: &Observed| {
        let findings = Findings::all(&ClusterState::new(&desired, facts));
        findings.has(&key("1"), Remedy::Claim)
    };
    assert!(!claims(&facts));
    let journal = |id: &str| JournalFact { id: id.to_owned(), ..JournalFact::default() };
    host_mut(&mut facts, "1").journal = Some(journal("another"));
    assert!(!claims(&facts));
    host_mut(&mut facts, "1").journal = Some(journal(&desired.id));
    assert!(claims(&facts));
}

#[test]
fn a_missing_tmpfiles_rule_is_repaired_without_a_restart() {
    let desired = desired(3);
    let mut facts = observed(&desired);
    let vendor = "/usr/lib/tmpfiles.d".to_owned();
    let files = &mut host_mut(&mut facts, "2").files;
    files.insert(vendor, crate::observation::facts::FileFact::default());
    assert_eq!(
        sentences(&desired, &facts),
        ["node 2 (10.0.1.12): /etc/tmpfiles.d/00-etcd-k8s.conf, which keeps /var/lib/etcd \
          accessible after a reboot, is missing"]
    );
    assert_eq!(planned(&desired, &facts), "install the tmpfiles.d rule on the host of node 2\n");
}

#[test]
fn lost_gateway_files_are_restored_with_a_restart() {
    use crate::etcd_cluster::{Step, render::GatewayFiles};

    let desired = desired(1).with(|next| next.has_gateway = true);
    let key = desired.nodes.keys().next().expect("a node");
    let mut facts = observed(&desired);
    let files = GatewayFiles::paths(&desired, key);
    host_mut(&mut facts, "1")
        .files
        .retain(|path, _| ![&files.anchors, &files.identity].contains(&path));
    let drift = sentences(&desired, &facts).join("\n");
    for path in [files.anchors, files.identity] {
        assert!(drift.contains(&format!("{path} is missing")), "{drift}");
    }
    let steps = crate::etcd_cluster::phases::plan(&desired, &facts).steps;
    let is_restart = |step: &Step| matches!(step, Step::RestartMember { .. });
    assert!(steps.iter().any(is_restart), "{steps:?}");
    // Before the gateway is enabled, their absence is no drift.
    let before = observed(&desired.with(|next| next.has_gateway = false));
    let drift = sentences(&desired, &before).join("\n");
    assert!(!drift.contains("is missing"), "{drift}");
}
