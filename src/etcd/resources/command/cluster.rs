//! The one cluster that a command works on.

use std::collections::BTreeSet;

use planner::{
    config::node::NodeConfig,
    etcd_cluster,
    name::{Name, NodeKey},
};

use super::{
    Failure,
    arguments::{LoginArguments, SourceArguments},
    login::host_access,
    states::{Error, scope},
};
use crate::etcd_status::{Depth, Desired, HostAccess, Resource, Scope, Survey};

/// The resources of the given states and hosts, and the name of a cluster among them.
pub(super) struct Deployment {
    pub(super) scope: Scope,
    pub(super) access: HostAccess,
    pub(super) name: String,
}

/// A cluster that this provider runs.
pub(super) struct Cluster {
    pub(super) scope: Scope,
    pub(super) access: HostAccess,
    pub(super) resource: Resource,
    pub(super) desired: etcd_cluster::Desired,
}

/// The name of the cluster that a resource is or belongs to. The backup of a CA has none.
fn cluster_name(resource: &Resource) -> Option<&Name> {
    match &resource.desired {
        Desired::Cluster(cluster) => Some(&cluster.name),
        Desired::Schedule(schedule) if schedule.cluster.talos.is_some() => {
            Some(&schedule.cluster.name)
        }
        Desired::Schedule(_) | Desired::Client(_) | Desired::Authority(_) => None,
    }
}

pub(super) fn cluster_names(resources: &[Resource]) -> BTreeSet<&str> {
    resources.iter().filter_map(cluster_name).map(Name::as_str).collect()
}

/// The resources of a scope, including those that only its hosts record.
pub(super) async fn discover(access: &HostAccess, scope: &Scope) -> Result<Vec<Resource>, Failure> {
    if scope.hosts.is_empty() {
        return Ok(scope.resources.clone());
    }
    let survey = Box::pin(Survey::run(access, scope, Depth::Status)).await;
    match survey.unreachable_hosts().first() {
        Some(problem) if survey.resources().is_empty() => Err(problem.sentence.clone().into()),
        _ => Ok(survey.resources().iter().map(|(resource, _)| resource.clone()).collect()),
    }
}

/// The given name, or else that of the only cluster.
pub(super) fn select(resources: &[Resource], given: Option<&str>) -> Result<String, Failure> {
    let names = Vec::from_iter(cluster_names(resources));
    let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    match (given, &names[..]) {
        (Some(name), _) if names.contains(&name) => Ok(name.to_owned()),
        (Some(name), _) => Err(Error::UnknownCluster { name: name.to_owned(), known }.into()),
        (None, [only]) => Ok((*only).to_owned()),
        (None, []) => Err("no cluster was found. Check --state and --host".into()),
        (None, _) => {
            Err(format!("there are several clusters, so name one of them: {known}").into())
        }
    }
}

/// The node that `--node` names, among those of the resource of cluster `name`.
pub(super) fn node_of<'a>(
    resource: &'a Resource,
    name: &str,
    key: &str,
) -> Result<&'a NodeConfig, String> {
    resource.nodes.get(key).ok_or_else(|| {
        let known = Vec::from_iter(resource.nodes.keys().map(String::as_str)).join(", ");
        format!("cluster {name} has no node {key} (its nodes: {known})")
    })
}

impl Deployment {
    /// Connects only to the hosts of `--host`.
    pub(super) async fn find(
        sources: &SourceArguments,
        login: &LoginArguments,
        name: Option<&str>,
    ) -> Result<Self, Failure> {
        let mut scope = scope(sources)?;
        let access = host_access(login, &scope)?;
        scope.resources = discover(&access, &scope).await?;
        scope.hosts.clear();
        let name = select(&scope.resources, name)?;
        Ok(Self { scope, access, name })
    }

    /// Refuses a Talos cluster, and a name that several clusters have.
    pub(super) fn into_cluster(self) -> Result<Cluster, Failure> {
        let Self { scope, access, name } = self;
        let named = scope.resources.iter().filter_map(|resource| match &resource.desired {
            Desired::Cluster(desired) if desired.name.as_str() == name => Some((resource, desired)),
            _ => None,
        });
        let (resource, desired) = match named.collect::<Vec<_>>()[..] {
            [(resource, desired)] => (resource.clone(), (**desired).clone()),
            [] => {
                return Err(format!(
                    "{name} is a Talos cluster, whose keys belong to Kubernetes. Use talosctl. To \
                     recover it, see docs/guides/talos-backups.md#recover-the-cluster"
                )
                .into());
            }
            _ => {
                let several = format!("several states have a cluster {name}");
                return Err(format!("{several}. Select one with --state").into());
            }
        };
        Ok(Cluster { scope, access, resource, desired })
    }
}

/// The clusters with this name, their schedules and client certificates, and their CAs.
pub(super) fn related<'a>(
    resources: impl Iterator<Item = &'a Resource> + Clone,
    name: &str,
) -> Vec<&'a Resource> {
    let clusters =
        resources.clone().filter(|one| cluster_name(one).is_some_and(|own| own.as_str() == name));
    let is_related = |resource: &&Resource| {
        clusters.clone().any(|cluster| match (&cluster.desired, &resource.desired) {
            (Desired::Cluster(cluster), Desired::Authority(ca)) => {
                ca.issuer().urls == cluster.issuer.urls
            }
            _ => cluster.cluster_id() == resource.cluster_id(),
        })
    };
    resources.filter(is_related).collect()
}

impl Cluster {
    pub(super) async fn find(
        sources: &SourceArguments,
        login: &LoginArguments,
        name: Option<&str>,
    ) -> Result<Self, Failure> {
        Deployment::find(sources, login, name).await?.into_cluster()
    }

    /// The settings of one of its nodes.
    pub(super) fn node(&self, key: &NodeKey) -> &NodeConfig {
        &self.resource.nodes[key.as_str()]
    }
}
