//! Every code block of the guides is valid. Other tests also run most of them.

use std::{error::Error, fmt::Write as _, fs, path::Path, process::Command};

use lab::Home;
use provider::EtcdProvider;
use tests::{Outcome, Run, Workdir, page::blocks};
use tf_plugin::provider::Provider as _;

const LANGUAGES: [&str; 6] = ["shell", "yaml", "json", "terraform", "hcl", "text"];

/// The file name and the text of each guide.
fn guides() -> Result<Vec<(String, String)>, Box<dyn Error>> {
    let mut guides = Vec::new();
    for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/guides"))? {
        let entry = entry?;
        guides.push((entry.file_name().display().to_string(), fs::read_to_string(entry.path())?));
    }
    Ok(guides)
}

#[test]
fn commands_and_yaml_are_well_formed() -> Outcome {
    let mut commands = 0;
    for (name, text) in guides()? {
        let known: usize = LANGUAGES.iter().map(|language| blocks(&text, language).len()).sum();
        let fences = text.lines().filter(|line| line.trim_start().starts_with("```"));
        assert_eq!(fences.count(), 2 * known, "{name} has a block in another language");
        for block in blocks(&text, "yaml") {
            for event in saphyr_parser::Parser::new_from_str(&block) {
                event.map_err(|error| format!("{name}: {error}\n{block}"))?;
            }
        }
        for block in blocks(&text, "json") {
            serde_json::from_str::<serde_json::Value>(&block)
                .map_err(|error| format!("{name}: {error}\n{block}"))?;
        }
        for block in blocks(&text, "shell") {
            let parsed = Run::from(Command::new("bash").args(["-n", "-c", &block]).output()?);
            assert!(parsed.is_ok(), "{name}: {parsed}");
            for line in block.replace("\\\n", " ").lines() {
                if line.starts_with("terraform-provider-etcd ")
                    || line.starts_with("./terraform-provider-etcd_v")
                {
                    let words = line
                        .split_whitespace()
                        .take_while(|word| !word.starts_with(['|', '>', '#']));
                    let definition = provider::command::definition();
                    definition
                        .try_get_matches_from(words)
                        .map_err(|error| format!("{name}: {line}: {error}"))?;
                    commands += 1;
                }
            }
        }
    }
    assert!(commands > 10, "only {commands} commands of the CLI");
    Ok(())
}

/// What the blocks refer to. A block with the same address overrides its part.
const CONTEXT: &str = r#"
terraform {
  required_providers {
    etcd = { source = "etcd-fleet/etcd" }
  }
}
provider "etcd" {
}
variable "unknown" {
}
resource "etcd_cluster" "k8s" {
  name   = "k8s"
  nodes  = var.unknown
  issuer = etcd_step_ca.main.issuer
}
resource "etcd_rbac" "k8s" {
  cluster = etcd_cluster.k8s.cluster
  roles   = var.unknown
}
"#;

fn context() -> String {
    let mut text = CONTEXT.to_owned();
    for name in ["main", "next", "k8s"] {
        let _ = writeln!(
            text,
            "resource \"etcd_step_ca\" \"{name}\" {{\nname = \"{name}\"\nnodes = \
             var.unknown\nactive_node = \"1\"\n}}"
        );
    }
    text + "resource \"etcd_backup_schedule\" \"partial\" {\nname = \"k8s\"\ncluster = \
            etcd_cluster.k8s.cluster\nsecrets_version = 1\ns3 {\nbucket = var.unknown\n\
            region = \"eu-central-1\"\n}\n}\n"
}

/// Blocks that need other providers, modules or files, or that configure something else. Only their
/// syntax is checked here.
const ELSEWHERE: [&str; 14] = [
    "/cluster.hcl\n",
    ".tfvars\n",
    "client_hosts",
    "backup = {",
    "proxmox_",
    "module",
    "list \"",
    "provider_installation",
    "mock_provider",
    "secrets = {",
    "artifact_overrides",
    "nameservers",
    "_patches = [",
    "clusters = {",
];

const TOP_LEVEL: [&str; 9] = [
    "terraform",
    "provider",
    "variable",
    "locals",
    "resource",
    "data",
    "ephemeral",
    "check",
    "output",
];

#[test]
fn configuration_is_valid() -> Outcome {
    let (workdir, context) = (Workdir::new(Home::open()?)?, context());
    workdir.write("main.tf", &context)?;
    workdir.init()?;
    let (mut validated, mut failures) = (0, Vec::new());
    for (name, text) in guides()? {
        for block in [blocks(&text, "terraform"), blocks(&text, "hcl")].concat() {
            let run = if ELSEWHERE.iter().any(|word| block.contains(word)) {
                workdir.write("guide.tf", &block)?;
                workdir.run(&["fmt", "-no-color", "guide.tf"])?
            } else {
                validated += 1;
                let (added, overriding) =
                    split(&completed(&without_placeholders(&block)), &context);
                workdir.write("guide.tf", &(variables(&block) + &added))?;
                workdir.write("override.tf", &overriding)?;
                workdir.run(&["validate", "-no-color"])?
            };
            if !run.is_ok() {
                failures.push(format!("{name}:\n{block}{run}"));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(validated > 50, "only {validated} blocks were validated");
    Ok(())
}

/// Replaces files and abbreviated values with a value that is unknown.
fn without_placeholders(block: &str) -> String {
    let lines = block.lines().map(|line| match line.split_once(" = ") {
        Some((name, value)) if value.contains('…') || value.starts_with("file(") => {
            format!("{name} = var.unknown\n")
        }
        _ => format!("{line}\n"),
    });
    lines.collect()
}

/// Declares the variables that a block only uses.
fn variables(block: &str) -> String {
    let uses = block.split("var.").skip(1);
    let names = uses.filter_map(|rest| {
        rest.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next()
    });
    let mut declarations: Vec<String> =
        names.map(|name| format!("variable \"{name}\" {{")).collect();
    declarations.retain(|declaration| !block.contains(declaration));
    declarations.sort();
    declarations.dedup();
    declarations.into_iter().map(|declaration| declaration + "}\n").collect()
}

/// Puts a fragment into the first block whose schema has its first name.
fn completed(block: &str) -> String {
    let first = block.split_whitespace().next().unwrap_or_default();
    if TOP_LEVEL.contains(&first) {
        return block.to_owned();
    }
    let has = |schema: &model::Block| {
        let attributes = schema.attributes.iter().map(|attribute| attribute.name);
        attributes.chain(schema.blocks.iter().map(|nested| nested.name)).any(|name| name == first)
    };
    let resources = EtcdProvider::new().resources();
    let is_of = |kind: &str| {
        resources
            .iter()
            .any(|resource| resource.type_name() == kind && has(&resource.schema().block))
    };
    let schedule = "resource \"etcd_backup_schedule\" \"partial\"";
    let header = if block.starts_with("user \"") || !is_of("etcd_cluster") && is_of("etcd_rbac") {
        "resource \"etcd_rbac\" \"k8s\""
    } else if is_of("etcd_cluster") && !block.contains("root_fingerprint") {
        "resource \"etcd_cluster\" \"k8s\""
    } else if is_of("etcd_step_ca") {
        "resource \"etcd_step_ca\" \"main\""
    } else if is_of("etcd_backup_schedule") {
        schedule
    } else if has(&EtcdProvider::new().schema().block) {
        "provider \"etcd\""
    } else {
        let region = if block.contains("region") { "" } else { "region = \"eu-central-1\"\n" };
        return format!(
            "{schedule} {{\n  s3 {{\n    bucket = \"acme-etcd\"\n{region}{block}  }}\n}}\n"
        );
    };
    let lines: Vec<&str> = block.lines().collect();
    format!("{header} {{\n  {}\n}}\n", lines.join("\n  "))
}

/// Separates the top-level blocks that are new from those that the context has too.
fn split(text: &str, context: &str) -> (String, String) {
    let (mut added, mut overriding) = (String::new(), String::new());
    for block in text.split_inclusive("\n}\n") {
        let header = block.lines().find(|line| line.ends_with('{'));
        if context.lines().any(|line| Some(line) == header) {
            // An override file cannot have a postcondition. The tests that apply the examples cover
            // it.
            match block.split_once("\n  lifecycle {") {
                Some((arguments, _)) => overriding.extend([arguments, "\n}\n"]),
                None => overriding += block,
            }
        } else {
            added += block;
        }
    }
    (added, overriding)
}
