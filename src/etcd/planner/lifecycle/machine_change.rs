//! The table of what a change of a node's settings says about its machine.

use crate::config::node::{Node, NodeConfig};

/// What a change of a node's `host`, `address`, `machine` and `host_key` means to each caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "they are the columns of a table")]
pub struct MachineChange {
    /// The node keeps its place, because its `host` or its address is unchanged.
    pub keeps_host: bool,
    /// The machine is declared to be another one, so the plan cannot rely on the refresh.
    pub is_replaced: bool,
    /// The user expects another machine or host key than the refresh did, so an empty machine is a
    /// rebuilt one.
    pub is_announced: bool,
    /// An apply waits until the machine has booted.
    pub awaits_boot: bool,
    /// A host key that was trusted on first use stays pinned.
    pub keeps_pin: bool,
}

impl MachineChange {
    /// For the settings as they are written.
    pub fn between(was: &NodeConfig, now: &NodeConfig) -> Self {
        let address = |node: &NodeConfig| node.address.clone().unwrap_or_else(|| node.host.clone());
        let mut change = Self::table(
            [was.machine.as_deref(), now.machine.as_deref()],
            was.host == now.host,
            address(was) == address(now),
            // Tunnels reach several machines under one name.
            was.port == now.port || was.address == now.address,
        );
        change.is_announced |= was.host_key != now.host_key;
        change
    }

    /// For validated nodes, which have no SSH settings.
    pub(crate) fn between_nodes(was: &Node, now: &Node) -> Self {
        let machines = [was.machine.as_deref(), now.machine.as_deref()];
        Self::table(machines, was.host == now.host, was.address == now.address, true)
    }

    /// A first `machine` may name the existing machine or a new one. Callers that would risk data
    /// or wait in vain assume the former, and those that would refuse a new machine, the latter.
    #[rustfmt::skip]
    fn table(
        machines: [Option<&str>; 2], same_host: bool, same_address: bool, same_tunnel: bool,
    ) -> Self {
        let (is_replaced, is_announced, awaits_boot, keeps_pin) = match machines {
            [_, None]                 => (false, false, false, same_host && same_tunnel),
            [was, now] if was == now  => (false, false, false, true),
            [None, Some(_)]           => (false, true,  !same_host, false),
            [Some(_), Some(_)]        => (true,  true,  true,  false),
        };
        let keeps_host = same_host || same_address;
        Self { keeps_host, is_replaced, is_announced, awaits_boot, keeps_pin }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_first_machine_resets_the_pin_but_replaces_nothing() {
        let node = |host: &str, machine: Option<&str>| NodeConfig {
            host: host.to_owned(),
            machine: machine.map(str::to_owned),
            ..NodeConfig::default()
        };
        let (unnamed, named) = (node("a", None), node("a", Some("vm1")));
        let unchanged = MachineChange::between(&named, &named);
        assert_eq!(MachineChange::between(&named, &unnamed), unchanged);
        let first = MachineChange { is_announced: true, keeps_pin: false, ..unchanged };
        assert_eq!(MachineChange::between(&unnamed, &named), first);
        let moved = MachineChange { keeps_host: false, awaits_boot: true, ..first };
        assert_eq!(MachineChange::between(&unnamed, &node("b", Some("vm1"))), moved);
        let replaced = MachineChange { is_replaced: true, awaits_boot: true, ..first };
        assert_eq!(MachineChange::between(&named, &node("a", Some("vm2"))), replaced);
    }
}
