//! Runs etcdctl with the endpoint and the certificate of a cluster's member, for `etcd-node
//! etcdctl` and for the provider's command of that name.

use std::{
    io,
    os::unix::process::{CommandExt as _, ExitStatusExt as _},
    path::Path,
    process::{Command, Stdio},
};

use formats::etcd::member::{cluster_of, is_run_by_another_tool};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _},
    sync::mpsc,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::local;
use crate::{
    failure::Failed,
    files::root::Root,
    proto::{
        EtcdQuery, EtcdctlCommand, RunEtcdctlRequest, RunEtcdctlResponse,
        run_etcdctl_request::Part as RequestPart, run_etcdctl_response::Part,
    },
    state::ledger::Ledger,
};

/// The capacity of a pipe.
const CHUNK_BYTES: usize = 64 << 10;

/// Replaces this process with etcdctl, so it returns only a failure.
pub(crate) fn run(cluster: &str, arguments: &[String]) -> Failed {
    let root = Root::host();
    match local::ledger(&root).and_then(|ledger| find(&root, &ledger, cluster)) {
        Ok((binary, query)) => {
            let error = command(&binary, &query, arguments).exec();
            Failed::io("running", Path::new(&binary), &error)
        }
        Err(failed) => failed,
    }
}

pub(crate) type OutputStream = ReceiverStream<Result<RunEtcdctlResponse, Status>>;

/// Starts etcdctl with the rest of `input` as its standard input. It is killed if the caller
/// disconnects.
pub(crate) fn start(
    root: &Root,
    request: EtcdctlCommand,
    mut input: Streaming<RunEtcdctlRequest>,
) -> Result<OutputStream, Failed> {
    let (binary, query) = find(root, &*Ledger::current(root)?, &request.cluster)?;
    let arguments: Result<Vec<_>, _> =
        request.arguments.into_iter().map(String::from_utf8).collect();
    let arguments =
        arguments.map_err(|_| Failed::invalid("etcdctl", "an argument is not UTF-8"))?;
    let mut command = tokio::process::Command::from(command(&binary, &query, &arguments));
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let failed = move |error| Failed::io("running", Path::new(&binary), &error);
    let mut child = command.current_dir("/").kill_on_drop(true).spawn().map_err(&failed)?;
    let (sender, stream) = mpsc::channel(8);
    tokio::spawn(async move {
        let mut stdin = child.stdin.take();
        let feed = async {
            while let Some(pipe) = &mut stdin {
                match input.message().await {
                    // etcdctl may exit without reading its input.
                    Ok(Some(RunEtcdctlRequest { part: Some(RequestPart::Input(bytes)) })) => {
                        drop(pipe.write_all(&bytes).await);
                    }
                    Ok(None) => stdin = None,
                    // A part of a value must not be written as if it were all of it.
                    _ => return,
                }
            }
            sender.closed().await;
        };
        let run = async {
            let output = forward(child.stdout.take(), Part::Output, &sender);
            let errors = forward(child.stderr.take(), Part::Errors, &sender);
            tokio::try_join!(output, errors)?;
            child.wait().await
        };
        let status = tokio::select! {
            status = run => Some(status),
            () = feed => None,
        };
        let Some(status) = status else {
            // This precedes the end of its input.
            return drop(child.kill().await);
        };
        let last = status.map_err(|error| failed(error).into()).map(|status| {
            let code = status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or(0));
            RunEtcdctlResponse { part: Some(Part::ExitCode(code.unsigned_abs())) }
        });
        // The caller may have disconnected.
        let _ = sender.send(last).await;
    });
    Ok(ReceiverStream::new(stream))
}

async fn forward(
    from: Option<impl AsyncRead + Unpin>,
    part: fn(Vec<u8>) -> Part,
    sender: &mpsc::Sender<Result<RunEtcdctlResponse, Status>>,
) -> io::Result<()> {
    let mut from = from.expect("it is piped");
    loop {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        if from.read_buf(&mut chunk).await? == 0 {
            return Ok(());
        }
        let message = RunEtcdctlResponse { part: Some(part(chunk)) };
        sender.send(Ok(message)).await.map_err(|_| io::ErrorKind::BrokenPipe)?;
    }
}

/// The cluster's etcdctl, and how it connects.
fn find(root: &Root, ledger: &Ledger, cluster: &str) -> Result<(String, EtcdQuery), Failed> {
    let mut owners = ledger.owners.iter();
    let found =
        owners.find(|(name, _)| cluster_of(name).is_some_and(|one| one.as_str() == cluster));
    let (name, owner) = found.ok_or_else(|| {
        Failed::invalid(cluster, format!("cluster {cluster} has no member on this host"))
            .hint("`etcd-node status` lists the clusters here.")
    })?;
    if is_run_by_another_tool(&owner.manifest) {
        return Err(Failed::invalid(
            cluster,
            format!("another tool still runs the member of {cluster}"),
        )
        .hint("Use etcdctl with that tool's certificates until the takeover has converged."));
    }
    let installed = ledger.shared.iter().filter(|(_, shared)| shared.owners.contains(name));
    let binary = installed
        .map(|(path, _)| path)
        .rfind(|path| path.starts_with("/opt/etcd/") && path.ends_with("/etcdctl"));
    let query = owner.items.keys().find_map(|path| local::advertised(root, owner, path));
    binary.cloned().zip(query).ok_or_else(|| {
        Failed::invalid(cluster, format!("the files of the member of {cluster} are incomplete"))
            .hint("An apply repairs them. Until then, use another member's host.")
    })
}

/// A flag that the user passes replaces the default. The matching `ETCDCTL_` variables are removed,
/// because they may be left from another cluster.
#[expect(clippy::disallowed_methods, reason = "it replaces this process, or is converted")]
fn command(binary: &str, query: &EtcdQuery, arguments: &[String]) -> Command {
    let mut command = Command::new(binary);
    for (name, value) in [
        ("endpoints", &query.endpoint),
        ("cacert", &query.ca_path),
        ("cert", &query.certificate_path),
        ("key", &query.key_path),
    ] {
        let flag = format!("--{name}");
        if arguments.iter().all(|argument| argument.split('=').next() != Some(&flag)) {
            command.arg(format!("{flag}={value}"));
        }
        command.env_remove(format!("ETCDCTL_{}", name.to_uppercase()));
    }
    command.args(arguments);
    command
}
