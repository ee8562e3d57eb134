//! The command reference in `docs/guides/cli.md` is generated from the clap definitions.

use std::{fmt::Write as _, fs};

use clap::{Arg, Command};

use crate::{check, root};

const PAGE: &str = "guides/cli.md";

/// The text above this line is written by hand.
const MARKER: &str =
    "<!-- The rest of this page is generated from src/etcd/resources/command/arguments.rs. -->\n";

fn syntax(argument: &Arg) -> String {
    let names = argument.get_value_names().unwrap_or_default();
    let value = names.first().map_or("", |name| name.as_str());
    match argument.get_long() {
        Some(flag) if argument.get_action().takes_values() => format!("--{flag} {value}"),
        Some(flag) => format!("--{flag}"),
        None => value.to_owned(),
    }
}

fn description(argument: &Arg) -> String {
    let help = argument.get_help().expect("every argument has a help text");
    // Markdown would interpret these characters in paths.
    let mut text = format!("{help}.").replace('*', "\\*").replace('~', "\\~").replace('|', "\\|");
    if !argument.get_action().takes_values() {
        return text;
    }
    if let [default] = argument.get_default_values() {
        let _ = write!(text, " Default: `{}`.", default.display());
    }
    let values = argument.get_possible_values();
    if !values.is_empty() {
        let names: Vec<&str> = values.iter().map(clap::builder::PossibleValue::get_name).collect();
        let _ = write!(text, " One of `{}`.", names.join("`, `"));
    }
    if argument.get_value_delimiter().is_some() {
        text += " Can be repeated, or a comma-separated list.";
    }
    text
}

fn section(command: &mut Command) -> String {
    let usage = command.render_usage().to_string();
    let mut text = format!(
        "\n## {}\n\n{}.\n\n```text\n{}\n```\n",
        command.get_name(),
        command.get_about().expect("every command has a help text"),
        usage.trim_start_matches("Usage: ")
    );
    let arguments = command.get_arguments();
    for (index, argument) in arguments.filter(|argument| argument.get_id() != "help").enumerate() {
        if index == 0 {
            text += "\n| Argument | Description |\n|---|---|\n";
        }
        let _ = writeln!(text, "| `{}` | {} |", syntax(argument), description(argument));
    }
    text
}

#[test]
fn the_cli_reference_matches_the_definitions() {
    let mut definition = provider::command::definition();
    definition.clone().debug_assert();
    definition.build();
    let page = fs::read_to_string(root().join("docs").join(PAGE)).expect("the page");
    let (introduction, _) = page.split_once(MARKER).expect("the marker");
    let commands = definition.get_subcommands_mut();
    let sections: String =
        commands.filter(|command| command.get_name() != "help").map(section).collect();
    check(PAGE, &format!("{introduction}{MARKER}{sections}"));
}
