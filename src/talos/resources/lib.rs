//! `talos_artifact` and `talos_artifact_copy`: build Talos Linux images once, and distribute them
//! to Proxmox storages, registries and local files.

mod builder;
mod cache;
mod claims;
mod config;
mod context;
mod copy;
mod error;
mod factory;
mod function;
mod handle;
mod lifecycle;
mod local_file;
mod observe;
mod progress;
mod publish;
mod resource;
mod schema;
mod services;
mod shared;
mod state;
mod work;

use std::sync::Arc;

use model::{NestedBlock, Problems, Value};
use runtime::session::Session;
use tf_plugin::provider::{Function, Resource};

use crate::{
    claims::Claims,
    context::{Context, Shared},
    function::SchematicId,
    resource::TalosArtifact,
};

/// The resources and functions for Talos.
#[derive(Default)]
pub struct Talos(Arc<Shared>);

#[allow(
    missing_docs,
    reason = "the methods have the names of those of `Provider`"
)]
impl Talos {
    pub fn blocks() -> impl IntoIterator<Item = NestedBlock> {
        services::blocks()
    }

    pub fn validate(config: &Value, diagnostics: &mut Problems) {
        services::read(config, diagnostics);
    }

    /// There is no session while the configuration is unknown.
    pub fn configure(
        &self,
        session: Option<Arc<Session>>,
        config: &Value,
        diagnostics: &mut Problems,
    ) {
        self.0.configure(session.map(|session| Context {
            session,
            services: services::read(config, diagnostics),
            claims: Claims::default(),
        }));
    }

    pub fn resources(&self) -> Vec<Arc<dyn Resource>> {
        vec![
            Arc::new(TalosArtifact::new(Arc::clone(&self.0))),
            Arc::new(TalosArtifact::copy(Arc::clone(&self.0))),
        ]
    }

    pub fn functions() -> Vec<Arc<dyn Function>> {
        vec![Arc::new(SchematicId)]
    }
}
