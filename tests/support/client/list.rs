//! Calls a list resource as `terraform query` does.

use model::{Type, Value};
use tf_plugin::tfplugin5 as wire;
use tokio_stream::StreamExt;

use super::{Calls, Failure, Plugin, block_type, errors, write};

/// A `list` block.
pub struct List {
    calls: Calls,
    type_name: String,
    ty: Type,
    /// The `include_resource` argument.
    pub includes_state: bool,
    /// The `limit` argument.
    pub limit: i64,
}

impl List {
    /// A block with Terraform's defaults.
    pub async fn new(plugin: &Plugin, type_name: &str) -> Result<Self, Failure> {
        let mut schemas = plugin.schemas().await?.list_resource_schemas;
        let block = schemas.remove(type_name).and_then(|schema| schema.block);
        Ok(Self {
            calls: plugin.calls()?,
            type_name: type_name.to_owned(),
            ty: block_type(&block.ok_or("there is no such list resource")?)?,
            includes_state: false,
            limit: 100,
        })
    }

    /// The errors in a `config` block.
    pub async fn validate(&self, config: &Value) -> Result<Vec<String>, Failure> {
        let request = wire::validate_list_resource_config::Request {
            type_name: self.type_name.clone(),
            config: Some(write(config, &self.ty)),
            ..Default::default()
        };
        let mut calls = self.calls.clone();
        let answer = calls.validate_list_resource_config(request).await?;
        Ok(errors(&answer.into_inner().diagnostics))
    }

    /// All events of a listing.
    pub async fn events(&self, config: &Value) -> Result<Vec<wire::list_resource::Event>, Failure> {
        let request = wire::list_resource::Request {
            type_name: self.type_name.clone(),
            config: Some(write(config, &self.ty)),
            include_resource_object: self.includes_state,
            limit: self.limit,
        };
        let mut calls = self.calls.clone();
        let stream = calls.list_resource(request).await?.into_inner();
        Ok(stream.collect::<Result<Vec<_>, tonic::Status>>().await?)
    }
}
