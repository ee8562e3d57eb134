//! Cleans a host that has a member's files but no ledger entry for them.

use formats::{
    etcd::quorum::Quorum,
    pki::{
        revocation::{copy_path, crl_path, list_path},
        role::Role,
    },
};

use crate::{
    etcd_cluster::{
        names,
        render::{
            files::{InitialState, files},
            gateway::GatewayFiles,
        },
        state::{cluster::ClusterState, hosts::unmanaged::forgotten},
    },
    lifecycle::leave,
    name::NodeKey,
};

/// What to do for a node if its ledger cannot be restored.
pub(crate) fn fallback(state: &ClusterState<'_>, key: &NodeKey) -> String {
    let desired = state.desired;
    let forgotten = forgotten(state);
    let others = state.healthy_nodes().filter(|other| !forgotten.contains(other));
    let command = leave::unless_managed(&names::owner(&desired.name), &cleanup_command(state, key));
    let steps = if others.count() >= Quorum::of(desired.nodes.len()).size() {
        "If there is no backup, run this as root on that host while the other members are healthy. \
         It removes the member and moves its data aside. Then apply to rejoin it"
    } else {
        "If there is no backup, the member cannot rejoin: the others are not a quorum. If they \
         are only down, start them and plan again. The last resort is an outage: save a snapshot \
         with etcdctl, run this as root on that host, which removes the member and moves its data \
         aside, and restore the snapshot"
    };
    format!(" {steps}:\n  {command}")
}

/// The shell command that removes a member and its own files from a host without a ledger, so that
/// the node can rejoin. Shared files are left in place: they are adopted if their content is as
/// expected.
fn cleanup_command(state: &ClusterState<'_>, key: &NodeKey) -> String {
    let desired = state.desired;
    let cluster = &desired.name;
    let timers = Role::ALL.map(|role| format!("{}.timer", names::renewal(cluster, role.as_str())));
    let mut units = vec![names::unit(cluster, key)];
    units.extend(timers);
    let written = files(desired, key, &desired.nodes[key], InitialState::Existing);
    let mut paths: Vec<String> = written.into_iter().map(|file| file.path).collect();
    paths.push(names::tmpfiles_rule(cluster));
    // A configuration does not determine their content. The other members have the same
    // revocations and token key.
    paths.extend([list_path, crl_path, copy_path].map(|path| path(cluster)));
    paths.extend(GatewayFiles::in_use(desired, key).map(|gateway| gateway.identity));
    paths.extend(desired.is_password_only.then(|| desired.token_key_path(key)));
    for role in Role::ALL {
        let stem = desired.certificate_stem(key, role.as_str());
        paths.extend([format!("{stem}.crt"), format!("{stem}.key")]);
    }
    let disks = desired.paths(key);
    let data = state.host(key).and_then(|host| host.files.get(&disks.data));
    let mut steps = vec![format!("! systemctl is-active --quiet {}", names::unit(cluster, key))];
    steps.extend(data.filter(|data| data.populated).map(|_| disks.move_aside_command()));
    steps.push(format!("rm -f {}", paths.join(" ")));
    steps.push("systemctl daemon-reload".to_owned());
    format!("systemctl disable --now {}; {}", units.join(" "), steps.join(" && "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, host_mut, key, observed, stop};

    /// The advice for node 1 of three, after the hosts of `nodes` have lost their ledgers.
    fn advice(nodes: &[&str], stopped: &[&str]) -> String {
        let configured = desired(3);
        let mut facts = observed(&configured);
        for node in stopped {
            stop(&mut facts, node);
        }
        for node in nodes {
            let host = host_mut(&mut facts, node);
            host.owner = None;
            host.files.values_mut().for_each(|file| file.owner.clear());
        }
        fallback(&ClusterState::new(&configured, &facts), &key("1"))
    }

    #[test]
    fn the_command_keeps_the_data() {
        let advice = advice(&["1"], &[]);
        let data = desired(3).paths(&key("1")).data;
        assert!(advice.contains(&format!("&& mv {data}/* ")), "{advice}");
        assert!(!advice.contains("rm -r"), "{advice}");
    }

    #[test]
    fn a_member_that_the_quorum_needs_is_not_told_to_rejoin() {
        for advice in [advice(&["1"], &["2"]), advice(&["1", "2"], &[])] {
            assert!(advice.contains("an outage: save a snapshot"), "{advice}");
            assert!(!advice.contains("apply to rejoin"), "{advice}");
        }
    }
}
