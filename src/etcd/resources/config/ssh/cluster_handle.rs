//! `cluster.ssh`: the SSH settings that a cluster passes to its schedules, snapshots and client
//! certificates.

use std::{collections::BTreeMap, net::IpAddr};

use model::{Attr, Diagnostics};
use planner::config::{
    cluster_handle::{ClusterHandle, MemberLogin},
    node::NodeConfig,
    nodes::Nodes,
};

use super::{Logins, access::Access, host_keys};
use crate::config::cluster_handle;

pub(super) fn has_settings(handle: &Attr<ClusterHandle>) -> bool {
    handle.known().is_some_and(|handle| !handle.ssh.is_null())
}

pub(super) fn without_settings(handle: &Attr<ClusterHandle>) -> Attr<ClusterHandle> {
    let mut handle = handle.clone();
    if let Some(handle) = handle.known_mut() {
        handle.ssh = Attr::Null;
    }
    handle
}

/// Sets `cluster.ssh` in the plan or state of a cluster.
pub(super) fn publish(values: &mut Access) {
    let pins = &values.host_keys;
    let login = |(key, node): (String, NodeConfig)| {
        // Dependents need `machine` only to reset their pins.
        let (machine, pinned_host_key) = match pins.entry(&key) {
            _ if pins.is_unknown() => (Attr::unknown(), Attr::unknown()),
            Some(pin) if node.host_key.is_none() => (node.machine.into(), pin.clone()),
            _ => (Attr::Null, Attr::Null),
        };
        let login = MemberLogin {
            port: node.port.into(),
            user: node.user.into(),
            ssh_profile: node.ssh_profile.into(),
            host_key: node.host_key.into(),
            pinned_host_key,
            machine,
        };
        (key, login)
    };
    if let Some(handle) = values.cluster.known_mut() {
        handle.ssh = values.nodes.entries.clone().into_iter().map(login).collect();
    }
}

/// The cluster's hosts with their SSH settings; unknown until all of them are known.
pub(super) fn nodes(handle: &Attr<ClusterHandle>) -> Nodes {
    let hosts = cluster_handle::nodes(handle);
    let Some(handle) = handle.known().filter(|handle| !hosts.is_unknown && !handle.ssh.is_null())
    else {
        return hosts;
    };
    let inherit = |(key, node): (String, NodeConfig)| {
        let address = handle.members.entry(&key)?.or_default().address.decided()?;
        let is_implied =
            node.host.parse::<IpAddr>().is_ok() && address.as_ref() == Some(&node.host);
        let login = handle.ssh.known()?.get(&key).map_or_default(Attr::or_default);
        let node = NodeConfig {
            address: if is_implied { None } else { address },
            port: login.port.decided()?,
            user: login.user.decided()?,
            ssh_profile: login.ssh_profile.decided()?,
            host_key: login.host_key.decided()?,
            machine: login.machine.decided()?,
            ..node
        };
        Some((key, node))
    };
    let nodes: Option<Nodes> = hosts.entries.into_iter().map(inherit).collect();
    nodes.unwrap_or_else(Nodes::unknown)
}

/// The SSH settings of the cluster's hosts, whose pinned host keys are enforced from now on.
pub(crate) fn member_nodes(
    logins: &Logins,
    handle: &Attr<ClusterHandle>,
) -> Result<BTreeMap<String, NodeConfig>, Diagnostics> {
    let members = nodes(handle);
    let diagnostics = members.check();
    if diagnostics.has_errors() {
        return Err(diagnostics);
    }
    enforce(logins, handle, &members);
    Ok(members.entries)
}

/// The handle to plan for a dependent. One that was stored without `ssh` is kept until the cluster
/// changes otherwise, so that upgrading the provider plans nothing.
pub(super) fn plan(prior: &Access, config: &Access) -> Attr<ClusterHandle> {
    let old = &prior.cluster;
    let new = &config.cluster;
    let logins = new.member(|handle| &handle.ssh);
    let has_pins = logins.entries().any(|(_, login)| !login.pinned_host_key.is_null());
    let stored = &prior.nodes;
    let keeps_nodes = !config.nodes.is_null()
        || stored.is_null()
        || cluster_handle::nodes(old).normalize(stored) == *stored;
    let is_same = !has_settings(old) && *old == without_settings(new);
    if is_same && keeps_nodes && !has_pins { old } else { new }.clone()
}

/// Enforces the cluster's pinned keys for those of `nodes` that are its hosts.
pub(super) fn enforce(logins: &Logins, handle: &Attr<ClusterHandle>, nodes: &Nodes) {
    let Some(handle) = handle.known() else { return };
    for (key, login) in handle.ssh.entries() {
        let host = handle.members.entry(key).and_then(|member| member.known()?.host.known());
        let is_member = |node: &&NodeConfig| {
            Some(&node.host) == host
                && node.port == login.port.cloned()
                && node.ssh_profile == login.ssh_profile.cloned()
        };
        for node in nodes.values().filter(is_member) {
            host_keys::enforce(logins, node, login.pinned_host_key.as_deref());
        }
    }
}

#[cfg(test)]
mod tests {
    use planner::config::cluster_handle::MemberHandle;

    use super::*;

    fn node(machine: Option<&str>) -> Nodes {
        let node = NodeConfig {
            host: "db".to_owned(),
            address: Some("10.0.1.11".to_owned()),
            port: Some(2202),
            machine: machine.map(str::to_owned),
            ..NodeConfig::default()
        };
        [("1".to_owned(), node)].into_iter().collect()
    }

    fn handle() -> ClusterHandle {
        let member = MemberHandle {
            host: "db".into(),
            address: "10.0.1.11".into(),
            ..MemberHandle::default()
        };
        let cluster = ClusterHandle {
            members: [("1", member)].into_iter().collect(),
            ..ClusterHandle::default()
        };
        let mut state =
            Access { nodes: node(Some("x")), cluster: cluster.into(), ..Access::default() };
        publish(&mut state);
        state.cluster.or_default()
    }

    #[test]
    fn dependents_inherit_the_settings_of_each_node() {
        assert_eq!(nodes(&handle().into()), node(None));
        assert!(nodes(&Attr::unknown()).is_unknown);
    }

    #[test]
    fn an_upgrade_keeps_the_stored_handle_until_the_cluster_changes() {
        let stored = without_settings(&handle().into());
        let prior = Access { nodes: nodes(&stored), cluster: stored.clone(), ..Access::default() };
        let planned = |handle: &ClusterHandle| {
            plan(&prior, &Access { cluster: handle.clone().into(), ..Access::default() })
        };
        assert_eq!(planned(&handle()), stored);
        let login = MemberLogin { pinned_host_key: Attr::unknown(), ..MemberLogin::default() };
        let pending = ClusterHandle { ssh: [("1", login)].into_iter().collect(), ..handle() };
        let changed = ClusterHandle { client_port: 2381.into(), ..handle() };
        for new in [pending, changed] {
            assert_eq!(planned(&new), Attr::Known(new));
        }
    }
}
