//! The traits that a provider and its resources, data sources, actions and functions implement.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{Diagnostic, Diagnostics, Model, Schema, State, Type, Value};
use tokio::sync::mpsc;

pub trait Provider: Send + Sync + 'static {
    /// The short name, such as `etcd`, which selects the log level variable.
    fn name(&self) -> &'static str;
    /// The schema of the provider block.
    fn schema(&self) -> Schema;
    fn resources(&self) -> Vec<Arc<dyn Resource>>;
    fn data_sources(&self) -> Vec<Arc<dyn DataSource>> {
        Vec::new()
    }
    /// Ephemeral resources are read like data sources, but Core does not store them. Renew and
    /// close do nothing.
    fn ephemeral_resources(&self) -> Vec<Arc<dyn DataSource>> {
        Vec::new()
    }
    fn list_resources(&self) -> Vec<Arc<dyn ListResource>> {
        Vec::new()
    }
    fn actions(&self) -> Vec<Arc<dyn Action>> {
        Vec::new()
    }

    fn functions(&self) -> Vec<Arc<dyn Function>> {
        Vec::new()
    }
    /// Validates the provider block offline. Values may be unknown.
    fn validate<'a>(&'a self, _config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move { Diagnostics::new() })
    }
    /// Configures the provider. During a plan, values may be unknown.
    fn configure(&self, config: Value) -> BoxFuture<'_, Diagnostics>;
    /// The error for every creation, update, deletion and action, if the configuration allows none.
    fn refuses_changes(&self) -> Option<Diagnostic> {
        None
    }
    /// Asks running operations to stop at their next safe point. Returns immediately.
    fn stop(&self);
}

/// A resource type. Its state, plan and configuration are of type `M`; [`Typed`](crate::Typed)
/// serves one whose `M` is a model.
pub trait Resource<M: State = Value>: Send + Sync + 'static {
    /// The full type name, such as `etcd_cluster`.
    fn type_name(&self) -> &'static str;
    fn schema(&self) -> Schema;
    /// The identity schema, if the resource has one. An identity is set on create or import and
    /// never changes.
    fn identity(&self) -> Option<Identity> {
        None
    }
    /// Validates a configuration offline. Values may be unknown.
    fn validate<'a>(&'a self, _config: &'a M) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move { Diagnostics::new() })
    }
    /// Upgrades a state from an older schema version.
    fn upgrade(
        &self,
        version: i64,
        _raw: serde_json::Value,
    ) -> BoxFuture<'_, Result<M, Diagnostics>> {
        Box::pin(async move {
            Err(Diagnostic::error(
                format!("Cannot read the state of {}", self.type_name()),
                format!(
                    "The state has schema version {version}, which this provider does not support."
                ),
            )
            .into())
        })
    }
    /// Refreshes the state from the remote object.
    fn read(&self, current: Current<M>) -> BoxFuture<'_, Outcome<M>>;
    /// Plans a change. Must be deterministic, because Core plans again during apply and compares
    /// the results.
    fn plan(&self, change: Change<M>) -> BoxFuture<'_, Plan<M>>;
    /// Plans a destroy, and returns the private state that [`Self::delete`] receives.
    fn plan_delete(&self, current: Current<M>) -> BoxFuture<'_, (Vec<u8>, Diagnostics)> {
        Box::pin(async move { (current.private, Diagnostics::new()) })
    }
    fn create(&self, change: Change<M>) -> BoxFuture<'_, Outcome<M>>;
    fn update(&self, change: Change<M>) -> BoxFuture<'_, Outcome<M>>;
    fn delete(&self, current: Current<M>) -> BoxFuture<'_, Outcome<M>>;
    /// Imports an existing object by ID or identity. Core refreshes it immediately afterwards.
    fn import(&self, _target: Import) -> BoxFuture<'_, Outcome<M>> {
        Box::pin(async move {
            Outcome::absent(Diagnostic::error(
                format!("{} cannot be imported", self.type_name()),
                "This resource type does not support import.",
            ))
        })
    }
}

/// The schema of a resource identity. All attributes are strings.
#[derive(Clone, Debug, Default)]
pub struct Identity {
    pub version: i64,
    /// The name and description of each attribute. All are required for import.
    pub attributes: Vec<(&'static str, String)>,
}

impl Identity {
    /// The first version of an identity with the attributes of `M`.
    pub fn of<M: Model>() -> Self {
        let attributes = M::block().attributes.into_iter();
        Self { version: 0, attributes: attributes.map(|one| (one.name, one.description)).collect() }
    }

    /// The type of an identity value.
    pub fn ty(&self) -> Type {
        Type::Object(model::Object {
            members: self
                .attributes
                .iter()
                .map(|(name, _)| ((*name).to_owned(), Type::String))
                .collect(),
            optional: Vec::new(),
        })
    }
}

/// A resource instance as stored in the state.
#[derive(Clone, Debug)]
pub struct Current<M = Value> {
    /// Wholly known.
    pub state: M,
    /// The private state.
    pub private: Vec<u8>,
    /// Null if the resource has no identity.
    pub identity: Value,
}

/// The input of a plan or an apply.
#[derive(Clone, Debug)]
pub struct Change<M = Value> {
    /// Null on create.
    pub prior: M,
    /// Core's proposed state during a plan, and the planned state during an apply.
    pub planned: M,
    /// The only value that includes write-only attributes.
    pub config: M,
    /// The prior private state during a plan, and the planned one during an apply.
    pub private: Vec<u8>,
    /// Null if the resource has no identity yet.
    pub identity: Value,
}

/// The result of a plan.
#[derive(Clone, Debug)]
pub struct Plan<M = Value> {
    /// The planned state. Values that only the apply can determine are unknown.
    pub planned: M,
    /// The private state that is passed to the apply.
    pub private: Vec<u8>,
    pub identity: Value,
    pub diagnostics: Diagnostics,
}

/// The result of a read, an apply or an import.
#[derive(Clone)]
pub struct Outcome<M: State = Value> {
    /// Null if the object does not exist.
    pub state: M::OrNull,
    /// The private state.
    pub private: Vec<u8>,
    /// Null if the resource has no identity.
    pub identity: Value,
    /// Core stores `state` and `private` even if there is an error.
    pub diagnostics: Diagnostics,
}

impl<M: State> Outcome<M> {
    /// An object that has no identity.
    pub fn new(state: M, private: Vec<u8>, diagnostics: Diagnostics) -> Self {
        Self { state: state.into(), private, ..Self::absent(diagnostics) }
    }

    /// The object was removed, or its creation failed.
    pub fn absent(diagnostics: impl Into<Diagnostics>) -> Self {
        Self {
            state: M::OrNull::default(),
            private: Vec::new(),
            identity: Value::Null,
            diagnostics: diagnostics.into(),
        }
    }

    /// An outcome that keeps the current state.
    pub fn unchanged(current: Current<M>, diagnostics: Diagnostics) -> Self {
        Self {
            state: current.state.into(),
            private: current.private,
            identity: current.identity,
            diagnostics,
        }
    }
}

/// The object to import.
#[derive(Clone, Debug)]
pub enum Import {
    /// By import ID.
    Id(String),
    Identity(Value),
}

/// A data source type.
pub trait DataSource<M: State = Value>: Send + Sync + 'static {
    /// The full type name.
    fn type_name(&self) -> &'static str;
    fn schema(&self) -> Schema;
    /// Validates a configuration offline. Values may be unknown.
    fn validate<'a>(&'a self, _config: &'a M) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move { Diagnostics::new() })
    }
    fn read(&self, config: M) -> BoxFuture<'_, (M::OrNull, Diagnostics)>;
}

/// Finds existing objects of a resource type, for `terraform query`.
pub trait ListResource: Send + Sync + 'static {
    /// The name of a resource type that has an identity.
    fn type_name(&self) -> &'static str;
    /// The schema of the `config` block.
    fn schema(&self) -> Schema;
    /// Validates a configuration offline. Values may be unknown.
    fn validate<'a>(&'a self, _config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move { Diagnostics::new() })
    }
    fn list(&self, config: Value) -> BoxFuture<'_, (Vec<Listed>, Diagnostics)>;
}

/// An object that a [`ListResource`] found.
#[derive(Clone, Debug)]
pub struct Listed {
    pub display_name: String,
    /// What [`Resource::import`] needs to import the object.
    pub identity: Value,
    /// A value of the resource's schema. Core generates the configuration from its arguments.
    pub state: Value,
}

/// A one-off operation, for Terraform 1.14 and later. It has no state, and nothing passes from its
/// plan to its invocation.
pub trait Action: Send + Sync + 'static {
    /// The full type name.
    fn type_name(&self) -> &'static str;
    /// The schema of the `config` block. Core stores write-only values in the plan unless they are
    /// ephemeral.
    fn schema(&self) -> Schema;
    /// Validates a configuration offline. Values may be unknown.
    fn validate<'a>(&'a self, _config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move { Diagnostics::new() })
    }
    /// Checks the action during the plan, and not again during the apply. Values may be unknown.
    fn plan<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics>;
    /// Performs the action. All values are known.
    fn invoke<'a>(&'a self, config: Value, progress: &'a Progress) -> BoxFuture<'a, Diagnostics>;
}

/// Sends lines that the CLI prints while an action runs.
#[derive(Debug)]
pub struct Progress(mpsc::UnboundedSender<String>);

impl Progress {
    /// A sender, and the receiver of its lines.
    pub fn channel() -> (Self, mpsc::UnboundedReceiver<String>) {
        let (sender, receiver) = mpsc::unbounded_channel();
        (Self(sender), receiver)
    }

    pub fn report(&self, line: impl Into<String>) {
        // An action continues when Core no longer listens.
        let _ = self.0.send(line.into());
    }
}

/// A provider function, called as `provider::NAME::FUNCTION(...)`.
pub trait Function: Send + Sync + 'static {
    fn signature(&self) -> Signature;
    /// Calls the function with arguments of the declared types. An error may carry the index of the
    /// invalid argument.
    fn call(&self, arguments: Vec<Value>) -> BoxFuture<'_, Result<Value, (String, Option<i64>)>>;
}

/// The declaration and documentation of a function.
#[derive(Clone, Debug)]
pub struct Signature {
    pub name: &'static str,
    /// The name, type and description of each parameter.
    pub parameters: Vec<(&'static str, Type, &'static str)>,
    pub result: Type,
    /// One line of plain text.
    pub summary: &'static str,
    /// In Markdown.
    pub description: &'static str,
}
