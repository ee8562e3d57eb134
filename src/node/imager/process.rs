//! Runs a long-running command and streams its output.

use std::{
    collections::VecDeque,
    io,
    path::Path,
    process::{ExitStatus, Stdio},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    process::Command,
    runtime::Handle,
    sync::mpsc,
    time::{Instant, sleep_until, timeout},
};

use super::{event::Events, line::Lines, progress::Percent};

/// More than the number of lines that a failure carries.
const KEPT_LINES: usize = 40;

/// How long to wait for output after the command exits. A child process may keep the pipe open.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Call<'a> {
    pub(super) program: &'a Path,
    pub(super) arguments: &'a [String],
    /// The complete environment; nothing is inherited.
    pub(super) environment: &'a [(String, String)],
    /// Its standard input, which is closed if this is empty.
    pub(super) input: &'a [u8],
    /// Standard error is always captured.
    pub(super) captures_stdout: bool,
    pub(super) deadline: Instant,
    /// Receives the output. The command is killed when the receiver is dropped.
    pub(super) events: &'a Events,
}

#[derive(Debug)]
pub(super) struct Finished {
    /// `None` if it timed out and was killed.
    pub(super) status: Option<ExitStatus>,
    /// The last lines of output, sanitized.
    pub(super) last: VecDeque<String>,
}

impl Finished {
    pub(super) fn text(&self) -> String {
        self.last.iter().flat_map(|line| [line.as_str(), "\n"]).collect()
    }
}

/// Runs a command until it exits. Must be called from a blocking thread.
pub(super) fn run(call: &Call<'_>) -> io::Result<Finished> {
    Handle::current().block_on(run_async(call))
}

async fn run_async(call: &Call<'_>) -> io::Result<Finished> {
    let piped_if = |is_piped: bool| {
        if is_piped { Stdio::piped() } else { Stdio::null() }
    };
    let mut child = Command::new(call.program)
        .args(call.arguments)
        .env_clear()
        .envs(call.environment.iter().map(|(name, value)| (name, value)))
        .current_dir("/")
        .stdin(piped_if(!call.input.is_empty()))
        .stdout(piped_if(call.captures_stdout))
        .stderr(Stdio::piped())
        // A separate process group keeps the command running when an SSH hangup signals the
        // helper's group.
        .process_group(0)
        .kill_on_drop(true)
        .spawn()?;
    let (sender, mut chunks) = mpsc::channel(16);
    if let Some(output) = child.stdout.take() {
        tokio::spawn(pump(output, 0, sender.clone()));
    }
    if let Some(errors) = child.stderr.take() {
        tokio::spawn(pump(errors, 1, sender.clone()));
    }
    drop(sender);
    if let Some(mut input) = child.stdin.take() {
        let bytes = call.input.to_vec();
        tokio::spawn(async move {
            // A command that stops reading its input reports its own error.
            let _ = input.write_all(&bytes).await;
        });
    }
    let mut streams = [Lines::default(), Lines::default()];
    let mut last = VecDeque::new();
    let mut percent = Percent::default();
    let mut each = |line: String| {
        if let Some(percent) = percent.update(&line) {
            call.events.percent(percent);
        }
        call.events.line(line.clone());
        if last.len() == KEPT_LINES {
            last.pop_front();
        }
        last.push_back(line);
    };
    let status = loop {
        tokio::select! {
            Some((stream, bytes)) = chunks.recv() => {
                let bytes: Vec<u8> = bytes;
                streams[stream].push(&bytes, &mut each);
            }
            status = child.wait() => break Some(status?),
            () = sleep_until(call.deadline) => {
                child.kill().await?;
                break None;
            }
            () = call.events.closed() => {
                child.kill().await?;
                return Err(io::Error::other("the caller disconnected"));
            }
        }
    };
    let rest = async {
        while let Some((stream, bytes)) = chunks.recv().await {
            streams[stream].push(&bytes, &mut each);
        }
    };
    let _ = timeout(DRAIN_TIMEOUT, rest).await;
    for stream in &mut streams {
        stream.end(&mut each);
    }
    Ok(Finished { status, last })
}

async fn pump(mut from: impl AsyncRead + Unpin, stream: usize, to: mpsc::Sender<(usize, Vec<u8>)>) {
    let mut buffer = vec![0; 8 << 10];
    while let Ok(count @ 1..) = from.read(&mut buffer).await {
        if to.send((stream, buffer[..count].to_vec())).await.is_err() {
            return;
        }
    }
}
