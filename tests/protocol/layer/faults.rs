//! A provider bug is reported and loses no stored state.

use model::Value;
use tests::{
    Outcome,
    client::{Failure, Lifecycle, Plugin, errors, read, write},
};
use tf_plugin::tfplugin5 as wire;

use crate::sample::{configure, running, start, thing};

fn is_defect(diagnostics: &[wire::Diagnostic]) {
    let errors = errors(diagnostics);
    assert_eq!(errors.len(), 1, "{errors:?}");
    assert!(errors[0].contains("panicked") && errors[0].contains("asked for"), "{errors:?}");
}

async fn stored<const N: usize>(
    plugin: &Plugin,
    members: [(&str, Value); N],
) -> Result<(Lifecycle, Value), Failure> {
    let (mut lifecycle, config) = thing(plugin, "a", members).await?;
    lifecycle.apply(&config).await?;
    Ok((lifecycle, config))
}

#[tokio::test]
async fn a_panic_in_read_keeps_state_private_and_identity() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, _) = stored(&plugin, [("act", Value::string("panic in read"))]).await?;
    let answer = lifecycle.request_read().await?;
    is_defect(&answer.diagnostics);
    assert_eq!(read(answer.new_state.as_ref(), &lifecycle.ty)?, lifecycle.stored.state);
    assert_eq!(answer.private, lifecycle.stored.private);
    assert_eq!(answer.new_identity, lifecycle.stored.identity);
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_panic_in_update_keeps_state_private_and_identity() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, mut config) = stored(&plugin, []).await?;
    config.set("act", Value::string("panic in update"));
    let planned = lifecycle.plan(&config).await?;
    let answer = lifecycle.request_apply(&config, &planned).await?;
    is_defect(&answer.diagnostics);
    assert_eq!(read(answer.new_state.as_ref(), &lifecycle.ty)?, lifecycle.stored.state);
    assert_eq!(answer.private, planned.response.planned_private);
    assert_eq!(answer.new_identity, lifecycle.stored.identity);
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_panic_in_create_leaves_no_object_and_one_in_delete_leaves_it() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, config) =
        thing(&plugin, "b", [("act", Value::string("panic in create"))]).await?;
    let planned = lifecycle.plan(&config).await?;
    let answer = lifecycle.request_apply(&config, &planned).await?;
    is_defect(&answer.diagnostics);
    assert_eq!(read(answer.new_state.as_ref(), &lifecycle.ty)?, Value::Null);
    let (mut lifecycle, _) = stored(&plugin, [("act", Value::string("panic in delete"))]).await?;
    let planned = lifecycle.plan(&Value::Null).await?;
    let answer = lifecycle.request_apply(&Value::Null, &planned).await?;
    is_defect(&answer.diagnostics);
    assert_eq!(read(answer.new_state.as_ref(), &lifecycle.ty)?, lifecycle.stored.state);
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_panic_in_any_other_call_is_an_error_of_that_call() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, config) =
        thing(&plugin, "c", [("act", Value::string("panic in plan"))]).await?;
    is_defect(&lifecycle.request_plan(&config).await?.diagnostics);
    let (mut lifecycle, config) =
        thing(&plugin, "c", [("act", Value::string("panic in validate"))]).await?;
    is_defect(&lifecycle.validate(&config).await?);
    let (mut lifecycle, _) =
        stored(&plugin, [("act", Value::string("panic in plan_delete"))]).await?;
    is_defect(&lifecycle.request_plan(&Value::Null).await?.diagnostics);
    let request = wire::upgrade_resource_state::Request {
        type_name: "sample_thing".to_owned(),
        version: 1,
        raw_state: Some(wire::RawState { json: b"{}".to_vec(), ..Default::default() }),
    };
    let answer = plugin.calls()?.upgrade_resource_state(request).await?.into_inner();
    is_defect(&answer.diagnostics);
    let request = wire::import_resource_state::Request {
        type_name: "sample_thing".to_owned(),
        id: "panic".to_owned(),
        ..Default::default()
    };
    let answer = plugin.calls()?.import_resource_state(request).await?.into_inner();
    is_defect(&answer.diagnostics);
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_panic_in_stop_is_reported_and_affects_no_other_call() -> Outcome {
    let plugin = running().await?;
    configure(&plugin, [("act", Value::string("panic in stop"))]).await?;
    let answer = plugin.calls()?.stop(wire::stop::Request {}).await?.into_inner();
    assert!(answer.error.contains("asked for"), "{answer:?}");
    let (mut lifecycle, config) = thing(&plugin, "d", []).await?;
    lifecycle.apply(&config).await?;
    assert!(plugin.shutdown().await?.status.success());
    Ok(())
}

#[tokio::test]
async fn a_panic_while_configuring_is_an_error() -> Outcome {
    let plugin = running().await?;
    let failed = configure(&plugin, [("act", Value::string("panic in configure"))]).await;
    assert!(failed.is_err_and(|error| error.to_string().contains("panicked")));
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_panic_is_printed_in_the_format_that_core_recognizes() -> Outcome {
    let plugin = start()?.plugin().await?;
    let _ = configure(&plugin, [("act", Value::string("panic in configure"))]).await;
    let ended = plugin.shutdown().await?;
    let trace: Vec<_> = ended.log.iter().skip_while(|line| !line.starts_with("panic: ")).collect();
    assert!(trace.iter().any(|line| line.contains("asked for in configure")), "{trace:?}");
    Ok(())
}

#[tokio::test]
async fn an_attribute_missing_from_the_schema_is_reported_as_a_bug() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, config) = thing(&plugin, "e", [("act", Value::string("misspell"))]).await?;
    let errors = errors(&lifecycle.request_plan(&config).await?.diagnostics);
    assert!(errors.iter().any(|error| error.contains("szie")), "{errors:?}");
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn an_identity_never_changes() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, mut config) = stored(&plugin, []).await?;
    let identity = lifecycle.stored.identity.clone();
    config.set("act", Value::string("change identity"));
    lifecycle.apply(&config).await?;
    assert_eq!(lifecycle.stored.identity, identity);
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn an_error_while_updating_keeps_what_was_done() -> Outcome {
    let plugin = running().await?;
    let (mut lifecycle, mut config) = stored(&plugin, []).await?;
    config.set("act", Value::string("half"));
    let planned = lifecycle.plan(&config).await?;
    let answer = lifecycle.request_apply(&config, &planned).await?;
    assert_eq!(errors(&answer.diagnostics).len(), 1);
    let state = read(answer.new_state.as_ref(), &lifecycle.ty)?;
    assert_eq!(state.get("size"), &Value::integer(1_i64));
    assert_eq!(answer.new_identity, lifecycle.stored.identity);
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_write_only_value_requires_client_support() -> Outcome {
    let plugin = running().await?;
    let secret = Value::string("hush");
    let block = Value::object([("key", secret.clone()), ("user", Value::Null)]);
    for (name, value, place) in [("secret", secret, ".secret:"), ("ssh", block, ".ssh.key:")] {
        let (lifecycle, config) = thing(&plugin, "f", [(name, value)]).await?;
        let request = wire::validate_resource_type_config::Request {
            type_name: lifecycle.type_name.clone(),
            config: Some(write(&config, &lifecycle.ty)),
            client_capabilities: None,
        };
        let answer = plugin.calls()?.validate_resource_type_config(request).await?.into_inner();
        let errors = errors(&answer.diagnostics);
        assert!(errors.len() == 1 && errors[0].starts_with(place), "{errors:?}");
    }
    plugin.shutdown().await?;
    Ok(())
}
