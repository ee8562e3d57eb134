//! The system's own programs, run with fixed words, an empty environment and a deadline.

use std::{
    io,
    process::{Output, Stdio},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncReadExt},
    process::Command,
    runtime::Handle,
    time::timeout,
};

use crate::{failure::Failed, files::ownership::Ids, proto::failure::Kind};

/// Where programs are looked for, whatever sudo left of the path.
pub(crate) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// For programs that only look something up or change a table.
const USUAL: Duration = Duration::from_mins(1);

/// Most bytes that are taken from a program. A service chooses what stands in its log, and each line may have megabytes.
const LONGEST: u64 = 8 << 20;

/// Runs a program and answers what it printed. Must be called from a thread for blocking work.
pub(crate) fn run(program: &str, arguments: &[&str]) -> Result<String, Failed> {
    run_with(program, arguments, &[], USUAL)
}

/// The same as another user of the host, with nothing of root's.
pub(crate) fn run_as(
    ids: Ids,
    program: &str,
    arguments: &[&str],
    limit: Duration,
) -> Result<String, Failed> {
    spawn(program, arguments, &[], limit, Some(ids))
}

/// The same with more environment and a deadline; the program is killed when it is over.
pub(crate) fn run_with(
    program: &str,
    arguments: &[&str],
    environment: &[(&str, &str)],
    limit: Duration,
) -> Result<String, Failed> {
    spawn(program, arguments, environment, limit, None)
}

fn spawn(
    program: &str,
    arguments: &[&str],
    environment: &[(&str, &str)],
    limit: Duration,
    ids: Option<Ids>,
) -> Result<String, Failed> {
    let failed = |message: String| Failed::new(Kind::ProgramFailed, program, message);
    let work = async {
        let mut command = Command::new(program);
        if let Some(ids) = ids {
            command.uid(ids.uid).gid(ids.gid);
        }
        let mut child = command
            .args(arguments)
            .env_clear()
            .env("PATH", PATH)
            // Times are read back.
            .env("TZ", "UTC")
            .env("LC_ALL", "C")
            .envs(environment.iter().copied())
            .current_dir("/")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        let (said, complained) = (read(child.stdout.take()), read(child.stderr.take()));
        let (stdout, stderr) = tokio::try_join!(said, complained)?;
        let status = child.wait().await?;
        io::Result::Ok(Output {
            status,
            stdout,
            stderr,
        })
    };
    let work = async { timeout(limit, work).await };
    let words = || format!("{program} {}", arguments.join(" "));
    let output = Handle::current()
        .block_on(work)
        .map_err(|_| {
            let seconds = limit.as_secs();
            Failed::new(
                Kind::Deadline,
                program,
                format!("{} took over {seconds} s", words()),
            )
        })?
        .map_err(|error| failed(format!("starting {program} failed: {error}")))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(failed(format!("{} ended with {}", words(), output.status))
        .output(&String::from_utf8_lossy(&output.stderr)))
}

/// What a program says, until it ends or has said too much: then it is ended by its closed pipe.
async fn read(from: Option<impl AsyncRead + Unpin>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(from) = from {
        from.take(LONGEST).read_to_end(&mut bytes).await?;
    }
    Ok(bytes)
}

/// Runs what asks programs in a thread for blocking work.
#[cfg(test)]
pub(crate) fn on_a_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime
        .block_on(async { tokio::task::spawn_blocking(work).await })
        .expect("no panic")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_output_and_tells_the_last_words_of_a_failure() {
        let output = on_a_thread(|| run("sh", &["-c", "echo $TZ $HOME"]));
        assert_eq!(output.expect("a success"), "UTC\n");
        let failed = on_a_thread(|| run("sh", &["-c", "echo why >&2; exit 3"])).expect_err("3");
        assert_eq!(failed.0.kind(), Kind::ProgramFailed);
        assert_eq!(failed.0.output, ["why"]);
    }

    #[test]
    fn ends_a_program_that_says_too_much() {
        let failed = on_a_thread(|| run("cat", &["/dev/zero"])).expect_err("without end");
        assert!(failed.0.message.contains("signal: 13"), "{failed}");
    }

    #[test]
    fn ends_a_program_that_takes_too_long() {
        let limit = Duration::from_millis(50);
        let failed = on_a_thread(move || run_with("sleep", &["60"], &[], limit)).expect_err("late");
        assert_eq!(failed.0.kind(), Kind::Deadline);
    }
}
