//! The RPCs of list resources.

use std::sync::Arc;

use model::{Diagnostic, Diagnostics, Path, Value};

use super::{Rpc, catalog::Entry, decode_config, resource, unknown_type};
use crate::{
    printable::printable,
    provider::{ListResource, Listed, Resource},
    tfplugin5::{
        DynamicValue,
        list_resource::{Event, Request},
        validate_list_resource_config as validation,
    },
    to_wire,
};

fn prepare(
    rpc: &Rpc,
    type_name: &str,
    config: Option<&DynamicValue>,
) -> Result<(Value, Arc<dyn ListResource>), Diagnostics> {
    let found = rpc.catalog.list_resources.get(type_name);
    let entry = found.ok_or_else(|| unknown_type(type_name))?;
    Ok((decode_config(config, &entry.ty)?, Arc::clone(&entry.object)))
}

pub(super) async fn validate(rpc: &Rpc, request: validation::Request) -> validation::Response {
    let type_name = &request.type_name;
    let diagnostics = match prepare(rpc, type_name, request.config.as_ref()) {
        Err(diagnostics) => diagnostics,
        Ok((config, object)) => {
            let work = async move { object.validate(&config).await };
            rpc.work.run("ValidateListResourceConfig", type_name, work, |f| f).await
        }
    };
    validation::Response { diagnostics: to_wire::diagnostics(diagnostics) }
}

/// The events of a listing. Diagnostics come first, because Core stops reading at the limit.
pub(super) async fn list(rpc: &Rpc, request: Request) -> Vec<Event> {
    let (results, diagnostics) =
        results(rpc, &request).await.unwrap_or_else(|diagnostics| (Vec::new(), diagnostics));
    let first = Event { diagnostic: to_wire::diagnostics(diagnostics), ..Event::default() };
    // Core rejects an event that has neither an identity nor a diagnostic.
    let first = Some(first).filter(|event| !event.diagnostic.is_empty());
    first.into_iter().chain(results).collect()
}

async fn results(rpc: &Rpc, request: &Request) -> Result<(Vec<Event>, Diagnostics), Diagnostics> {
    let type_name = &request.type_name;
    let (config, object) = prepare(rpc, type_name, request.config.as_ref())?;
    let entry = resource::find(rpc, type_name)?;
    if config.is_null() {
        let detail = format!("Add a config block to the list block of {type_name}.");
        return Err(Diagnostic::error("Missing config block", detail).into());
    }
    let work = async move { Ok(object.list(config).await) };
    let (mut found, mut diagnostics) = rpc.work.run("ListResource", type_name, work, Err).await?;
    let limit = usize::try_from(request.limit).unwrap_or(usize::MAX);
    // Core would drop the rest silently, even if the limit is only its default.
    if found.len() > limit {
        diagnostics
            .warning(
                Path::NONE,
                format!("The list of {type_name} is incomplete"),
                format!("It shows {limit} of {} results.", found.len()),
            )
            .hint("Raise limit in the list block.");
        found.truncate(limit);
    }
    let events =
        found.into_iter().map(|listed| event(&entry, listed, request.include_resource_object));
    Ok((events.collect(), diagnostics))
}

fn event(entry: &Entry<dyn Resource>, listed: Listed, includes_state: bool) -> Event {
    let mut defects = Diagnostics::new();
    let identity = entry.write_identity(&Value::Null, listed.identity, &mut defects);
    let resource_object = includes_state.then(|| {
        let (state, defect) = entry.write_state(listed.state);
        defects.extend(defect);
        state
    });
    Event {
        identity,
        display_name: printable(&listed.display_name),
        resource_object,
        diagnostic: to_wire::diagnostics(defects),
    }
}
