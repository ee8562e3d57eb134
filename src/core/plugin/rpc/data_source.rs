//! The RPCs of data sources and ephemeral resources.

use std::sync::Arc;

use model::{Diagnostics, Value};

use super::{
    Work,
    catalog::{Entry, Sources},
    decode_config, encode, unknown_type,
};
use crate::{provider::DataSource, tfplugin5 as wire, tfplugin5::DynamicValue, to_wire};

pub(super) struct Call<'a> {
    /// The RPC's name, for logs.
    pub(super) rpc: &'static str,
    pub(super) sources: &'a Sources,
    pub(super) type_name: String,
    pub(super) config: Option<DynamicValue>,
}

impl Call<'_> {
    fn prepare(&self) -> Result<(Value, Arc<Entry<dyn DataSource>>), Diagnostics> {
        let found = self.sources.get(&self.type_name).cloned();
        let entry = found.ok_or_else(|| unknown_type(&self.type_name))?;
        Ok((decode_config(self.config.as_ref(), &entry.ty)?, entry))
    }

    pub(super) async fn validate(self, work: &Work) -> Vec<wire::Diagnostic> {
        let diagnostics = match self.prepare() {
            Err(diagnostics) => diagnostics,
            Ok((config, entry)) => {
                let validate = async move { entry.object.validate(&config).await };
                work.run(self.rpc, &self.type_name, validate, |failed| failed).await
            }
        };
        to_wire::diagnostics(diagnostics)
    }

    pub(super) async fn read(self, work: &Work) -> (Option<DynamicValue>, Vec<wire::Diagnostic>) {
        let (config, entry) = match self.prepare() {
            Ok(prepared) => prepared,
            Err(diagnostics) => return (None, to_wire::diagnostics(diagnostics)),
        };
        let object = Arc::clone(&entry.object);
        let read = async move { object.read(config).await };
        let failed = |failed| (Value::Null, failed);
        let (state, mut diagnostics) = work.run(self.rpc, &self.type_name, read, failed).await;
        let (state, defect) = encode(state, &entry.ty);
        diagnostics.extend(defect);
        (Some(state), to_wire::diagnostics(diagnostics))
    }
}
