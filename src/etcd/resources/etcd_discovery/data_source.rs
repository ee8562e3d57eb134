//! The `etcd_discovery` data source.

use std::sync::Arc;

use async_trait::async_trait;
use model::{Attribute, Block, Problems, Schema, Type, Value};
use planner::config::node::NodeConfig;
use runtime::{
    setup::ready,
    values::{text, texts},
};
use tf_plugin::provider::DataSource;

use super::inventory::{Inventory, node_for_host};
use crate::{context::Shared, etcd_status::HostAccess, recorded::Recorded};

pub(crate) struct EtcdDiscovery(pub(crate) Arc<Shared>);

const RESOURCE_DESCRIPTIONS: [(&str, &str); 5] = [
    ("type", "The resource type, such as `etcd_cluster`."),
    ("name", "The `name` of the resource."),
    ("id", "The `id` of the resource."),
    ("hosts", "The hosts of its nodes, ordered by node key."),
    ("import_id", "The ID to use in an `import` block."),
];

fn resource_type() -> Type {
    Type::object([
        ("type", Type::String),
        ("name", Type::String),
        ("id", Type::String),
        ("hosts", Type::list(Type::String)),
        ("import_id", Type::String),
    ])
}

#[async_trait]
impl DataSource for EtcdDiscovery {
    fn type_name(&self) -> &'static str {
        "etcd_discovery"
    }

    fn schema(&self) -> Schema {
        let computed = |name, ty, description: &str| Attribute::computed(name, ty, description);
        Schema {
            version: 0,
            block: Block {
                description: "Finds etcd clusters and CAs on hosts, whichever tool deployed them, and generates the \
                              configuration that imports them or takes them over. The command \
                              `terraform-provider-etcd discover HOST...` prints the same configuration."
                    .to_owned(),
                attributes: vec![
                    Attribute::required(
                        "hosts",
                        Type::list(Type::String),
                        "Hostnames or IP addresses. The other hosts of each discovered cluster or CA are inspected too.",
                    ),
                    Attribute::optional(
                        "ssh_profile",
                        Type::String,
                        "The name of the provider's `ssh_profile` block to use for all hosts.",
                    ),
                    computed(
                        "resources",
                        Type::list(resource_type()),
                        "The resources that this provider created on the hosts.").with_nested(&RESOURCE_DESCRIPTIONS),
                    computed(
                        "configuration",
                        Type::String,
                        "Generated HCL to save as a `.tf` file: `resource` and `import` blocks for managed resources, \
                         and resources with `take_over = true` for unmanaged clusters.",
                    ),
                    computed(
                        "others",
                        Type::list(Type::String),
                        "A description of each unmanaged etcd member, running or stopped, and of each unmanaged CA.",
                    ),
                    computed(
                        "problems",
                        Type::list(Type::String),
                        "The unreachable hosts, each with the reason.",
                    ),
                ],
                blocks: Vec::new(),
            },
        }
    }

    async fn read(&self, config: Value) -> (Value, Problems) {
        let mut state = config.clone();
        let context = match ready(&self.0.get()) {
            Ok(context) => context,
            Err(diagnostics) => return (state, diagnostics),
        };
        let profile = text(&config, "ssh_profile");
        let node = |host| NodeConfig {
            ssh_profile: profile.clone(),
            ..node_for_host(host)
        };
        let hosts: Vec<NodeConfig> = texts(&config, "hosts").into_iter().map(node).collect();
        let inventory = Inventory::discover(&HostAccess::from_context(&context), &hosts).await;
        let resource = |one: &Recorded| {
            Value::object([
                ("type", Value::string(&one.kind)),
                ("name", Value::string(&one.name)),
                ("id", Value::string(&one.id)),
                (
                    "hosts",
                    Value::strings(one.hosts.iter().map(String::as_str)),
                ),
                ("import_id", Value::string(one.import_id())),
            ])
        };
        let resources = inventory.managed.iter().map(resource);
        state.set("resources", Value::List(resources.collect()));
        state.set("configuration", Value::string(inventory.configuration()));
        let others = inventory.unmanaged_members.iter();
        let others = others
            .map(|(host, member)| member.describe(host))
            .chain(inventory.unmanaged_cas.iter().cloned());
        let others = others.map(|sentence| host::shown(&sentence));
        state.set("others", Value::strings(others));
        let problems = inventory
            .problems
            .iter()
            .map(|problem| problem.sentence.as_str());
        state.set("problems", Value::strings(problems));
        (state, Problems::new())
    }
}
