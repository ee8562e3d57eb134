//! Actions: validation, the plan, and the events of an invocation.

use std::fs;

use model::Value;
use tests::{
    Outcome,
    client::{Failure, Plugin, block_type, configuration, errors, write},
};
use tf_plugin::{
    tfplugin5 as wire,
    tfplugin5::{
        DynamicValue,
        invoke_action::{Event, event},
    },
};
use tonic::Streaming;

use crate::sample::running;

const TOUCH: &str = "sample_touch";

async fn config(plugin: &Plugin, name: Value, act: Option<&str>) -> Result<DynamicValue, Failure> {
    let action = plugin.schemas().await?.action_schemas.remove(TOUCH);
    let block = action.and_then(|action| action.schema?.block);
    let block = block.ok_or("the action has a schema")?;
    let members = [("name", name), ("act", Value::optional_string(act))];
    Ok(write(&configuration(&block, members), &block_type(&block)?))
}

async fn plan(plugin: &Plugin, act: Option<&str>) -> Result<Vec<wire::Diagnostic>, Failure> {
    let request = wire::plan_action::Request {
        action_type: TOUCH.to_owned(),
        config: Some(config(plugin, Value::unknown(), act).await?),
        client_capabilities: None,
    };
    let response = plugin.calls()?.plan_action(request).await?;
    Ok(response.into_inner().diagnostics)
}

async fn invoke(
    plugin: &Plugin,
    name: &str,
    act: Option<&str>,
) -> Result<Streaming<Event>, Failure> {
    let request = wire::invoke_action::Request {
        action_type: TOUCH.to_owned(),
        config: Some(config(plugin, Value::string(name), act).await?),
        client_capabilities: None,
    };
    Ok(plugin.calls()?.invoke_action(request).await?.into_inner())
}

/// The message of a progress event, or the errors of the completion.
async fn next(events: &mut Streaming<Event>) -> Result<String, Failure> {
    Ok(match events.message().await?.and_then(|event| event.r#type) {
        Some(event::Type::Progress(progress)) => progress.message,
        Some(event::Type::Completed(end)) => {
            format!("completed{}", errors(&end.diagnostics).concat())
        }
        None => "end of stream".to_owned(),
    })
}

#[tokio::test]
async fn an_action_is_announced_validated_and_planned() -> Outcome {
    let plugin = running().await?;
    let request = wire::get_metadata::Request {};
    let metadata = plugin.calls()?.get_metadata(request).await?.into_inner();
    let names: Vec<_> = metadata.actions.iter().map(|one| one.type_name.as_str()).collect();
    assert_eq!(names, [TOUCH]);
    for (name, expected) in
        [(Value::string(""), ".name: No name: It is empty."), (Value::unknown(), "")]
    {
        let request = wire::validate_action_config::Request {
            type_name: TOUCH.to_owned(),
            config: Some(config(&plugin, name, None).await?),
        };
        let response = plugin.calls()?.validate_action_config(request).await?;
        assert_eq!(errors(&response.into_inner().diagnostics).concat(), expected);
    }
    let planned = plan(&plugin, None).await?;
    assert_eq!((planned.len(), errors(&planned).len()), (1, 0));
    assert_eq!(planned[0].detail, "It is an unknown file.");
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn printable_progress_precedes_one_completion() -> Outcome {
    let plugin = running().await?;
    let mut events = invoke(&plugin, "a\u{1b}b", None).await?;
    for expected in ["writing a b", "written", "completed", "end of stream"] {
        assert_eq!(next(&mut events).await?, expected);
    }
    let text = fs::read_to_string(plugin.temporary().join("a\u{1b}b"))?;
    assert_eq!(text, "has a secret: false");
    drop(events);
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn progress_arrives_while_the_action_runs_and_stop_ends_it() -> Outcome {
    let plugin = running().await?;
    let mut events = invoke(&plugin, "a", Some("wait for stop")).await?;
    assert_eq!(next(&mut events).await?, "writing a");
    plugin.calls()?.stop(wire::stop::Request {}).await?;
    let end = next(&mut events).await?;
    assert_eq!(end, "completed: Canceled: Nothing was written.");
    drop(events);
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_panic_in_an_action_becomes_a_diagnostic() -> Outcome {
    let plugin = running().await?;
    let planned = errors(&plan(&plugin, Some("panic in plan")).await?).concat();
    assert!(planned.contains("PlanAction of sample_touch panicked"), "{planned}");
    let mut events = invoke(&plugin, "a", Some("panic in invoke")).await?;
    assert_eq!(next(&mut events).await?, "writing a");
    let end = next(&mut events).await?;
    assert!(end.contains("InvokeAction of sample_touch panicked"), "{end}");
    drop(events);
    plugin.shutdown().await?;
    Ok(())
}
