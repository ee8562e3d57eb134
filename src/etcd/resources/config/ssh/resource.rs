//! The SSH concerns that all resources on hosts share: waiting for new machines, pinned host keys, and the settings that
//! dependents inherit from their cluster.
//!
//! The wrapper owns `host_keys` and `cluster.ssh`. The wrapped resource never sees them, so they do not reach its planner
//! or the records on its hosts.

use std::{collections::BTreeMap, sync::Arc};

use async_trait::async_trait;
use futures::future::join_all;
use model::{Problems, Schema, Value};
use planner::config::node::NodeConfig;
use runtime::{config::timeouts, setup::ready};
use tf_plugin::provider::{Change, Current, Identity, Import, Outcome, Plan, Resource};

use super::{
    Logins, boot, cluster_handle,
    host_keys::{self, nodes_of},
};
use crate::context::{Context, Shared};

/// How a resource exchanges SSH settings with others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// Publishes them in `issuer`.
    Authority,
    /// Publishes them in `cluster`.
    Cluster,
    /// Its `nodes` default to those of `cluster`.
    Dependent,
    /// The same, but it stores neither those nodes nor host keys.
    Snapshot,
}

/// A resource whose hosts are reached by SSH.
pub(crate) struct WithSsh {
    inner: Box<dyn Resource>,
    role: Role,
    shared: Arc<Shared>,
}

impl WithSsh {
    pub(crate) fn wrap(
        inner: impl Resource,
        role: Role,
        shared: &Arc<Shared>,
    ) -> Arc<dyn Resource> {
        Arc::new(Self {
            inner: Box::new(inner),
            role,
            shared: Arc::clone(shared),
        })
    }

    fn context(&self) -> Option<Arc<Context>> {
        ready(&self.shared.get()).ok()
    }

    fn inherits_nodes(&self, config: &Value) -> bool {
        matches!(self.role, Role::Dependent | Role::Snapshot)
            && config.get("nodes").is_null()
            && !config.get("cluster").is_null()
    }

    /// Pins every key that a plan or state knows.
    fn enforce(&self, logins: &Logins, values: &Value) {
        host_keys::enforce_all(logins, values);
        if self.role == Role::Dependent {
            cluster_handle::enforce(logins, values.get("cluster"), &nodes_of(values).entries);
        }
    }

    /// Puts the attributes of this wrapper back. `source` is the plan or state that `values` derives from.
    fn restore(&self, values: &mut Value, source: &Value, pins: Value) {
        if self.role != Role::Snapshot {
            values.set(host_keys::NAME, pins);
        }
        let handle = source.get("cluster");
        match self.role {
            Role::Authority => publish_in_issuer(values),
            Role::Cluster => {
                // A state of an older version gets the settings from a refresh, never from a plan.
                let is_enabled = handle.as_map().is_none() || cluster_handle::has_settings(handle);
                cluster_handle::publish(values, is_enabled);
            }
            Role::Dependent | Role::Snapshot => values.set("cluster", handle.clone()),
        }
    }

    async fn apply(&self, change: Change) -> Outcome {
        let (prior, planned) = (change.prior.clone(), change.planned.clone());
        let mut inner = strip_change(change.clone());
        let mut used = planned.clone();
        if self.role == Role::Snapshot && self.inherits_nodes(&change.config) {
            used.set("nodes", cluster_handle::nodes(change.config.get("cluster")));
            inner.planned.set("nodes", used.get("nodes").clone());
        }
        let context = self.context();
        let mut diagnostics = Problems::new();
        if let Some(context) = &context {
            self.enforce(&context.logins, &prior);
            self.enforce(&context.logins, &used);
            if self.role == Role::Snapshot {
                let handle = change.config.get("cluster");
                cluster_handle::enforce(&context.logins, handle, &nodes_of(&used).entries);
            } else if context.waits_for_boot {
                let operation = if prior.is_null() { "create" } else { "update" };
                let limit = timeouts::limit(&planned, operation);
                diagnostics =
                    boot::wait(context, &new_machines(&prior, &planned), limit, operation).await;
            }
        }
        let mut outcome = if prior.is_null() {
            self.inner.create(inner).await
        } else {
            self.inner.update(inner).await
        };
        let has_failed = outcome.diagnostics.has_errors();
        let source = if has_failed { &prior } else { &planned };
        let pins = match &context {
            Some(context) if has_failed || !planned.get(host_keys::NAME).is_wholly_known() => {
                if !has_failed {
                    pin_remaining(context, &planned).await;
                }
                host_keys::current(&context.logins, &outcome.state)
            }
            _ => source.get(host_keys::NAME).clone(),
        };
        if self.role == Role::Snapshot {
            outcome.state.set("nodes", source.get("nodes").clone());
        }
        self.restore(&mut outcome.state, source, pins);
        diagnostics.extend(outcome.diagnostics);
        Outcome {
            diagnostics,
            ..outcome
        }
    }

    fn enter(&self, current: Current) -> Current {
        if let Some(context) = self.context() {
            self.enforce(&context.logins, &current.state);
        }
        Current {
            state: strip(current.state),
            ..current
        }
    }
}

#[async_trait]
impl Resource for WithSsh {
    fn type_name(&self) -> &'static str {
        self.inner.type_name()
    }

    fn schema(&self) -> Schema {
        let mut schema = self.inner.schema();
        let attributes = &mut schema.block.attributes;
        if let Some(handle) = attributes
            .iter_mut()
            .find(|attribute| attribute.name == "cluster")
        {
            cluster_handle::extend_type(handle);
        }
        if self.role != Role::Snapshot && attributes.iter().all(|one| one.name != host_keys::NAME) {
            attributes.push(host_keys::attribute());
        }
        schema
    }

    fn identity(&self) -> Option<Identity> {
        self.inner.identity()
    }

    async fn validate(&self, config: &Value) -> Problems {
        let mut inner = strip(config.clone());
        if self.inherits_nodes(config) {
            inner.set("nodes", Value::unknown());
        }
        self.inner.validate(&inner).await
    }

    async fn upgrade(&self, version: i64, raw: serde_json::Value) -> Result<Value, Problems> {
        self.inner.upgrade(version, raw).await
    }

    async fn read(&self, current: Current) -> Outcome {
        let stored = current.state.clone();
        let mut outcome = self.inner.read(self.enter(current)).await;
        match self.context() {
            Some(context) => {
                let pins = host_keys::refreshed(&context.logins, &stored, &outcome.state);
                let source = if self.role == Role::Cluster {
                    &Value::Null
                } else {
                    &stored
                };
                self.restore(&mut outcome.state, source, pins);
            }
            None => outcome.state = stored,
        }
        outcome
    }

    async fn plan(&self, mut change: Change) -> Plan {
        let context = self.context();
        let logins = context.as_ref().map(|context| &context.logins);
        if matches!(self.role, Role::Dependent | Role::Snapshot) {
            let handle = cluster_handle::plan(&change.prior, &change.config);
            if self.role == Role::Dependent && self.inherits_nodes(&change.config) {
                change.config.set("nodes", cluster_handle::nodes(&handle));
                change
                    .planned
                    .set("nodes", change.config.get("nodes").clone());
            }
            change.planned.set("cluster", handle);
        }
        let (prior, mut proposed) = (change.prior.clone(), change.planned.clone());
        if let Some(logins) = logins {
            proposed.set(
                host_keys::NAME,
                host_keys::plan(Some(logins), &prior, &proposed),
            );
            self.enforce(logins, &prior);
            self.enforce(logins, &proposed);
        }
        let mut inner = strip_change(change);
        if self.role == Role::Cluster {
            inner
                .planned
                .set("issuer", without_pending_keys(proposed.get("issuer")));
        }
        let mut plan = self.inner.plan(inner).await;
        if self.role == Role::Cluster {
            let mut handle = plan.planned.get("cluster").clone();
            if !proposed.get("issuer").is_wholly_known() {
                handle.set("issuer", proposed.get("issuer").clone());
                plan.planned.set("issuer", proposed.get("issuer").clone());
            }
            plan.planned.set("cluster", handle);
        }
        let pins = host_keys::plan(logins, &prior, &plan.planned);
        let source = if self.role == Role::Cluster {
            &prior
        } else {
            &proposed
        };
        self.restore(&mut plan.planned, source, pins);
        if let Some(logins) = logins.filter(|_| self.role != Role::Snapshot) {
            plan.diagnostics
                .extend(host_keys::check(logins, &prior, &plan.planned));
        }
        plan
    }

    async fn plan_delete(&self, current: Current) -> (Vec<u8>, Problems) {
        self.inner.plan_delete(self.enter(current)).await
    }

    async fn create(&self, change: Change) -> Outcome {
        self.apply(change).await
    }

    async fn update(&self, change: Change) -> Outcome {
        self.apply(change).await
    }

    async fn delete(&self, current: Current) -> Outcome {
        let stored = current.state.clone();
        let mut current = self.enter(current);
        if self.role == Role::Dependent {
            // A revocation connects to the members, with their own settings.
            current.state.set("cluster", stored.get("cluster").clone());
        }
        let mut outcome = self.inner.delete(current).await;
        if !outcome.state.is_null() {
            outcome.state = stored;
        }
        outcome
    }

    async fn import(&self, desired: Import) -> Outcome {
        self.inner.import(desired).await
    }
}

/// Removes the attributes that the wrapper owns.
fn strip(mut values: Value) -> Value {
    if let Value::Map(attributes) = &mut values {
        attributes.insert(host_keys::NAME.to_owned(), Value::Null);
        if let Some(handle) = attributes.get_mut("cluster") {
            *handle = cluster_handle::without_settings(handle);
        }
    }
    values
}

fn strip_change(change: Change) -> Change {
    Change {
        prior: strip(change.prior),
        planned: strip(change.planned),
        config: strip(change.config),
        ..change
    }
}

/// The nodes to wait for: all in a creation, and in an update those whose `machine` is a new one.
fn new_machines(prior: &Value, planned: &Value) -> BTreeMap<String, NodeConfig> {
    let (before, mut nodes) = (nodes_of(prior).entries, nodes_of(planned).entries);
    nodes.retain(|key, node| {
        let is_new = before.get(key).is_none_or(|old| match old.machine {
            Some(_) => old.machine != node.machine,
            None => old.host != node.host,
        });
        prior.is_null() || (node.machine.is_some() && is_new)
    });
    nodes
}

/// Logs in to hosts that have no pinned key because the change did not need them.
async fn pin_remaining(context: &Context, planned: &Value) {
    let nodes = nodes_of(planned).entries.into_values();
    let is_unpinned = |node: &NodeConfig| {
        context
            .logins
            .first_use(node)
            .is_some_and(|pin| pin.key().is_none())
    };
    let targets = nodes
        .filter(is_unpinned)
        .filter_map(|node| context.target(&node).ok());
    // A host that is down is pinned by a later refresh.
    join_all(targets.map(|target| async move { context.pool.node(&target).await.ok() })).await;
}

fn map_issuer_nodes(issuer: &Value, host_key: impl Fn(&Value) -> Value) -> Value {
    let mut issuer = issuer.clone();
    if let Some(mut nodes) = issuer.get("nodes").as_list().map(<[Value]>::to_vec) {
        for node in &mut nodes {
            node.set("host_key", host_key(node));
        }
        issuer.set("nodes", Value::List(nodes));
    }
    issuer
}

/// Passes the pinned keys of a CA to its clusters, as the `host_key` of the nodes in `issuer`.
fn publish_in_issuer(values: &mut Value) {
    let (pins, nodes) = (values.get(host_keys::NAME), nodes_of(values).entries);
    let issuer = map_issuer_nodes(values.get("issuer"), |node| {
        let key = node.get("key").as_str().unwrap_or_default();
        match nodes.get(key).and_then(|node| node.host_key.as_deref()) {
            Some(configured) => Value::string(configured),
            None if pins.is_unknown() => Value::unknown(),
            None => pins.get(key).clone(),
        }
    });
    values.set("issuer", issuer);
}

/// The host keys of a CA that is being created are as unknown as its fingerprint. A cluster is planned without both.
fn without_pending_keys(issuer: &Value) -> Value {
    if !issuer.get("root_fingerprint").is_unknown() {
        return issuer.clone();
    }
    map_issuer_nodes(issuer, |node| {
        Value::optional_string(node.get("host_key").as_str())
    })
}
