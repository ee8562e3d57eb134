//! The provider's RPCs. Each decodes the request, calls a trait method and encodes the result.
//!
//! No RPC returns a gRPC error, because Core would then store an empty private state on update and
//! nothing on create. Every failure, including a panic, becomes a diagnostic that is returned with
//! the previous state.

mod action;
mod catalog;
mod data_source;
mod function;
mod generate;
mod length;
mod list_resource;
mod resource;
mod work;

use std::{pin::Pin, sync::Arc};

use futures::Stream;
use model::{Diagnostic, Diagnostics, Path, Type, Value};
use tonic::{Request, Response, Status};

use crate::{
    fit::fit,
    msgpack,
    provider::Provider,
    tfplugin5 as wire,
    tfplugin5::{DynamicValue, provider_server::Provider as Service},
    to_wire,
};

use catalog::{Catalog, Entry};
pub(crate) use work::Work;

type Answer<T> = Result<Response<T>, Status>;
type Events<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// The provider as a gRPC service.
pub(crate) struct Rpc {
    catalog: Arc<Catalog>,
    work: Work,
}

impl Rpc {
    pub(crate) fn new(provider: Arc<dyn Provider>) -> Self {
        Self { catalog: Arc::new(Catalog::new(&provider)), work: Work::new(provider) }
    }

    /// Reports an error if no ephemeral resource has this name.
    fn check_ephemeral(&self, name: &str) -> Vec<wire::Diagnostic> {
        if self.catalog.ephemeral_resources.contains_key(name) {
            return Vec::new();
        }
        to_wire::diagnostics(unknown_type(name))
    }

    pub(crate) fn work(&self) -> Work {
        self.work.clone()
    }
}

/// Decodes a value from Core. This fails only if the two sides disagree about the schema.
fn decode(value: Option<&DynamicValue>, ty: &Type) -> Result<Value, Diagnostics> {
    let Some(value) = value else {
        return Ok(Value::Null);
    };
    let decoded = if value.msgpack.is_empty() && !value.json.is_empty() {
        model::json::from_slice(&value.json, ty)
    } else {
        msgpack::decode(&value.msgpack, ty).map_err(|error| error.to_string())
    };
    decoded.map_err(|error| {
        Diagnostic::error(
            "A value does not match the provider's schema",
            format!(
                "{error}. The CLI is using a different schema than this provider. Run init again."
            ),
        )
        .into()
    })
}

/// Like [`decode`], and applies the limits of a configuration. A state has none, so that it can
/// always be read.
fn decode_config(value: Option<&DynamicValue>, ty: &Type) -> Result<Value, Diagnostics> {
    let config = decode(value, ty)?;
    length::check(&config)?;
    Ok(config)
}

/// Encodes a value, and reports any part of it that does not conform to the schema.
fn encode(mut value: Value, ty: &Type) -> (DynamicValue, Diagnostics) {
    let invalid_paths = fit(&mut value, ty);
    let mut diagnostics = Diagnostics::new();
    if !invalid_paths.is_empty() {
        diagnostics.error(
            Path::NONE,
            "Bug in the provider: a value does not match its schema",
            format!(
                "The provider returned an invalid value for {}, which was omitted. Please report \
                 this.",
                invalid_paths.join(", ")
            ),
        );
    }
    let value = DynamicValue { msgpack: msgpack::encode_state(&value, ty), json: Vec::new() };
    (value, diagnostics)
}

fn unknown_type(name: &str) -> Diagnostics {
    Diagnostic::error("Unknown type", format!("This provider does not support {name}.")).into()
}

#[tonic::async_trait]
impl Service for Rpc {
    async fn get_metadata(
        &self,
        _request: Request<wire::get_metadata::Request>,
    ) -> Answer<wire::get_metadata::Response> {
        Ok(Response::new(self.catalog.metadata()))
    }

    async fn get_schema(
        &self,
        _request: Request<wire::get_provider_schema::Request>,
    ) -> Answer<wire::get_provider_schema::Response> {
        Ok(Response::new(self.catalog.schemas()))
    }

    async fn get_resource_identity_schemas(
        &self,
        _request: Request<wire::get_resource_identity_schemas::Request>,
    ) -> Answer<wire::get_resource_identity_schemas::Response> {
        Ok(Response::new(self.catalog.identities()))
    }

    async fn prepare_provider_config(
        &self,
        request: Request<wire::prepare_provider_config::Request>,
    ) -> Answer<wire::prepare_provider_config::Response> {
        let config = request.into_inner().config;
        let Entry { object, ty, .. } = &self.catalog.provider;
        let provider = Arc::clone(object);
        let diagnostics = match decode_config(config.as_ref(), ty) {
            Err(diagnostics) => diagnostics,
            Ok(config) => {
                let work = async move { provider.validate(&config).await };
                self.work.run("PrepareProviderConfig", "provider", work, |failed| failed).await
            }
        };
        Ok(Response::new(wire::prepare_provider_config::Response {
            prepared_config: config,
            diagnostics: to_wire::diagnostics(diagnostics),
        }))
    }

    async fn configure(
        &self,
        request: Request<wire::configure::Request>,
    ) -> Answer<wire::configure::Response> {
        let request = request.into_inner();
        let Entry { object, ty, .. } = &self.catalog.provider;
        let provider = Arc::clone(object);
        let diagnostics = match decode(request.config.as_ref(), ty) {
            Err(diagnostics) => diagnostics,
            Ok(config) => {
                let work = async move { provider.configure(config).await };
                self.work.run("Configure", "provider", work, |failed| failed).await
            }
        };
        Ok(Response::new(wire::configure::Response {
            diagnostics: to_wire::diagnostics(diagnostics),
        }))
    }

    async fn validate_resource_type_config(
        &self,
        request: Request<wire::validate_resource_type_config::Request>,
    ) -> Answer<wire::validate_resource_type_config::Response> {
        let request = request.into_inner();
        Ok(Response::new(resource::validate(self, request).await))
    }

    async fn upgrade_resource_state(
        &self,
        request: Request<wire::upgrade_resource_state::Request>,
    ) -> Answer<wire::upgrade_resource_state::Response> {
        let request = request.into_inner();
        Ok(Response::new(resource::upgrade(self, request).await))
    }

    async fn upgrade_resource_identity(
        &self,
        request: Request<wire::upgrade_resource_identity::Request>,
    ) -> Answer<wire::upgrade_resource_identity::Response> {
        let request = request.into_inner();
        Ok(Response::new(resource::upgrade_identity(self, &request)))
    }

    async fn read_resource(
        &self,
        request: Request<wire::read_resource::Request>,
    ) -> Answer<wire::read_resource::Response> {
        let request = request.into_inner();
        Ok(Response::new(resource::read(self, request).await))
    }

    async fn plan_resource_change(
        &self,
        request: Request<wire::plan_resource_change::Request>,
    ) -> Answer<wire::plan_resource_change::Response> {
        let request = request.into_inner();
        Ok(Response::new(resource::plan(self, request).await))
    }

    async fn apply_resource_change(
        &self,
        request: Request<wire::apply_resource_change::Request>,
    ) -> Answer<wire::apply_resource_change::Response> {
        let request = request.into_inner();
        Ok(Response::new(resource::apply(self, request).await))
    }

    async fn import_resource_state(
        &self,
        request: Request<wire::import_resource_state::Request>,
    ) -> Answer<wire::import_resource_state::Response> {
        let request = request.into_inner();
        Ok(Response::new(resource::import(self, request).await))
    }

    async fn move_resource_state(
        &self,
        request: Request<wire::move_resource_state::Request>,
    ) -> Answer<wire::move_resource_state::Response> {
        let request = request.into_inner();
        let diagnostics: Diagnostics = Diagnostic::error(
            "Cannot move the resource state",
            format!(
                "{} does not support moving state from {}.",
                request.target_type_name, request.source_type_name
            ),
        )
        .into();
        Ok(Response::new(wire::move_resource_state::Response {
            diagnostics: to_wire::diagnostics(diagnostics),
            ..Default::default()
        }))
    }

    async fn validate_data_source_config(
        &self,
        request: Request<wire::validate_data_source_config::Request>,
    ) -> Answer<wire::validate_data_source_config::Response> {
        let request = request.into_inner();
        let call = data_source::Call {
            rpc: "ValidateDataSourceConfig",
            sources: &self.catalog.data_sources,
            type_name: request.type_name,
            config: request.config,
        };
        let diagnostics = call.validate(&self.work).await;
        Ok(Response::new(wire::validate_data_source_config::Response { diagnostics }))
    }

    async fn read_data_source(
        &self,
        request: Request<wire::read_data_source::Request>,
    ) -> Answer<wire::read_data_source::Response> {
        let request = request.into_inner();
        let call = data_source::Call {
            rpc: "ReadDataSource",
            sources: &self.catalog.data_sources,
            type_name: request.type_name,
            config: request.config,
        };
        let (state, diagnostics) = call.read(&self.work).await;
        Ok(Response::new(wire::read_data_source::Response { state, diagnostics, deferred: None }))
    }

    async fn generate_resource_config(
        &self,
        request: Request<wire::generate_resource_config::Request>,
    ) -> Answer<wire::generate_resource_config::Response> {
        let request = request.into_inner();
        Ok(Response::new(generate::config(self, &request)))
    }

    async fn validate_ephemeral_resource_config(
        &self,
        request: Request<wire::validate_ephemeral_resource_config::Request>,
    ) -> Answer<wire::validate_ephemeral_resource_config::Response> {
        let request = request.into_inner();
        let call = data_source::Call {
            rpc: "ValidateEphemeralResourceConfig",
            sources: &self.catalog.ephemeral_resources,
            type_name: request.type_name,
            config: request.config,
        };
        let diagnostics = call.validate(&self.work).await;
        Ok(Response::new(wire::validate_ephemeral_resource_config::Response { diagnostics }))
    }

    async fn open_ephemeral_resource(
        &self,
        request: Request<wire::open_ephemeral_resource::Request>,
    ) -> Answer<wire::open_ephemeral_resource::Response> {
        let request = request.into_inner();
        let call = data_source::Call {
            rpc: "OpenEphemeralResource",
            sources: &self.catalog.ephemeral_resources,
            type_name: request.type_name,
            config: request.config,
        };
        let (result, diagnostics) = call.read(&self.work).await;
        Ok(Response::new(wire::open_ephemeral_resource::Response {
            result,
            diagnostics,
            ..Default::default()
        }))
    }

    async fn renew_ephemeral_resource(
        &self,
        request: Request<wire::renew_ephemeral_resource::Request>,
    ) -> Answer<wire::renew_ephemeral_resource::Response> {
        Ok(Response::new(wire::renew_ephemeral_resource::Response {
            diagnostics: self.check_ephemeral(&request.into_inner().type_name),
            ..Default::default()
        }))
    }

    async fn close_ephemeral_resource(
        &self,
        request: Request<wire::close_ephemeral_resource::Request>,
    ) -> Answer<wire::close_ephemeral_resource::Response> {
        Ok(Response::new(wire::close_ephemeral_resource::Response {
            diagnostics: self.check_ephemeral(&request.into_inner().type_name),
        }))
    }

    type ListResourceStream = Events<wire::list_resource::Event>;

    async fn list_resource(
        &self,
        request: Request<wire::list_resource::Request>,
    ) -> Answer<Self::ListResourceStream> {
        let events = list_resource::list(self, request.into_inner()).await;
        let events = futures::stream::iter(events.into_iter().map(Ok));
        Ok(Response::new(Box::pin(events)))
    }

    async fn validate_list_resource_config(
        &self,
        request: Request<wire::validate_list_resource_config::Request>,
    ) -> Answer<wire::validate_list_resource_config::Response> {
        let request = request.into_inner();
        Ok(Response::new(list_resource::validate(self, request).await))
    }

    async fn get_functions(
        &self,
        _request: Request<wire::get_functions::Request>,
    ) -> Answer<wire::get_functions::Response> {
        Ok(Response::new(wire::get_functions::Response {
            functions: self.catalog.functions_on_wire(),
            diagnostics: Vec::new(),
        }))
    }

    async fn call_function(
        &self,
        request: Request<wire::call_function::Request>,
    ) -> Answer<wire::call_function::Response> {
        let request = request.into_inner();
        Ok(Response::new(function::call(self, request).await))
    }

    async fn validate_action_config(
        &self,
        request: Request<wire::validate_action_config::Request>,
    ) -> Answer<wire::validate_action_config::Response> {
        let request = request.into_inner();
        Ok(Response::new(action::validate(self, request).await))
    }

    async fn plan_action(
        &self,
        request: Request<wire::plan_action::Request>,
    ) -> Answer<wire::plan_action::Response> {
        let request = request.into_inner();
        Ok(Response::new(action::plan(self, request).await))
    }

    type InvokeActionStream = Events<wire::invoke_action::Event>;

    async fn invoke_action(
        &self,
        request: Request<wire::invoke_action::Request>,
    ) -> Answer<Self::InvokeActionStream> {
        Ok(Response::new(action::invoke(self, request.into_inner())))
    }

    async fn stop(&self, _request: Request<wire::stop::Request>) -> Answer<wire::stop::Response> {
        let error = self.work.stop().err().unwrap_or_default();
        Ok(Response::new(wire::stop::Response { error }))
    }
}
