//! `terraform-provider-etcd completion`: scripts that shells read, made from the table of commands.

use std::{error::Error, fmt::Write as _};

use super::{COMMANDS, Command, Said, options::Given};

const PROGRAM: &str = "terraform-provider-etcd";

pub(super) fn run(given: &Given<'_>) -> Result<Said, Box<dyn Error>> {
    match given.words[..] {
        ["bash"] => Ok(bash().into()),
        // It understands bash's own words for this.
        ["zsh"] => Ok(format!("autoload -U +X bashcompinit && bashcompinit\n{}", bash()).into()),
        ["fish"] => Ok(fish().into()),
        _ => Err(format!("name your shell: {PROGRAM} completion bash|zsh|fish").into()),
    }
}

fn flags(command: &Command) -> Vec<String> {
    let flags = command.flags.iter().copied().flatten();
    flags.map(|flag| format!("--{}", flag.name)).collect()
}

fn bash() -> String {
    let names = COMMANDS.map(|command| command.name).join(" ");
    let mut cases = String::new();
    for command in COMMANDS.iter().filter(|command| !command.flags.is_empty()) {
        let _ = writeln!(
            cases,
            "    {}) words=\"{}\" ;;",
            command.name,
            flags(command).join(" ")
        );
    }
    format!(
        "_terraform_provider_etcd() {{\n  local word=${{COMP_WORDS[COMP_CWORD]}} words=\n  \
         if [ \"$COMP_CWORD\" = 1 ]; then\n    COMPREPLY=($(compgen -W \"{names}\" -- \"$word\"))\n    return\n  fi\n  \
         case ${{COMP_WORDS[1]}} in\n{cases}  esac\n  \
         case $word in\n    -*) COMPREPLY=($(compgen -W \"$words\" -- \"$word\")) ;;\n    \
         *) COMPREPLY=($(compgen -f -- \"$word\")) ;;\n  esac\n}}\n\
         complete -F _terraform_provider_etcd {PROGRAM}\n"
    )
}

fn fish() -> String {
    let mut text = String::new();
    for Command {
        name, about, flags, ..
    } in &COMMANDS
    {
        let _ = writeln!(
            text,
            "complete -c {PROGRAM} -n __fish_use_subcommand -a '{name}' -d '{about}'"
        );
        for flag in flags.iter().copied().flatten() {
            let takes = if flag.value.is_empty() { "" } else { " -r" };
            let _ = writeln!(
                text,
                "complete -c {PROGRAM} -n '__fish_seen_subcommand_from {name}' -l {}{takes} -d '{}'",
                flag.name, flag.about
            );
        }
    }
    text
}
