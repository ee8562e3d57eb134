//! What to do about a started member that does not become healthy.

use crate::{
    etcd_cluster::{
        names,
        render::running::{awaiting_restart_at_new_address, running_config},
        state::{cluster::ClusterState, inputs::manifest::discard_command},
    },
    name::NodeKey,
};

/// The command that moves the data of a node's member aside. There is none without the facts of its
/// host, which give it a guard against a late use.
pub fn discard_data(state: &ClusterState<'_>, key: &NodeKey) -> Option<String> {
    let disks = &running_config(state, key).disks;
    Some(discard_command(&state.desired.name, key, disks, state.host(key)?))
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
        let command =
            |key| Some(format!("\n  {}:\n  {}", desired.label(key), discard_data(state, key)?));
        let commands: String = state.observed_nodes().filter_map(command).collect();
        hints.push(format!(
            "If an earlier start of this new cluster failed, its data has no member list. On each \
             host, stop the unit and move the data aside as root, then apply again:{commands}"
        ));
    }
    hints
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::etcd_cluster::fixture::{desired, half_created, lose, observed_as};

    #[test]
    fn only_a_new_cluster_gets_a_command_for_each_reachable_host() {
        let desired = desired(3);
        let mut facts = observed_as(&desired, half_created);
        lose(&mut facts, "3");
        let state = ClusterState::new(&desired, &facts);
        expect![[r#"
            If an earlier start of this new cluster failed, its data has no member list. On each host, stop the unit and move the data aside as root, then apply again:
              node 1 (10.0.1.11):
              if [ "0$(stat -c %W /var/lib/etcd/etcd-k8s-1/member 2>/dev/null)" -gt 1790003600 ]; then echo 'outdated: the member has rejoined' >&2; false; else systemctl stop etcd-k8s-1.service && mv /var/lib/etcd/etcd-k8s-1/* $(mktemp -d /var/lib/etcd/etcd-k8s-1.before.XXXX); fi
              node 2 (10.0.1.12):
              if [ "0$(stat -c %W /var/lib/etcd/etcd-k8s-2/member 2>/dev/null)" -gt 1790003600 ]; then echo 'outdated: the member has rejoined' >&2; false; else systemctl stop etcd-k8s-2.service && mv /var/lib/etcd/etcd-k8s-2/* $(mktemp -d /var/lib/etcd/etcd-k8s-2.before.XXXX); fi"#]].assert_eq(&start_hints(&state, false).join("\n"));
        assert_eq!(start_hints(&state, true), Vec::<String>::new());
    }
}
