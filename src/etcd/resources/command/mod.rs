//! The CLI: commands for running the provider binary directly, outside OpenTofu and Terraform.

mod arguments;
mod backups;
mod bundle;
mod cluster;
mod completion;
mod discover;
mod doctor;
mod etcdctl;
mod go_syntax;
mod install;
mod keys;
mod login;
mod logs;
mod member;
mod mirror;
mod states;
mod status;
mod usage;

use std::{
    error::Error,
    fs,
    io::{self, Write},
    os::unix::fs::PermissionsExt,
    path::Path,
    process::ExitCode,
};

use clap::{
    CommandFactory as _, Parser as _,
    error::{ContextKind, ContextValue, ErrorKind},
};
use planner::etcd_status::Health;
use runtime::{diagnostics::chain, progress};
use tempfile::NamedTempFile;

use self::arguments::{Arguments, Command};
pub use self::doctor::doctor_over;

const BINARY: &str = "terraform-provider-etcd";

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// `EX_USAGE` of sysexits(3).
const EXIT_USAGE: u8 = 64;

/// The standard output and exit code of a command that ran to completion.
#[derive(Default)]
struct Output {
    text: String,
    exit_code: u8,
}

impl From<String> for Output {
    fn from(text: String) -> Self {
        Self { text, exit_code: 0 }
    }
}

/// Loads the helpers of this build.
type Helpers = fn() -> Result<host::HelperSource, host::HelperError>;

type Failure = Box<dyn Error>;

type CommandResult = Result<Output, Failure>;

/// The definition of all commands and flags.
pub fn definition() -> clap::Command {
    Arguments::command()
}

/// Runs the command in `arguments`, which exclude the name of the binary.
pub fn run(arguments: &[&str], helpers: Helpers) -> ExitCode {
    login::HELPERS.get_or_init(|| helpers);
    if completion::answer(arguments) {
        return ExitCode::SUCCESS;
    }
    let mut definition = definition();
    let arguments = go_syntax::normalize(&definition, arguments);
    let Some(name) = arguments.first() else {
        return fail(&definition.render_long_help().to_string(), 1);
    };
    let line = std::iter::once(BINARY).chain(arguments.iter().map(String::as_str));
    match Arguments::try_parse_from(line).map(|parsed| execute(parsed.command)) {
        Ok(Ok(output)) => print(&output),
        Ok(Err(error)) => fail(&format!("error: {}\n", chain(&*error)), failure_code(name)),
        // `--help` and `--version`.
        Err(error) if !error.use_stderr() => print(&error.to_string().into()),
        Err(error) if is_bad_operand(&error, definition.find_subcommand(name)) => {
            fail(&error.to_string(), failure_code(name))
        }
        Err(error) => fail(&error.to_string(), EXIT_USAGE),
    }
}

/// Reports that an argument is not UTF-8.
pub fn refuse_encoding() -> ExitCode {
    fail("error: an argument is not UTF-8. In a key prefix, write a byte as \\xNN\n", EXIT_USAGE)
}

fn execute(command: Command) -> CommandResult {
    progress::show_bars();
    match command {
        Command::Status(arguments) => status::run(&arguments),
        Command::Doctor(arguments) => block_on(doctor::run(&arguments)),
        Command::Usage(arguments) => block_on(usage::run(&arguments)),
        Command::Logs(arguments) => block_on(logs::run(&arguments)),
        Command::Etcdctl(arguments) => block_on(etcdctl::run(&arguments)),
        Command::Backup(arguments) => backups::take::run(&arguments),
        Command::Backups(arguments) => backups::list::run(&arguments),
        Command::Recover(arguments) => backups::recover::run(&arguments),
        Command::History(arguments) => block_on(keys::history::run(&arguments)),
        Command::Undo(arguments) => block_on(keys::undo::run(&arguments)),
        Command::Discover(arguments) => discover::run(&arguments),
        Command::Install { directory } => {
            Ok(install::run(directory.as_deref(), &login::helpers()?)?.into())
        }
        Command::Mirror(arguments) => Ok(mirror::run(&arguments)?.into()),
        Command::Completion { shell } => Ok(completion::script(shell)?.into()),
    }
}

fn block_on(command: impl Future<Output = CommandResult>) -> CommandResult {
    let runtime = tokio::runtime::Runtime::new()?;
    let result = runtime.block_on(Box::pin(command));
    // The lookup of a dead host's name may still block a thread.
    runtime.shutdown_background();
    result
}

/// Commands that report health fail with "unknown", because monitoring systems read exit code 1 as
/// a warning.
fn failure_code(command: &str) -> u8 {
    match command {
        "status" | "doctor" | "discover" => Health::Unknown.exit_code(),
        "etcdctl" => etcdctl::EXIT_FAILED,
        _ => 1,
    }
}

/// Whether the syntax was valid, but an operand is missing, surplus or invalid. The documented exit
/// code for that is the command's failure code, not [`EXIT_USAGE`].
fn is_bad_operand(error: &clap::Error, command: Option<&clap::Command>) -> bool {
    let context = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => text.as_str(),
        _ => "",
    };
    match error.kind() {
        ErrorKind::MissingRequiredArgument | ErrorKind::ValueValidation => true,
        // clap reports a flag without a value as one with an empty value.
        ErrorKind::InvalidValue => !context(ContextKind::InvalidValue).is_empty(),
        ErrorKind::UnknownArgument => {
            !context(ContextKind::InvalidArg).starts_with('-')
                && command.is_some_and(|command| command.get_positionals().next().is_some())
        }
        _ => false,
    }
}

fn print(output: &Output) -> ExitCode {
    // A closed pipe, as with `| head`, must not change the exit code.
    let _ = io::stdout().write_all(output.text.as_bytes());
    ExitCode::from(output.exit_code)
}

/// Reports something on standard error, so that the output stays as a script expects it.
fn note(text: &str) {
    // There is nowhere to report a failed write to standard error.
    let _ = writeln!(io::stderr(), "{}", host::redact(text));
}

fn fail(text: &str, exit_code: u8) -> ExitCode {
    // There is nowhere to report a failed write to standard error.
    let _ = io::stderr().write_all(host::redact(text).as_bytes());
    ExitCode::from(exit_code)
}

/// Copies a file atomically, replacing the destination. `from` and `to` may be the same file.
fn copy_atomically(from: &Path, to: &Path, mode: u32) -> io::Result<()> {
    let directory = to.parent().unwrap_or_else(|| Path::new("."));
    fs::create_dir_all(directory)?;
    let mut file = NamedTempFile::new_in(directory)?;
    io::copy(&mut fs::File::open(from)?, &mut file)?;
    file.as_file().set_permissions(fs::Permissions::from_mode(mode))?;
    file.persist(to)?;
    Ok(())
}
