//! The `etcd_cluster` resource as the user has written it.

use std::collections::BTreeMap;

use formats::name::NodeKey;
use model::Value;
use planner::host::rendered_file::sha256;
use semver::Version;
use tf_plugin::provider::Resource;

use super::{event::Setup, names, pki::Authority, restore::backup};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Node {
    pub(crate) host: String,
    pub(crate) address: String,
    pub(crate) client_address: Option<String>,
    /// The ID of the virtual machine, from which its host key follows.
    pub(crate) machine: String,
    /// The content of /etc/machine-id, which a clone shares with its original.
    pub(crate) machine_id: String,
}

impl Node {
    pub(crate) fn at(host: String) -> Self {
        Self {
            address: host.clone(),
            client_address: None,
            machine: format!("vm-{host}"),
            machine_id: format!("machine-{host}"),
            host,
        }
    }

    pub(crate) fn host_key(&self) -> String {
        format!("SHA256:{}", &sha256(self.machine.as_bytes())[..43])
    }

    /// Every host has two addresses.
    pub(crate) fn addresses(&self) -> [String; 2] {
        [self.host.clone(), self.host.replacen("10.0.", "10.1.", 1)]
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Restore {
    pub(crate) from: String,
    pub(crate) trigger: Option<String>,
}

impl Restore {
    /// Whether it forces a new cluster from a member's data, instead of reading a backup.
    pub(crate) fn is_from_member(&self) -> bool {
        self.from.starts_with("member:")
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Disks {
    pub(crate) data: String,
    pub(crate) wal: Option<String>,
}

/// The attributes `take_over` and `converge`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Takeover {
    Off,
    Adopt,
    Converge,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Config {
    pub(crate) version: Version,
    pub(crate) nodes: BTreeMap<NodeKey, Node>,
    pub(crate) ca: Authority,
    /// One of the two addresses of the CA.
    pub(crate) ca_host: &'static str,
    pub(crate) client_port: u16,
    pub(crate) peer_port: u16,
    pub(crate) snapshot_count: u32,
    pub(crate) user: Option<String>,
    pub(crate) disks: Disks,
    pub(crate) restore: Option<Restore>,
    pub(crate) takeover: Takeover,
    pub(crate) retire: Vec<String>,
    pub(crate) join_endpoints: Vec<String>,
    pub(crate) clients_moved: bool,
}

impl Config {
    pub(crate) fn new(setup: &Setup) -> Self {
        let node = |number: usize| {
            let key = NodeKey::parse(&number.to_string()).expect("a node key");
            (key, Node::at(format!("10.0.1.{}", 10 + number)))
        };
        Self {
            version: Version::parse(&setup.version).expect("a version"),
            nodes: (1..=setup.members).map(node).collect(),
            ca: Authority::Main,
            ca_host: Authority::Main.hosts()[0],
            client_port: 2379,
            peer_port: 2380,
            snapshot_count: 10_000,
            user: None,
            disks: Disks { data: "/var/lib/etcd-members".to_owned(), wal: None },
            restore: setup.from_backup.then(|| Restore { from: backup(100), trigger: None }),
            takeover: if setup.unmanaged { Takeover::Adopt } else { Takeover::Off },
            retire: Vec::new(),
            join_endpoints: Vec::new(),
            clients_moved: false,
        }
    }

    pub(crate) fn user(&self) -> &str {
        self.user.as_deref().unwrap_or(names::USER)
    }

    pub(crate) fn ports(&self) -> [u16; 2] {
        [self.client_port, self.peer_port]
    }

    pub(crate) fn peer_url(&self, node: &Node) -> String {
        format!("https://{}:{}", node.address, self.peer_port)
    }

    pub(crate) fn client_url(&self, node: &Node) -> String {
        format!(
            "https://{}:{}",
            node.client_address.as_ref().unwrap_or(&node.address),
            self.client_port
        )
    }

    /// Whether `other` lacks one of these nodes, or has it on another host.
    pub(crate) fn has_node_missing_from(&self, other: &Self) -> bool {
        let mut nodes = self.nodes.iter();
        nodes.any(|(key, node)| other.nodes.get(key).is_none_or(|same| same.host != node.host))
    }

    fn issuer(&self) -> Value {
        let node = Value::object([
            ("key", Value::string("1")),
            ("host", Value::string(self.ca_host)),
            ("port", Value::Null),
            ("user", Value::Null),
            ("ssh_profile", Value::Null),
            ("host_key", Value::Null),
        ]);
        Value::object([
            ("name", Value::string(self.ca.name())),
            ("provisioner", Value::string("etcd-provisioner")),
            ("directory", Value::string("/etc/step-ca")),
            ("port", Value::integer(9000_u16)),
            ("root_fingerprint", Value::string(self.ca.fingerprint())),
            ("stable_serial_numbers", Value::Bool(true)),
            ("urls", Value::strings([format!("https://{}:9000", self.ca_host)])),
            ("nodes", Value::List(vec![node])),
        ])
    }

    /// The value that Terraform Core sends to the provider.
    pub(crate) fn to_value(&self, resource: &dyn Resource) -> Value {
        let nodes = self.nodes.iter().map(|(key, node)| {
            let node = Value::object([
                ("host", Value::string(&node.host)),
                ("address", Value::string(&node.address)),
            ]);
            (key.as_str(), node)
        });
        let restore = self.restore.as_ref().map_or(Value::Null, |restore| {
            let unset = ["gone_nodes", "cluster", "identity", "passphrase", "kms_endpoint", "s3"];
            let mut block = Value::object(unset.map(|name| (name, Value::Null)));
            block.set("from", Value::string(&restore.from));
            block.set("trigger", Value::optional_string(restore.trigger.as_deref()));
            block
        });
        let block = resource.schema().block;
        let attributes = block.attributes.iter().map(|attribute| attribute.name);
        let blocks = block.blocks.iter().map(|nested| nested.name);
        let mut value = Value::object(attributes.chain(blocks).map(|name| (name, Value::Null)));
        value.set("name", Value::string(names::CLUSTER));
        value.set("version", Value::string(self.version.to_string()));
        value.set("nodes", Value::object(nodes));
        value.set("issuer", self.issuer());
        value.set("client_port", Value::integer(self.client_port));
        value.set("peer_port", Value::integer(self.peer_port));
        value.set("snapshot_count", Value::integer(i64::from(self.snapshot_count)));
        value.set("heartbeat_interval_ms", Value::integer(250));
        value.set("election_timeout_ms", Value::integer(5000));
        value.set("restore", restore);
        value.set("data_dir", Value::string(&self.disks.data));
        value.set("wal_dir", Value::optional_string(self.disks.wal.as_deref()));
        value.set("user", Value::optional_string(self.user.as_deref()));
        if self.takeover != Takeover::Off {
            value.set("take_over", Value::Bool(true));
        }
        if self.takeover == Takeover::Converge {
            value.set("converge", Value::string("now"));
        }
        if !self.join_endpoints.is_empty() {
            value.set("join_endpoints", Value::strings(self.join_endpoints.clone()));
            value.set("clients_moved", Value::Bool(self.clients_moved));
            value.set("deletion_protection", Value::Bool(false));
        }
        if !self.retire.is_empty() {
            value.set("retire", Value::strings(self.retire.clone()));
        }
        value
    }
}
