//! Changes to the configuration of a running cluster: version, nodes, addresses and disks.

use formats::name::NodeKey;
use semver::Version;

use super::{config::Config, world::World};

pub(crate) const VERSIONS: [Version; 3] =
    [Version::new(3, 5, 37), Version::new(3, 6, 18), Version::new(3, 7, 5)];

impl World {
    pub(crate) fn change_version(&mut self) -> &'static str {
        // A cluster of two cannot restart a member.
        if self.desired.nodes.len() == 2 || self.has_pending_relocation() {
            return "version cannot change now";
        }
        self.desired.version = self.choose(&VERSIONS);
        "version is set"
    }

    /// Adds, removes or replaces nodes.
    pub(crate) fn change_nodes(&mut self) -> &'static str {
        // The plan refuses to change nodes until the last restore is in the state.
        let restores =
            self.applied.as_ref().is_some_and(|applied| applied.restore != self.desired.restore);
        if !self.has_applied_nodes
            || self.has_pending_relocation()
            || self.is_recovering()
            || restores
        {
            return "a change of nodes is pending";
        }
        let keys: Vec<NodeKey> = self.desired.nodes.keys().cloned().collect();
        // The nodes may have changed during the last apply, and the plan refuses two exchanges at
        // once.
        let exchanges = self.applied.as_ref().is_some_and(|applied| {
            applied.has_node_missing_from(&self.desired)
                && self.desired.has_node_missing_from(applied)
        });
        let what = match self.choose(&["add", "remove", "replace-host", "exchange"]) {
            "replace-host" | "exchange" if exchanges => return "an exchange of nodes is pending",
            "add" => {
                // Skip a size of two, at which pending restarts would be refused.
                let count = if keys.len() == 1 { 2 } else { 1 };
                for _ in 0..count {
                    self.add_node();
                }
                "nodes are added"
            }
            "remove" if keys.len() > 3 || keys.len() == 2 => {
                let key = self.choose(&keys);
                self.desired.nodes.remove(&key);
                "a node is removed"
            }
            "replace-host" => {
                let key = self.choose(&keys);
                if !self.replace_host(&key) {
                    return "the cluster cannot lose this host";
                }
                "a host is replaced"
            }
            "exchange" if keys.len() > 2 => {
                self.add_node();
                let key = self.choose(&keys);
                self.desired.nodes.remove(&key);
                "a node is exchanged"
            }
            _ => return "nodes are unchanged",
        };
        self.has_applied_nodes = false;
        what
    }

    /// The configurations from which the next plan may start: that of the state, and that of an
    /// apply in progress.
    pub(crate) fn possible_states(&self) -> impl Iterator<Item = &Config> {
        self.applied.iter().chain(&self.planned)
    }

    /// Whether a change of ports, addresses or disks is pending. No other change that restarts all
    /// members is made meanwhile.
    pub(crate) fn has_pending_relocation(&self) -> bool {
        self.possible_states().any(|applied| {
            let mut nodes = applied.nodes.iter().filter_map(|(key, was)| {
                let now = self.desired.nodes.get(key)?;
                (now.host == was.host).then_some((was, now))
            });
            applied.ports() != self.desired.ports()
                || applied.disks != self.desired.disks
                || nodes.any(|(was, now)| was.address != now.address)
        })
    }

    /// Changes the ports, or moves the members to the other addresses of their hosts.
    pub(crate) fn change_addresses(&mut self) -> &'static str {
        let is_only_change = self.applied.as_ref().is_some_and(|applied| {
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
        // A cluster of two cannot restart a member.
        if !is_only_change || self.desired.nodes.len() == 2 {
            return "addresses cannot change now";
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
        "ports and addresses are set"
    }

    /// Changes `data_dir` and `wal_dir`, even if an earlier change of them is still in progress.
    pub(crate) fn change_disks(&mut self) -> &'static str {
        let is_only_change = self.applied.as_ref().is_some_and(|applied| {
            applied.version == self.desired.version
                && applied.restore == self.desired.restore
                && applied.nodes == self.desired.nodes
        });
        if !is_only_change || self.desired.nodes.len() < 3 {
            return "disks cannot change now";
        }
        self.choose(&["/var/lib/etcd", "/var/lib/etcd-members", "/srv/data"])
            .clone_into(&mut self.desired.disks.data);
        self.desired.disks.wal = (self.choose(&["separate-wal", "no-separate-wal"])
            == "separate-wal")
            .then(|| "/srv/wal".to_owned());
        "disks are set"
    }

    /// Adds a node with the lowest unused number as its key.
    pub(crate) fn add_node(&mut self) {
        let mut keys = (1..).map(|number: u8| NodeKey::parse(&number.to_string()).expect("a key"));
        let key = keys.find(|key| !self.desired.nodes.contains_key(key));
        let key = key.expect("an unused number");
        if !self.nodes.contains_key(&key) {
            self.assign_new_host(&key);
        }
        self.desired.nodes.insert(key.clone(), self.nodes[&key].clone());
    }

    /// Destroys the host of a node and gives the node a new one. Returns false if the cluster would
    /// not survive that.
    pub(crate) fn replace_host(&mut self, key: &NodeKey) -> bool {
        let votes = self.hosts[key].data.is_some_and(|data| self.votes(data.member_id));
        let owners = self.hosts.values().filter(|host| host.has_cluster());
        if (votes && self.spare_voters() == 0) || owners.count() < 2 {
            return false;
        }
        self.assign_new_host(key);
        true
    }
}
