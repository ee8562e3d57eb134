//! Resources as recorded in their hosts' ledgers.

use std::collections::BTreeSet;

use host::proto::OwnerFact;
use model::{Model as _, Schema, Value};
use planner::{
    config::{common::Common, issuer_handle::IssuerNode},
    etcd_backup_schedule, etcd_client_certificate, etcd_cluster, etcd_step_ca,
    lifecycle::on_hosts::OnHosts as _,
    name::Name,
};

use crate::on_hosts::import;

/// A resource with the user's arguments and the generated values.
#[derive(Clone, Debug)]
pub(crate) struct Recorded {
    /// The resource type.
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) id: String,
    /// Ordered by node key.
    pub(crate) hosts: Vec<String>,
    pub(crate) values: Value,
}

/// The schema of a resource on hosts.
pub(crate) fn schema(kind: &str) -> Option<Schema> {
    match kind {
        etcd_cluster::Desired::KIND => Some(etcd_cluster::Config::schema()),
        etcd_step_ca::Desired::KIND => Some(etcd_step_ca::Config::schema()),
        etcd_backup_schedule::Desired::KIND => Some(etcd_backup_schedule::Config::schema()),
        etcd_client_certificate::Desired::KIND => Some(etcd_client_certificate::Config::schema()),
        _ => None,
    }
}

impl Recorded {
    /// Parses a ledger entry. Returns `None` for an unknown type or a record from a newer provider.
    pub(crate) fn read(fact: &OwnerFact) -> Option<Self> {
        let (kind, name) = fact.owner.split_once('/')?;
        // Validate the name, because it ends up in generated configuration.
        let name = Name::parse(name).ok()?;
        let values = import::recorded(&schema(kind)?, &fact.id, &fact.manifest)?;
        let nodes = Common::of(&values).nodes;
        let hosts = nodes.entries.into_values().map(|node| node.host);
        Some(Self {
            kind: kind.to_owned(),
            name: name.to_string(),
            id: fact.id.clone(),
            hosts: hosts.collect(),
            values,
        })
    }

    pub(crate) fn import_id(&self) -> String {
        format!("{}@{}", self.name, self.hosts.join(","))
    }

    /// All hosts that it refers to: its own, its CA's and its cluster's.
    pub(crate) fn referenced_hosts(&self) -> BTreeSet<String> {
        hosts_in(&self.values)
    }
}

/// All hosts that a value names.
pub(crate) fn hosts_in(value: &Value) -> BTreeSet<String> {
    let mut hosts = BTreeSet::new();
    collect(value, &mut hosts);
    hosts
}

fn collect(value: &Value, hosts: &mut BTreeSet<String>) {
    hosts.extend(IssuerNode::of(value).host.cloned());
    match value.plain() {
        Value::List(elements) => elements.iter().for_each(|one| collect(one, hosts)),
        Value::Map(members) => members.values().for_each(|one| collect(one, hosts)),
        _ => {}
    }
}
