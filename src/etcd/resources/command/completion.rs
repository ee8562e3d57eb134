//! The `completion` command: prints a shell completion script.

use std::string::FromUtf8Error;

use clap_complete::{generate, shells};

use super::{BINARY, arguments::Shell, definition};

pub(super) fn script(shell: Shell) -> Result<String, FromUtf8Error> {
    let mut definition = definition();
    let mut script = Vec::new();
    match shell {
        Shell::Bash => {
            // The bash script of clap_complete 4.6 completes no flags of subcommands if the
            // binary's name has a hyphen.
            let alias = BINARY.replace('-', "_");
            generate(shells::Bash, &mut definition, &alias, &mut script);
            let registration = format!("complete -F _{alias} -o bashdefault -o default {BINARY}\n");
            script.extend(registration.bytes());
        }
        Shell::Zsh => generate(shells::Zsh, &mut definition, BINARY, &mut script),
        Shell::Fish => generate(shells::Fish, &mut definition, BINARY, &mut script),
    }
    String::from_utf8(script)
}
