//! Resources on hosts, read from a state or from what their hosts wrote down.

use std::collections::BTreeMap;

use host::proto::ObserveRequest;
use planner::{
    archives::Archives,
    check::Stage,
    etcd_backup_schedule, etcd_client_certificate, etcd_cluster,
    etcd_status::{Attached, Backup, Instant},
    etcd_step_ca,
    name::NodeKey,
    node::NodeConfig,
    observed::Observed,
    on_hosts::OnHosts,
};
use tf_plugin::{Diagnostics, Value};

use crate::{
    etcd_backup_schedule::EtcdBackupSchedule, etcd_client_certificate::EtcdClientCertificate,
    etcd_cluster::EtcdCluster, etcd_step_ca::EtcdStepCa, on_hosts::Kind,
};

/// How much is looked at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Depth {
    /// What a plan looks at.
    Facts,
    /// Also why a cluster may not be well.
    Causes,
}

/// A resource that can be looked at.
pub(crate) struct Object {
    pub(crate) desired: Desired,
    /// Its hosts by node key.
    pub(crate) nodes: BTreeMap<String, NodeConfig>,
}

/// What it should be.
pub(crate) enum Desired {
    Cluster(Box<etcd_cluster::Desired>),
    Authority(Box<etcd_step_ca::Desired>),
    Schedule(Box<etcd_backup_schedule::Desired>),
    Client(Box<etcd_client_certificate::Desired>),
}

/// Reads values of a resource of this type; `None` if it is none that is looked at, or cannot be read.
pub(crate) fn read(kind: &str, values: &Value) -> Option<Object> {
    match kind {
        etcd_cluster::Desired::KIND => of::<EtcdCluster>(values, Desired::Cluster),
        etcd_step_ca::Desired::KIND => of::<EtcdStepCa>(values, Desired::Authority),
        etcd_backup_schedule::Desired::KIND => of::<EtcdBackupSchedule>(values, Desired::Schedule),
        etcd_client_certificate::Desired::KIND => {
            of::<EtcdClientCertificate>(values, Desired::Client)
        }
        _ => None,
    }
}

fn of<K: Kind>(values: &Value, make: fn(Box<K::Desired>) -> Desired) -> Option<Object> {
    // Which archives a configuration trusts stands in no state: none is held against a program here.
    let read = K::read(values, &Archives::default(), &mut Diagnostics::new());
    Some(Object {
        desired: make(Box::new(read.desired?)),
        nodes: read.nodes.entries,
    })
}

impl Object {
    /// Its name in ledgers, and its uid.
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

    /// The uid of the cluster that it is, or belongs to; none for a CA.
    pub(crate) fn cluster_id(&self) -> Option<&str> {
        match &self.desired {
            Desired::Cluster(desired) => Some(&desired.id),
            Desired::Authority(_) => None,
            Desired::Schedule(desired) => Some(&desired.cluster.id),
            Desired::Client(desired) => Some(&desired.cluster.id),
        }
    }

    /// What a refresh observes on the host of a node, and more for a diagnosis.
    pub(super) fn request(&self, key: &NodeKey, depth: Depth) -> ObserveRequest {
        match &self.desired {
            Desired::Cluster(desired) if depth == Depth::Causes => causes(desired, key),
            Desired::Cluster(desired) => EtcdCluster::request(desired, key, Stage::Read),
            Desired::Authority(desired) => EtcdStepCa::request(desired, key, Stage::Read),
            Desired::Schedule(desired) => EtcdBackupSchedule::request(desired, key, Stage::Read),
            Desired::Client(desired) => EtcdClientCertificate::request(desired, key, Stage::Read),
        }
    }

    /// Of something that belongs to a cluster: how it is.
    pub(super) fn attached(&self, seen: &Observed) -> Option<Attached> {
        match &self.desired {
            Desired::Cluster(_) | Desired::Authority(_) => None,
            Desired::Schedule(desired) => {
                let newest_ms = etcd_backup_schedule::newest(desired, seen);
                let backup = Backup {
                    schedule: desired.name.to_string(),
                    verified_at: newest_ms.map(Instant),
                    location: desired.location(),
                };
                let backup = desired.is_enabled.then_some(backup);
                Some(Attached {
                    backup,
                    ..attached(&**desired, seen)
                })
            }
            Desired::Client(desired) => Some(attached(&**desired, seen)),
        }
    }
}

/// Whether members reach each other and their CA, what the log of one says that is down, and how fast its disk is.
fn causes(desired: &etcd_cluster::Desired, key: &NodeKey) -> ObserveRequest {
    let mut request = EtcdCluster::request(desired, key, Stage::Read);
    request.dials = etcd_cluster::peer_ports(desired, key);
    request.issuers = vec![desired.issuer.file_path()];
    request.reasons = vec![etcd_cluster::names::unit(&desired.name, key)];
    for member in &mut request.etcd {
        member.disk = true;
    }
    request
}

fn attached<D: OnHosts>(desired: &D, seen: &Observed) -> Attached {
    Attached {
        called: format!("{} {}", D::WHAT, desired.name()),
        drift: desired.drift(seen),
        status: desired.status(seen),
        backup: None,
    }
}
