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
    zones::Zones,
};

impl Change {
    /// The change from `before` to `desired`, before any host is observed.
    pub(crate) fn between(before: &Desired, desired: &Desired) -> Self {
        let is_new = |key: &&NodeKey| !before.nodes.contains_key(*key);
        let is_other_minor = before.version.minor != desired.version.minor;
        let is_other_ca = before.issuer.name != desired.issuer.name;
        let enables_revocation = desired.checks_revocation && !before.checks_revocation
            || desired.demands_revocation && !before.demands_revocation;
        Self {
            restarts_for_revocation: enables_revocation.then_some(true),
            former: former_members(before, desired),
            new_nodes: desired.nodes.keys().filter(is_new).cloned().collect(),
            former_places: former_places(before, desired),
            former_issuer: is_other_ca.then(|| before.issuer.clone()),
            is_downgrade: desired.version.minor < before.version.minor,
            former_version: is_other_minor.then(|| before.version.clone()),
            has_new_roots: before.trusted_roots != desired.trusted_roots,
            is_renewed: desired.renew_trigger.is_some()
                && desired.renew_trigger != before.renew_trigger,
            is_restart_requested: desired.restart_trigger.is_some()
                && desired.restart_trigger != before.restart_trigger,
            ends_takeover: before.trust == Trust::PreviousTool && desired.trust == Trust::Issuer,
            forces_convergence: forces_convergence(before, desired),
            is_cutover: desired.migration.are_clients_moved && !before.migration.are_clients_moved,
            is_restore_applied: before.restore_trigger() == desired.restore_trigger(),
            alters_members: before.settings() != desired.settings(),
            ..Self::default()
        }
    }
}

impl Desired {
    /// The configuration without what identifies the cluster, or describes a change.
    pub(crate) fn settings(&self) -> Self {
        self.with(|settings| {
            // No member depends on these attributes.
            settings.zones = Zones::default();
            for node in settings.nodes.values_mut() {
                node.machine = None;
            }
            // An upgrade of the CA only asks for a repair.
            settings.issuer.keeps_serials = false;
            settings.change = Change::default();
            settings.adoption = crate::etcd_cluster::spec::adoption::Adoption::default();
            settings.incarnation = 1;
            settings.restored_from = None;
            settings.id.clear();
            settings.record.clear();
        })
    }
}

/// Whether a change reaches members only by units of this provider, so that adopted ones converge
/// with it.
fn forces_convergence(before: &Desired, desired: &Desired) -> bool {
    desired.trust == Trust::PreviousTool
        && (before.options != desired.options
            || before.version != desired.version
            || before.client_address != desired.client_address
            || before.metrics_port != desired.metrics_port
            || before.metrics_address != desired.metrics_address
            || before.defragmentation_hour != desired.defragmentation_hour)
}
