//! The list resources of `etcd_cluster` and `etcd_step_ca`, for `terraform query`.

use std::sync::Arc;

use formats::terminal::printable;
use futures::future::BoxFuture;
use model::{Attr, AttributeName, Diagnostic, Diagnostics, List, Model, Path, Schema, Value};
use planner::{
    config::{address, common::Common, node::NodeConfig},
    etcd_cluster, etcd_step_ca,
    lifecycle::on_hosts::OnHosts as _,
};
use runtime::setup::ready;
use tf_plugin::provider::{ListResource, Listed};

use super::inventory::{Inventory, node_for_host};
use crate::{context::Shared, etcd_status::HostAccess, on_hosts::identity};

const GUIDE: &str = "\
    Requires Terraform 1.14 or later. OpenTofu users can run \
    [`discover`](../guides/take-over-an-existing-cluster.md), \
    which also finds backup schedules and client certificates. Review the result before you \
    apply:\n\n\
    - It comes from the hosts' record of the last change. A change to only `deletion_protection`, \
    `delete_data` or `forget_unreachable` is not recorded, nor are blocks such as \
    `final_snapshot` and `timeouts`.\n\
    - Replace each cluster's `issuer` with a reference, such as `etcd_step_ca.found_0.issuer`, so \
    that the cluster follows changes to the CA.\n\
    - The query does not know which resources a state already has. Select with `names`, so that no \
    two states manage the same cluster.";

/// The `config` block.
#[derive(Clone, Debug, Default, PartialEq, Model)]
struct Config {
    /// Hostnames or IP addresses. The other hosts of each discovered cluster or CA are inspected
    /// too.
    hosts: List<String>,
    /// Lists only the resources with one of these names. Default: all.
    #[tf(optional)]
    names: List<String>,
}

/// Core's name for the block that has the arguments.
const CONFIG_BLOCK: AttributeName = AttributeName::new("config");

/// Lists the resources of one type that the ledgers of some hosts record.
///
/// It has no `ssh_profile`, because the import that follows can only use the default SSH settings.
pub(crate) struct ListOnHosts {
    kind: &'static str,
    /// What messages call the resources.
    plural: &'static str,
    /// Describes the objects of this type that another tool deployed.
    unmanaged: fn(&Inventory) -> Vec<String>,
    shared: Arc<Shared>,
}

impl ListOnHosts {
    pub(crate) fn clusters(shared: &Arc<Shared>) -> Self {
        Self {
            kind: etcd_cluster::Desired::KIND,
            plural: "clusters",
            unmanaged: |inventory| {
                let members = inventory.unmanaged_members.iter();
                members.map(|(host, member)| member.describe(host)).collect()
            },
            shared: Arc::clone(shared),
        }
    }

    pub(crate) fn authorities(shared: &Arc<Shared>) -> Self {
        Self {
            kind: etcd_step_ca::Desired::KIND,
            plural: "CAs",
            unmanaged: |inventory| inventory.unmanaged_cas.iter().cloned().collect(),
            shared: Arc::clone(shared),
        }
    }

    /// Reports what the list lacks. Without any response, an empty list would wrongly mean that
    /// nothing exists.
    fn omissions(&self, inventory: &Inventory, hosts: &[String]) -> Diagnostics {
        let plural = self.plural;
        let mut diagnostics = Diagnostics::new();
        let problems = inventory.problems.iter();
        let unreachable = bullets(problems.map(|problem| &problem.sentence));
        if !inventory.has_response {
            diagnostics
                .error(
                    Path::NONE,
                    format!("Cannot list {plural}: no host is reachable"),
                    unreachable.strip_suffix('\n').unwrap_or_default(),
                )
                .hint("Check hosts, and the ssh block of the provider.");
        } else if !unreachable.is_empty() {
            diagnostics
                .warning(
                    Path::NONE,
                    format!("The list of {plural} may be incomplete"),
                    format!(
                        "{unreachable}Resources that exist only on these hosts are not listed."
                    ),
                )
                .hint(
                    "An import needs every host in its identity. Remove the unreachable ones from \
                     hosts in the import block.",
                );
        }
        let unmanaged = bullets((self.unmanaged)(inventory).iter());
        if !unmanaged.is_empty() {
            diagnostics
                .warning(
                    Path::NONE,
                    format!("Unmanaged {plural} are not listed"),
                    format!("{unmanaged}Only {plural} that this provider manages can be imported."),
                )
                .hint(format!(
                    "To generate the configuration that takes the others over, run\n  \
                     terraform-provider-etcd discover {}",
                    hosts.join(" ")
                ));
        }
        diagnostics
    }
}

/// One line for each sentence, which may quote text from a host.
fn bullets<'a>(sentences: impl Iterator<Item = &'a String>) -> String {
    let line = |sentence: &String| format!("- {}\n", printable(sentence));
    sentences.map(line).collect()
}

impl ListResource for ListOnHosts {
    fn type_name(&self) -> &'static str {
        self.kind
    }

    fn schema(&self) -> Schema {
        let plural = self.plural;
        let mut schema = Config::schema();
        schema.block.description = format!(
            "Lists the {plural} that this provider manages on some hosts, so that `terraform \
             query` can generate their configuration and `import` blocks. It logs in with the \
             provider's `ssh` block. Unmanaged {plural} and unreachable hosts are reported as \
             warnings.\n\n{GUIDE}"
        );
        schema
    }

    fn validate<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let hosts = Config::of(config).hosts;
            let is_invalid = |host: &&Attr<String>| {
                !host.is_unknown() && !host.as_deref().is_some_and(address::is_name)
            };
            let detail = match hosts.as_deref() {
                None if hosts.is_unknown() => return Diagnostics::new(),
                None | Some([]) => "Set hosts in the config block to at least one host.".to_owned(),
                Some(hosts) => match hosts.iter().find(is_invalid).map(Attr::known) {
                    None => return Diagnostics::new(),
                    Some(None) => "hosts must not contain null.".to_owned(),
                    Some(Some(host)) => format!(
                        "{host:?} is not a hostname or an IP address. Set the SSH user and port in \
                         the ssh block of the provider."
                    ),
                },
            };
            let error = Diagnostic::error("Invalid hosts", detail);
            error.at(CONFIG_BLOCK.member(Config::HOSTS)).into()
        })
    }

    fn list(&self, config: Value) -> BoxFuture<'_, (Vec<Listed>, Diagnostics)> {
        Box::pin(async move {
            let context = match ready(&self.shared.get()) {
                Ok(context) => context,
                Err(diagnostics) => return (Vec::new(), diagnostics),
            };
            let Config { hosts, names } = Config::of(&config);
            let hosts = hosts.to_vec();
            let nodes: Vec<NodeConfig> = hosts.iter().cloned().map(node_for_host).collect();
            let inventory = Inventory::discover(&HostAccess::from_context(&context), &nodes).await;
            let diagnostics = self.omissions(&inventory, &hosts);
            let resources = inventory.managed.into_iter();
            let listed = resources
                .filter(|resource| resource.kind == self.kind)
                .filter(|resource| {
                    names.is_null() || names.elements().any(|name| *name == resource.name)
                })
                .map(|resource| Listed {
                    display_name: resource.name,
                    identity: identity::of(&Common::of(&resource.values)),
                    state: resource.values,
                });
            (listed.collect(), diagnostics)
        })
    }
}
