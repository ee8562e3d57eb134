//! Services that systemd would stop together with the unit of the previous tool.

use formats::pki::role::Role;
use model::Diagnostics;

use crate::{
    config::node::NODES,
    etcd_cluster::{change::Desired, names},
    name::NodeKey,
    observation::facts::Process,
};

/// One clause for each unit that depends on a member and outlasts the takeover.
pub(super) fn list(desired: &Desired, key: &NodeKey, process: &Process) -> Vec<String> {
    let is_switched_off = |unit: &str| {
        let stem = unit.rsplit_once('.').map_or(unit, |(stem, _)| stem);
        let is_replaced = |role: &Role| names::renewal(&desired.name, role.as_str()) == stem;
        Role::ALL.iter().any(is_replaced)
            || desired.adoption.retires(key, unit)
            || desired.adoption.retires(key, &format!("{stem}.timer"))
    };
    let dependents = process.dependents.iter();
    dependents
        .filter(|(unit, _)| !is_switched_off(unit))
        .map(|(unit, directive)| format!("{unit} has {directive}={}", process.unit))
        .collect()
}

/// Refuses to converge a member that has dependent units.
pub(super) fn refuse(
    desired: &Desired,
    key: &NodeKey,
    process: &Process,
    diagnostics: &mut Diagnostics,
) {
    let dependents = list(desired, key, process);
    if dependents.is_empty() {
        return;
    }
    let host = &desired.nodes[key].host;
    let unit = names::unit(&desired.name, key);
    diagnostics
        .error(
            NODES.key(key.as_str()),
            format!("Converging would stop other services on {host}"),
            format!(
                "{}. systemd stops such units together with {}, and nothing would start them \
                 again. Nothing was changed.",
                dependents.join("; "),
                process.unit
            ),
        )
        .hint(format!(
            "On {host}, replace that dependency with `After={unit}` (`systemctl edit --full`; a \
             drop-in cannot remove a dependency), and plan again. The services need no restart."
        ));
}
