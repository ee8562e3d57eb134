//! The SSH concerns that all resources on hosts share: waiting for new machines, pinned host keys,
//! and the settings that dependents inherit from their cluster.
//!
//! The wrapper owns `host_keys`, `cluster.ssh` and the recorded login. The wrapped resource never
//! sees them, so they do not reach its planner or the records on its hosts.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};

use futures::future::{BoxFuture, join_all};
use model::{Attr, Diagnostics, Map, Model as _, Schema, Value, field::Field as _};
use planner::{
    config::{
        issuer_handle::{IssuerHandle, IssuerNode},
        node::NodeConfig,
        nodes::Nodes,
        timeouts::Operation,
    },
    lifecycle::machine_change::MachineChange,
};
use runtime::setup::ready;
use tf_plugin::provider::{Change, Current, Identity, Import, Outcome, Plan, Resource};

use super::{
    Logins,
    access::Access,
    boot, cluster_handle, host_keys, preview,
    stored_login::{self, StoredLogin},
};
use crate::{
    clock::now_ms,
    context::{Context, Shared},
};

/// How a resource exchanges SSH settings with others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// Publishes them in `issuer`.
    Authority,
    /// Publishes them in `cluster`.
    Cluster,
    /// Its `nodes` default to those of `cluster`.
    Dependent,
    /// Like `Dependent`, but it stores neither those nodes nor host keys.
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
        Arc::new(Self { inner: Box::new(inner), role, shared: Arc::clone(shared) })
    }

    fn context(&self) -> Option<Arc<Context>> {
        ready(&self.shared.get()).ok()
    }

    fn is_dependent(&self) -> bool {
        matches!(self.role, Role::Dependent | Role::Snapshot)
    }

    fn inherits_nodes(&self, config: &Access) -> bool {
        self.is_dependent() && config.nodes.is_null() && !config.cluster.is_null()
    }

    /// Pins every key that a plan or state knows.
    fn enforce(&self, logins: &Logins, values: &Access) {
        host_keys::enforce_all(logins, &values.nodes, &values.host_keys);
        if self.role == Role::Dependent {
            cluster_handle::enforce(logins, &values.cluster, &values.nodes);
        }
    }

    /// Puts the attributes of this wrapper back. `source` is the plan or state that `values`
    /// derives from.
    fn restore_ssh_attributes(&self, values: &mut Access, source: &Access, pins: Map<String>) {
        values.host_keys = pins;
        let handle = &source.cluster;
        match self.role {
            Role::Authority => publish_in_issuer(values),
            // A state that lacks the settings gets them from a refresh, never from a plan.
            Role::Cluster if handle.known().is_some() && !cluster_handle::has_settings(handle) => {}
            Role::Cluster => cluster_handle::publish(values),
            Role::Dependent | Role::Snapshot => values.cluster = handle.clone(),
        }
    }

    /// The login of this run, as the bytes to append to private state.
    fn own_login(&self) -> Option<Vec<u8>> {
        let context = self.context().filter(|context| !context.logins.is_read_only())?;
        Some(StoredLogin { at_ms: now_ms(), record: context.logins.record().clone() }.encode())
    }

    async fn apply(&self, mut change: Change) -> Outcome {
        let previous_login = stored_login::take(&mut change.private);
        let [prior, planned, config] =
            [&change.prior, &change.planned, &change.config].map(Access::of);
        let is_creation = change.prior.is_null();
        let mut inner = strip_change(change);
        let mut used = planned.clone();
        if self.role == Role::Snapshot && self.inherits_nodes(&config) {
            used.nodes = cluster_handle::nodes(&config.cluster);
            Access::edit(&mut inner.planned, |planned| {
                planned.nodes = used.nodes.clone();
            });
        }
        let context = self.context();
        let mut diagnostics = Diagnostics::new();
        if let Some(context) = &context {
            self.enforce(&context.logins, &prior);
            self.enforce(&context.logins, &used);
            if self.role == Role::Snapshot {
                cluster_handle::enforce(&context.logins, &config.cluster, &used.nodes);
            } else if context.uses_ssh {
                let (operation, machines) = if is_creation {
                    (Operation::Create, planned.nodes.entries.clone())
                } else {
                    (Operation::Update, new_machines(&prior.nodes, &planned.nodes))
                };
                let limit = planned.timeouts.limit(operation);
                diagnostics = boot::wait(context, &machines, limit, operation).await;
            }
        }
        let mut outcome = if is_creation {
            self.inner.create(inner).await
        } else {
            self.inner.update(inner).await
        };
        let has_failed = outcome.diagnostics.has_errors();
        let source = if has_failed { &prior } else { &planned };
        let pins = match &context {
            Some(context) if has_failed || !planned.host_keys.is_wholly_known() => {
                if !has_failed {
                    pin_remaining(context, &planned.nodes).await;
                }
                host_keys::current(&context.logins, &Access::of(&outcome.state).nodes, &Attr::Null)
            }
            _ => source.host_keys.clone(),
        };
        Access::edit(&mut outcome.state, |state| {
            if self.role == Role::Snapshot {
                state.nodes = source.nodes.clone();
            }
            self.restore_ssh_attributes(state, source, pins);
        });
        // The login may be what has failed.
        let login = self.own_login().filter(|_| !has_failed || previous_login.is_empty());
        outcome.private.extend(login.unwrap_or(previous_login));
        diagnostics.extend(outcome.diagnostics);
        Outcome { diagnostics, ..outcome }
    }

    fn enforce_pins_and_strip(&self, current: Current) -> Current {
        if let Some(context) = self.context() {
            self.enforce(&context.logins, &Access::of(&current.state));
        }
        Current { state: strip_ssh_attributes(current.state), ..current }
    }
}

impl Resource for WithSsh {
    fn type_name(&self) -> &'static str {
        self.inner.type_name()
    }

    fn schema(&self) -> Schema {
        self.inner.schema()
    }

    fn identity(&self) -> Option<Identity> {
        self.inner.identity()
    }

    fn validate<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let mut inner = strip_ssh_attributes(config.clone());
            Access::edit(&mut inner, |config| {
                if self.inherits_nodes(config) {
                    config.nodes = Nodes::unknown();
                }
                config.forget_mocks();
            });
            self.inner.validate(&inner).await
        })
    }

    fn upgrade(
        &self,
        version: i64,
        raw: serde_json::Value,
    ) -> BoxFuture<'_, Result<Value, Diagnostics>> {
        Box::pin(self.inner.upgrade(version, raw))
    }

    fn read(&self, mut current: Current) -> BoxFuture<'_, Outcome> {
        Box::pin(async move {
            let login = stored_login::take(&mut current.private);
            let stored = current.state.clone();
            if let Some(context) = self.context() {
                context.has_refreshed.store(true, Ordering::Relaxed);
            }
            let mut outcome = self.inner.read(self.enforce_pins_and_strip(current)).await;
            match self.context() {
                Some(context) => Access::edit(&mut outcome.state, |state| {
                    let mut stored = Access::of(&stored);
                    let pins = host_keys::current(&context.logins, &state.nodes, &stored.host_keys);
                    if self.role == Role::Cluster {
                        stored = Access::default();
                    }
                    self.restore_ssh_attributes(state, &stored, pins);
                }),
                None => outcome.state = stored,
            }
            outcome.private.extend(login);
            outcome
        })
    }

    fn plan(&self, mut change: Change) -> BoxFuture<'_, Plan> {
        Box::pin(async move {
            let login = stored_login::take(&mut change.private);
            let context = self.context();
            let logins = context.as_ref().map(|context| &context.logins);
            let configured = Access::of(&change.config).nodes;
            let prior = Access::of(&change.prior);
            if self.is_dependent() {
                let config = Access::of(&change.config);
                let handle = cluster_handle::plan(&prior, &config);
                if self.role == Role::Dependent && self.inherits_nodes(&config) {
                    for values in [&mut change.config, &mut change.planned] {
                        Access::edit(values, |values| {
                            values.nodes = cluster_handle::nodes(&handle);
                        });
                    }
                }
                Access::edit(&mut change.planned, |planned| planned.cluster = handle);
            }
            let mut proposed = Access::of(&change.planned);
            if let Some(logins) = logins {
                proposed.host_keys = host_keys::plan(Some(logins), &prior, &proposed.nodes);
                self.enforce(logins, &prior);
                self.enforce(logins, &proposed);
            }
            let mut inner = strip_change(change);
            let is_cluster = self.role == Role::Cluster;
            if is_cluster {
                Access::edit(&mut inner.planned, |planned| {
                    drop_pending_keys(&mut planned.issuer);
                });
            }
            let mut plan = self.inner.plan(inner).await;
            plan.private.extend(login);
            Access::edit(&mut plan.planned, |planned| {
                if is_cluster && !proposed.issuer.is_wholly_known() {
                    planned.issuer = proposed.issuer.clone();
                    if let Some(handle) = planned.cluster.known_mut() {
                        handle.issuer = proposed.issuer.clone();
                    }
                }
                let pins = host_keys::plan(logins, &prior, &planned.nodes);
                self.restore_ssh_attributes(
                    planned,
                    if is_cluster { &prior } else { &proposed },
                    pins,
                );
                if let Some(logins) = logins
                    && self.role != Role::Snapshot
                {
                    plan.diagnostics.extend(host_keys::check(logins, &prior.nodes, &planned.nodes));
                }
            });
            let nodes = Access::of(&plan.planned).nodes;
            // The plan that Core repeats during the apply would then keep the stored form, which
            // Core accepts only in place of an unknown value.
            if configured.may_differ_only_in_type(&prior.nodes) {
                Access::edit(&mut plan.planned, |planned| planned.nodes = Nodes::unknown());
            }
            if let Some(context) = context
                && !plan.diagnostics.has_errors()
            {
                plan.diagnostics.extend(preview::warn(&context, &nodes));
            }
            plan
        })
    }

    fn plan_delete(&self, mut current: Current) -> BoxFuture<'_, (Vec<u8>, Diagnostics)> {
        Box::pin(async move {
            let login = stored_login::take(&mut current.private);
            let (mut private, diagnostics) =
                self.inner.plan_delete(self.enforce_pins_and_strip(current)).await;
            private.extend(login);
            (private, diagnostics)
        })
    }

    fn create(&self, change: Change) -> BoxFuture<'_, Outcome> {
        Box::pin(self.apply(change))
    }

    fn update(&self, change: Change) -> BoxFuture<'_, Outcome> {
        Box::pin(self.apply(change))
    }

    fn delete(&self, current: Current) -> BoxFuture<'_, Outcome> {
        Box::pin(async move {
            let stored = current.state.clone();
            let mut current = self.enforce_pins_and_strip(current);
            let login = stored_login::take(&mut current.private);
            if self.role == Role::Dependent {
                // A revocation connects to the members, with their own settings.
                Access::edit(&mut current.state, |state| {
                    state.cluster = Access::of(&stored).cluster;
                });
            }
            let mut outcome = self.inner.delete(current).await;
            if !outcome.state.is_null() {
                outcome.state = stored;
                outcome.private.extend(login);
            }
            outcome
        })
    }

    fn import(&self, desired: Import) -> BoxFuture<'_, Outcome> {
        Box::pin(async move {
            let mut outcome = self.inner.import(desired).await;
            // The apply of an import may change nothing, and then has no other call.
            outcome.private.extend(self.own_login().unwrap_or_default());
            outcome
        })
    }
}

/// Removes the attributes that the wrapper owns.
fn strip_ssh_attributes(mut values: Value) -> Value {
    Access::edit(&mut values, |values| {
        values.host_keys = Attr::Null;
        values.cluster = cluster_handle::without_settings(&values.cluster);
    });
    values
}

fn strip_change(change: Change) -> Change {
    Change {
        prior: strip_ssh_attributes(change.prior),
        planned: strip_ssh_attributes(change.planned),
        config: strip_ssh_attributes(change.config),
        ..change
    }
}

/// The nodes whose `machine` is a new one.
fn new_machines(prior: &Nodes, planned: &Nodes) -> BTreeMap<String, NodeConfig> {
    let mut nodes = planned.entries.clone();
    nodes.retain(|key, node| {
        prior.get(key).map_or_else(
            || node.machine.is_some(),
            |old| MachineChange::between(old, node).awaits_boot,
        )
    });
    nodes
}

/// Logs in to hosts that have no pinned key because the change did not need them.
async fn pin_remaining(context: &Context, planned: &Nodes) {
    let nodes = planned.entries.clone().into_values();
    let is_unpinned =
        |node: &NodeConfig| context.logins.first_use(node).is_some_and(|pin| pin.key().is_none());
    let targets = nodes.filter(is_unpinned).filter_map(|node| context.target(&node).ok());
    // A host that is down is pinned by a later refresh.
    join_all(targets.map(|target| async move { context.pool.node(&target).await.ok() })).await;
}

fn nodes_of(issuer: &mut Attr<IssuerHandle>) -> impl Iterator<Item = &mut IssuerNode> {
    let nodes = issuer.known_mut().and_then(|issuer| issuer.nodes.known_mut());
    nodes.into_iter().flatten().filter_map(Attr::known_mut)
}

/// Passes the pinned keys of a CA to its clusters, as the `host_key` of the nodes in `issuer`.
fn publish_in_issuer(values: &mut Access) {
    for node in nodes_of(&mut values.issuer) {
        let key = node.key.or_default();
        node.host_key = match values.nodes.get(&key).and_then(|node| node.host_key.as_deref()) {
            Some(configured) => configured.into(),
            None if values.host_keys.is_unknown() => Attr::unknown(),
            None => values.host_keys.entry(&key).cloned().unwrap_or_default(),
        };
    }
}

/// The host keys of a CA that is being created are as unknown as its fingerprint. A cluster is
/// planned without either of them.
fn drop_pending_keys(issuer: &mut Attr<IssuerHandle>) {
    if issuer.member(|issuer| &issuer.root_fingerprint).is_unknown() {
        for node in nodes_of(issuer) {
            node.host_key = node.host_key.cloned().into();
        }
    }
}
