//! What the infrastructure does to the machines under the provider.

use formats::name::NodeKey;

use super::{
    config::Node,
    names,
    world::{Host, World},
};

impl Host {
    /// Whether its member panics at the leader's first heartbeat.
    pub(crate) fn has_stale_data(&self) -> bool {
        self.data.is_some_and(|data| Some(data.member_id) == self.reverted_member)
    }

    /// Whether the machine no longer has the address in a URL.
    pub(crate) fn has_lost_address(&self, url: &str) -> bool {
        self.former_addresses.iter().any(|address| url.contains(&format!("//{address}:")))
    }
}

impl World {
    /// An address that no host has had.
    pub(crate) fn next_address(&mut self) -> String {
        self.added_hosts += 1;
        format!("10.0.2.{}", self.added_hosts)
    }

    pub(crate) fn power_off(&mut self, key: &NodeKey) {
        self.host(key).is_powered = false;
        self.host(key).locks.clear();
        self.unit(key).process = None;
    }

    /// Changes a machine, and the cluster's node on it.
    fn change_machine(&mut self, key: &NodeKey, node: Node) {
        if let Some(configured) = self.desired.nodes.get_mut(key) {
            configured.clone_from(&node);
        }
        self.nodes.insert(key.clone(), node);
    }

    /// Gives `key` an empty machine at a new address. Its previous one is destroyed.
    pub(crate) fn assign_new_host(&mut self, key: &NodeKey) {
        self.note_lost_host(key);
        let node = Node::at(self.next_address());
        self.change_machine(key, node);
        if let Some(previous) = self.hosts.insert(key.clone(), Host::empty(key)) {
            previous.online.send_replace(false);
        }
    }

    /// Replaces a machine with an empty one at the same address.
    pub(crate) fn rebuild(&mut self, key: &NodeKey) {
        let Node { host, address, .. } = self.nodes[key].clone();
        let node = Node { host, address, ..Node::at(self.next_address()) };
        self.change_machine(key, node);
        self.reinstall(key);
    }

    /// Boots a machine from a snapshot of its disk that predates the last applies and the member's
    /// last writes.
    pub(crate) fn revert_disk(&mut self, key: &NodeKey) {
        self.unit(key).process = None;
        let host = self.host(key);
        host.files.retain(|path, _| !path.starts_with(names::GENERATIONS));
        host.reverted_member = host.data.map(|data| data.member_id);
    }

    /// Moves a machine to another address. It keeps its disk.
    pub(crate) fn readdress(&mut self, key: &NodeKey, address: String) {
        let former = self.nodes[key].clone();
        self.host(key).former_addresses.extend(former.addresses());
        self.host(key).former_addresses.retain(|lost| *lost != address);
        self.change_machine(key, Node { host: address.clone(), address, ..former });
    }

    /// A copy of the machine takes its place, and generates its own ID.
    pub(crate) fn renew_machine_id(&mut self, key: &NodeKey) {
        let machine_id = Node::at(self.next_address()).machine_id;
        self.change_machine(key, Node { machine_id, ..self.nodes[key].clone() });
    }

    /// Gives the machine of `key` a copy of another one's disk. The copied services cannot bind
    /// their addresses.
    pub(crate) fn copy_disk(&mut self, original: &NodeKey, key: &NodeKey) {
        let Host {
            files,
            recorded,
            certificates,
            users,
            directories,
            data_user,
            ledger,
            claims,
            ..
        } = self.hosts[original].clone();
        *self.host(key) = Host {
            files,
            recorded,
            certificates,
            users,
            directories,
            data_user,
            ledger,
            claims,
            ..Host::empty(key)
        };
        let machine_id = self.nodes[original].machine_id.clone();
        self.change_machine(key, Node { machine_id, ..self.nodes[key].clone() });
    }
}
