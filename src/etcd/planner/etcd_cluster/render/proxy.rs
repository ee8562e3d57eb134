//! The files of a member that reaches its peers through a temporary proxy (ADR 34).

use std::{fmt::Write as _, net::SocketAddr};

use formats::endpoint::Endpoint;

use crate::{
    config::address::{host_port, loopback},
    etcd_cluster::{
        change::Desired,
        names,
        render::{
            files::{InitialState, NO_PROXY},
            install::written,
            running::running_config,
        },
        state::{cluster::ClusterState, network::peer_urls::has_lost_address},
    },
    host::{
        item::Item,
        rendered_file::{RenderedFile, unit_path},
    },
    name::NodeKey,
};

/// The member's files for its new address, with the proxy. Writing its ordinary files removes the
/// proxy again.
pub fn written_with_proxy(state: &ClusterState<'_>, key: &NodeKey) -> Vec<Item> {
    let desired = state.desired;
    let member = names::unit(&desired.name, key);
    let proxy = names::proxy_unit(&desired.name, key);
    let mut routes = String::new();
    for (other, former) in &desired.change.former_places {
        let from = Endpoint::split(&former.peer_url).map_or("", |url| url.authority);
        let new = host_port(&desired.nodes[other].advertise, desired.peer_port);
        let to = if has_lost_address(state, other) { &new } else { from };
        let _ = write!(routes, " {from}={to}");
    }
    let unit = format!(
        "# Written by terraform-provider-etcd. The apply that completes the change of addresses \
         removes it.\n[Unit]\nDescription=Temporary peer proxy of \
         {member}\nPartOf={member}\n\n[Service]\nExecStart={} proxy \
         {}{routes}\nRestart=always\nRestartSec=2s\nNoNewPrivileges=yes\nProtectSystem=strict\n\
         ProtectHome=yes\nCapabilityBoundingSet=\n",
        names::TIMER_HELPER,
        address(desired, key)
    );
    let items =
        written(&running_config(state, key), key, InitialState::Existing).into_iter().map(|item| {
            match item {
                Item::Absent(path) if path == unit_path(&proxy) => {
                    Item::File(RenderedFile::unit(&proxy, unit.clone()))
                }
                Item::File(file) if file.path == unit_path(&member) => {
                    let content = file
                        .content
                        .replace(NO_PROXY, &environment(desired, key))
                        .replace("Wants=", &format!("Wants={proxy} "));
                    Item::File(RenderedFile { content, ..file })
                }
                other => other,
            }
        });
    items.collect()
}

/// Whether the member's unit has the proxy for the configured addresses.
pub(crate) fn has_proxy(state: &ClusterState<'_>, key: &NodeKey) -> bool {
    let file = state
        .host(key)
        .and_then(|host| host.files.get(&unit_path(&names::unit(&state.desired.name, key))));
    file.and_then(|file| file.content.as_ref())
        .is_some_and(|unit| unit.contains(&environment(state.desired, key)))
}

/// The cluster has claimed the peer port, and its member does not use it on the loopback interface.
fn address(desired: &Desired, key: &NodeKey) -> SocketAddr {
    (loopback(desired.nodes[key].address), desired.peer_port).into()
}

/// The new peer URLs bypass the proxy, and so does the gateway's connection to its own member.
fn environment(desired: &Desired, key: &NodeKey) -> String {
    let peers = desired.nodes.values().map(|node| host_port(&node.advertise, desired.peer_port));
    // The gateway connects to the address that the member binds, even if that is a wildcard.
    let bound = desired.client_address.of(&desired.nodes[key])[0];
    let own = SocketAddr::from((bound, desired.client_port));
    format!(
        "Environment=HTTPS_PROXY=http://{} NO_PROXY={},{own}",
        address(desired, key),
        peers.collect::<Vec<_>>().join(",")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::{
        fixture::{desired, key},
        spec::client_address::ClientAddress,
    };

    #[test]
    fn the_gateway_of_a_member_on_all_addresses_bypasses_the_proxy() {
        let on_all = desired(3).with(|next| next.client_address = ClientAddress::All);
        let line = environment(&on_all, &key("1"));
        assert!(line.ends_with(",0.0.0.0:2379"), "{line}");
    }
}
