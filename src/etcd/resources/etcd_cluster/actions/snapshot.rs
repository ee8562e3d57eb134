//! The `etcd_snapshot` action: the creation of the resource with that name, without a state.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{Attr, Block, Diagnostic, Diagnostics, Model, Schema, Value};
use planner::config::cluster_handle::ClusterHandle;
use runtime::setup::ready;
use tf_plugin::{
    Typed,
    provider::{Action, Change, Progress, Resource},
};

use super::argument;
use crate::{
    config::ssh::{Role, WithSsh},
    context::Shared,
    etcd_snapshot::{Config, EtcdSnapshot},
};

const DESCRIPTION: &str = "Takes a single encrypted snapshot of a cluster, and prints its \
                           location. It has the destinations and the encryption of [the resource \
                           `etcd_snapshot`](../resources/snapshot.md), but records nothing in the \
                           state.\n\n**Note:** Set write-only attributes from ephemeral \
                           values. Terraform stores any other value of an action in a saved \
                           plan.\n\nThe action needs Terraform 1.14 or later; see [Run a one-off \
                           operation](../guides/maintenance.md#run-a-one-off-operation).";

/// The argument in which the action differs from the resource.
#[derive(Clone, Debug, Default, PartialEq, Model)]
struct Arguments {
    cluster: Attr<Cluster>,
}

/// The attribute of `etcd_cluster` that the resource takes.
#[derive(Clone, Debug, Default, PartialEq, Model)]
struct Cluster {
    cluster: Attr<ClusterHandle>,
}

pub(super) struct SnapshotAction {
    resource: Arc<dyn Resource>,
    shared: Arc<Shared>,
}

impl SnapshotAction {
    pub(super) fn new(shared: &Arc<Shared>) -> Self {
        let resource = Typed::new(EtcdSnapshot::new(Arc::clone(shared)));
        Self {
            resource: WithSsh::wrap(resource, Role::Snapshot, shared),
            shared: Arc::clone(shared),
        }
    }
}

/// The arguments of the action as those of the resource.
fn as_resource(config: &Value) -> Config {
    Config {
        cluster: Arguments::of(config).cluster.member(|whole| &whole.cluster),
        ..Config::of(config)
    }
}

/// The creation of a resource with the arguments of the action.
fn creation(config: &Value) -> Change {
    let values = as_resource(config).to_value();
    Change {
        prior: Value::Null,
        planned: values.clone(),
        config: values,
        private: Vec::new(),
        identity: Value::Null,
    }
}

/// Rejects a `node` that the cluster does not have.
fn check_node(config: &Config) -> Diagnostics {
    let members = config.cluster.known().and_then(|cluster| cluster.members.known());
    match config.node.known().zip(members) {
        Some((node, members)) if !members.contains_key(node) => {
            let detail =
                format!("The cluster has no node \"{node}\". Set node to one of its node keys.");
            Diagnostic::error("Unknown node", detail).at(Config::NODE).into()
        }
        _ => Diagnostics::new(),
    }
}

/// Terraform does not remove write-only values from the plan of an action, but it hides sensitive
/// ones.
fn hide_secrets(block: &mut Block) {
    for attribute in &mut block.attributes {
        attribute.sensitive |= attribute.write_only;
    }
    for nested in &mut block.blocks {
        hide_secrets(&mut nested.block);
    }
}

impl Action for SnapshotAction {
    fn type_name(&self) -> &'static str {
        self.resource.type_name()
    }

    fn schema(&self) -> Schema {
        let mut schema = self.resource.schema();
        let block = &mut schema.block;
        DESCRIPTION.clone_into(&mut block.description);
        block.attributes.retain(|attribute| {
            !attribute.is_computed() && attribute.name != Config::TRIGGERS.as_str()
        });
        for attribute in &mut block.attributes {
            if attribute.name == Config::CLUSTER.as_str() {
                *attribute =
                    argument::attribute([(Cluster::CLUSTER.as_str(), attribute.ty.clone())]);
            }
        }
        block.blocks.retain(|nested| nested.name != Config::TALOS.as_str());
        hide_secrets(block);
        schema
    }

    fn validate<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let mut found =
                argument::check(&Arguments::of(config).cluster, |whole| whole.cluster.is_null());
            if !found.has_errors() {
                let values = as_resource(config);
                found = self.resource.validate(&values.to_value()).await;
                found.extend(check_node(&values));
            }
            found
        })
    }

    fn plan<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            // Core validates an action only before its references and variables are known.
            let mut found = self.validate(config).await;
            if !found.has_errors() {
                found.extend(self.resource.plan(creation(config)).await.diagnostics);
            }
            found
        })
    }

    fn invoke<'a>(&'a self, config: Value, progress: &'a Progress) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let found = self.plan(&config).await;
            if found.has_errors() {
                return found;
            }
            let context = match ready(&self.shared.get()) {
                Ok(context) => context,
                Err(diagnostics) => return diagnostics,
            };
            let mut stop = context.stop.subscribe();
            let stopped = async move { stop.wait_for(|is_stopped| *is_stopped).await.is_ok() };
            progress.report("Take the snapshot.");
            let outcome = tokio::select! {
                biased;
                outcome = self.resource.create(creation(&config)) => outcome,
                true = stopped => {
                    let detail = "The cluster is unchanged, and the snapshot may not have been \
                                  stored. Invoke the action again to take a new one.";
                    return Diagnostic::error("The snapshot was canceled", detail).into();
                }
            };
            if let Some(location) = Config::of(&outcome.state).facts.location.known() {
                progress.report(format!("Stored the snapshot at {location}"));
            }
            outcome.diagnostics
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_a_node_that_the_cluster_lacks() {
        let has_errors = |node: &str| {
            let members = [("1", Attr::Null)].into_iter().collect();
            let cluster = ClusterHandle { members, ..ClusterHandle::default() }.into();
            let config = Config { node: node.into(), ..Config::default() };
            let mut config = config.to_value();
            Arguments::edit(&mut config, |config| {
                config.cluster = Cluster { cluster }.into();
            });
            check_node(&as_resource(&config)).has_errors()
        };
        assert!(has_errors("2") && !has_errors("1"));
    }
}
