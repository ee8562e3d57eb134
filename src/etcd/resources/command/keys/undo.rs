//! The `undo` command: reads the earlier keys, shows the difference, asks, and writes.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Write as _},
};

use planner::{
    undo::{Destination, Difference, Refusal, Verdict},
    units::count,
};
use runtime::diagnostics::chain;

use super::{
    past::{Past, Reader},
    writer::{Writer, Written},
};
use crate::command::{CommandResult, Failure, Output, arguments::UndoArguments, cluster::Cluster};

/// What the operator is shown.
struct Proposal {
    destination: Destination,
    difference: Difference,
    /// Which keys these are, such as "below /routes/, as of revision 7".
    subject: String,
    /// Why only a dry run is allowed.
    refusal: Option<Refusal>,
}

pub(in crate::command) async fn run(arguments: &UndoArguments) -> CommandResult {
    let (name, prefix) = arguments.subject.with_prefix()?;
    let cluster = &Cluster::find(&arguments.source.sources(), &arguments.login, name).await?;
    let writer = &Writer::new(cluster, &arguments.login)?;
    let result = Box::pin(undo(&Reader { arguments, prefix: &prefix, cluster, writer })).await;
    cluster.access.pool.close().await;
    result
}

async fn undo(reader: &Reader<'_>) -> CommandResult {
    let Reader { arguments, writer, .. } = reader;
    let Proposal { destination, difference, subject, refusal } =
        Box::pin(propose(reader)).await.map_err(|error| stopped(&error, &Written::default()))?;
    let puts = difference.puts().len();
    // Scripts must notice a key that cannot be brought back.
    let exit_code = u8::from(!difference.with(Verdict::TooLarge).is_empty());
    if puts == 0 {
        return Ok(Output { text: "Nothing to write.\n".to_owned(), exit_code });
    }
    let keys = count(puts, "key");
    if arguments.dry_run {
        let text = match refusal {
            Some(refusal) => {
                format!("Without --dry-run, undo refuses to write {keys}: {refusal}.\n")
            }
            None => format!("Without --dry-run, undo writes {keys}.\n"),
        };
        return Ok(Output { text, exit_code });
    }
    show("Keys are written in batches, and a client's write from now on always wins.\n")?;
    let reads_state = arguments.source.states.iter().any(|path| path == "-");
    if !arguments.yes && !confirm(&format!("Write {keys}? [y/N] "), reads_state)? {
        return Ok(Output { text: "Nothing was written.\n".to_owned(), exit_code: 1 });
    }
    let mut written = Written::default();
    let writing = Box::pin(writer.write(&destination, &difference, &subject, &mut written));
    let result = tokio::select! {
        result = writing => result,
        Ok(()) = tokio::signal::ctrl_c() => Err("interrupted".into()),
    };
    result.map_err(|error| stopped(&error, &written))?;
    Ok(Output { text: presentation::undo::result(written.count, &written.overtaken), exit_code })
}

/// Prints the difference, unless the backup or the cluster is refused.
async fn propose(reader: &Reader<'_>) -> Result<Proposal, Failure> {
    let Reader { arguments, prefix, cluster, writer } = reader;
    if !arguments.allow_managed_keys && !arguments.dry_run {
        prefix.check_name()?;
    }
    let (past, destination) = Box::pin(reader.read()).await?;
    let Past { keys, subject, origin, refusal, deleted_later } = past;
    if let Some(refusal) = refusal.clone().filter(|_| !arguments.dry_run) {
        return Err(refusal.into());
    }
    let destination = match destination {
        Some(destination) => destination,
        None => writer.destination().await?,
    };
    let keys = Vec::from_iter(keys);
    let current = writer.read(&destination, &keys).await?;
    let mut difference =
        Difference::of(keys.into_iter().zip(current), arguments.overwrite, destination.limits);
    difference.skip(&deleted_later);
    show(&format!(
        "Cluster {}, keys {subject} ({origin}):\n{}",
        cluster.desired.name,
        presentation::undo::difference(&difference, arguments.dry_run)
    ))?;
    destination.check_quota(&difference)?;
    for node in &destination.unchecked {
        show(&format!("Node {node} does not respond, so its room below the quota is unknown.\n"))?;
    }
    Ok(Proposal { destination, difference, subject, refusal })
}

fn show(text: &str) -> io::Result<()> {
    let mut stdout = io::stdout();
    stdout.write_all(text.as_bytes())?;
    stdout.flush()
}

/// Asks on standard input, or on the terminal if the former had the state.
fn confirm(question: &str, reads_state: bool) -> Result<bool, Failure> {
    show(question)?;
    let mut answer = String::new();
    let read = if reads_state {
        File::open("/dev/tty").and_then(|terminal| BufReader::new(terminal).read_line(&mut answer))
    } else {
        io::stdin().read_line(&mut answer)
    };
    if !matches!(read, Ok(1..)) {
        show("\n")?;
        return Err("there is no terminal to ask on. Nothing was written. Pass --yes".into());
    }
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Adds the state of the keys to an error.
fn stopped(error: &Failure, written: &Written<'_>) -> String {
    let cause = chain(&**error);
    let cause = cause.trim_end_matches('.');
    if written.count == 0 && !written.is_uncertain {
        return format!("{cause}. Nothing was written.");
    }
    let bound = if written.is_uncertain { "at least " } else { "" };
    format!(
        "{cause}. The run has written {bound}{}. Repeat the command to write the rest.",
        count(written.count, "key")
    )
}
