//! The traits that a provider and its resources, data sources, actions and functions implement.

use std::sync::Arc;

use async_trait::async_trait;
use tokio::sync::mpsc;

use crate::{
    diagnostic::{Diagnostic, Diagnostics},
    schema::Schema,
    types::Type,
    value::Value,
};

#[async_trait]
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
    async fn validate(&self, _config: &Value) -> Diagnostics {
        Diagnostics::new()
    }
    /// Configures the provider. During a plan, values may be unknown.
    async fn configure(&self, config: Value) -> Diagnostics;
    /// Asks running operations to stop at their next safe point. Returns immediately.
    fn stop(&self);
}

/// A resource type. Its state, plan and configuration are values of its schema's type.
#[async_trait]
pub trait Resource: Send + Sync + 'static {
    /// The full type name, such as `etcd_cluster`.
    fn type_name(&self) -> &'static str;
    fn schema(&self) -> Schema;
    /// The identity schema, if the resource has one. An identity is set on create or import and
    /// never changes.
    fn identity(&self) -> Option<Identity> {
        None
    }
    /// Validates a configuration offline. Values may be unknown.
    async fn validate(&self, _config: &Value) -> Diagnostics {
        Diagnostics::new()
    }
    /// Upgrades a state from an older schema version.
    async fn upgrade(&self, version: i64, _raw: serde_json::Value) -> Result<Value, Diagnostics> {
        Err(Diagnostic::error(
            format!("Cannot read the state of {}", self.type_name()),
            format!(
                "The state has schema version {version}, which this provider does not support."
            ),
        )
        .into())
    }
    /// Refreshes the state from the remote object.
    async fn read(&self, current: Current) -> Outcome;
    /// Plans a change. Must be deterministic, because Core plans again during apply and compares
    /// the results.
    async fn plan(&self, change: Change) -> Plan;
    /// Plans a destroy, and returns the private state that [`Self::delete`] receives.
    async fn plan_delete(&self, current: Current) -> (Vec<u8>, Diagnostics) {
        (current.private, Diagnostics::new())
    }
    async fn create(&self, change: Change) -> Outcome;
    async fn update(&self, change: Change) -> Outcome;
    async fn delete(&self, current: Current) -> Outcome;
    /// Imports an existing object by ID or identity. Core refreshes it immediately afterwards.
    async fn import(&self, _target: Import) -> Outcome {
        Outcome::failed(Diagnostic::error(
            format!("{} cannot be imported", self.type_name()),
            "This resource type does not support import.",
        ))
    }
}

/// The schema of a resource identity. All attributes are strings.
#[derive(Clone, Debug, Default)]
pub struct Identity {
    pub version: i64,
    /// The name and description of each attribute. All are required for import.
    pub attributes: Vec<(&'static str, &'static str)>,
}

impl Identity {
    /// The type of an identity value.
    pub fn ty(&self) -> Type {
        Type::Object(crate::types::Object {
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
pub struct Current {
    /// Wholly known.
    pub state: Value,
    /// The private state.
    pub private: Vec<u8>,
    /// Null if the resource has no identity.
    pub identity: Value,
}

/// The input of a plan or an apply.
#[derive(Clone, Debug)]
pub struct Change {
    /// Null on create.
    pub prior: Value,
    /// Core's proposed state during a plan, and the planned state during an apply.
    pub planned: Value,
    /// The only value that includes write-only attributes.
    pub config: Value,
    /// The prior private state during a plan, and the planned one during an apply.
    pub private: Vec<u8>,
    /// Null if the resource has no identity yet.
    pub identity: Value,
}

/// The result of a plan.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The planned state. Values that only the apply can determine are unknown.
    pub planned: Value,
    /// The private state that is passed to the apply.
    pub private: Vec<u8>,
    pub identity: Value,
    pub diagnostics: Diagnostics,
}

/// The result of a read, an apply or an import.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// Null if the object does not exist.
    pub state: Value,
    /// The private state.
    pub private: Vec<u8>,
    /// Null if the resource has no identity.
    pub identity: Value,
    /// Core stores `state` and `private` even if there is an error.
    pub diagnostics: Diagnostics,
}

impl Outcome {
    /// An outcome without an object.
    pub fn failed(diagnostics: impl Into<Diagnostics>) -> Self {
        Self {
            state: Value::Null,
            private: Vec::new(),
            identity: Value::Null,
            diagnostics: diagnostics.into(),
        }
    }

    /// An outcome that keeps the current state.
    pub fn unchanged(current: Current, diagnostics: Diagnostics) -> Self {
        Self {
            state: current.state,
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
#[async_trait]
pub trait DataSource: Send + Sync + 'static {
    /// The full type name.
    fn type_name(&self) -> &'static str;
    fn schema(&self) -> Schema;
    /// Validates a configuration offline. Values may be unknown.
    async fn validate(&self, _config: &Value) -> Diagnostics {
        Diagnostics::new()
    }
    async fn read(&self, config: Value) -> (Value, Diagnostics);
}

/// Finds existing objects of a resource type, for `terraform query`.
#[async_trait]
pub trait ListResource: Send + Sync + 'static {
    /// The name of a resource type that has an identity.
    fn type_name(&self) -> &'static str;
    /// The schema of the `config` block.
    fn schema(&self) -> Schema;
    /// Validates a configuration offline. Values may be unknown.
    async fn validate(&self, _config: &Value) -> Diagnostics {
        Diagnostics::new()
    }
    async fn list(&self, config: Value) -> (Vec<Listed>, Diagnostics);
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

/// A one-off operation, for Terraform 1.14 and later. It has no state, and nothing passes from its plan to its invocation.
#[async_trait]
pub trait Action: Send + Sync + 'static {
    /// The full type name.
    fn type_name(&self) -> &'static str;
    /// The schema of the `config` block. Core stores write-only values in the plan unless they are ephemeral.
    fn schema(&self) -> Schema;
    /// Validates a configuration offline. Values may be unknown.
    async fn validate(&self, _config: &Value) -> Diagnostics {
        Diagnostics::new()
    }
    /// Checks the action during the plan, and not again during the apply. Values may be unknown.
    async fn plan(&self, config: &Value) -> Diagnostics;
    /// Performs the action. All values are known.
    async fn invoke(&self, config: Value, progress: &Progress) -> Diagnostics;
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
#[async_trait]
pub trait Function: Send + Sync + 'static {
    fn signature(&self) -> Signature;
    /// Calls the function with arguments of the declared types. An error may carry the index of the
    /// invalid argument.
    async fn call(&self, arguments: Vec<Value>) -> Result<Value, (String, Option<i64>)>;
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
