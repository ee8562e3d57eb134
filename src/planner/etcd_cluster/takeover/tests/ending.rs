//! Members that give up the previous tool's certificates after `take_over` is removed.

use super::*;
use crate::etcd_cluster::{fixture::unlist, original_certificates};

fn at_stage(trust: Trust) -> Desired {
    desired(3).with(|next| next.trust = trust)
}

#[test]
fn first_stage_is_resumed_while_a_member_owes_its_restart() {
    let configured = desired(3).with(|next| next.change.was_kept = true);
    for (written, remaining) in [(Trust::Both, 2), (Trust::Issuer, 1)] {
        let stage = at_stage(written);
        let mut facts = observed(&stage);
        assert_eq!(stages_to_issuer(&configured, &facts).len(), 1);
        record_manifest(&stage, &mut facts, "1", Note::NeedsRestart);
        assert_eq!(stages_to_issuer(&configured, &facts).len(), remaining);
    }
}

#[test]
fn lost_copy_is_recreated_for_a_member_that_cannot_restart_yet() {
    let (kept, stage) = (requested(3), at_stage(Trust::Both));
    let mut facts = previous_tool(&kept);
    for node in ["1", "2", "3"] {
        prepare(&kept, &mut facts, node);
        take(&kept, &mut facts, node);
    }
    let originals = |facts: &Observed| original_certificates(&stage, facts, &key("2"));
    assert_eq!(originals(&facts), [""; 0]);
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

    for path in originals(&facts) {
        let original = host_mut(&mut facts, "2").certificates.entry(path);
        "f00d".clone_into(&mut original.or_default().fingerprint);
    }
    assert!(copies(&facts));
    record_manifest(&stage, &mut facts, "2", Note::Started);
    assert!(!copies(&facts), "the member no longer reads them");
}
