//! Translates the flag syntax of OpenTofu and Terraform, which is that of Go's `flag` package, into
//! the syntax of clap.
//!
//! A long flag may have one hyphen (`-json`), and the argument after a flag is its value even if it
//! starts with a hyphen.

use clap::Command;

/// Returns the arguments, without the name of the binary, in the form that clap accepts.
pub(super) fn normalize(definition: &Command, arguments: &[&str]) -> Vec<String> {
    let Some((first, rest)) = arguments.split_first() else {
        return Vec::new();
    };
    let name = first.trim_start_matches('-');
    let Some(command) = definition.find_subcommand(name) else {
        let first = match name {
            "version" => "--version",
            "help" if rest.is_empty() || rest.iter().any(|argument| is_help(argument)) => {
                return vec!["--help".to_owned()];
            }
            "help" => "help",
            _ => first,
        };
        let all = std::iter::once(&first).chain(rest);
        return all.map(|argument| (*argument).to_owned()).collect();
    };
    let mut normalized = vec![name.to_owned()];
    // A request for help wins over any mistake in the other arguments.
    if rest.iter().take_while(|argument| **argument != "--").any(|argument| is_help(argument)) {
        normalized.push("--help".to_owned());
        return normalized;
    }
    let mut rest = rest.iter().copied();
    while let Some(argument) = rest.next() {
        if argument == "--" {
            normalized.push(argument.to_owned());
            break;
        }
        // A lone hyphen is not a flag.
        let Some(flag) = argument.strip_prefix('-').filter(|flag| !flag.is_empty()) else {
            normalized.push(argument.to_owned());
            continue;
        };
        // No flag has one letter, so an error quotes it as it was typed.
        if flag.len() == 1 {
            normalized.push(argument.to_owned());
            continue;
        }
        let flag = flag.trim_prefix('-');
        let takes_value = command
            .get_arguments()
            .any(|known| known.get_long() == Some(flag) && known.get_action().takes_values());
        normalized.push(match takes_value.then(|| rest.next()).flatten() {
            Some(value) => format!("--{flag}={value}"),
            None => format!("--{flag}"),
        });
    }
    normalized.extend(rest.map(str::to_owned));
    normalized
}

fn is_help(argument: &str) -> bool {
    argument.starts_with('-') && matches!(argument.trim_start_matches('-'), "help" | "h")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_the_spellings_of_go_flags() {
        for (typed, expected) in [
            ("status a -json -host=b -", "status a --json --host=b -"),
            ("status -state - --user -x", "status --state=- --user=-x"),
            ("status --host", "status --host"),
            ("mirror -- -directory", "mirror -- -directory"),
            ("-status --unknown -h", "status --help"),
            ("version", "--version"),
            ("-help", "--help"),
            ("help doctor", "help doctor"),
            ("--unknown", "--unknown"),
        ] {
            let arguments: Vec<&str> = typed.split(' ').collect();
            let normalized = normalize(&crate::command::definition(), &arguments);
            assert_eq!(normalized.join(" "), expected);
        }
    }
}
