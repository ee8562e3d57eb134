//! What the provider does when a person runs it, and not OpenTofu or Terraform.

mod completion;
mod discover;
mod doctor;
mod install;
mod login;
mod mirror;
mod options;
mod status;

use std::{
    error::Error,
    fmt::Write as _,
    fs,
    io::{self, Write},
    os::unix::fs::PermissionsExt,
    path::Path,
    process::ExitCode,
};

use tempfile::NamedTempFile;

use self::options::{Flag, Given};
use crate::report::chain;

/// Version of this provider.
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// What a command answers.
#[derive(Default)]
struct Said {
    text: String,
    /// Exit code.
    code: u8,
}

impl From<String> for Said {
    fn from(text: String) -> Self {
        Self { text, code: 0 }
    }
}

/// What is printed, or why nothing was done.
type Answer = Result<Said, Box<dyn Error>>;

/// Something that a person may ask for.
struct Command {
    name: &'static str,
    /// The words that it takes; empty for none.
    words: &'static str,
    flags: &'static [&'static [Flag]],
    about: &'static str,
    /// Exit code if it fails.
    failure: u8,
    run: fn(&Given<'_>) -> Answer,
}

const COMMANDS: [Command; 8] = [
    Command {
        name: "status",
        words: "[CLUSTER...]",
        flags: &[status::SOURCES, status::FLAGS, login::FLAGS],
        about: "how all clusters are, or these; its exit code says it to scripts",
        // Not known: what monitoring systems make of it.
        failure: 3,
        run: status::run,
    },
    Command {
        name: "doctor",
        words: "CLUSTER",
        flags: &[status::SOURCES, login::FLAGS],
        about: "what is wrong with a cluster, the worst first, with the commands that help",
        failure: 3,
        run: doctor::run,
    },
    Command {
        name: "discover",
        words: "HOST...",
        flags: &[login::FLAGS],
        about: "print the configuration that imports what runs on these hosts",
        failure: 3,
        run: discover::run,
    },
    Command {
        name: "install",
        words: "",
        flags: &[],
        about: "put it where your tofu and terraform look for providers",
        failure: 1,
        run: |_| Ok(install::run()?.into()),
    },
    Command {
        name: "mirror",
        words: mirror::WORDS,
        flags: &[],
        about: "fill a directory with all that hosts need, for networks without internet",
        failure: 1,
        run: |given| Ok(mirror::run(&given.words)?.into()),
    },
    Command {
        name: "completion",
        words: "bash|zsh|fish",
        flags: &[],
        about: "print what a shell reads to complete these words",
        failure: 1,
        run: completion::run,
    },
    Command {
        name: "--version",
        words: "",
        flags: &[],
        about: "print the version",
        failure: 1,
        run: |_| Ok(format!("terraform-provider-etcd {VERSION}\n").into()),
    },
    Command {
        name: "--help",
        words: "",
        flags: &[],
        about: "print this; after the name of a command, its options",
        failure: 1,
        run: |_| Ok(usage().into()),
    },
];

/// `EX_USAGE` of sysexits(3).
const WRONG_USE: u8 = 64;

/// Runs the command that these words name; without any, says what this program is.
pub fn run(words: &[&str]) -> ExitCode {
    // Go's programs, and so tofu and terraform, take one hyphen as well as two.
    let bare = |word: &str| word.trim_start_matches('-').to_owned();
    let Some((name, rest)) = words.split_first() else {
        return complain(&usage(), ExitCode::FAILURE);
    };
    let mut commands = COMMANDS.iter();
    let command = commands.find(|command| bare(command.name) == bare(name));
    let Some(command) = command else {
        let text = format!("There is no command `{name}`.\n\n{}", usage());
        return complain(&text, ExitCode::from(WRONG_USE));
    };
    let asks_for_help =
        |word: &&str| word.starts_with('-') && ["help", "h"].contains(&&*bare(word));
    if rest.iter().any(asks_for_help) {
        return say(&help(command), 0);
    }
    let given = Given::read(rest, command.flags);
    let given = given.and_then(|given| match given.words.first() {
        Some(word) if command.words.is_empty() => Err(format!("does not take `{word}`")),
        _ => Ok(given),
    });
    match given.map(|given| (command.run)(&given)) {
        Err(why) => {
            let text = format!("`{name}` {why}.\n\n{}", help(command));
            complain(&text, ExitCode::from(WRONG_USE))
        }
        Ok(Ok(said)) => say(&said.text, said.code),
        Ok(Err(error)) => complain(
            &format!("error: {}\n", chain(&*error)),
            ExitCode::from(command.failure),
        ),
    }
}

fn say(text: &str, code: u8) -> ExitCode {
    // The reader may have seen enough.
    let _ = io::stdout().write_all(text.as_bytes());
    ExitCode::from(code)
}

/// Puts a file in place as a whole, whatever is there and wherever it comes from: `from` may be the very file.
fn place(from: &Path, to: &Path, mode: u32) -> io::Result<()> {
    let directory = to.parent().unwrap_or_else(|| Path::new("."));
    fs::create_dir_all(directory)?;
    let mut file = NamedTempFile::new_in(directory)?;
    io::copy(&mut fs::File::open(from)?, &mut file)?;
    file.as_file()
        .set_permissions(fs::Permissions::from_mode(mode))?;
    file.persist(to)?;
    Ok(())
}

fn complain(text: &str, code: ExitCode) -> ExitCode {
    // Nowhere to report that standard error is gone.
    let _ = io::stderr().write_all(text.as_bytes());
    code
}

/// How a command is called, with its options.
fn help(command: &Command) -> String {
    let Command {
        name, words, about, ..
    } = command;
    let mut text = format!("terraform-provider-etcd {name} {words}")
        .trim_end()
        .to_owned();
    let _ = writeln!(text, "\n\n  {about}");
    let flags: Vec<(String, &str)> = command
        .flags
        .iter()
        .copied()
        .flatten()
        .map(|flag| (format!("--{} {}", flag.name, flag.value), flag.about))
        .collect();
    let width = flags
        .iter()
        .map(|(call, _)| call.len())
        .max()
        .unwrap_or_default();
    for (call, about) in flags {
        let _ = write!(text, "\n  {call:<width$}  {about}");
    }
    text.trim_end().to_owned() + "\n"
}

fn usage() -> String {
    let commands = COMMANDS.map(
        |Command {
             name, words, about, ..
         }| {
            let call = format!("{name} {words}");
            format!("  terraform-provider-etcd {call:<32} {about}\n")
        },
    );
    format!(
        "terraform-provider-etcd {VERSION} makes production etcd on your own hosts.\n\n\
         OpenTofu and Terraform start it for configurations that name it in `required_providers`. By hand:\n\n{}",
        commands.concat()
    )
}
