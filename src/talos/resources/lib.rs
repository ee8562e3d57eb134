//! `talos_artifact` and `talos_artifact_copy`: build Talos Linux images once, and distribute them
//! to Proxmox storages, registries and local files.

mod builder;
mod cache;
mod claims;
mod config;
mod context;
mod error;
mod factory;
mod function;
mod lifecycle;
mod local_file;
mod observe;
mod publish;
mod resource;
mod resource_type;
mod services;
mod state;
mod work;

use std::sync::Arc;

use model::Diagnostics;
use runtime::session::Session;
use talos_planner::{Config, CopyConfig};
use tf_plugin::{
    Typed,
    provider::{Function, Resource},
};

pub use crate::config::TalosConfig;
use crate::{
    claims::Claims,
    context::{Context, Shared},
    function::SchematicId,
    resource::TalosArtifact,
};

/// The resources and functions for Talos.
#[derive(Default)]
pub struct Talos(Arc<Shared>);

#[allow(missing_docs, reason = "the methods have the names of those of `Provider`")]
impl Talos {
    pub fn validate(config: &TalosConfig, diagnostics: &mut Diagnostics) {
        services::read(config, diagnostics);
    }

    /// There is no session while the configuration is unknown.
    pub fn configure(
        &self,
        session: Option<Arc<Session>>,
        config: &TalosConfig,
        diagnostics: &mut Diagnostics,
    ) {
        self.0.configure(session.map(|session| Context {
            session,
            services: services::read(config, diagnostics),
            claims: Claims::default(),
        }));
    }

    pub fn resources(&self) -> Vec<Arc<dyn Resource>> {
        vec![
            Arc::new(Typed::<_, Config>::new(TalosArtifact(Arc::clone(&self.0)))),
            Arc::new(Typed::<_, CopyConfig>::new(TalosArtifact(Arc::clone(&self.0)))),
        ]
    }

    pub fn functions() -> Vec<Arc<dyn Function>> {
        vec![Arc::new(SchematicId)]
    }
}
