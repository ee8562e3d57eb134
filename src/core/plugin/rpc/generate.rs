//! Derives a configuration from a state, for `-generate-config-out`.
//!
//! Terraform's fallback replaces empty strings with null, so its configuration can differ from the
//! imported object.

use model::Mode;

use super::{Rpc, decode, resource};
use crate::{
    tfplugin5::generate_resource_config::{Request, Response},
    to_wire,
};

pub(super) fn config(rpc: &Rpc, request: &Request) -> Response {
    let generated = resource::find(rpc, &request.type_name).and_then(|entry| {
        let mut values = decode(request.state.as_ref(), &entry.ty)?;
        let block = &entry.schema.block;
        block.nullify(&mut values, |attribute| attribute.mode == Mode::Computed);
        Ok(entry.write_state(values))
    });
    let (config, diagnostics) = match generated {
        Ok((config, diagnostics)) => (Some(config), diagnostics),
        Err(diagnostics) => (None, diagnostics),
    };
    Response { config, diagnostics: to_wire::diagnostics(diagnostics) }
}
