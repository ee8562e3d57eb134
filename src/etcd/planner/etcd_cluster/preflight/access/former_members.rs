//! States what access a member keeps after its removal (ADR 37).

use formats::pki::role::Role;
use model::Diagnostics;

use crate::{
    config::node::NODES,
    etcd_cluster::{
        change::Desired,
        spec::access::{Access, Caller},
        state::cluster::ClusterState,
    },
    timestamp::rfc3339,
};

/// `known` has the hosts of the previous configuration.
pub(crate) fn warn(before: &Desired, state: &ClusterState<'_>, diagnostics: &mut Diagnostics) {
    let desired = state.desired;
    let removed = desired.change.former.iter().map(|former| {
        let path = desired.certificate_stem(&former.key, Role::Client.as_str()) + ".crt";
        let certificate = state
            .host(&former.key)
            .and_then(|host| host.certificates.get(&path))
            .filter(|found| found.present);
        let until = certificate.map_or_else(
            || format!("for up to {} days", before.certificate_lifetime_s.div_ceil(86_400)),
            |found| format!("until {}", rfc3339(found.not_after_ms)),
        );
        format!("The certificates of node {} ({}) are valid {until}.", former.key, former.host)
    });
    let removed: Vec<String> = removed.collect();
    if removed.is_empty() {
        return;
    }
    let (rights, also) = match before.access().of(Caller::Member) {
        Access::MustLogIn => (
            "root",
            ", and switch password-only clients off and on again, which replaces the token key",
        ),
        Access::Root => ("root", ""),
        Access::User | Access::Rejected => ("a client", ""),
    };
    diagnostics
        .warning(
            NODES,
            format!("Cluster {}: the certificates of a removed member stay valid", desired.name),
            format!(
                "{} The apply deletes the keys and renewal timers on a reachable host. Any other \
                 copy has access as {rights}, cannot be revoked, and can be renewed until the CA \
                 is rotated.",
                removed.join(" ")
            ),
        )
        .hint(format!(
            "Erase the disks of an unreachable host, unless only its address has changed. If the \
             keys may be in other hands, rotate the CA{also}."
        ));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        etcd_cluster::fixture::{desired, observed},
        lifecycle::on_hosts::OnHosts as _,
        observation::observed::Observed,
    };

    #[test]
    fn a_removal_states_how_long_the_certificates_last_and_how_to_end_that() {
        let before = desired(4).with(|next| next.admin_user = Some("root".to_owned()));
        let warned = |count, known: &Observed| {
            let mut diagnostics = Diagnostics::default();
            warn(
                &before,
                &ClusterState::new(&desired(count).with_previous(&before), known),
                &mut diagnostics,
            );
            diagnostics.0.into_iter().map(|diagnostic| diagnostic.detail()).collect::<String>()
        };
        assert_eq!(warned(5, &observed(&before)), "");
        assert!(warned(3, &observed(&before)).contains("node 4 (10.0.1.14) are valid until "));
        let unreachable = warned(3, &Observed::default());
        for part in ["for up to 730 days", "has access as root", "rotate the CA."] {
            assert!(unreachable.contains(part), "{unreachable}");
        }
    }
}
