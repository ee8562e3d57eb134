//! Detects hosts that have a member's files but no ledger entry for them.

use formats::pki::role::Role;

use crate::{
    etcd_cluster::{
        change::Desired,
        names,
        render::files::{InitialState, files},
        state::cluster::ClusterState,
    },
    name::NodeKey,
    observation::facts::FileFact,
};

/// Nodes whose host has their configuration file but no ledger entry, because both copies of the
/// ledger were lost. All files there count as unmanaged, so the provider does not touch them.
pub(crate) fn forgotten<'a>(state: &ClusterState<'a>) -> Vec<&'a NodeKey> {
    let is_forgotten = |key: &&NodeKey| {
        state.host(key).is_some_and(|host| {
            let file = host.files.get(&state.desired.configuration_path(key));
            let is_unowned = |file: &FileFact| file.owner.is_empty();
            host.owner.is_none() && host.journal.is_none() && file.is_some_and(is_unowned)
        })
    };
    state.nodes().filter(is_forgotten).collect()
}

/// Nodes whose host has only their data directory, typically after a reinstall that kept the data
/// disk.
pub(crate) fn orphaned<'a>(state: &ClusterState<'a>) -> Vec<&'a NodeKey> {
    let is_orphaned = |key: &&NodeKey| {
        state.host(key).is_some_and(|host| {
            let data = host.files.get(&state.desired.paths(key).data);
            host.owner.is_none()
                && host.journal.is_none()
                && data.is_some_and(|data| data.owner.is_empty() && data.populated)
        })
    };
    let forgotten = forgotten(state);
    let nodes = state.nodes().filter(is_orphaned);
    nodes.filter(|key| !forgotten.contains(key)).collect()
}

/// The shell command that removes a member and its own files from a host without a ledger, so that
/// the node can rejoin. Shared files are left in place: they are adopted if their content is as
/// expected.
pub(crate) fn cleanup_command(desired: &Desired, key: &NodeKey) -> String {
    let cluster = &desired.name;
    let timers = Role::ALL.map(|role| format!("{}.timer", names::renewal(cluster, role.as_str())));
    let mut units = vec![names::unit(cluster, key)];
    units.extend(timers);
    let mut paths = desired.paths(key).directories();
    let written = files(desired, key, &desired.nodes[key], InitialState::Existing);
    paths.extend(written.into_iter().map(|file| file.path));
    paths.push(names::tmpfiles_rule(cluster));
    for role in Role::ALL {
        let stem = desired.certificate_stem(key, role.as_str());
        paths.extend([format!("{stem}.crt"), format!("{stem}.key")]);
    }
    format!(
        "systemctl disable --now {}; rm -rf {}; systemctl daemon-reload",
        units.join(" "),
        paths.join(" ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{bare, desired, host_mut, key, lose, observed};

    #[test]
    fn distinguishes_a_lost_ledger_from_an_empty_host() {
        let desired = desired(3);
        let mut facts = observed(&desired);
        assert_eq!(forgotten(&ClusterState::new(&desired, &facts)), [] as [&NodeKey; 0]);
        lose(&mut facts, "1");
        *host_mut(&mut facts, "2") = bare(&desired, &key("2"));
        let host = host_mut(&mut facts, "3");
        host.owner = None;
        assert_eq!(
            forgotten(&ClusterState::new(&desired, &facts)),
            [] as [&NodeKey; 0],
            "another's file"
        );
        for file in host_mut(&mut facts, "3").files.values_mut() {
            file.owner.clear();
        }
        assert_eq!(forgotten(&ClusterState::new(&desired, &facts)), [&key("3")]);
        assert_eq!(orphaned(&ClusterState::new(&desired, &facts)), [] as [&NodeKey; 0]);
        // The host was reinstalled and kept its data disk.
        let host = host_mut(&mut facts, "3");
        let data = desired.paths(&key("3")).data;
        host.files.retain(|path, _| *path == data);
        host.files.get_mut(&data).expect("data").populated = true;
        assert_eq!(forgotten(&ClusterState::new(&desired, &facts)), [] as [&NodeKey; 0]);
        assert_eq!(orphaned(&ClusterState::new(&desired, &facts)), [&key("3")]);
    }
}
