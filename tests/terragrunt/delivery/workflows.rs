//! The shell steps of the example workflows, with the environment that GitHub would give them.

use std::{error::Error, fs};

use lab::bucket::{self, Bucket};
use serde_json::json;
use tests::{Outcome, Run};

use super::{UNIT, add_unit, read};
use crate::tree::{Tree, files};

const KEY: &str = "first line of the key\nsecond line of the key";

/// Tries to end a code block, and to issue a workflow command.
const MARKUP: &str = "```\n::error::forged\n<img src=x>\n";

fn workflow(name: &str) -> Result<String, Box<dyn Error>> {
    read(&format!("terragrunt-examples/.github/workflows/{name}.yml"))
}

/// The entries of the `env` of a workflow's last step.
fn environment(workflow: &str) -> Vec<(&str, &str)> {
    let lines = workflow.lines().map(str::trim);
    let entries = lines.skip_while(|line| *line != "env:").skip(1);
    entries.filter_map(|line| line.split_once(": ")).collect()
}

/// Runs a workflow's shell step in the unit's parent directory. Returns the log and the job
/// summary.
fn run(
    tree: &mut Tree,
    name: &str,
    settings: &[(&str, &str)],
) -> Result<(Run, String), Box<dyn Error>> {
    let workspace = tree.live("..").canonicalize()?;
    fs::create_dir_all(workspace.join(".github"))?;
    let script = read("terragrunt-examples/.github/run.sh")?;
    fs::write(workspace.join(".github/run.sh"), script)?;
    let (temporary, summary) = (tempfile::tempdir()?, workspace.join("summary.md"));
    fs::write(&summary, "")?;
    tree.set("GITHUB_WORKSPACE", &workspace.to_string_lossy());
    tree.set("GITHUB_STEP_SUMMARY", &summary.to_string_lossy());
    tree.set("RUNNER_TEMP", &temporary.path().to_string_lossy());

    let workflow = workflow(name)?;
    for (variable, _) in environment(&workflow) {
        let setting = settings.iter().find(|(known, _)| *known == variable);
        tree.set(variable, setting.map_or("", |(_, value)| *value));
    }
    let (_, step) = workflow.split_once(" run: ").ok_or("a shell step")?;
    let step = step.lines().next().ok_or("a command")?;
    assert!(!step.contains("${{"), "an expression becomes code: {step}");
    let log = tree.shell("plain", step)?;

    assert!(!log.text.contains("line of the key"), "{log}");
    assert_eq!(files(temporary.path())?, Vec::<String>::new());
    Ok((log, fs::read_to_string(summary)?))
}

#[test]
fn both_workflows_pass_the_same_settings() -> Outcome {
    let (plan, drift) = (workflow("plan")?, workflow("drift")?);
    assert!(environment(&plan).len() > 5, "{plan}");
    assert_eq!(environment(&plan), environment(&drift));
    Ok(())
}

#[test]
fn nothing_is_planned_without_remote_state() -> Outcome {
    let mut tree = Tree::new()?;
    add_unit(&tree, "text")?;
    let (log, _) = run(&mut tree, "plan", &[("VARIABLES", "{}")])?;
    assert_eq!(log.code, 1, "{log}");
    log.expect_output("Set the variable TG_STATE_BUCKET");
    Ok(())
}

#[test]
fn a_change_is_shown_as_text_and_fails_the_drift_job_until_it_is_applied() -> Outcome {
    let bucket = Bucket::start()?;
    let variables = json!({
        "TG_STATE_BUCKET": bucket.name(),
        "TG_STATE_ENDPOINT": bucket.endpoint(),
        // Only settings of the units are exported.
        "PATH": "/nowhere",
    })
    .to_string();
    let settings = [
        ("VARIABLES", variables.as_str()),
        ("AWS_ACCESS_KEY_ID", bucket::KEY),
        ("AWS_SECRET_ACCESS_KEY", bucket::SECRET),
        ("SSH_PRIVATE_KEY", KEY),
    ];
    let mut tree = Tree::new()?;
    add_unit(&tree, MARKUP)?;
    // Records the key that units receive.
    tree.edit(
        &format!("{UNIT}/terragrunt.hcl"),
        "include ",
        r#"terraform {
             before_hook "key" {
               commands = ["plan"]
               execute  = ["sh", "-c", "cp -p \"$TG_SSH_PRIVATE_KEY_FILE\" \"$HOME/key\" && test -z \"$SSH_PRIVATE_KEY\""]
             }
           }
           include "#,
    )?;

    let (log, summary) = run(&mut tree, "plan", &settings)?;
    log.expect_ok();
    let (first, rest) = log.text.split_once('\n').ok_or("a log")?;
    let token = first.strip_prefix("::stop-commands::").ok_or(first)?;
    let (inert, _) = rest.split_once(&format!("\n::{token}::\n")).ok_or(rest)?;
    assert!(inert.contains("::error::forged"), "{log}");
    let (_, block) = summary.split_once("\n\n").ok_or("a summary")?;
    assert!(block.contains("<img src=x>"), "{summary}");
    assert!(block.lines().all(|line| line.starts_with("    ")), "{summary}");
    assert_eq!(fs::read_to_string(tree.live("../key"))?, format!("{KEY}\n"));
    assert_eq!(tree.shell("..", "stat -c %a key")?.text, "600\n");

    let (log, summary) = run(&mut tree, "drift", &settings)?;
    assert_eq!(log.code, 2, "{log}");
    assert!(summary.contains("(cd unit && terragrunt apply)"), "{summary}");

    tree.keep_state_in(&bucket);
    tree.terragrunt(UNIT, &["apply", "-auto-approve"])?.expect_ok();
    tree.unset("TG_STATE_BUCKET");
    run(&mut tree, "drift", &settings)?.0.expect_ok();
    Ok(())
}
