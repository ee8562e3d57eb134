//! Keeps reading deltas while the first snapshot of a chain is taken, after which the backlog could
//! be too large again.
//!
//! The deltas are buffered in unnamed files until that snapshot exists. In the bucket, they would
//! look like recovery points.

use std::{fs::File, io, os::unix::fs::FileExt as _, time::Duration};

use formats::backup::{Job, delta::Entry};
use store::Bucket;
use tokio::{io::AsyncWriteExt as _, sync::mpsc, time::sleep};

use super::{
    backlog,
    chain::{Head, capture_failure},
    origin::source::Source,
};
use crate::{delta::capture, disk_space::free_bytes, failure::Failed, files::root::Root};

const DIRECTORY: &str = "/var/lib/etcd-node";
const INTERVAL: Duration = Duration::from_secs(10);
/// The space that buffering leaves free, because the member may share the file system.
const RESERVE_BYTES: u64 = 1 << 30;
/// Each buffered delta is an open file, and a unit may have 1024 open files.
const MAX_DELTAS: usize = 720;

pub(super) struct Spooled {
    pub(super) entry: Entry,
    file: File,
}

impl Spooled {
    pub(super) async fn send(&self, chunks: mpsc::Sender<Vec<u8>>) -> Result<(), Failed> {
        let mut chunk = vec![0; 64 << 10];
        let mut offset = 0;
        while let count @ 1.. =
            self.file.read_at(&mut chunk, offset).map_err(|error| failed(&error))?
        {
            let sent = chunks.send(chunk[..count].to_vec()).await;
            sent.map_err(|error| Failed::internal("deltas", error))?;
            offset += count as u64;
        }
        Ok(())
    }
}

fn failed(error: &io::Error) -> Failed {
    Failed::io("buffering a delta in", DIRECTORY.as_ref(), error)
}

/// Adds consecutive deltas to `spool`, from the revision at which `source` was observed. Returns
/// why it cannot continue.
pub(super) async fn fill(
    root: &Root,
    job: &Job,
    bucket: &Bucket,
    source: &Source,
    spool: &mut Vec<Spooled>,
) -> Result<String, Failed> {
    let directory = root.at(DIRECTORY);
    loop {
        sleep(INTERVAL).await;
        if spool.len() == MAX_DELTAS || free_bytes(&directory) < RESERVE_BYTES {
            return Ok(format!("{DIRECTORY} has no room for more"));
        }
        let head = Head::read(root, job, bucket, source).await?;
        let entry = head.delta(spool.last().map_or(source.fact.revision, |last| last.entry.to));
        if entry.from >= entry.to {
            continue;
        }
        if let Some(gap) = backlog::gap(root, job, &head, &entry).await? {
            return Ok(gap.to_string());
        }
        let (sender, mut chunks) = mpsc::channel::<Vec<u8>>(4);
        let mut file = tokio::fs::File::from(
            tempfile::tempfile_in(&directory).map_err(|error| failed(&error))?,
        );
        let write = async move {
            while let Some(chunk) = chunks.recv().await {
                file.write_all(&chunk).await?;
            }
            file.flush().await?;
            Ok(file.into_std().await)
        };
        let (captured, file) = tokio::join!(Box::pin(capture(&head.client, &entry, sender)), write);
        let file = file.map_err(|error| failed(&error))?;
        captured.map_err(|error| capture_failure(&source.query, &error))?;
        spool.push(Spooled { entry, file });
    }
}
