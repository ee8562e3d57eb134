//! List resources: the events that Core reads during `terraform query`.

use model::Value;
use tests::{
    Outcome,
    client::{Lifecycle, List, errors, read, write},
};
use tf_plugin::tfplugin5 as wire;

use crate::sample::running;

fn config(names: &[&str], act: Option<&str>) -> Value {
    Value::object([
        ("names", Value::strings(names.iter().copied())),
        ("act", Value::optional_string(act)),
    ])
}

#[tokio::test]
async fn a_list_resource_is_announced_and_validated() -> Outcome {
    let plugin = running().await?;
    let request = wire::get_metadata::Request {};
    let metadata = plugin.calls()?.get_metadata(request).await?.into_inner();
    let lists = metadata.list_resources.iter();
    let names: Vec<_> = lists.map(|one| one.type_name.as_str()).collect();
    assert_eq!(names, ["sample_thing"]);
    let list = List::new(&plugin, "sample_thing").await?;
    assert_eq!(list.validate(&config(&["a"], None)).await?, [""; 0]);
    let refused = list.validate(&config(&[], None)).await?;
    assert_eq!(refused, [": No names: The list is empty."]);
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn results_have_an_identity_and_on_request_a_state_without_write_only_values() -> Outcome {
    let plugin = running().await?;
    let thing = Lifecycle::new(&plugin, "sample_thing").await?;
    let identity_type = thing.identity.as_ref().ok_or("it has an identity")?;
    let mut list = List::new(&plugin, "sample_thing").await?;
    assert_eq!(list.events(&config(&[], None)).await?.len(), 0);
    for includes_state in [false, true] {
        list.includes_state = includes_state;
        let events = list.events(&config(&["a", "b\u{1b}c"], None)).await?;
        let names: Vec<_> = events.iter().map(|one| one.display_name.as_str()).collect();
        assert_eq!(names, ["a", "b c"]);
        let identity = events[0].identity.as_ref().ok_or("an identity")?;
        assert_eq!(
            read(identity.identity_data.as_ref(), identity_type)?,
            Value::object([("name", Value::string("a"))])
        );
        let state = read(events[0].resource_object.as_ref(), &thing.ty)?;
        assert_eq!(state.get("name").as_str(), includes_state.then_some("a"));
        assert!(state.get("secret").is_null(), "{state:?}");
    }
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn warnings_precede_the_results_and_report_a_truncated_list() -> Outcome {
    let plugin = running().await?;
    let mut list = List::new(&plugin, "sample_thing").await?;
    list.limit = 2;
    let complete = list.events(&config(&["a", "b"], None)).await?;
    assert!(
        complete.len() == 2 && complete.iter().all(|one| one.diagnostic.is_empty()),
        "{complete:?}"
    );
    let events = list.events(&config(&["a", "b", "c"], Some("warn"))).await?;
    let names: Vec<_> = events.iter().map(|one| one.display_name.as_str()).collect();
    assert_eq!(names, ["", "a", "b"]);
    let warnings = &events[0].diagnostic;
    let summaries: Vec<_> = warnings.iter().map(|one| one.summary.as_str()).collect();
    assert_eq!(summaries, ["Skipped", "The list of sample_thing is incomplete"]);
    assert!(events[0].identity.is_none() && errors(warnings).is_empty());
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_panic_in_a_listing_becomes_an_error() -> Outcome {
    let plugin = running().await?;
    let list = List::new(&plugin, "sample_thing").await?;
    let events = list.events(&config(&["a"], Some("panic in list"))).await?;
    assert_eq!(events.len(), 1, "{events:?}");
    let reported = errors(&events[0].diagnostic).concat();
    assert!(reported.contains("ListResource of sample_thing panicked"), "{reported}");
    plugin.shutdown().await?;
    Ok(())
}

#[tokio::test]
async fn a_generated_configuration_keeps_every_argument_and_no_computed_value() -> Outcome {
    let plugin = running().await?;
    let thing = Lifecycle::new(&plugin, "sample_thing").await?;
    let state = thing.config([
        ("id", Value::string("a")),
        ("name", Value::string("a")),
        ("act", Value::string("")),
        ("ratio", Value::integer(2_i64)),
    ]);
    let request = wire::generate_resource_config::Request {
        type_name: "sample_thing".to_owned(),
        state: Some(write(&state, &thing.ty)),
    };
    let answer = plugin.calls()?.generate_resource_config(request).await?;
    let generated = read(answer.into_inner().config.as_ref(), &thing.ty)?;
    assert!(generated.get("id").is_null(), "{generated:?}");
    for name in ["name", "act", "ratio"] {
        assert_eq!(generated.get(name), state.get(name), "{name}");
    }
    plugin.shutdown().await?;
    Ok(())
}
