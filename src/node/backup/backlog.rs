//! Measures the backlog of a delta in the database of this host's member.

use std::time::Duration;

use formats::{
    backup::{Job, delta::Entry},
    etcd::member,
};
use tokio::{task::spawn_blocking, time::sleep};

use super::chain::Head;
use crate::{
    delta::{Backlog, Gap},
    failure::Failed,
    files::{bounded, root::Root},
    proto::failure::Kind,
    state::ledger::Ledger,
};

/// A member writes its changes to the file this often by default (`backend-batch-interval`).
const INTERVAL: Duration = Duration::from_millis(100);
const ATTEMPTS: u32 = 100;

/// Returns the reason if a snapshot must replace the delta `entry`. Fails if the backlog cannot be
/// measured, which leaves the delta to the next host.
pub(super) async fn gap(
    root: &Root,
    job: &Job,
    head: &Head,
    entry: &Entry,
) -> Result<Option<Gap>, Failed> {
    let Entry { from, to, .. } = *entry;
    if from == to || Backlog::from_database_size(head.used_bytes) == Backlog::Small {
        return Ok(None);
    }
    let unknown = |why: String| {
        let message =
            format!("the size of the changes since revision {from} is unknown, because {why}");
        Failed::new(Kind::NotYet, job.cluster.as_str(), message).hint(
            "Repair the member on this host. If it is only adopted and its data is under /home, \
             /root or /tmp, which timers cannot read, converge it. Until then, only the \
             schedule's other hosts save deltas.",
        )
    };
    let directory = data_directory(root, job)
        .ok_or_else(|| unknown(format!("{} names no data directory", job.configuration_file)))?;
    let mut why = String::new();
    for _ in 0..ATTEMPTS {
        let place = root.checked_path(&directory)?;
        let measured = spawn_blocking(move || Backlog::measure(&place, from, to)).await;
        why = match measured.map_err(|error| Failed::internal("deltas", error))? {
            Ok(Backlog::Small) => return Ok(None),
            Ok(Backlog::Gap(gap)) => return Ok(Some(gap)),
            Ok(Backlog::Unknown) => {
                format!("the database in {directory} has not reached revision {to}")
            }
            Err(error) => format!("the database in {directory} cannot be read: {error}"),
        };
        sleep(INTERVAL).await;
    }
    Err(unknown(why))
}

pub(super) fn data_directory(root: &Root, job: &Job) -> Option<String> {
    let ledger = Ledger::current(root).ok();
    let owner = ledger.as_ref().and_then(|ledger| ledger.owners.get(&member::owner(&job.cluster)));
    let configuration = bounded::text(&root.at(&job.configuration_file)).unwrap_or_default();
    member::data_directory(owner.map_or("", |owner| &owner.manifest), &configuration)
}
