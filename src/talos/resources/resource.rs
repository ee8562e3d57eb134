//! Connects both resource types to the plugin protocol.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{Diagnostics, Schema};
use talos_planner::FactoryInputs;
use tf_plugin::provider::{Change, Current, Import, Outcome, Plan, Resource};

use crate::{context::Shared, lifecycle, resource_type::ResourceType};

/// Implements both resource types.
pub(crate) struct TalosArtifact(pub(crate) Arc<Shared>);

impl<K: ResourceType> Resource<K> for TalosArtifact {
    fn type_name(&self) -> &'static str {
        K::TYPE_NAME
    }

    fn schema(&self) -> Schema {
        K::schema()
    }

    fn validate<'a>(&'a self, config: &'a K) -> BoxFuture<'a, Diagnostics> {
        Box::pin(async move {
            let mut diagnostics = Diagnostics::new();
            config.desired(&FactoryInputs::default(), &mut diagnostics);
            diagnostics.extend(config.common().timeouts.check());
            diagnostics
        })
    }

    fn read(&self, current: Current<K>) -> BoxFuture<'_, Outcome<K>> {
        Box::pin(async move { lifecycle::read(&self.0.get(), current).await })
    }

    fn plan(&self, change: Change<K>) -> BoxFuture<'_, Plan<K>> {
        Box::pin(async move { lifecycle::plan(&self.0.get(), change).await })
    }

    fn plan_delete(&self, current: Current<K>) -> BoxFuture<'_, (Vec<u8>, Diagnostics)> {
        Box::pin(async move { lifecycle::plan_delete(&self.0.get(), current) })
    }

    fn create(&self, change: Change<K>) -> BoxFuture<'_, Outcome<K>> {
        Box::pin(async move { lifecycle::create(&self.0.get(), change).await })
    }

    fn update(&self, change: Change<K>) -> BoxFuture<'_, Outcome<K>> {
        Box::pin(async move { lifecycle::update(&self.0.get(), change).await })
    }

    fn delete(&self, current: Current<K>) -> BoxFuture<'_, Outcome<K>> {
        Box::pin(async move { lifecycle::delete(&self.0.get(), current).await })
    }

    fn import(&self, target: Import) -> BoxFuture<'_, Outcome<K>> {
        Box::pin(async move { lifecycle::import(&self.0.get(), &target).await })
    }
}
