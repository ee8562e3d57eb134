//! Names that clients can no longer verify when the members switch to new server certificates.

use formats::pki::role::Role;
use model::Diagnostics;

use crate::etcd_cluster::{
    change::Desired,
    render::certificate::subject,
    spec::{
        config::Config,
        trust::{self, Trust},
    },
    state::cluster::ClusterState,
};

/// Warns in the plan that removes `take_over`.
pub(super) fn warn(before: &Desired, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    if before.trust != Trust::PreviousTool || desired.trust == Trust::PreviousTool {
        return;
    }
    let of_node = |key| {
        let path = format!("{}.crt", trust::stem(&desired.name, key, Role::Server));
        let current = state.host(key)?.certificates.get(&path)?;
        let new = subject(desired, key, Role::Server, &[]);
        let names = current.dns_names.iter().chain(&current.ip_addresses);
        let lost =
            names.filter(|name| !new.dns_names.contains(name) && !new.ip_addresses.contains(name));
        let lost: Vec<&str> = lost.map(String::as_str).collect();
        (!lost.is_empty()).then(|| format!("{}: {}", desired.label(key), lost.join(", ")))
    };
    let lines: Vec<String> = state.nodes().filter_map(of_node).collect();
    if !lines.is_empty() {
        diagnostics
            .warning(
                Config::SERVER_SANS,
                format!(
                    "The new server certificates of {} lack some of the current names",
                    desired.name
                ),
                format!(
                    "Clients that connect to these names will reject the members:\n{}",
                    lines.join("\n")
                ),
            )
            .hint("Add the names that clients use to server_sans of the cluster or of the node.");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::fixture::{desired, key},
        fixture::bare,
        observation::{
            facts::{CertificateFact, Fact},
            observed::Observed,
        },
    };

    #[test]
    fn names_what_server_sans_does_not_keep() {
        let after = desired(3).with(|next| next.server_sans = vec!["kept".to_owned()]);
        let before = after.with(|next| next.trust = Trust::PreviousTool);
        let current = CertificateFact {
            dns_names: ["kept", "localhost", "lost"].map(str::to_owned).into(),
            ip_addresses: ["10.0.1.11", "10.9.9.9"].map(str::to_owned).into(),
            ..CertificateFact::default()
        };
        let mut host = bare();
        let stem = trust::stem(&after.name, &key("1"), Role::Server);
        host.certificates.insert(format!("{stem}.crt"), current);
        let observed = Observed::of([(key("1"), Fact::Known(host))].into());
        let mut diagnostics = Diagnostics::default();
        warn(&before, &ClusterState::new(&before, &observed), &mut diagnostics);
        assert_eq!(diagnostics.0.len(), 0);
        warn(&before, &ClusterState::new(&after, &observed), &mut diagnostics);
        let detail = &diagnostics.0[0].detail();
        assert!(detail.contains("(10.0.1.11): lost, 10.9.9.9\nHint"), "{detail}");
    }
}
