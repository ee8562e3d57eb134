//! The references of both binaries' commands are generated from the clap definitions.

use std::{fmt::Write as _, fs};

use clap::{Arg, Command};

use crate::{check, root};

/// These flags have one section, instead of a row under each command.
const SSH_OPTIONS: &str = "SSH options";

const TABLE_HEAD: &str = "\n| Argument | Description |\n|---|---|\n";

/// The commands of the helper that only systemd and the provider run.
const INTERNAL: [&str; 6] = ["report", "restore-crl", "stop", "record-start", "proxy", "serve"];

fn syntax(argument: &Arg) -> String {
    let value = argument.get_value_names().unwrap_or_default().join(" ");
    match argument.get_long() {
        Some(flag) if argument.get_action().takes_values() => format!("--{flag} {value}"),
        Some(flag) => format!("--{flag}"),
        None => value,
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

fn table<'a>(arguments: impl Iterator<Item = &'a Arg>) -> String {
    let mut text = String::new();
    for argument in arguments.filter(|argument| argument.get_id() != "help") {
        if text.is_empty() {
            text += TABLE_HEAD;
        }
        let _ = writeln!(text, "| `{}` | {} |", syntax(argument), description(argument));
    }
    text
}

fn is_for_ssh(argument: &Arg) -> bool {
    argument.get_help_heading() == Some(SSH_OPTIONS)
}

/// The first of the `earlier` commands that has this flag with the same description.
fn first_use<'a>(argument: &Arg, earlier: &[&'a Command]) -> Option<&'a str> {
    let is_same = |other: &Arg| {
        other.get_long().is_some()
            && other.get_id() != "help"
            && syntax(other) == syntax(argument)
            && description(other) == description(argument)
    };
    let command = earlier.iter().find(|command| command.get_arguments().any(is_same))?;
    Some(command.get_name())
}

fn section(command: &Command, earlier: &[&Command]) -> String {
    let uses_ssh = command.get_arguments().any(is_for_ssh);
    let arguments = || command.get_arguments().filter(|argument| !is_for_ssh(argument));
    let mut rows = table(arguments().filter(|argument| first_use(argument, earlier).is_none()));
    for name in earlier.iter().map(|other| other.get_name()) {
        let shared = arguments().filter(|argument| first_use(argument, earlier) == Some(name));
        let flags: Vec<String> = shared.map(syntax).collect();
        if flags.is_empty() {
            continue;
        }
        if rows.is_empty() {
            rows += TABLE_HEAD;
        }
        let _ = writeln!(rows, "| `{}` | As for [`{name}`](#{name}). |", flags.join("`, `"));
    }
    format!(
        "\n## {}\n\n{}.{}\n\n```text\n{}\n```\n{rows}",
        command.get_name(),
        command.get_about().expect("every command has a help text"),
        if uses_ssh { " It also takes the [SSH options](#ssh-options)." } else { "" },
        command.clone().render_usage().to_string().trim_prefix("Usage: "),
    )
}

/// The text above the marker of `page` is not generated.
fn check_reference(page: &str, source: &str, mut definition: Command, omitted: &[&str]) {
    definition.clone().debug_assert();
    definition.build();
    let marker = format!("<!-- The rest of this page is generated from {source}. -->\n");
    let mut text = fs::read_to_string(root().join("docs").join(page)).expect("the page");
    text.truncate(text.find(&marker).expect("the marker") + marker.len());
    let commands = definition.get_subcommands().filter(|command| !command.is_hide_set());
    let commands: Vec<&Command> =
        commands.filter(|command| !omitted.contains(&command.get_name())).collect();
    for (index, command) in commands.iter().enumerate() {
        text += &section(command, &commands[..index]);
    }
    let status = definition.find_subcommand("status").expect("both binaries have it");
    let options = table(status.get_arguments().filter(|argument| is_for_ssh(argument)));
    if !options.is_empty() {
        let _ = write!(text, "\n## {SSH_OPTIONS}\n{options}");
    }
    check(page, &text);
}

#[test]
fn the_cli_reference_matches_the_definitions() {
    let source = "src/etcd/resources/command/arguments.rs";
    check_reference("guides/cli.md", source, provider::command::definition(), &["help"]);
}

#[test]
fn the_reference_of_the_helper_matches_the_definitions() {
    check_reference("guides/etcd-node.md", "src/node/cli.rs", node::definition(), &INTERNAL);
}
