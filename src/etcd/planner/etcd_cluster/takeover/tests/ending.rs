//! Members that give up the previous tool's certificates after `take_over` is removed.

use super::*;
use crate::{
    etcd_cluster::{
        fixture::{lose_data, unlist},
        phases::transitions::{
            migrate_certificates::TRANSITION,
            stage::{Halt, Progress, Stage},
        },
        spec::trust::roots_path,
        state::cluster::ClusterState,
        takeover::{needs_copies, original_certificates, stale_copies},
    },
    lifecycle::{assessment::Update, on_hosts::View},
};

fn at_stage(trust: Trust) -> Desired {
    desired(3).with(|next| next.trust = trust)
}

#[test]
fn first_stage_is_resumed_while_a_member_owes_its_restart() {
    let configured = desired(3).with(|next| next.change.ends_takeover = true);
    for (written, remaining) in [(Trust::Both, 2), (Trust::Issuer, 1)] {
        let stage = at_stage(written);
        let mut facts = observed(&stage);
        assert_eq!(stages_to_issuer(&ClusterState::new(&configured, &facts)).len(), 1);
        record_manifest(&stage, &mut facts, "1", Note::NeedsRestart);
        assert_eq!(stages_to_issuer(&ClusterState::new(&configured, &facts)).len(), remaining);
    }
}

#[test]
fn last_stage_is_blocked_until_every_member_presents_its_new_certificate() {
    let configured = desired(3).with(|next| next.change.ends_takeover = true);
    let both = at_stage(Trust::Both);
    let view = View::of(configured.clone(), observed(&both));
    // The decision that follows the first stage, given the facts that this stage has left.
    let halt = |facts: &Observed| {
        let progress = Progress { view: &view, observed: facts, is_creation: false, consent: None };
        let state = ClusterState::new(&configured, facts);
        let stages = (TRANSITION.stages)(&progress, &state).expect("stages");
        let decision = stages.into_iter().find_map(|stage| match stage {
            Stage::Decide(decision, next) if next.trust == Trust::Issuer => Some(decision),
            _ => None,
        });
        decision.expect("a decision")(&progress, &state).err()
    };
    let mut facts = observed(&both);
    assert_eq!(halt(&facts), None);
    record_manifest(&both, &mut facts, "1", Note::NeedsRestart);
    assert_eq!(halt(&facts), Some(Halt::Blocked(Box::new(Blocker::CertificatesNotMigrated))));
}

/// The facts of a cluster whose members have all converged.
fn all_taken_over() -> Observed {
    let kept = requested(3);
    let mut facts = previous_tool(&kept);
    for node in ["1", "2", "3"] {
        prepare(&kept, &mut facts, node);
        take(&kept, &mut facts, node);
    }
    facts
}

#[test]
fn lost_copy_is_recreated_for_a_member_that_cannot_restart_yet() {
    let (mut facts, stage) = (all_taken_over(), at_stage(Trust::Both));
    let originals =
        |facts: &Observed| original_certificates(&ClusterState::new(&stage, facts), &key("2"));
    assert_eq!(originals(&facts), Vec::new());
    stop(&mut facts, "1");
    unlist(&mut facts, "1");
    silence(&mut facts, "2");
    let copy = "/etc/etcd/ssl/etcd-k8s-2-kept-server.crt".to_owned();
    let certificates = &mut host_mut(&mut facts, "2").certificates;
    certificates.insert(copy, CertificateFact::default());
    let copies = |facts: &Observed| {
        planned(&stage, facts).starts_with("copy the certificates of etcd-k8s-2.service on node 2")
    };
    assert!(!copies(&facts), "the originals are gone");

    let add_originals = |facts: &mut Observed, key_user: &str| {
        for pair in originals(facts) {
            let certificates = &mut host_mut(facts, "2").certificates;
            let original = certificates.entry(pair.certificate).or_default();
            "f00d".clone_into(&mut original.fingerprint);
            key_user.clone_into(&mut original.key_user);
        }
    };
    add_originals(&mut facts, "");
    assert!(!copies(&facts), "the original keys are gone");
    add_originals(&mut facts, "etcd");
    assert!(copies(&facts));
    let origin =
        Origin::of_copies(&ClusterState::new(&stage, &facts), &key("2")).expect("an origin");
    assert!(needs_copies(&ClusterState::new(&stage, &facts), &key("2"), &origin));

    let mut wiped = facts.clone();
    lose_data(&stage, &mut wiped, "2");
    let outdated = stale_copies(&ClusterState::new(&stage, &wiped), &key("2"));
    assert_eq!(outdated, [""; 0], "the member rejoins with new certificates");
    record_manifest(&stage, &mut facts, "2", Note::Started);
    assert!(!copies(&facts), "the member no longer reads them");
}

#[test]
fn lost_roots_are_restored_without_the_original_keys() {
    let (mut facts, stage) = (all_taken_over(), at_stage(Trust::Both));
    let roots = roots_path(&stage.name);
    let certificates = &mut host_mut(&mut facts, "2").certificates;
    certificates.insert(roots.clone(), CertificateFact::default());
    assert_eq!(
        stale_copies(&ClusterState::new(&stage, &facts), &key("2")),
        [format!("{roots} is missing")]
    );
    let origin =
        Origin::of_copies(&ClusterState::new(&stage, &facts), &key("2")).expect("an origin");
    assert!(!needs_copies(&ClusterState::new(&stage, &facts), &key("2"), &origin));
}

#[test]
fn lost_copy_without_its_original_fails_the_plan_while_take_over_is_set() {
    let (mut facts, kept) = (all_taken_over(), requested(3));
    let copy = "/etc/etcd/ssl/etcd-k8s-2-kept-server.crt".to_owned();
    let certificates = &mut host_mut(&mut facts, "2").certificates;
    certificates.insert(copy, CertificateFact::default());
    let is_refused = |configured: Desired, facts: &Observed| {
        let view = View {
            before: Some(kept.clone()),
            known: facts.clone(),
            ..View::of(configured.with_previous(&kept), facts.clone())
        };
        let diagnostics = Update::assess_view(view).diagnostics.0;
        diagnostics.iter().any(|diagnostic| {
            diagnostic.is_error()
                && diagnostic.summary.starts_with("A lost certificate cannot be restored")
        })
    };
    assert!(!is_refused(requested(3), &facts), "the originals were not observed");
    for (present, key_user, expected) in
        [(true, "etcd", false), (true, "", true), (false, "etcd", true)]
    {
        for pair in original_certificates(&ClusterState::new(&kept, &facts), &key("2")) {
            let original = CertificateFact {
                present,
                key_user: key_user.to_owned(),
                ..CertificateFact::default()
            };
            let certificates = &mut host_mut(&mut facts, "2").certificates;
            certificates.insert(pair.certificate, original);
        }
        assert_eq!(is_refused(requested(3), &facts), expected, "{present} {key_user}");
        assert!(!is_refused(desired(3), &facts), "take_over is removed");
    }
}
