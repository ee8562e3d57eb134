//! The `etcd_snapshot` action: the creation of the resource with that name, without a state.

use std::sync::Arc;

use async_trait::async_trait;
use model::{Block, Path, Problem, Problems, Schema, Value};
use runtime::setup::ready;
use tf_plugin::provider::{Action, Change, Progress, Resource};

use super::argument;
use crate::{
    config::ssh::{Role, WithSsh},
    context::Shared,
    etcd_snapshot::EtcdSnapshot,
};

const DESCRIPTION: &str = "Takes a single encrypted snapshot of a cluster, and prints its location. It has the \
    destinations and the encryption of [the resource `etcd_snapshot`](../resources/snapshot.md), but records nothing in \
    the state.\n\n~> **Note:** Set write-only attributes from ephemeral values. Terraform stores any other value of an \
    action in a saved plan.\n\nThe action needs Terraform 1.14 or later; see \
    [Run a one-off operation](../guides/on-call.md#run-a-one-off-operation).";

/// The attribute of `etcd_cluster` that the resource takes.
const HANDLE: &str = "cluster";

pub(super) struct SnapshotAction {
    resource: Arc<dyn Resource>,
    shared: Arc<Shared>,
}

impl SnapshotAction {
    pub(super) fn new(shared: &Arc<Shared>) -> Self {
        let resource = EtcdSnapshot::new(Arc::clone(shared));
        Self {
            resource: WithSsh::wrap(resource, Role::Snapshot, shared),
            shared: Arc::clone(shared),
        }
    }
}

/// The creation of a resource with the arguments of the action.
fn creation(config: &Value) -> Change {
    let (mut values, cluster) = (config.clone(), config.get(argument::NAME));
    if !cluster.is_unknown() {
        values.set(HANDLE, cluster.get(HANDLE).clone());
    }
    Change {
        prior: Value::Null,
        planned: values.clone(),
        config: values,
        private: Vec::new(),
        identity: Value::Null,
    }
}

/// Rejects a `node` that the cluster does not have.
fn check_node(values: &Value) -> Problems {
    let members = values.get(HANDLE).get("members").as_map();
    match values.get("node").as_str().zip(members) {
        Some((node, members)) if !members.contains_key(node) => {
            let detail =
                format!("The cluster has no node \"{node}\". Set node to one of its node keys.");
            Problem::error("Unknown node", detail)
                .at(Path::attribute("node"))
                .into()
        }
        _ => Problems::new(),
    }
}

/// Terraform does not remove write-only values from the plan of an action, but it hides sensitive ones.
fn hide_secrets(block: &mut Block) {
    for attribute in &mut block.attributes {
        attribute.sensitive |= attribute.write_only;
    }
    for nested in &mut block.blocks {
        hide_secrets(&mut nested.block);
    }
}

#[async_trait]
impl Action for SnapshotAction {
    fn type_name(&self) -> &'static str {
        self.resource.type_name()
    }

    fn schema(&self) -> Schema {
        let mut schema = self.resource.schema();
        let block = &mut schema.block;
        DESCRIPTION.clone_into(&mut block.description);
        block
            .attributes
            .retain(|attribute| !attribute.is_computed() && attribute.name != "triggers");
        for attribute in &mut block.attributes {
            if attribute.name == HANDLE {
                *attribute = argument::attribute([(HANDLE, attribute.ty.clone())]);
            }
        }
        hide_secrets(block);
        schema
    }

    async fn validate(&self, config: &Value) -> Problems {
        let mut found = argument::check(config, HANDLE);
        if !found.has_errors() {
            let values = creation(config).config;
            found = self.resource.validate(&values).await;
            found.extend(check_node(&values));
        }
        found
    }

    async fn plan(&self, config: &Value) -> Problems {
        // Core validates an action only before its references and variables are known.
        let mut found = self.validate(config).await;
        if !found.has_errors() {
            found.extend(self.resource.plan(creation(config)).await.diagnostics);
        }
        found
    }

    async fn invoke(&self, config: Value, progress: &Progress) -> Problems {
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
                let detail = "The cluster is unchanged, and the snapshot may not have been stored. Invoke the \
                     action again to take a new one.";
                return Problem::error("The snapshot was canceled", detail).into();
            }
        };
        if let Some(location) = outcome.state.get("location").as_str() {
            progress.report(format!("Stored the snapshot at {location}"));
        }
        outcome.diagnostics
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_a_node_that_the_cluster_lacks() {
        let has_errors = |node: &str| {
            let members = Value::object([("1", Value::Null)]);
            let cluster = Value::object([(HANDLE, Value::object([("members", members)]))]);
            let config = Value::object([(argument::NAME, cluster), ("node", Value::string(node))]);
            check_node(&creation(&config).config).has_errors()
        };
        assert!(has_errors("2") && !has_errors("1"));
    }
}
