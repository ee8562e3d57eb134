//! States what access a member keeps after its removal, if its revocation cannot end all (ADR 37).

use model::Diagnostics;

use crate::{
    config::node::NODES,
    etcd_cluster::{
        change::Desired,
        spec::trust::Trust,
        state::{cluster::ClusterState, revocation},
    },
};

/// `state` has the hosts of the previous configuration.
pub(crate) fn warn(before: &Desired, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let former = &desired.change.former;
    let removed = former.iter().map(|former| format!("node {} ({})", former.key, former.host));
    let removed: Vec<String> = removed.collect();
    let has_stable_serials = former.iter().all(|old| state.holdings().has_stable_serial(&old.key));
    let mut lines = Vec::new();
    if !desired.checks_revocation {
        lines.push("Its certificates stay valid, because certificate_revocation is false.");
    } else if !former.iter().all(|old| state.holdings().has_any(&old.key)) {
        lines.push("No plan has observed its certificates, so they are not revoked.");
    } else if !has_stable_serials {
        lines.push(
            "Its certificates get a new serial number at each renewal, so only those that a plan \
             has observed are revoked.",
        );
    }
    if revocation::is_deferred(&state.towards(before)) {
        lines.push("The members check for revoked certificates only after their next restart.");
    }
    if before.trust == Trust::PreviousTool {
        lines.push("The certificates of the previous tool cannot be revoked.");
    }
    if before.is_password_only {
        lines.push(
            "Its copy of the token key can log in as root until you switch password-only clients \
             off and on again.",
        );
    }
    if removed.is_empty() || lines.is_empty() {
        return;
    }
    diagnostics
        .warning(
            NODES,
            format!("Cluster {}: a removed member may keep its access", desired.name),
            format!("This applies to {}. {}", removed.join(", "), lines.join(" ")),
        )
        .hint(
            "The apply deletes the keys on a reachable host. Erase the disks of any other. If the \
             keys may be in other hands, rotate the CA.",
        );
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::fixture::{desired, observed},
        lifecycle::on_hosts::OnHosts as _,
        observation::observed::Observed,
    };

    fn warnings(before: &Desired, known: &Observed) -> Vec<String> {
        let next = before.with(|next| drop(next.nodes.pop_last())).with_previous(before);
        let mut diagnostics = Diagnostics::default();
        warn(before, &ClusterState::new(&next, known), &mut diagnostics);
        diagnostics.0.into_iter().map(|warning| warning.cause).collect()
    }

    #[test]
    fn warns_only_of_the_access_that_a_revocation_cannot_end() {
        let before = desired(3);
        let unrecorded = observed(&before);
        let known = unrecorded.clone().with_certificates_of(&unrecorded);
        assert_eq!(warnings(&before, &known), [""; 0]);
        assert!(warnings(&before, &unrecorded)[0].contains("No plan has observed"));
        let off = before.with(|next| next.checks_revocation = false);
        assert_eq!(
            warnings(&off, &known),
            ["This applies to node 3 (10.0.1.13). Its certificates stay valid, because \
              certificate_revocation is false."]
        );
    }
}
