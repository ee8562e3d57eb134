//! Runs system commands without a shell, with a clean environment and a timeout.

use std::{
    fs::File,
    io,
    os::unix::process::CommandExt as _,
    process::{Child, Command, Output, Stdio},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncReadExt},
    runtime::Handle,
    time::timeout,
};

use crate::{
    failure::Failed,
    files::{ownership::Ids, tree::Tree},
    proto::failure::Kind,
};

/// A fixed search path, regardless of what sudo sets.
pub(crate) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The directory of [`run_in`]. It is passed as standard input, so the command's user needs no
/// access to its ancestors.
pub(crate) const WORKING_DIRECTORY: &str = "/proc/self/fd/0";

/// For commands that only query or update a table.
const DEFAULT_TIMEOUT: Duration = Duration::from_mins(1);

/// A service controls its own log, and a single line can have megabytes.
const MAX_OUTPUT_BYTES: u64 = 8 << 20;

/// Runs a command and returns its standard output. Must be called from a blocking thread.
pub(crate) fn run(program: &str, arguments: &[&str]) -> Result<String, Failed> {
    run_with(program, arguments, &[], DEFAULT_TIMEOUT)
}

/// Like [`run`], as another user and with a custom timeout.
pub(crate) fn run_as(
    ids: Ids,
    program: &str,
    arguments: &[&str],
    limit: Duration,
) -> Result<String, Failed> {
    finish(command(program, arguments, Some(ids)), limit)
}

/// Like [`run`], with extra environment variables and a custom timeout, after which the command is
/// killed.
pub(crate) fn run_with(
    program: &str,
    arguments: &[&str],
    environment: &[(&str, &str)],
    limit: Duration,
) -> Result<String, Failed> {
    let mut command = command(program, arguments, None);
    command.envs(environment.iter().copied());
    finish(command, limit)
}

/// Like [`run_as`], in a directory that the command reaches as [`WORKING_DIRECTORY`].
pub(crate) fn run_in(
    directory: &Tree,
    ids: Ids,
    program: &str,
    arguments: &[&str],
    limit: Duration,
) -> Result<String, Failed> {
    finish(command_in(directory, ids, program, arguments)?, limit)
}

/// Like [`run_in`], but returns at once. The command's standard error goes to `log`.
pub(crate) fn start_in(
    directory: &Tree,
    ids: Ids,
    program: &str,
    arguments: &[&str],
    log: File,
) -> Result<Child, Failed> {
    let mut command = command_in(directory, ids, program, arguments)?;
    command.stdout(Stdio::null()).stderr(log).spawn().map_err(|error| not_started(program, &error))
}

/// Starts a command whose standard output the caller reads. It is killed when it is dropped.
pub(crate) fn start(program: &str, arguments: &[&str]) -> Result<tokio::process::Child, Failed> {
    let mut command = tokio::process::Command::from(command(program, arguments, None));
    command.stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
    command.spawn().map_err(|error| not_started(program, &error))
}

#[expect(
    clippy::disallowed_methods,
    reason = "`finish` waits on the runtime, and `start_in` has its own thread"
)]
fn command(program: &str, arguments: &[&str], ids: Option<Ids>) -> Command {
    let mut command = Command::new(program);
    if let Some(ids) = ids {
        command.uid(ids.uid).gid(ids.gid);
    }
    command
        .args(arguments)
        .env_clear()
        .env("PATH", PATH)
        // Timestamps in the output are parsed.
        .env("TZ", "UTC")
        .env("LC_ALL", "C")
        .current_dir("/")
        .stdin(Stdio::null());
    command
}

fn command_in(
    directory: &Tree,
    ids: Ids,
    program: &str,
    arguments: &[&str],
) -> Result<Command, Failed> {
    let mut command = command(program, arguments, Some(ids));
    let input = directory.to_stdio().map_err(|error| not_started(program, &error))?;
    command.stdin(input).current_dir(WORKING_DIRECTORY);
    Ok(command)
}

fn not_started(program: &str, error: &io::Error) -> Failed {
    let is_denied = error.kind() == io::ErrorKind::PermissionDenied;
    let is_ours = program.starts_with("/opt/");
    let hint = if is_denied && is_ours { fapolicyd_hint() } else { "" };
    Failed::new(Kind::CommandFailed, program, format!("starting {program} failed: {error}{hint}"))
}

fn finish(command: Command, limit: Duration) -> Result<String, Failed> {
    let program = command.get_program().to_string_lossy().into_owned();
    let arguments: Vec<_> = command.get_args().map(|word| word.to_string_lossy()).collect();
    let command_line = format!("{program} {}", arguments.join(" "));
    let work = async {
        let mut child = tokio::process::Command::from(command)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        let stdout = read(child.stdout.take());
        let stderr = read(child.stderr.take());
        let (stdout, stderr) = tokio::try_join!(stdout, stderr)?;
        let status = child.wait().await?;
        io::Result::Ok(Output { status, stdout, stderr })
    };
    let work = async { timeout(limit, work).await };
    let output = Handle::current()
        .block_on(work)
        .map_err(|_| {
            let message = format!("{command_line} timed out after {} s", limit.as_secs());
            Failed::new(Kind::Deadline, &program, message)
        })?
        .map_err(|error| not_started(&program, &error))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy_owned(output.stdout));
    }
    let message = format!("{command_line} failed with {}", output.status);
    Err(Failed::new(Kind::CommandFailed, program, message)
        .output(&String::from_utf8_lossy(&output.stderr)))
}

/// A clause that names fapolicyd if it may have denied one of our binaries; otherwise empty.
pub(crate) fn fapolicyd_hint() -> &'static str {
    if run("systemctl", &["is-active", "--quiet", "fapolicyd.service"]).is_ok() {
        "; fapolicyd is active, and must allow /opt/etcd-node/, /opt/etcd/, /opt/step/ and \
         /opt/step-ca/"
    } else {
        ""
    }
}

/// Reads output up to the size limit. A command that writes more is terminated by the closed pipe.
async fn read(from: Option<impl AsyncRead + Unpin>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(from) = from {
        from.take(MAX_OUTPUT_BYTES).read_to_end(&mut bytes).await?;
    }
    Ok(bytes)
}

/// Runs `work` on a blocking thread of a new runtime.
#[cfg(test)]
pub(crate) fn on_a_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async { tokio::task::spawn_blocking(work).await }).expect("no panic")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returns_stdout_or_the_end_of_stderr() {
        let output = on_a_thread(|| run("sh", &["-c", "echo $TZ $HOME"]));
        assert_eq!(output.expect("a success"), "UTC\n");
        let failed = on_a_thread(|| run("sh", &["-c", "echo why >&2; exit 3"])).expect_err("3");
        assert_eq!(failed.0.kind(), Kind::CommandFailed);
        assert_eq!(failed.0.output, ["why"]);
    }

    #[test]
    fn terminates_a_command_with_endless_output() {
        let failed = on_a_thread(|| run("cat", &["/dev/zero"])).expect_err("endless output");
        assert!(failed.0.message.contains("signal: 13"), "{failed}");
    }

    #[test]
    fn kills_a_command_that_times_out() {
        let limit = Duration::from_millis(50);
        let failed = on_a_thread(move || run_with("sleep", &["60"], &[], limit)).expect_err("late");
        assert_eq!(failed.0.kind(), Kind::Deadline);
    }
}
