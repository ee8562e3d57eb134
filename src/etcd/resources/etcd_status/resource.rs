//! A resource to observe, read from a state file or from the ledger of a host.

use std::collections::{BTreeMap, BTreeSet};

use host::proto::ObserveRequest;
use model::{Diagnostics, Model as _, Value};
use planner::{
    config::node::NodeConfig,
    etcd_backup_schedule, etcd_client_certificate, etcd_cluster, etcd_rbac, etcd_step_ca,
    lifecycle::{
        check::CheckStage,
        on_hosts::{OnHosts, OnHostsExt as _},
    },
    name::{Name, NodeKey},
    release::checksums::Archives,
};

use crate::{
    config::ssh::StoredLogin,
    etcd_backup_schedule::EtcdBackupSchedule,
    etcd_client_certificate::EtcdClientCertificate,
    etcd_cluster::{EtcdCluster, observe::with_network},
    etcd_step_ca::EtcdStepCa,
    on_hosts::{ResourceType, generation, read_only::ExpectedLogin},
};

/// How many facts are collected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Depth<'a> {
    /// The facts that a refresh collects.
    Status,
    /// Also the latest backup in the bucket, if a host that may have taken it is unreachable.
    StatusCommand,
    /// Also the latest steps of applies.
    Watch,
    /// Also the facts that `doctor` needs, for the clusters with this name.
    Diagnosis(&'a str),
}

impl Depth<'_> {
    pub(super) fn diagnoses(self, cluster: &Name) -> bool {
        self == Depth::Diagnosis(cluster.as_str())
    }
}

/// What to observe.
#[derive(Default)]
pub(crate) struct Scope {
    /// Resources from state files.
    pub(crate) resources: Vec<Resource>,
    /// Their users and roles, by the cluster's ID.
    pub(crate) users: BTreeMap<String, etcd_rbac::Desired>,
    /// Hosts whose managed resources are all included.
    pub(crate) hosts: Vec<NodeConfig>,
    /// Whether an apply may have changed the resources since their states were read. The hosts'
    /// records of their settings then take precedence.
    pub(crate) is_stale: bool,
    /// How the provider blocks of the states have logged in.
    pub(crate) logins: Vec<ProviderLogin>,
}

/// The login of one provider block.
#[derive(Clone, Default)]
pub(crate) struct ProviderLogin {
    /// That of its latest apply. Only a resource that changes stores a new one.
    pub(crate) stored: Option<StoredLogin>,
    /// The hosts of its resources.
    pub(crate) hosts: BTreeSet<String>,
}

impl ProviderLogin {
    pub(super) fn add(&mut self, resource: &Resource, stored: Option<StoredLogin>) {
        self.hosts.extend(resource.nodes.values().map(|node| node.host.clone()));
        self.stored = self.stored.take().into_iter().chain(stored).max_by_key(|one| one.at_ms);
    }
}

#[derive(Clone)]
pub(crate) struct Resource {
    pub(crate) desired: Desired,
    pub(crate) nodes: BTreeMap<String, NodeConfig>,
    /// That of its state, if it has one.
    pub(crate) generation: Option<u32>,
    pub(super) login: ExpectedLogin,
}

#[derive(Clone)]
pub(crate) enum Desired {
    Cluster(Box<etcd_cluster::Desired>),
    Authority(Box<etcd_step_ca::Desired>),
    Schedule(Box<etcd_backup_schedule::Desired>),
    Client(Box<etcd_client_certificate::Desired>),
}

fn read_as<K: ResourceType>(
    values: &Value,
    wrap: fn(Box<K::Desired>) -> Desired,
) -> Option<Resource> {
    // The provider block's checksums are not in the state, so binaries are not compared with them
    // here.
    let config = K::Config::of(values);
    let read = K::read(&config, &Archives::default(), &mut Diagnostics::new());
    let desired = read.desired?;
    let login = ExpectedLogin::of::<K>(&config, &desired);
    let generation = generation::own(config.as_ref());
    Some(Resource {
        desired: wrap(Box::new(desired)),
        nodes: read.nodes.entries,
        generation,
        login,
    })
}

impl Resource {
    /// Returns `None` if the resource type has no status or the values are invalid.
    pub(crate) fn read(kind: &str, values: &Value) -> Option<Self> {
        match kind {
            etcd_cluster::Desired::KIND => read_as::<EtcdCluster>(values, Desired::Cluster),
            etcd_step_ca::Desired::KIND => read_as::<EtcdStepCa>(values, Desired::Authority),
            etcd_backup_schedule::Desired::KIND => {
                read_as::<EtcdBackupSchedule>(values, Desired::Schedule)
            }
            etcd_client_certificate::Desired::KIND => {
                read_as::<EtcdClientCertificate>(values, Desired::Client)
            }
            _ => None,
        }
    }

    /// The owner name in the ledger, and the resource ID.
    pub(crate) fn identity(&self) -> (String, String) {
        fn of<D: OnHosts>(desired: &D) -> (String, String) {
            (desired.owner(), desired.id().to_owned())
        }
        match &self.desired {
            Desired::Cluster(desired) => of(&**desired),
            Desired::Authority(desired) => of(&**desired),
            Desired::Schedule(desired) => of(&**desired),
            Desired::Client(desired) => of(&**desired),
        }
    }

    /// The ID of this cluster, or of the cluster that this resource belongs to. `None` for a CA.
    pub(crate) fn cluster_id(&self) -> Option<&str> {
        match &self.desired {
            Desired::Cluster(desired) => Some(&desired.id),
            Desired::Authority(_) => None,
            Desired::Schedule(desired) => Some(&desired.cluster.id),
            Desired::Client(desired) => Some(&desired.cluster.id),
        }
    }

    pub(super) fn request(&self, key: &NodeKey, depth: Depth<'_>) -> ObserveRequest {
        match &self.desired {
            Desired::Cluster(desired) if depth.diagnoses(&desired.name) => {
                diagnosis_request(desired, key)
            }
            Desired::Cluster(desired) => cluster_request(desired, key),
            Desired::Authority(desired) => EtcdStepCa::request(desired, key, CheckStage::Read),
            Desired::Schedule(desired) => {
                EtcdBackupSchedule::request(desired, key, CheckStage::Read)
            }
            Desired::Client(desired) => {
                EtcdClientCertificate::request(desired, key, CheckStage::Read)
            }
        }
    }
}

fn cluster_request(desired: &etcd_cluster::Desired, key: &NodeKey) -> ObserveRequest {
    let request = EtcdCluster::request(desired, key, CheckStage::Read);
    let issuers = vec![desired.issuer.file_path()];
    ObserveRequest { issuers, ..with_network(request, desired, key, |_| true) }
}

/// Adds connectivity to the peers and the CA, a member's logged errors, and disk latency.
fn diagnosis_request(desired: &etcd_cluster::Desired, key: &NodeKey) -> ObserveRequest {
    let mut request = cluster_request(desired, key);
    request.dials = etcd_cluster::state::peer_ports(desired, key);
    request.dials.extend(etcd_cluster::state::client_ports(desired, key));
    request.dials.extend(desired.issuer.addresses());
    request.firewall_address = desired.nodes[key].address.to_string();
    request.peer_errors = vec![etcd_cluster::names::unit(&desired.name, key)];
    for member in &mut request.etcd {
        member.disk = true;
    }
    request
}
