//! The `undo` command: reads the keys from a backup, shows the difference, asks, and writes.

use std::{
    env,
    fmt::Display,
    fs::File,
    io::{self, BufRead as _, BufReader, ErrorKind, Write as _},
};

use model::Number;
use planner::{
    backup::RestoreConfig,
    timestamp::rfc3339,
    undo::{Destination, Difference, Prefix, Verdict},
    units::count,
};
use runtime::{diagnostics::chain, progress::Progress};
use store::database::{Database, Selection};

use super::{
    cluster::{Cluster, Written},
    source::Source,
};
use crate::{
    command::{
        CommandResult, Output,
        arguments::UndoArguments,
        backups::read::{self, Failure},
    },
    restore::{self, Backup},
};

/// What the operator is shown.
struct Proposal {
    destination: Destination,
    difference: Difference,
    /// Which keys these are, such as "below /routes/, as of revision 7".
    subject: String,
}

pub(in crate::command) fn run(arguments: &UndoArguments) -> CommandResult {
    let source = Source::read(&arguments.subject.cluster, &arguments.source)?;
    let cluster = Cluster::new(&source, &arguments.login)?;
    tokio::runtime::Runtime::new()?.block_on(Box::pin(async {
        let result = undo(arguments, &source, &cluster).await;
        cluster.close().await;
        result
    }))
}

async fn undo(arguments: &UndoArguments, source: &Source, cluster: &Cluster<'_>) -> CommandResult {
    let proposal = Box::pin(propose(arguments, source, cluster)).await;
    let Proposal { destination, difference, subject } =
        proposal.map_err(|error| stopped(&error, &Written::default()))?;
    let puts = difference.puts().len();
    // Scripts must notice a key that cannot be brought back.
    let exit_code = u8::from(!difference.with(Verdict::TooLarge).is_empty());
    if puts == 0 {
        return Ok(Output { text: "Nothing to write.\n".to_owned(), exit_code });
    }
    let keys = count(puts, "key");
    if arguments.dry_run {
        return Ok(Output { text: format!("Without --dry-run, undo writes {keys}.\n"), exit_code });
    }
    show("Keys are written in batches, and a client's write from now on always wins.\n")?;
    let reads_state = arguments.source.states.iter().any(|path| path == "-");
    if !arguments.yes && !confirm(&format!("Write {keys}? [y/N] "), reads_state)? {
        return Ok(Output { text: "Nothing was written.\n".to_owned(), exit_code: 1 });
    }
    let mut written = Written::default();
    let writing = Box::pin(cluster.write(&destination, &difference, &subject, &mut written));
    let result = tokio::select! {
        result = writing => result,
        Ok(()) = tokio::signal::ctrl_c() => Err("interrupted".into()),
    };
    result.map_err(|error| stopped(&error, &written))?;
    Ok(Output { text: presentation::undo::result(written.count, &written.overtaken), exit_code })
}

/// Prints the difference, unless the backup or the cluster is refused.
async fn propose(
    arguments: &UndoArguments,
    source: &Source,
    cluster: &Cluster<'_>,
) -> Result<Proposal, Failure> {
    let prefix = &arguments.subject.key_prefix;
    if !arguments.allow_managed_keys {
        prefix.check_name()?;
    }
    let backup = Box::pin(find(arguments, source)).await?;
    // A failed login or an alarm must not wait for the download.
    cluster.destination().await?;
    let Selection { revision, mut keys } = Box::pin(select(&backup, prefix)).await?;
    if !arguments.allow_managed_keys {
        prefix.check_keys(&keys)?;
    }
    keys.retain(|key, _| prefix.covers(key));
    let subject = format!("below {prefix}, as of revision {revision}");
    if keys.is_empty() {
        let choice = if backup.replay.written_by_s.is_some() {
            "take a revision from `terraform-provider-etcd history`: a time selects the last \
             delta before it"
        } else {
            "choose a snapshot from when the keys existed: `terraform-provider-etcd backups` \
             lists them"
        };
        let origin = origin(&backup);
        let cause = format!("there was no key {subject} ({origin})");
        return Err(format!("{cause}. Check the prefix, and {choice}").into());
    }
    let keys = Vec::from_iter(keys);
    let destination = cluster.destination().await?;
    let current = cluster.read(&destination, &keys).await?;
    let difference =
        Difference::of(keys.into_iter().zip(current), arguments.overwrite, destination.limits);
    show(&format!(
        "Cluster {}, keys {subject} ({}):\n{}",
        source.desired.name,
        origin(&backup),
        presentation::undo::difference(&difference, arguments.dry_run)
    ))?;
    destination.check_quota(&difference)?;
    for node in &destination.unchecked {
        show(&format!("Node {node} does not respond, so its room below the quota is unknown.\n"))?;
    }
    Ok(Proposal { destination, difference, subject })
}

async fn find(arguments: &UndoArguments, source: &Source) -> Result<Backup, Failure> {
    let from = arguments.from.as_deref().unwrap_or("latest");
    let block = RestoreConfig {
        from: from.into(),
        to_time: arguments.to_time.clone().into(),
        to_revision: arguments.to_revision.map(Number::from).into(),
        ..source.block.clone()
    };
    read::check(&block)?;
    let backup = restore::find(&block, source.subject(), from).await;
    let backup = backup.map_err(|error| source.explain(&error))?;
    if !backup.is_of_lineage {
        return Err(format!(
            "the bucket does not show that {} leads to this cluster. It is from another cluster, \
             or was superseded, or the credentials cannot list its folder. To read it anyway, use \
             `terraform-provider-etcd recover`",
            backup.name
        )
        .into());
    }
    Ok(backup)
}

/// When the cluster had the backup's data.
fn origin(backup: &Backup) -> String {
    match (backup.replay.written_by_s, &backup.manifest) {
        (Some(by_s), _) => format!("written by {}", rfc3339(by_s.saturating_mul(1000))),
        (None, Some(manifest)) => format!("the snapshot of {}", rfc3339(manifest.taken_ms)),
        (None, None) => backup.name.clone(),
    }
}

/// Reads the keys that a prefix needs from the snapshot and its deltas.
async fn select(backup: &Backup, prefix: &Prefix) -> Result<Selection, Failure> {
    // The file never has a name, so not even a killed process leaves the plaintext behind.
    let unwritable = |error: &dyn Display| {
        let directory = env::temp_dir();
        format!("writing the snapshot to {} failed: {error}. Set TMPDIR", directory.display())
    };
    let file = tempfile::tempfile().map_err(|error| unwritable(&error))?;
    let file = read::download(backup, file).await.map_err(|error| {
        match error.downcast_ref().map(io::Error::kind) {
            Some(ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => unwritable(&error).into(),
            _ => error,
        }
    })?;
    let prefix = prefix.clone();
    let target = backup.replay.written_by_s.map(|_| backup.replay.revision);
    read::with_deltas(&backup.replay.deltas, move |deltas| {
        let is_needed = |key: &[u8]| prefix.needs(key);
        let database = Database::new(file)?;
        let progress = Progress::bytes("searching the snapshot");
        let report = |done| progress.at(done, Some(database.size_bytes()));
        let mut selection = Selection::of_snapshot(&database, is_needed, report)?;
        drop(progress);
        if let Some(target) = target {
            let progress = Progress::revisions("searching the deltas");
            let report = |at: i64| progress.at(at.unsigned_abs(), Some(target.unsigned_abs()));
            selection.advance(&database, deltas, target, is_needed, report)?;
        }
        Ok(selection)
    })
    .await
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
