//! The defaults that the schemas document. Leaving such an attribute unset must behave like writing
//! its default.

use std::fs;

use model::{Attribute, Block, Mode, Nesting, Type};
use serde_json::{Value as Json, json};
use tf_plugin::provider::Provider;

use crate::{Outcome, Workdir};

/// The path and the value of each default in a block that depends on no other attribute.
pub fn fixed(block: &Block) -> Vec<(Vec<&'static str>, Json)> {
    let own = block.attributes.iter().filter_map(|one| Some((vec![one.name], documented(one)?)));
    let nested =
        block.blocks.iter().filter(|nested| nested.nesting != Nesting::Map).flat_map(|nested| {
            let inner = fixed(&nested.block).into_iter();
            inner.map(|(path, value)| ([vec![nested.name], path].concat(), value))
        });
    own.chain(nested).collect()
}

fn documented(attribute: &Attribute) -> Option<Json> {
    let (_, rest) = attribute.description.split_once("Default: `")?;
    let (text, condition) = rest.split_once('`')?;
    let is_fixed = attribute.mode != Mode::Computed
        && !text.contains('<')
        && [".", " (", ", which"].iter().any(|end| condition.starts_with(end));
    match attribute.ty {
        Type::String if is_fixed => Some(text.trim_matches('"').into()),
        Type::Bool | Type::Number if is_fixed => Some(text.parse().expect("a literal")),
        _ => None,
    }
}

/// For the resources in a state that the simulation has no model of: writes the default of each
/// unset top-level attribute into the state and the configuration, and compares a refresh, a plan
/// and the plan of a destroy.
pub fn expect_same_when_written(workdir: &Workdir, provider: &dyn Provider, kind: &str) -> Outcome {
    let resources = provider.resources();
    let resource = resources.iter().find(|one| one.type_name() == kind).ok_or("a resource type")?;
    let behaviour = || {
        let runs = ["-refresh-only", "-refresh=true", "-destroy"].map(|mode| {
            let run = workdir.run(&["plan", mode, "-detailed-exitcode", "-no-color"])?;
            let is_result = |line: &&str| {
                ["Error:", "Warning:", "Plan:"].iter().any(|start| line.starts_with(start))
            };
            let mut lines: Vec<String> =
                run.text.lines().filter(is_result).map(str::to_owned).collect();
            lines.sort();
            Ok((run.code, lines))
        });
        runs.into_iter().collect::<Result<Vec<_>, Box<dyn std::error::Error>>>()
    };
    let [state_file, overrides] = ["terraform.tfstate", "defaults_override.tf.json"]
        .map(|name| workdir.directory().join(name));
    let (unset, saved) = (behaviour()?, fs::read(&state_file)?);
    let (mut state, mut arguments): (Json, _) = (serde_json::from_slice(&saved)?, json!({}));
    let mut stored = state["resources"].as_array_mut().into_iter().flatten();
    let stored = stored.find(|stored| stored["type"] == kind).ok_or("the resource in the state")?;
    for (path, default) in fixed(&resource.schema().block) {
        let attributes = &mut stored["instances"][0]["attributes"];
        if let [name] = path[..]
            && (attributes[name].is_null() || attributes[name] == default)
        {
            (attributes[name], arguments[name]) = (default.clone(), default);
        }
    }
    assert_ne!(arguments, json!({}), "{kind} has no unset default");
    let name = stored["name"].as_str().ok_or("a name")?;
    fs::write(&overrides, json!({ "resource": { kind: { name: arguments } } }).to_string())?;
    fs::write(&state_file, state.to_string())?;
    assert_eq!(behaviour()?, unset, "{kind} with {arguments}");
    fs::write(state_file, saved)?;
    Ok(fs::remove_file(overrides)?)
}
