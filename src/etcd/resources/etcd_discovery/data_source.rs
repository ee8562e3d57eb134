//! The `etcd_discovery` data source.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{Attr, Diagnostics, List, Model, Schema};
use planner::config::node::NodeConfig;
use runtime::setup::ready;
use tf_plugin::provider::DataSource;

use super::inventory::{Inventory, node_for_host};
use crate::{context::Shared, etcd_status::HostAccess, recorded::Recorded};

pub(crate) struct EtcdDiscovery(pub(crate) Arc<Shared>);

/// Finds etcd clusters and CAs on hosts, whichever tool deployed them, and generates the
/// configuration that imports them or takes them over. The command `terraform-provider-etcd
/// discover HOST...` prints the same configuration.
#[derive(Clone, Debug, Default, PartialEq, Model)]
pub(crate) struct Config {
    /// Hostnames or IP addresses. The other hosts of each discovered cluster or CA are inspected
    /// too.
    hosts: List<String>,
    /// The name of the provider's `ssh_profile` block to use for all hosts.
    #[tf(optional)]
    ssh_profile: Attr<String>,
    /// The resources that this provider created on the hosts.
    #[tf(computed, nested)]
    resources: List<ManagedResource>,
    /// Generated HCL to save as a `.tf` file: `resource` and `import` blocks for managed resources,
    /// and resources with `take_over = true` for unmanaged clusters.
    #[tf(computed)]
    configuration: Attr<String>,
    /// A description of each unmanaged etcd member, running or stopped, and of each unmanaged CA.
    #[tf(computed)]
    others: List<String>,
    /// The unreachable hosts, each with the reason.
    #[tf(computed)]
    problems: List<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Model)]
struct ManagedResource {
    /// The resource type, such as `etcd_cluster`.
    r#type: Attr<String>,
    /// The `name` of the resource.
    name: Attr<String>,
    /// The `id` of the resource.
    id: Attr<String>,
    /// The hosts of its nodes, ordered by node key.
    hosts: List<String>,
    /// The ID to use in an `import` block.
    import_id: Attr<String>,
}

impl DataSource<Config> for EtcdDiscovery {
    fn type_name(&self) -> &'static str {
        "etcd_discovery"
    }

    fn schema(&self) -> Schema {
        Config::schema()
    }

    fn read(&self, config: Config) -> BoxFuture<'_, (Option<Config>, Diagnostics)> {
        Box::pin(async move {
            let context = match ready(&self.0.get()) {
                Ok(context) => context,
                Err(diagnostics) => return (Some(config), diagnostics),
            };
            let node = |host| NodeConfig {
                ssh_profile: config.ssh_profile.cloned(),
                ..node_for_host(host)
            };
            let hosts: Vec<NodeConfig> = config.hosts.elements().cloned().map(node).collect();
            let inventory = Inventory::discover(&HostAccess::from_context(&context), &hosts).await;
            let resource = |one: &Recorded| ManagedResource {
                r#type: one.kind.clone().into(),
                name: one.name.clone().into(),
                id: one.id.clone().into(),
                hosts: one.hosts.iter().cloned().collect(),
                import_id: one.import_id().into(),
            };
            let others = inventory.unmanaged_members.iter();
            let others = others
                .map(|(host, member)| member.describe(host))
                .chain(inventory.unmanaged_cas.iter().cloned());
            let problems = inventory.problems.iter();
            let state = Config {
                resources: inventory.managed.iter().map(resource).collect(),
                configuration: inventory.configuration().into(),
                others: others.map(|sentence| host::sanitize(&sentence)).collect(),
                problems: problems.map(|problem| problem.sentence.clone()).collect(),
                ..config
            };
            (Some(state), Diagnostics::new())
        })
    }
}
