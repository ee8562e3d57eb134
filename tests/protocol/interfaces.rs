//! Everything that users of the last release could write or parse still exists, unless the
//! changelog announces its break: schemas, module variables and outputs, commands and flags, and
//! the keys of `status --json`. `tests/fixtures/README.md` describes the lists.

use std::{collections::BTreeMap, fs, path::Path};

use model::Type;
use tests::{
    Outcome,
    client::{Failure, Trust},
    frozen,
};
use tf_plugin::tfplugin5::schema::{Block, nested_block::NestingMode};
use tokio::process::Command;

use crate::provider::{program, start};

const LAST_RELEASE: &str = "0.8.0";

/// Each item, such as `resource etcd_cluster.name`, with its contract, such as `required string`.
type Interface = BTreeMap<String, String>;

fn parse(text: &str) -> Interface {
    let items = text.lines().map(|line| line.split_once(" = ").unwrap_or((line, "")));
    items.map(|(item, contract)| (item.to_owned(), contract.to_owned())).collect()
}

fn render(interface: &Interface) -> String {
    let line = |(item, contract): (&String, &String)| match contract.as_str() {
        "" => format!("{item}\n"),
        _ => format!("{item} = {contract}\n"),
    };
    interface.iter().map(line).collect()
}

/// What would break a user of `released`.
fn breaking_changes(released: &Interface, current: &Interface) -> Vec<String> {
    let mut changes = Vec::new();
    for (item, contract) in released {
        let relaxed = contract.replacen("required", "optional", 1);
        match current.get(item) {
            None => changes.push(format!("{item} was removed")),
            Some(now) if now == contract || *now == relaxed => {}
            Some(now) => changes.push(format!("{item} changed from {contract} to {now}")),
        }
    }
    // A required input is harmless only inside something that users of that release could not
    // write.
    for (item, contract) in current {
        let has_released_sibling = item.rsplit_once('.').is_some_and(|(parent, _)| {
            let prefix = format!("{parent}.");
            released.keys().any(|known| known.starts_with(&prefix))
        });
        if contract.starts_with("required") && has_released_sibling && !released.contains_key(item)
        {
            changes.push(format!("{item} is new and required"));
        }
    }
    changes
}

fn wire_type(json: &[u8]) -> Result<Type, Failure> {
    Ok(Type::from_json(&serde_json::from_slice(json)?)?)
}

fn add_members(interface: &mut Interface, path: &str, ty: &Type, is_input: bool) {
    match ty {
        Type::List(element) | Type::Set(element) | Type::Map(element) => {
            add_members(interface, path, element, is_input);
        }
        Type::Object(object) => {
            for (name, ty) in &object.members {
                let mode = match (is_input, object.optional.contains(name)) {
                    (false, _) => "read-only",
                    (true, true) => "optional",
                    (true, false) => "required",
                };
                let path = format!("{path}.{name}");
                add_members(interface, &path, ty, is_input);
                interface.insert(path, format!("{mode} {ty}"));
            }
        }
        _ => {}
    }
}

/// The schema of a dynamic attribute, such as `nodes`, has its keys only as a list in the
/// description.
fn add_described_members(interface: &mut Interface, path: &str, description: &str) {
    let members = description.lines().filter_map(|line| {
        let (name, rest) = line.strip_prefix("- `")?.split_once("` (")?;
        Some((name, rest.split_once(')')?.0))
    });
    for (name, ty) in members {
        let contract = match ty.strip_suffix(", required") {
            Some(ty) => format!("required {ty}"),
            None => format!("optional {ty}"),
        };
        interface.insert(format!("{path}.{name}"), contract);
    }
}

fn add_block(interface: &mut Interface, path: &str, block: Option<&Block>) -> Outcome {
    let block = block.ok_or_else(|| format!("{path} has no block"))?;
    for attribute in &block.attributes {
        let (path, ty) = (format!("{path}.{}", attribute.name), wire_type(&attribute.r#type)?);
        let mode = match (attribute.required, attribute.optional) {
            (true, _) => "required",
            (_, true) => "optional",
            _ => "read-only",
        };
        add_members(interface, &path, &ty, mode != "read-only");
        if ty == Type::Dynamic {
            add_described_members(interface, &path, &attribute.description);
        }
        interface.insert(path, format!("{mode} {ty}"));
    }
    for nested in &block.block_types {
        let path = format!("{path}.{}", nested.type_name);
        let mode = if nested.min_items > 0 { "required" } else { "optional" };
        let nesting = match nested.nesting() {
            NestingMode::List => "list of ",
            NestingMode::Set => "set of ",
            NestingMode::Map => "map of ",
            _ => "",
        };
        add_block(interface, &path, nested.block.as_ref())?;
        interface.insert(path, format!("{mode} {nesting}block"));
    }
    Ok(())
}

async fn add_schemas(interface: &mut Interface) -> Outcome {
    let plugin = start(Trust::Mutual)?.plugin().await?;
    let schemas = plugin.schemas().await?;
    plugin.shutdown().await?;
    let provider = schemas.provider.ok_or("the provider has no schema")?;
    let mut all = vec![("provider etcd".to_owned(), provider)];
    for (kind, schemas) in [
        ("resource", schemas.resource_schemas),
        ("data-source", schemas.data_source_schemas),
        ("ephemeral-resource", schemas.ephemeral_resource_schemas),
        ("list-resource", schemas.list_resource_schemas),
    ] {
        all.extend(schemas.into_iter().map(|(name, schema)| (format!("{kind} {name}"), schema)));
    }
    for (name, action) in schemas.action_schemas {
        all.extend(action.schema.map(|schema| (format!("action {name}"), schema)));
    }
    for (path, schema) in all {
        add_block(interface, &path, schema.block.as_ref())?;
        interface.insert(path, String::new());
    }
    for (name, function) in schemas.functions {
        let mut parameters = Vec::new();
        for parameter in &function.parameters {
            parameters.push(wire_type(&parameter.r#type)?.to_string());
        }
        let result = wire_type(&function.r#return.ok_or("a function has no result")?.r#type)?;
        interface
            .insert(format!("function {name}"), format!("({}) {result}", parameters.join(", ")));
    }
    Ok(())
}

/// Relies on the layout of `tofu fmt`: a top-level block ends at the first unindented brace.
/// The name of each module in `directory` gets `prefix`.
fn add_modules(interface: &mut Interface, directory: &Path, prefix: &str) -> Outcome {
    for module in fs::read_dir(directory)? {
        let module = module?;
        if !module.path().is_dir() || module.file_name() == ".terraform" {
            continue;
        }
        let name = format!("{prefix}{}", module.file_name().display());
        add_modules(interface, &module.path(), &format!("{name}/"))?;
        for file in fs::read_dir(module.path())? {
            let file = file?.path();
            if file.extension().is_none_or(|extension| extension != "tf") {
                continue;
            }
            let text = fs::read_to_string(file)?;
            let mut lines = text.lines();
            while let Some(line) = lines.next() {
                let header = line.strip_suffix("\" {").and_then(|line| line.split_once(" \""));
                let Some((kind @ ("variable" | "output"), label)) = header else {
                    continue;
                };
                let mut body = lines.by_ref().take_while(|line| *line != "}");
                let contract = match (kind, body.any(|line| line.starts_with("  default "))) {
                    ("output", _) => "",
                    (_, true) => "optional",
                    (_, false) => "required",
                };
                interface.insert(format!("{kind} {name}.{label}"), contract.to_owned());
            }
        }
    }
    Ok(())
}

async fn help(arguments: &[&str]) -> Result<String, Failure> {
    let mut command = Command::new(program()?);
    let output = command.args(arguments).arg("--help").output().await?;
    assert!(output.status.success(), "{output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

/// The long flags in a help text, each with whether it takes a value.
fn flags(help: &str) -> impl Iterator<Item = (&str, bool)> {
    let lines = help.lines().map(str::trim_start);
    lines.filter(|line| line.starts_with('-')).filter_map(|line| {
        let syntax = line.split("  ").next()?;
        let mut words = syntax[syntax.find("--")?..].split(' ');
        Some((words.next()?, words.next().is_some()))
    })
}

async fn add_commands(interface: &mut Interface) -> Outcome {
    let usage = help(&[]).await?;
    for (flag, _) in flags(&usage) {
        interface.insert(format!("command {flag}"), String::new());
    }
    let section = usage.lines().skip_while(|line| *line != "Commands:");
    let commands = section.skip(1).map_while(|line| line.split_whitespace().next());
    for command in commands {
        interface.insert(format!("command {command}"), String::new());
        let text = help(&[command]).await?;
        for (flag, takes_value) in flags(&text).filter(|_| command != "help") {
            let contract = if takes_value { "value" } else { "switch" };
            interface.insert(format!("flag {command} {flag}"), contract.to_owned());
        }
    }
    Ok(())
}

async fn current() -> Result<Interface, Failure> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut interface = Interface::new();
    add_schemas(&mut interface).await?;
    add_modules(&mut interface, &root.join("terragrunt-examples/modules"), "")?;
    add_commands(&mut interface).await?;
    // Most keys appear only for a running cluster. A planner test keeps this file equal to what is
    // serialized.
    let keys = fs::read_to_string(root.join("src/etcd/planner/etcd_status/golden/json-keys.txt"))?;
    interface.extend(keys.lines().map(|key| (format!("status-json {key}"), String::new())));
    Ok(interface)
}

#[tokio::test]
async fn interfaces_of_the_last_release_break_only_as_announced() -> Outcome {
    let current = current().await?;
    if let Some(release) = frozen::release() {
        frozen::write(&format!("interfaces/{release}.txt"), render(&current))?;
    }
    let directory = frozen::fixtures().join("interfaces");
    let released = fs::read_to_string(directory.join(format!("{LAST_RELEASE}.txt")))?;
    let announced = fs::read_to_string(directory.join("breaks.txt"))?;
    let breaks = breaking_changes(&parse(&released), &current);
    assert_eq!(breaks.join("\n"), announced.trim_end(), "keep it, or announce it in breaks.txt");

    let changelog = fs::read_to_string(frozen::fixtures().join("../../CHANGELOG.md"))?;
    let (news, _) = changelog.split_once(&format!("## {LAST_RELEASE}")).ok_or("its section")?;
    for line in announced.lines() {
        let item = line.split(' ').find(|word| word.contains('.')).ok_or("an item")?;
        let name = item.rsplit('.').next().unwrap_or(item);
        assert!(news.contains(&format!("`{name}")), "the changelog lacks the upgrade step: {line}");
    }
    Ok(())
}

#[test]
fn reports_removals_stricter_contracts_and_new_required_inputs() {
    let released = "command install\nresource a.port = optional number\nresource a.size = \
                    required number\nresource a.user = required string\n";
    assert_eq!(render(&parse(released)), released);
    let current = "resource a.port = required number\nresource a.size = required string\nresource \
                   a.user = optional string\nresource a.zone = required string\nresource a.s3 = \
                   optional block\nresource a.s3.bucket = required string\n";
    assert_eq!(
        breaking_changes(&parse(released), &parse(current)),
        [
            "command install was removed",
            "resource a.port changed from optional number to required number",
            "resource a.size changed from required number to required string",
            "resource a.zone is new and required",
        ]
    );
}
