//! Validation and planning without reaching a host.

use model::{Refinement, Type, Value};
use tests::{
    Outcome,
    client::{Lifecycle, errors, unknown_everywhere},
};

use crate::provider::{ca, cluster, each, nodes, running};

/// A state as after an apply, with arbitrary values for everything that the plan left unknown.
pub(crate) fn as_if_applied(planned: &Value) -> Value {
    match planned {
        Value::Unknown(_) => Value::Null,
        Value::Map(members) => {
            let applied = |(name, value): (&String, &Value)| {
                let value = match (name.as_str(), value) {
                    ("id", Value::Unknown(_)) => Value::string("5f0d6a8e"),
                    ("status", Value::Unknown(_)) => Value::string("ready"),
                    ("root_fingerprint", Value::Unknown(_)) => Value::string("ab".repeat(32)),
                    ("change_plan" | "drift", Value::Unknown(_)) => Value::List(Vec::new()),
                    (_, value) => as_if_applied(value),
                };
                (name.clone(), value)
            };
            Value::object(members.iter().map(applied))
        }
        Value::List(elements) => Value::List(elements.iter().map(as_if_applied).collect()),
        known => known.clone(),
    }
}

#[tokio::test]
async fn validation_accepts_unknown_values() -> Outcome {
    let plugin = running().await?;
    for name in plugin.schemas().await?.resource_schemas.keys() {
        let mut lifecycle = Lifecycle::new(&plugin, name).await?;
        let unknown = unknown_everywhere(&lifecycle.block);
        let errors = errors(&lifecycle.validate(&unknown).await?);
        assert!(errors.is_empty(), "{name}: {errors:?}");
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn validation_needs_no_configured_provider_and_names_the_users_attribute() -> Outcome {
    let plugin = crate::provider::start(tests::client::Trust::Mutual)?.plugin().await?;
    let mut lifecycle = Lifecycle::new(&plugin, "etcd_step_ca").await?;
    let node = |member| nodes([(member, Value::string("10.0.1.10"))]);
    for (name, nodes, place) in [
        ("Not a name", node("host"), ".name:"),
        ("main", node("hots"), ".nodes: Unknown attribute \"hots\" in node \"1\""),
        // All errors are reported together.
        ("Not a name", node("hots"), ".name:"),
        ("Not a name", node("hots"), ".nodes: Unknown attribute \"hots\" in node \"1\""),
    ] {
        let config = lifecycle.config([
            ("name", Value::string(name)),
            ("nodes", nodes),
            ("active_node", Value::string("1")),
        ]);
        let errors = errors(&lifecycle.validate(&config).await?);
        assert!(errors.iter().any(|error| error.starts_with(place)), "{place} in {errors:#?}");
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn two_processes_plan_the_same_bytes() -> Outcome {
    let (one, other) = (running().await?, running().await?);
    for (mut lifecycle, mut config) in each(&one).await? {
        let created = lifecycle.plan(&config).await?;
        lifecycle.in_process(&other)?;
        assert_eq!(
            lifecycle.plan(&config).await?.response,
            created.response,
            "{}",
            lifecycle.type_name
        );
        lifecycle.stored.state = as_if_applied(&created.state);
        lifecycle.stored.private = created.response.planned_private;
        let (attribute, value) = match lifecycle.type_name.as_str() {
            "talos_artifact" => ("kernel_args", Value::strings(["a=b".to_owned()])),
            "talos_artifact_copy" => ("file_name", Value::string("other.iso")),
            _ => ("deletion_protection", Value::Bool(false)),
        };
        config.set(attribute, value);
        let updated = lifecycle.request_plan(&config).await?;
        lifecycle.in_process(&one)?;
        assert_eq!(lifecycle.request_plan(&config).await?, updated, "{}", lifecycle.type_name);
    }
    one.shutdown().await?;
    other.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn only_values_computed_at_creation_are_unknown_in_the_plan() -> Outcome {
    let plugin = running().await?;
    for (mut lifecycle, config) in each(&plugin).await? {
        let planned = lifecycle.plan(&config).await?.state;
        assert!(planned.get("id").is_unknown(), "{}", lifecycle.type_name);
        for attribute in &lifecycle.block.attributes {
            let is_open = attribute.computed && config.get(&attribute.name).is_null();
            let is_left = is_open && planned.get(&attribute.name).is_null();
            // Only `trust_on_first_use`, which is off here, gives `host_keys` a value.
            assert_eq!(
                is_left,
                attribute.name == "host_keys",
                "whether {}.{} is planned as null",
                lifecycle.type_name,
                attribute.name
            );
        }
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn state_survives_unreachable_hosts() -> Outcome {
    let plugin = running().await?;
    for (mut lifecycle, config) in each(&plugin).await? {
        let planned = lifecycle.plan(&config).await?;
        lifecycle.stored.state = as_if_applied(&planned.state);
        lifecycle.stored.private = planned.response.planned_private;
        lifecycle.stored.identity = planned.response.planned_identity;
        let before = lifecycle.stored.clone();
        assert!(!lifecycle.refresh().await?.is_empty(), "a diagnostic is reported");
        let observed = lifecycle.stored.clone();
        assert_eq!(observed.state.get("id"), before.state.get("id"), "{}", lifecycle.type_name);
        assert_eq!(observed.identity, before.identity);
        lifecycle.refresh().await?;
        assert_eq!(lifecycle.stored, observed, "nothing changes by itself");
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn nodes_come_in_every_form_that_core_sends() -> Outcome {
    let plugin = running().await?;
    let promised =
        Value::Unknown(Box::new(Refinement { null: Some(false), ..Refinement::default() }));
    let (mut lifecycle, config) = cluster(&plugin).await?;
    let host = |value| ("host", value);
    let reported = |ty, value| Value::Dynamic(Box::new((ty, value)));
    let object = Type::object([("host", Type::String), ("address", Type::String)]);
    let member = [host(Value::string("127.0.0.1")), ("address", Value::string("10.0.1.10"))];
    let member = Value::object(member);
    for nodes in [
        Value::unknown(),
        reported(Type::map(object.clone()), Value::unknown()),
        reported(Type::map(object.clone()), Value::object([("1", Value::unknown())])),
        reported(Type::map(object), Value::object([("1", member)])),
        nodes([host(promised)]),
        nodes([host(Value::string("10.0.1.10")), ("port", Value::string("22"))]),
        nodes([host(Value::string("10.0.1.10")), ("port", Value::unknown())]),
    ] {
        let mut config = config.clone();
        config.set("nodes", nodes.clone());
        let wrong = errors(&lifecycle.validate(&config).await?);
        assert!(wrong.is_empty(), "{nodes:?}: {wrong:?}");
        assert_eq!(lifecycle.plan(&config).await?.state.get("nodes"), &nodes);
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn plans_with_an_unknown_provider_configuration() -> Outcome {
    let plugin = crate::provider::start(tests::client::Trust::Mutual)?.plugin().await?;
    crate::provider::configure(&plugin, [("user", Value::unknown())]).await?;
    let (mut lifecycle, config) = ca(&plugin).await?;
    let planned = lifecycle.plan(&config).await?;
    lifecycle.stored.state = as_if_applied(&planned.state);
    let observed = lifecycle.request_read().await?;
    assert_eq!(errors(&observed.diagnostics), [""; 0]);
    let state = tests::client::read(observed.new_state.as_ref(), &lifecycle.ty)?;
    assert_eq!(state, lifecycle.stored.state, "what cannot be read stays as it was");
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn settings_invalid_for_a_new_cluster_warn_at_their_attribute() -> Outcome {
    const FAULT: &str = "etcd 3.5.13 accepts clients of other clusters";
    let plugin = running().await?;
    let (mut lifecycle, mut config) = cluster(&plugin).await?;
    let sound = lifecycle.plan(&config).await?;
    let old = Value::string("3.5.13");
    config.set("version", old.clone());
    let refused = errors(&lifecycle.request_plan(&config).await?.diagnostics);
    // The process also reports it as another cluster on the same ports.
    let wrong = format!(".version: {FAULT}");
    assert!(refused.iter().any(|reported| reported.starts_with(&wrong)), "{refused:?}");
    lifecycle.stored.state = as_if_applied(&sound.state);
    lifecycle.stored.state.set("version", old);
    let reported = lifecycle.request_plan(&config).await?.diagnostics;
    assert_eq!(errors(&reported), [""; 0]);
    assert!(reported.iter().any(|reported| reported.summary == FAULT), "{reported:?}");
    plugin.shutdown().await?;
    Ok(())
}
