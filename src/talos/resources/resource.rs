//! Connects both resource types to the plugin protocol.

use std::sync::Arc;

use async_trait::async_trait;
use model::{Problems, Schema};
use talos_planner::FactoryInputs;
use tf_plugin::provider::{Change, Current, Import, Outcome, Plan, Resource};

use crate::{context::Shared, kind::Kind, lifecycle};

/// Implements both resource types.
pub(crate) struct TalosArtifact(pub(crate) Arc<Shared>);

#[async_trait]
impl<K: Kind> Resource<K> for TalosArtifact {
    fn type_name(&self) -> &'static str {
        K::TYPE_NAME
    }

    fn schema(&self) -> Schema {
        K::schema()
    }

    async fn validate(&self, config: &K) -> Problems {
        let mut diagnostics = Problems::new();
        config.desired(&FactoryInputs::default(), &mut diagnostics);
        diagnostics.extend(config.common().timeouts.check());
        diagnostics
    }

    async fn read(&self, current: Current<K>) -> Outcome<K> {
        lifecycle::read(&self.0.get(), current).await
    }

    async fn plan(&self, change: Change<K>) -> Plan<K> {
        lifecycle::plan(&self.0.get(), change).await
    }

    async fn plan_delete(&self, current: Current<K>) -> (Vec<u8>, Problems) {
        lifecycle::plan_delete(&self.0.get(), current)
    }

    async fn create(&self, change: Change<K>) -> Outcome<K> {
        lifecycle::create(&self.0.get(), change).await
    }

    async fn update(&self, change: Change<K>) -> Outcome<K> {
        lifecycle::update(&self.0.get(), change).await
    }

    async fn delete(&self, current: Current<K>) -> Outcome<K> {
        lifecycle::delete(&self.0.get(), current).await
    }

    async fn import(&self, target: Import) -> Outcome<K> {
        lifecycle::import(&self.0.get(), &target).await
    }
}
