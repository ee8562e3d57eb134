//! Shell completion. The script that `completion` prints calls this binary for each word.

use std::error::Error;

use clap_complete::{
    ArgValueCandidates, CompleteEnv, CompletionCandidate,
    env::{Bash, EnvCompleter, Fish, Zsh},
};

use super::{
    BINARY,
    arguments::{Shell, SourceArguments},
    cluster::cluster_names,
    definition,
    states::scope,
};

/// The script sets it to the name of its shell.
const VARIABLE: &str = "COMPLETE";

pub(super) fn script(shell: Shell) -> Result<String, Box<dyn Error>> {
    let shell: &dyn EnvCompleter = match shell {
        Shell::Bash => &Bash,
        Shell::Zsh => &Zsh,
        Shell::Fish => &Fish,
    };
    let mut script = Vec::new();
    shell.write_registration(VARIABLE, BINARY, BINARY, BINARY, &mut script)?;
    Ok(String::from_utf8(script)?)
}

/// Prints the candidates if the script is the caller, and returns whether it is.
pub(super) fn answer(arguments: &[&str]) -> bool {
    let line = std::iter::once(&BINARY).chain(arguments);
    let directory = std::env::current_dir().ok();
    let completer = CompleteEnv::with_factory(with_candidates).var(VARIABLE);
    arguments.first() == Some(&"--")
        && completer.try_complete(line, directory.as_deref()).unwrap_or(true)
}

fn with_candidates() -> clap::Command {
    definition().mut_subcommands(|command| {
        command.mut_args(|argument| {
            if argument.get_value_names().is_some_and(|names| names == ["CLUSTER"]) {
                argument.add(ArgValueCandidates::new(clusters))
            } else {
                argument
            }
        })
    })
}

/// The clusters in the default states.
fn clusters() -> Vec<CompletionCandidate> {
    let resources = scope(&SourceArguments::default()).map_or_default(|scope| scope.resources);
    cluster_names(&resources).into_iter().map(CompletionCandidate::new).collect()
}
