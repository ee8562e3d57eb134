//! What people change in a configuration of a cluster that runs: its version, its nodes, and where they listen.

use formats::name::NodeKey;
use semver::Version;

use super::{
    config::{Config, Node},
    world::{Host, World},
};

/// Versions that a cluster goes to.
const VERSIONS: [Version; 3] = [
    Version::new(3, 5, 35),
    Version::new(3, 6, 16),
    Version::new(3, 7, 3),
];

impl World {
    pub(super) fn another_version(&mut self) -> &'static str {
        // Two members can never be restarted.
        if self.desired.nodes.len() == 2 || self.has_other_places() {
            return "the same version";
        }
        self.desired.version = self.choose(&VERSIONS);
        "perhaps another version"
    }

    /// Nodes that come, go, or are on another machine from now on.
    pub(super) fn other_nodes(&mut self) -> &'static str {
        // The plan refuses other nodes until the state has the last restore.
        let restores = self
            .applied
            .as_ref()
            .is_some_and(|applied| applied.restore != self.desired.restore);
        if !self.has_applied_nodes || self.has_other_places() || self.gets_other_data() || restores
        {
            return "the nodes were changed already";
        }
        let keys: Vec<NodeKey> = self.desired.nodes.keys().cloned().collect();
        // The nodes may have been changed while the last apply ran, and the plan refuses two exchanges at once.
        let exchanges = self.applied.as_ref().is_some_and(|applied| {
            applied.has_node_missing_from(&self.desired)
                && self.desired.has_node_missing_from(applied)
        });
        let what = match self.choose(&["add", "remove", "replace-host", "exchange"]) {
            "replace-host" | "exchange" if exchanges => return "a node is being exchanged already",
            "add" => {
                // Never two members: what is pending could not be done any more.
                let count = if keys.len() == 1 { 2 } else { 1 };
                for _ in 0..count {
                    self.add_node();
                }
                "nodes more"
            }
            "remove" if keys.len() > 3 || keys.len() == 2 => {
                let key = self.choose(&keys);
                self.desired.nodes.remove(&key);
                "a node less"
            }
            "replace-host" => {
                let key = self.choose(&keys);
                if !self.throw_away(&key) {
                    return "nobody can be spared for another machine";
                }
                "another machine"
            }
            "exchange" if keys.len() > 2 => {
                self.add_node();
                let key = self.choose(&keys);
                self.desired.nodes.remove(&key);
                "one node for another"
            }
            _ => return "the same nodes",
        };
        self.has_applied_nodes = false;
        what
    }

    /// Whether members are still to get other ports, addresses or disks: until then nothing else changes that restarts them all.
    pub(super) fn has_other_places(&self) -> bool {
        self.applied.as_ref().is_some_and(|applied| {
            let mut nodes = applied.nodes.iter().filter_map(|(key, was)| {
                let now = self.desired.nodes.get(key)?;
                (now.host == was.host).then_some((was, now))
            });
            applied.ports() != self.desired.ports()
                || applied.disks != self.desired.disks
                || nodes.any(|(was, now)| was.address != now.address)
        })
    }

    /// Other ports, or other addresses of the same machines.
    pub(super) fn other_places(&mut self) -> &'static str {
        let is_alone = self.applied.as_ref().is_some_and(|applied| {
            let hosts = |desired: &Config| {
                let nodes = desired.nodes.iter();
                let hosts = nodes.map(|(key, node)| (key.clone(), node.host.clone()));
                hosts.collect::<Vec<_>>()
            };
            applied.version == self.desired.version
                && applied.restore == self.desired.restore
                && applied.disks == self.desired.disks
                && hosts(applied) == hosts(&self.desired)
        });
        // Two members can never be restarted.
        if !is_alone || self.desired.nodes.len() == 2 {
            return "the same ports";
        }
        self.desired.client_port = self.choose(&[2379, 2479]);
        self.desired.peer_port = self.choose(&[2380, 2480]);
        let which =
            usize::from(self.choose(&["first-address", "second-address"]) == "second-address");
        for node in self.desired.nodes.values_mut() {
            let addresses = node.addresses();
            node.address.clone_from(&addresses[which]);
        }
        self.nodes.extend(self.desired.nodes.clone());
        "perhaps other ports and addresses"
    }

    /// Other directories for the data, also while it is on its way to some.
    pub(super) fn other_disks(&mut self) -> &'static str {
        let is_alone = self.applied.as_ref().is_some_and(|applied| {
            applied.version == self.desired.version
                && applied.restore == self.desired.restore
                && applied.nodes == self.desired.nodes
        });
        if !is_alone || self.desired.nodes.len() < 3 {
            return "the same disks";
        }
        self.choose(&["/var/lib/etcd", "/srv/data"])
            .clone_into(&mut self.desired.disks.data);
        self.desired.disks.wal = (self.choose(&["separate-wal", "no-separate-wal"])
            == "separate-wal")
            .then(|| "/srv/wal".to_owned());
        "perhaps other disks"
    }

    /// A node under the next free number.
    pub(super) fn add_node(&mut self) {
        let mut keys = (1..).map(|number: u8| NodeKey::parse(&number.to_string()).expect("a key"));
        let key = keys.find(|key| !self.desired.nodes.contains_key(key));
        let key = key.expect("numbers do not end so soon");
        if !self.nodes.contains_key(&key) {
            self.give_machine(&key);
        }
        self.desired
            .nodes
            .insert(key.clone(), self.nodes[&key].clone());
    }

    /// A machine that nobody had before.
    fn give_machine(&mut self, key: &NodeKey) {
        self.machines += 1;
        let address = format!("10.0.2.{}", self.machines);
        self.nodes.insert(key.clone(), Node::at(address));
        self.hosts.insert(key.clone(), Host::bare(key));
    }

    /// Loses the machine of a node for good, and gives it another one; `false` if the cluster would not survive it.
    fn throw_away(&mut self, key: &NodeKey) -> bool {
        let votes = self.hosts[key]
            .data
            .is_some_and(|data| self.votes(data.member_id));
        let owners = self.hosts.values().filter(|host| host.owner.is_some());
        if (votes && self.spare() == 0) || owners.count() < 2 {
            return false;
        }
        self.hosts[key].line.send_replace(false);
        self.give_machine(key);
        self.desired
            .nodes
            .insert(key.clone(), self.nodes[key].clone());
        true
    }
}
