//! Runs external commands. A failure becomes an error that shows the command and its output.

use std::ffi::OsStr;
use std::io;
use std::process::{Command, ExitStatus, Stdio};

use crate::progress::Activity;

/// How many bytes of a failed command's output its error includes.
const SHOWN_OUTPUT: usize = 2000;

/// A command failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The command did not start.
    #[error("failed to start `{argv}`")]
    Start { argv: String, source: io::Error },
    /// The command exited with an error.
    #[error("`{argv}` failed with {status}: {output}")]
    Failed {
        argv: String,
        status: ExitStatus,
        /// The end of its output.
        output: String,
    },
}

impl Error {
    /// The cause without the command line, which may be a whole script.
    pub(crate) fn first_line(&self) -> String {
        match self {
            Self::Failed { output, .. } => output.lines().next().unwrap_or_default().to_owned(),
            Self::Start { argv, source } => {
                format!("{}: {source}", argv.split(' ').next().unwrap_or_default())
            }
        }
    }
}

/// Stops the AWS SDK from querying the instance metadata service for credentials.
pub const NO_AWS_METADATA: (&str, &str) = ("AWS_EC2_METADATA_DISABLED", "true");

/// Keeps a command away from the developer's AWS account and from the instance metadata service.
pub fn isolate_from_aws(command: &mut Command) -> &mut Command {
    let inherited = std::env::vars_os().map(|(name, _)| name);
    for name in inherited.filter(|name| name.as_encoded_bytes().starts_with(b"AWS_")) {
        command.env_remove(name);
    }
    command.envs([NO_AWS_METADATA])
}

/// The same command with the lowest scheduling priority.
pub(crate) fn with_lowest_priority(original: &Command) -> Command {
    let mut nice = command(&["nice", "-n", "19"]);
    nice.arg(original.get_program()).args(original.get_args());
    copy_environment(original, &mut nice);
    if let Some(directory) = original.get_current_dir() {
        nice.current_dir(directory);
    }
    nice
}

/// Sets and removes the same environment variables in `to` as `from` does.
pub fn copy_environment(from: &Command, to: &mut Command) {
    for (name, value) in from.get_envs() {
        match value {
            Some(value) => to.env(name, value),
            None => to.env_remove(name),
        };
    }
}

/// A command of `argv`, with nothing on its standard input, isolated from AWS.
pub(crate) fn command<S: AsRef<OsStr>>(argv: &[S]) -> Command {
    let (program, arguments) = argv.split_first().expect("a command line is not empty");
    let mut command = Command::new(program);
    isolate_from_aws(command.args(arguments).stdin(Stdio::null()));
    command
}

/// Runs `argv` and returns its standard output.
pub(crate) fn run<S: AsRef<OsStr>>(argv: &[S]) -> Result<String, Error> {
    output(&mut command(argv))
}

/// Runs a prepared command and returns its standard output.
pub(crate) fn output(command: &mut Command) -> Result<String, Error> {
    let output =
        command.output().map_err(|source| Error::Start { argv: shown(command), source })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy_owned(output.stdout));
    }
    let mut text = String::from_utf8_lossy_owned(output.stderr);
    if text.trim().is_empty() {
        text = String::from_utf8_lossy_owned(output.stdout);
    }
    Err(Error::Failed { argv: shown(command), status: output.status, output: tail(&text) })
}

/// Runs a command that may take minutes. Its output is kept for the error, and the status line
/// shows `what`.
pub(crate) fn long(what: &str, command: &mut Command) -> Result<String, Error> {
    let _activity = Activity::start(what);
    output(command)
}

/// An error and its causes, on one line.
pub fn causes(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(Some(error), |error| (*error).source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// The tail of a command's output, cut at a character boundary.
pub(crate) fn tail(text: &str) -> String {
    let text = text.trim();
    let mut start = text.len().saturating_sub(SHOWN_OUTPUT);
    while !text.is_char_boundary(start) {
        start += 1;
    }
    text[start..].to_owned()
}

/// The command line, for display.
pub(crate) fn shown(command: &Command) -> String {
    let mut words = vec![command.get_program().to_string_lossy().into_owned()];
    words.extend(command.get_args().map(|word| word.to_string_lossy().into_owned()));
    words.join(" ")
}
