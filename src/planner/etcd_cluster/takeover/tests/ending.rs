//! Members that give up the previous tool's certificates after `take_over` is removed.

use super::*;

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
