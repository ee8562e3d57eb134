//! What to do about a started member that does not become healthy.

use crate::{
    etcd_cluster::{
        names,
        render::running::{awaiting_restart_at_new_address, running_config},
        state::{cluster::ClusterState, inputs::manifest::discard_command},
    },
    name::NodeKey,
};

/// The command that moves the data of a node's member aside.
pub fn discard_data(state: &ClusterState<'_>, key: &NodeKey) -> String {
    discard_command(&state.desired.name, key, &running_config(state, key).disks, state.host(key))
}

/// One hint for each likely cause.
pub fn start_hints(state: &ClusterState<'_>, is_bootstrapped: bool) -> Vec<String> {
    let desired = state.desired;
    let mut hints = Vec::new();
    if !desired.change.former.is_empty() && state.members().is_none() {
        let hint = "An apply does not repair a member that is being removed. If the quorum needs \
                    it, revert nodes and apply first.";
        hints.push(hint.to_owned());
    }
    for key in awaiting_restart_at_new_address(state) {
        let label = desired.label(key);
        let unit = names::unit(&desired.name, key);
        hints.push(format!(
            "The member of {label} still runs at its previous address, and an apply restarts no \
             member without quorum. First bring back any other member that is down. If there is \
             still no quorum, run `systemctl stop {unit}` on its host and apply again, which \
             starts it at the new address."
        ));
    }
    if !is_bootstrapped {
        // etcd creates its WAL before it has parsed all options, and writes the member list later.
        let command = |key| format!("\n  {}:\n  {}", desired.label(key), discard_data(state, key));
        let commands: String = state.observed_nodes().map(command).collect();
        hints.push(format!(
            "If an earlier start of this new cluster failed, its data has no member list. On each \
             host, stop the unit and move the data aside as root, then apply again:{commands}"
        ));
    }
    hints
}
