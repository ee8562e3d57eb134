//! A child process that runs as long as a test needs it.

use std::{ffi::OsStr, path::PathBuf, process::Stdio, time::Duration};

use lab::{Home, peers::program::Program};
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, BufReader},
    process::{Child, Command},
    sync::watch,
    time::timeout,
};

/// The timeout for a process's expected output or action. CI machines are slow, and several tests
/// start at once.
pub(crate) const PATIENCE: Duration = Duration::from_mins(1);

/// The path of the upstream binary `name`, which is installed first if necessary.
fn program(name: &str) -> PathBuf {
    let home = Home::open().expect("the lab's home");
    let installed = Program::newest(name).and_then(|program| program.ensure(&home));
    installed.unwrap_or_else(|error| panic!("{}", lab::command::causes(&error))).join(name)
}

/// A running process that is killed when dropped.
#[derive(Debug)]
pub(crate) struct Process {
    name: String,
    child: Child,
    lines: watch::Receiver<Vec<String>>,
}

impl Process {
    /// Starts the upstream binary `name` with only the given environment.
    pub(crate) fn start<S: AsRef<OsStr>>(
        name: &str,
        arguments: &[S],
        environment: &[(&str, &OsStr)],
    ) -> Self {
        let mut child = Command::new(program(name))
            .args(arguments)
            .env_clear()
            // The registry and the Image Factory link the AWS SDK.
            .env("AWS_EC2_METADATA_DISABLED", "true")
            .envs(environment.iter().copied())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap_or_else(|error| panic!("failed to start {name}: {error}"));
        let (sender, lines) = watch::channel(Vec::new());
        let stdout = child.stdout.take().expect("its output is piped");
        let stderr = child.stderr.take().expect("its errors are piped");
        tokio::spawn(gather(stdout, sender.clone()));
        tokio::spawn(gather(stderr, sender));
        Self { name: name.to_owned(), child, lines }
    }

    /// Waits for an output line in which `extract` finds a value.
    pub(crate) async fn until_line<T>(&mut self, extract: impl Fn(&str) -> Option<T>) -> T {
        let mut lines = self.lines.clone();
        let found = async {
            loop {
                let found = lines.borrow_and_update().iter().find_map(|line| extract(line));
                if found.is_some() || lines.changed().await.is_err() {
                    return found;
                }
            }
        };
        let found = timeout(PATIENCE, found).await;
        found.ok().flatten().unwrap_or_else(|| {
            panic!("{} did not say it; it said {}", self.name, self.last_output())
        })
    }

    /// Whether the process has exited.
    pub(crate) fn has_ended(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(Some(_)))
    }

    /// The end of its output.
    pub(crate) fn last_output(&self) -> String {
        let lines = self.lines.borrow();
        let start = lines.len().saturating_sub(20);
        lines[start..].join("\n")
    }

    /// The number of output lines that contain `text`.
    pub(crate) fn lines_with(&self, text: &str) -> usize {
        let lines = self.lines.borrow();
        lines.iter().filter(|line| line.contains(text)).count()
    }

    /// Kills the process and waits until it has exited and released its port.
    pub(crate) async fn kill(&mut self) {
        self.child.kill().await.expect("a child can be killed");
    }
}

async fn gather(from: impl AsyncRead + Unpin, to: watch::Sender<Vec<String>>) {
    let mut lines = BufReader::new(from).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        to.send_modify(|lines| lines.push(line));
    }
}
