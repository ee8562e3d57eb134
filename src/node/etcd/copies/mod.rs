//! The copies of a member's data on this host: its data directory, and those in `deleted`.
//!
//! bbolt's lock is advisory, and nothing here takes it or opens a file for writing. So reading a
//! copy never changes it, and never holds up a member that runs or is about to start.

pub(super) mod damage;

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    path::Path,
};

use formats::etcd::member::DATABASE;
use store::database::{Database, Summary};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use crate::{
    backup,
    ensure::revocation_copy,
    failure::Failed,
    files::{bounded, root::Root, tree::Tree},
    proto::{
        DatabaseFact, ReadCopiesRequest, ReadCopiesResponse, ReadSnapshotResponse,
        read_snapshot_response::Part,
    },
};

const ATTEMPTS: usize = 20;
const MAX_SET_ASIDE: usize = 10;
const CHUNK_BYTES: u64 = 256 << 10;

pub(crate) async fn read(
    root: &Root,
    request: &ReadCopiesRequest,
    has_built_data: bool,
) -> Result<ReadCopiesResponse, Failed> {
    let databases = tokio::task::block_in_place(|| databases(root, &request.data_path))?;
    let buckets = Box::pin(backup::newest_points(root, &request.cluster_id)).await?;
    let json = |bucket| serde_json::to_string(bucket).expect("plain data serializes to JSON");
    let lists = databases.iter().filter_map(|found| revocation_copy::read(&root.at(&found.path)));
    let lists: Vec<BTreeSet<_>> = lists.collect();
    Ok(ReadCopiesResponse {
        has_revocation_list: !lists.is_empty(),
        revoked: formats::pki::revocation::to_wire(&lists.into_iter().flatten().collect()),
        databases,
        buckets: buckets.iter().map(json).collect(),
        has_built_data,
    })
}

fn databases(root: &Root, data_path: &str) -> Result<Vec<DatabaseFact>, Failed> {
    let has_data =
        Tree::find(&root.checked_path(data_path)?)?.is_some_and(|tree| tree.holds_data());
    let own = has_data.then(|| data_path.to_owned());
    let paths = own
        .into_iter()
        .chain(crate::state::set_aside::list(root, data_path).into_iter().take(MAX_SET_ASIDE));
    Ok(paths.map(|path| fact(root, path)).collect())
}

fn fact(root: &Root, path: String) -> DatabaseFact {
    let data = root.at(&path);
    let read = match damage::recorded(root, &data, damage::Part::Database) {
        Some(why) => Err(why),
        None => summary(&data).map_err(|error| error.to_string()),
    };
    let Summary { revision, raft_index, size_bytes, peer_urls, member_ids } = match read {
        Ok(summary) => summary,
        Err(error) => return DatabaseFact { path, error, ..DatabaseFact::default() },
    };
    let modified_s = fs::symlink_metadata(data.join(DATABASE)).map_or(0, |file| file.mtime());
    DatabaseFact {
        path,
        error: String::new(),
        revision,
        raft_index,
        size_bytes,
        peer_urls,
        member_ids,
        modified_ms: modified_s.saturating_mul(1000),
        log_error: damage::recorded(root, &data, damage::Part::Log).unwrap_or_default(),
    }
}

/// A running member may reuse a page while it is read, so two readings must agree.
fn summary(directory: &Path) -> io::Result<Summary> {
    let read = || Database::new(bounded::open(&directory.join(DATABASE))?)?.summary();
    let mut last = read();
    for _ in 0..ATTEMPTS {
        match (last, read()) {
            (Ok(earlier), Ok(summary)) if earlier == summary => return Ok(summary),
            (_, next) => last = next,
        }
    }
    last.and_then(|_| Err(io::Error::other("it keeps changing")))
}

/// Verifies the database of a data directory, and starts streaming it until it ends or the receiver
/// is dropped. Blocks.
pub(crate) fn send(root: &Root, data_path: &str) -> Result<backup::Stream, Failed> {
    let data = root.checked_path(data_path)?;
    damage::verify(root, &data)?;
    let place = data.join(DATABASE);
    let open = || {
        let file = bounded::open(&place)?;
        let size_bytes = Database::new(file.try_clone()?)?.size_bytes();
        io::Result::Ok(file.take(size_bytes))
    };
    let mut content = open().map_err(|error| Failed::io("reading", &place, &error))?;
    let (sender, stream) = mpsc::channel(4);
    tokio::task::spawn_blocking(move || {
        loop {
            let mut chunk = Vec::new();
            let message = match content.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk) {
                Ok(0) => return,
                Ok(_) => Ok(ReadSnapshotResponse { part: Some(Part::Chunk(chunk.into())) }),
                Err(error) => Err(Failed::io("reading", &place, &error).into()),
            };
            let has_failed = message.is_err();
            if sender.blocking_send(message).is_err() || has_failed {
                return;
            }
        }
    });
    Ok(ReceiverStream::new(stream))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_host::TestHost;

    #[test]
    fn lists_only_this_members_directories_and_names_what_it_cannot_read() {
        let host = TestHost::new();
        for path in [
            "etcd-a-1/member/snap/db",
            "etcd-a-1/deleted/etcd-a-1-20261202T000000Z/member/snap/db",
            "deleted/etcd-a-1-20261201T000000Z/member/snap/db",
            "deleted/etcd-a-1-2-20261203T000000Z/member/snap/db",
            "deleted/etcd-a-1.wal-20261203T000000Z/wal/0",
        ] {
            host.write(&format!("/srv/{path}"), "no database");
        }
        let found = databases(host.root(), "/srv/etcd-a-1").expect("listed");
        assert_eq!(
            found.iter().map(|fact| fact.path.as_str()).collect::<Vec<_>>(),
            [
                "/srv/etcd-a-1",
                "/srv/etcd-a-1/deleted/etcd-a-1-20261202T000000Z",
                "/srv/deleted/etcd-a-1-20261201T000000Z"
            ]
        );
        assert!(found.iter().all(|fact| !fact.error.is_empty()));
        assert_eq!(databases(host.root(), "/srv/etcd-b-1").expect("listed"), []);
    }
}
