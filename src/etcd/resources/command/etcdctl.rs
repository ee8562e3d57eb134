//! The `etcdctl` command: runs etcdctl once, on a member's host.

use std::{
    io::{self, Read as _, Write},
    thread,
};

use host::proto::{
    EtcdctlCommand, RunEtcdctlRequest, run_etcdctl_request::Part as RequestPart,
    run_etcdctl_response::Part,
};
use planner::etcdctl::{Input, check};
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{
    CommandResult, Output,
    arguments::EtcdctlArguments,
    cluster::Cluster,
    member::{Choice, Member},
};

/// The exit code if etcdctl's own is unknown, as with `ssh`.
pub(super) const EXIT_FAILED: u8 = 255;
/// That of a process that `SIGPIPE` has killed.
const EXIT_CLOSED_PIPE: u8 = 141;
const CHUNK_BYTES: usize = 64 << 10;

pub(super) async fn run(arguments: &EtcdctlArguments) -> CommandResult {
    let input = check(&arguments.arguments)?;
    let name = arguments.cluster.name.as_deref();
    let cluster = Cluster::find(&arguments.sources, &arguments.login, name).await?;
    let member = match arguments.node.as_deref() {
        Some(key) => Member::find(&cluster, Choice::Node(key)).await?,
        None => Member::find(&cluster, Choice::Healthy).await.map_err(|error| {
            format!("{error}. To run etcdctl on an unhealthy member, pass --node")
        })?,
    };
    let command = EtcdctlCommand {
        cluster: cluster.desired.name.to_string(),
        arguments: arguments.arguments.iter().map(|text| text.clone().into_bytes()).collect(),
    };
    let _hidden = (input == Input::Password).then(HiddenInput::new).transpose()?;
    let exit_code = match relay(&member, command, input).await {
        Ok(exit_code) => exit_code,
        Err(status) => {
            let error = member.node.error("RunEtcdctl", status).await;
            let next = if error.failure().is_some() {
                error.hint()
            } else {
                "The command may have taken effect, so it is not repeated.".to_owned()
            };
            return Err(format!("{error}. {next}").into());
        }
    };
    cluster.access.pool.close().await;
    Ok(Output { text: String::new(), exit_code })
}

/// Turns off the echo of the terminal on standard input, if it is one, until this is dropped.
struct HiddenInput(Option<Termios>);

impl HiddenInput {
    fn new() -> io::Result<Self> {
        let original = tcgetattr(io::stdin()).ok();
        if let Some(mut hidden) = original.clone() {
            hidden.local_modes.remove(LocalModes::ECHO);
            tcsetattr(io::stdin(), OptionalActions::Now, &hidden)?;
        }
        Ok(Self(original))
    }
}

impl Drop for HiddenInput {
    fn drop(&mut self) {
        if let Some(original) = &self.0 {
            // The terminal may have been closed.
            let _ = tcsetattr(io::stdin(), OptionalActions::Now, original);
        }
    }
}

/// Passes on the input and the output, and returns the exit code.
async fn relay(member: &Member<'_>, command: EtcdctlCommand, input: Input) -> Result<u8, Status> {
    let (sender, requests) = mpsc::channel(4);
    let (failure, mut read_failure) = mpsc::channel(1);
    // A read from a terminal cannot be canceled, so nothing waits for this thread.
    thread::spawn(move || {
        if let Err(error) = feed(&sender, command, input) {
            let _ = failure.blocking_send(error);
            // The end of the stream would let etcdctl take a part of its input for all of it.
            std::mem::forget(sender);
        }
    });
    let mut client = member.node.client();
    let mut responses = client.run_etcdctl(ReceiverStream::new(requests)).await?.into_inner();
    loop {
        let response = tokio::select! {
            response = responses.message() => response?,
            Some(error) = read_failure.recv() => {
                return Err(Status::aborted(format!("reading standard input failed: {error}")));
            }
        };
        let written = match response.and_then(|response| response.part) {
            Some(Part::Output(bytes)) => write(io::stdout(), &bytes),
            Some(Part::Errors(bytes)) => write(io::stderr(), &bytes),
            Some(Part::ExitCode(code)) => return Ok(u8::try_from(code).unwrap_or(EXIT_FAILED)),
            None => return Err(Status::aborted("the helper has not reported an exit code")),
        };
        match written {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(EXIT_CLOSED_PIPE),
            Err(error) => {
                return Err(Status::aborted(format!("writing the output failed: {error}")));
            }
            Ok(()) => {}
        }
    }
}

/// Sends the command, and then standard input until either of them ends.
fn feed(
    sender: &mpsc::Sender<RunEtcdctlRequest>,
    command: EtcdctlCommand,
    input: Input,
) -> io::Result<()> {
    let mut part = RequestPart::Command(command);
    let mut chunk = vec![0; CHUNK_BYTES];
    while sender.blocking_send(RunEtcdctlRequest { part: Some(part) }).is_ok()
        && input != Input::Nothing
    {
        match io::stdin().read(&mut chunk)? {
            0 => break,
            count => part = RequestPart::Input(chunk[..count].to_vec()),
        }
    }
    Ok(())
}

fn write(mut to: impl Write, bytes: &[u8]) -> io::Result<()> {
    to.write_all(bytes)?;
    to.flush()
}
