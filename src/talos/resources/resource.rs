//! Connects both resource types to the plugin protocol.

use std::sync::Arc;

use async_trait::async_trait;
use model::{Problems, Schema, Value};
use runtime::config::timeouts;
use tf_plugin::provider::{Change, Current, Import, Outcome, Plan, Resource};

use crate::{config::Kind, context::Shared, copy, lifecycle, schema};

/// Implements both resource types.
pub(crate) struct TalosArtifact {
    shared: Arc<Shared>,
    kind: Kind,
}

impl TalosArtifact {
    /// `talos_artifact`.
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self {
            shared,
            kind: Kind::Artifact,
        }
    }

    /// `talos_artifact_copy`.
    pub(crate) fn copy(shared: Arc<Shared>) -> Self {
        Self {
            shared,
            kind: Kind::Copy,
        }
    }
}

#[async_trait]
impl Resource for TalosArtifact {
    fn type_name(&self) -> &'static str {
        match self.kind {
            Kind::Artifact => "talos_artifact",
            Kind::Copy => "talos_artifact_copy",
        }
    }

    fn schema(&self) -> Schema {
        match self.kind {
            Kind::Artifact => schema::schema(),
            Kind::Copy => copy::schema(),
        }
    }

    async fn validate(&self, config: &Value) -> Problems {
        let mut diagnostics = Problems::new();
        self.kind.config(config, None, None, &mut diagnostics);
        timeouts::validate(config, &mut diagnostics);
        diagnostics
    }

    async fn read(&self, current: Current) -> Outcome {
        lifecycle::read(self.kind, &self.shared.get(), current).await
    }

    async fn plan(&self, change: Change) -> Plan {
        lifecycle::plan(self.kind, &self.shared.get(), change).await
    }

    async fn plan_delete(&self, current: Current) -> (Vec<u8>, Problems) {
        lifecycle::plan_delete(&self.shared.get(), current)
    }

    async fn create(&self, change: Change) -> Outcome {
        lifecycle::create(self.kind, &self.shared.get(), change).await
    }

    async fn update(&self, change: Change) -> Outcome {
        lifecycle::update(self.kind, &self.shared.get(), change).await
    }

    async fn delete(&self, current: Current) -> Outcome {
        lifecycle::delete(self.kind, &self.shared.get(), current).await
    }

    async fn import(&self, target: Import) -> Outcome {
        lifecycle::import(&self.shared.get(), &self.schema(), &target).await
    }
}
