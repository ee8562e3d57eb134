//! The typed boundary: serves a resource or data source that is written against a [`Model`].

use std::marker::PhantomData;

use futures::future::BoxFuture;
use model::{Diagnostics, Model, Schema, Value};

use crate::provider::{Change, Current, DataSource, Identity, Import, Outcome, Plan, Resource};

/// Decodes what Core sends to `T`, and encodes what `T` returns.
pub struct Typed<T, M>(T, PhantomData<M>);

impl<T, M> Typed<T, M> {
    pub fn new(inner: T) -> Self {
        Self(inner, PhantomData)
    }
}

impl<M: Model> Change<M> {
    /// Whether the resource does not exist yet. All attributes of `prior` are then null.
    pub fn is_creation(&self) -> bool {
        self.prior == M::default()
    }
}

fn decode_change<M: Model>(change: Change, diagnostics: &mut Diagnostics) -> Change<M> {
    Change {
        prior: M::of(&change.prior),
        planned: M::of(&change.planned),
        config: M::from_value(&change.config, diagnostics),
        private: change.private,
        identity: change.identity,
    }
}

fn decode_current<M: Model>(current: Current) -> Current<M> {
    Current { state: M::of(&current.state), private: current.private, identity: current.identity }
}

fn encode<M: Model>(state: Option<M>) -> Value {
    state.map_or(Value::Null, |state| state.to_value())
}

fn encode_outcome<M: Model>(outcome: Outcome<M>) -> Outcome {
    Outcome {
        state: encode(outcome.state),
        private: outcome.private,
        identity: outcome.identity,
        diagnostics: outcome.diagnostics,
    }
}

impl<M: Model, T: Resource<M>> Resource for Typed<T, M> {
    fn type_name(&self) -> &'static str {
        self.0.type_name()
    }

    fn schema(&self) -> Schema {
        self.0.schema()
    }

    fn identity(&self) -> Option<Identity> {
        self.0.identity()
    }

    fn validate<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::new();
            let config = M::from_value(config, &mut diagnostics);
            diagnostics.extend(self.0.validate(&config).await);
            diagnostics
        })
    }

    fn upgrade(
        &self,
        version: i64,
        raw: serde_json::Value,
    ) -> BoxFuture<'_, Result<Value, Diagnostics>> {
        Box::pin(async move { Ok(self.0.upgrade(version, raw).await?.to_value()) })
    }

    fn read(&self, current: Current) -> BoxFuture<'_, Outcome> {
        Box::pin(async move { encode_outcome(self.0.read(decode_current(current)).await) })
    }

    fn plan(&self, change: Change) -> BoxFuture<'_, Plan> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::new();
            let change = decode_change::<M>(change, &mut diagnostics);
            // An invalid value reads as null, so a plan would describe another configuration.
            let plan = if diagnostics.has_errors() {
                Plan {
                    planned: change.planned,
                    private: change.private,
                    identity: change.identity,
                    diagnostics,
                }
            } else {
                self.0.plan(change).await
            };
            Plan {
                planned: plan.planned.to_value(),
                private: plan.private,
                identity: plan.identity,
                diagnostics: plan.diagnostics,
            }
        })
    }

    fn plan_delete(&self, current: Current) -> BoxFuture<'_, (Vec<u8>, Diagnostics)> {
        Box::pin(self.0.plan_delete(decode_current(current)))
    }

    fn create(&self, change: Change) -> BoxFuture<'_, Outcome> {
        Box::pin(async move {
            let change = decode_change(change, &mut Diagnostics::new());
            encode_outcome(self.0.create(change).await)
        })
    }

    fn update(&self, change: Change) -> BoxFuture<'_, Outcome> {
        Box::pin(async move {
            let change = decode_change(change, &mut Diagnostics::new());
            encode_outcome(self.0.update(change).await)
        })
    }

    fn delete(&self, current: Current) -> BoxFuture<'_, Outcome> {
        Box::pin(async move { encode_outcome(self.0.delete(decode_current(current)).await) })
    }

    fn import(&self, target: Import) -> BoxFuture<'_, Outcome> {
        Box::pin(async move { encode_outcome(self.0.import(target).await) })
    }
}

impl<M: Model, T: DataSource<M>> DataSource for Typed<T, M> {
    fn type_name(&self) -> &'static str {
        self.0.type_name()
    }

    fn schema(&self) -> Schema {
        self.0.schema()
    }

    fn validate<'a>(&'a self, config: &'a Value) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::new();
            let config = M::from_value(config, &mut diagnostics);
            diagnostics.extend(self.0.validate(&config).await);
            diagnostics
        })
    }

    fn read(&self, config: Value) -> BoxFuture<'_, (Value, Diagnostics)> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::new();
            let config = M::from_value(&config, &mut diagnostics);
            if diagnostics.has_errors() {
                return (Value::Null, diagnostics);
            }
            let (state, diagnostics) = self.0.read(config).await;
            (encode(state), diagnostics)
        })
    }
}
