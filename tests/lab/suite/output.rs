//! The output of test binaries.

use std::fs;
use std::io;
use std::path::Path;
use std::process::{Child, Command, ExitStatus};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

use super::{Finished, Verdict};
use crate::process::{self, Process};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
const WATCH_INTERVAL: Duration = Duration::from_secs(1);

/// A command that is killed when the thread that starts it ends, so that no test outlives a runner
/// that was sent a signal. Without util-linux, only Ctrl-C reaches it.
pub(super) fn tied(binary: &Path) -> Command {
    const SETPRIV: &str = "/usr/bin/setpriv";
    let argv = [SETPRIV.as_ref(), "--pdeathsig=KILL".as_ref(), binary.as_os_str()];
    crate::command::command(if Path::new(SETPRIV).exists() { &argv } else { &argv[2..] })
}

/// The result of a command.
pub(super) struct Captured {
    /// `None` if it timed out.
    pub(super) status: Option<ExitStatus>,
    /// Its standard output and standard error.
    pub(super) text: String,
    pub(super) processor_time: Duration,
}

/// Where the output of a command goes while it runs.
#[derive(Clone, Copy)]
pub(super) enum Output<'a> {
    /// To this process's standard error.
    Shown,
    Saved,
    /// Saved, and passed to this function from its start, once a second. The function returns how
    /// many tests have ended, and the timeout starts again with each.
    Watched(&'a dyn Fn(&str) -> usize),
}

/// Runs a command. After `timeout`, it is killed with its descendants.
pub(super) fn capture(
    mut command: Command,
    output: Output<'_>,
    timeout: Duration,
) -> io::Result<Captured> {
    // A file, not a pipe: a server that the test leaves behind would keep a pipe open.
    let file = tempfile::NamedTempFile::new()?;
    let read = || fs::read(file.path()).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    if matches!(output, Output::Shown) {
        command.stdout(io::stderr());
    } else {
        command.stdout(file.as_file().try_clone()?).stderr(file.as_file().try_clone()?);
    }
    let mut child = command.spawn()?;
    let mut started = Instant::now();
    let mut watched = started;
    let mut ended = 0;
    while !has_exited(&child)? && started.elapsed() < timeout {
        thread::sleep(POLL_INTERVAL);
        if let Output::Watched(watch) = output
            && watched.elapsed() > WATCH_INTERVAL
        {
            watched = Instant::now();
            let count = watch(&read()?);
            if count > ended {
                (ended, started) = (count, watched);
            }
        }
    }
    let processor_time = process::processor_time(child.id()).unwrap_or_default();
    let status = child.try_wait()?;
    if status.is_none() {
        // Not a process group, which would keep Ctrl-C from reaching the tests.
        let process = i32::try_from(child.id()).ok().and_then(Process::of);
        let descendants = process.map(|process| process.descendants());
        child.kill()?;
        for process in descendants.unwrap_or_default() {
            process.kill(Duration::from_secs(30)).map_err(io::Error::other)?;
        }
        child.wait()?;
    }
    Ok(Captured { status, text: read()?, processor_time })
}

/// Does not reap the child, so that its processor time can still be read.
fn has_exited(child: &Child) -> io::Result<bool> {
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    Ok(waitid(WaitId::Pid(Pid::from_child(child)), options)?.is_some())
}

/// The first panic and the first error in the output of a failure, or else its start.
pub(super) fn cause(text: &str) -> Vec<String> {
    let lines = || text.lines().map(str::trim).filter(|line| !line.is_empty());
    let from = |start: &'static str| {
        let rest = lines().skip_while(move |line| !line.contains(start));
        rest.take(3).map(|line| line.chars().take(200).collect::<String>())
    };
    let found: Vec<_> = from("panicked at").chain(from("Error: ")).collect();
    if found.is_empty() { from("").collect() } else { found }
}

/// Parses lines such as `test plan::grows ... ok <0.012s>`.
pub(super) fn results(suite: &str, text: &str) -> Vec<Finished> {
    let result = |line: &str| {
        let (path, rest) = line.strip_prefix("test ")?.split_once(" ... ")?;
        let path = path.trim_suffix(" - should panic");
        let seconds = rest.rsplit_once('<').and_then(|(_, seconds)| {
            let seconds = seconds.strip_suffix("s>")?.parse().ok()?;
            Duration::try_from_secs_f64(seconds).ok()
        });
        let verdict = match rest.split([' ', ',']).next()? {
            "ok" => Verdict::Passed,
            "FAILED" => Verdict::Failed,
            "ignored" => Verdict::Skipped(rest.to_owned()),
            _ => return None,
        };
        Some(Finished::new(format!("{suite}::{path}"), seconds.unwrap_or_default(), verdict))
    };
    // What follows repeats the output of failed tests, which may contain the lines of another test
    // binary.
    let lines = text.lines().take_while(|line| *line != "failures:");
    lines.filter_map(result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_of_a_failure_omits_the_noise() {
        let text = "running\npanicked at a.rs\nleft\n\nright\nnoise\nError: refused";
        assert_eq!(cause(text), ["panicked at a.rs", "left", "right", "Error: refused"]);
        assert_eq!(cause("timed out"), ["timed out"]);
    }

    #[test]
    fn a_timeout_kills_the_test_and_what_it_started() {
        let hung = crate::command::command(&["sh", "-c", "sleep 600 & echo $!; wait"]);
        let Captured { status, text, .. } =
            capture(hung, Output::Saved, Duration::from_secs(3)).expect("it starts");
        assert_eq!(status, None);
        assert_eq!(Process::of(text.trim().parse().expect("a process ID")), None);
    }

    #[test]
    fn the_cost_of_a_test_is_the_work_of_its_children_and_not_its_waiting() {
        let cost = |script| {
            let test = crate::command::command(&["sh", "-c", script]);
            capture(test, Output::Saved, Duration::MAX).expect("it starts").processor_time
        };
        // The kernel ends the loop after one processor second.
        let busy = cost("(ulimit -c 0; ulimit -t 1; while :; do :; done); true");
        assert!(busy >= Duration::from_millis(900), "{busy:?}");
        assert!(cost("sleep 1") < busy / 2);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_test_ends_with_its_runner() {
        use std::{io::Read as _, os::unix::process::ExitStatusExt as _, process::Stdio};

        let runner = thread::spawn(|| {
            let mut test = tied(Path::new("sh"));
            let mut child =
                test.args(["-c", "echo; exec sleep 20"]).stdout(Stdio::piped()).spawn()?;
            child.stdout.as_mut().expect("a pipe").read_exact(&mut [0]).map(|()| child)
        });
        let mut test = runner.join().expect("no panic").expect("it starts");
        assert_eq!(test.wait().expect("it ends").signal(), Some(9));
    }

    #[test]
    fn the_timeout_starts_again_when_a_test_ends() {
        let run = |script: &str| {
            let mut suite = Command::new("sh");
            suite.args(["-c", script]);
            let ended = |text: &str| text.lines().count();
            capture(suite, Output::Watched(&ended), Duration::from_secs(5)).expect("it starts")
        };
        assert!(run("for test in 1 2 3 4 5 6; do echo; sleep 1; done").status.is_some());
        assert!(run("echo; exec sleep 60").status.is_none());
    }

    #[test]
    fn parses_verdicts_and_times() {
        let text = "running 3 tests\ntest a::b ... ok <1.500s>\ntest c - should panic ... FAILED \
                    <0.250s>\ntest d ... ignored\n\nfailures:\ntest nested ... ok <0.1s>\n";
        let found: Vec<_> = results("s", text)
            .into_iter()
            .map(|test| (test.name, test.time.as_millis(), test.verdict))
            .collect();
        let ignored = Verdict::Skipped("ignored".to_owned());
        let expected = [
            ("s::a::b".to_owned(), 1500, Verdict::Passed),
            ("s::c".to_owned(), 250, Verdict::Failed),
            ("s::d".to_owned(), 0, ignored),
        ];
        assert_eq!(found, expected);
    }
}
