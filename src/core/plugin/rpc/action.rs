//! The RPCs of actions.

use std::sync::Arc;

use futures::{StreamExt, stream};
use model::{Diagnostic, Diagnostics, Value};
use tokio_stream::wrappers::UnboundedReceiverStream;

use super::{Entry, Events, Rpc, decode_config, unknown_type};
use crate::{
    printable::printable,
    provider::{Action, Progress},
    tfplugin5 as wire,
    tfplugin5::{
        DynamicValue,
        invoke_action::{Event, event},
    },
    to_wire,
};

fn prepare(
    rpc: &Rpc,
    name: &str,
    config: Option<&DynamicValue>,
) -> Result<(Arc<dyn Action>, Value), Diagnostics> {
    let entry = rpc.catalog.actions.get(name);
    let Entry { object, ty, .. } = entry.ok_or_else(|| unknown_type(name))?;
    Ok((Arc::clone(object), decode_config(config, ty)?))
}

pub(super) async fn validate(
    rpc: &Rpc,
    request: wire::validate_action_config::Request,
) -> wire::validate_action_config::Response {
    let name = &request.type_name;
    let diagnostics = match prepare(rpc, name, request.config.as_ref()) {
        Err(diagnostics) => diagnostics,
        Ok((action, config)) => {
            let validate = async move { action.validate(&config).await };
            rpc.work.run("ValidateActionConfig", name, validate, |failed| failed).await
        }
    };
    wire::validate_action_config::Response { diagnostics: to_wire::diagnostics(diagnostics) }
}

pub(super) async fn plan(
    rpc: &Rpc,
    request: wire::plan_action::Request,
) -> wire::plan_action::Response {
    let name = &request.action_type;
    let diagnostics = match prepare(rpc, name, request.config.as_ref()) {
        Err(diagnostics) => diagnostics,
        Ok((action, config)) => {
            let plan = async move { action.plan(&config).await };
            rpc.work.run("PlanAction", name, plan, |failed| failed).await
        }
    };
    wire::plan_action::Response { diagnostics: to_wire::diagnostics(diagnostics), deferred: None }
}

/// Starts an action, which continues if Core drops the stream. The last event reports its
/// completion.
pub(super) fn invoke(rpc: &Rpc, request: wire::invoke_action::Request) -> Events<Event> {
    let prepared = prepare(rpc, &request.action_type, request.config.as_ref());
    let prepared = rpc
        .catalog
        .provider
        .object
        .refuses_changes()
        .map_or(prepared, |refusal| Err(refusal.into()));
    let work = rpc.work();
    let name = request.action_type;
    let (progress, messages) = Progress::channel();
    let task = tokio::spawn(async move {
        match prepared {
            Err(diagnostics) => diagnostics,
            Ok((action, config)) => {
                let invoke = async move { action.invoke(config, &progress).await };
                work.run("InvokeAction", &name, invoke, |failed| failed).await
            }
        }
    });
    // The messages end when the task drops `progress`.
    let messages = UnboundedReceiverStream::new(messages)
        .map(|message| event::Type::Progress(event::Progress { message: printable(&message) }));
    let completion = stream::once(async move {
        let diagnostics = task.await.unwrap_or_else(|error| {
            Diagnostic::error("The action was aborted", error.to_string()).into()
        });
        event::Type::Completed(event::Completed { diagnostics: to_wire::diagnostics(diagnostics) })
    });
    let events = messages.chain(completion).map(|event| Event { r#type: Some(event) });
    Box::pin(events.map(Ok))
}
