//! Compares two configurations.

use crate::{
    etcd_cluster::{
        change::{
            Change, Desired,
            nodes::{former_members, former_places},
        },
        spec::trust::Trust,
    },
    name::NodeKey,
};

impl Change {
    /// The change from `before` to `wanted`, before any host is observed.
    pub(crate) fn between(before: &Desired, wanted: &Desired) -> Self {
        let is_new = |key: &&NodeKey| !before.nodes.contains_key(*key);
        let is_other_ca = before.issuer.name != wanted.issuer.name;
        Self {
            former: former_members(before, wanted),
            new_nodes: wanted.nodes.keys().filter(is_new).cloned().collect(),
            former_places: former_places(before, wanted),
            former_issuer: is_other_ca.then(|| before.issuer.clone()),
            has_new_roots: before.trusted_roots != wanted.trusted_roots,
            is_renewed: wanted.renew_trigger.is_some()
                && wanted.renew_trigger != before.renew_trigger,
            is_restart_requested: wanted.restart_trigger.is_some()
                && wanted.restart_trigger != before.restart_trigger,
            was_kept: before.trust == Trust::Kept && wanted.trust == Trust::Issuer,
            forces_convergence: forces_convergence(before, wanted),
            is_restore_applied: before.restore_trigger() == wanted.restore_trigger(),
            ..Self::default()
        }
    }
}

/// Whether a change reaches members only by units of this provider, so that adopted ones converge with it.
fn forces_convergence(before: &Desired, wanted: &Desired) -> bool {
    wanted.trust == Trust::Kept
        && (before.options != wanted.options
            || before.version != wanted.version
            || before.metrics_port != wanted.metrics_port
            || before.metrics_address != wanted.metrics_address
            || before.defragmentation_hour != wanted.defragmentation_hour)
}
