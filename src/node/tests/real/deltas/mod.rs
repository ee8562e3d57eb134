//! Saves deltas from a real etcd, replays them into its snapshots, and starts etcd on the result.

mod etcd;
mod history;

use std::assert_matches;

use etcd::{Etcd, entry, releases, replayed};
use etcd_client::{
    CompactionOptions, DeleteOptions, LeaseGrantOptions, LeaseStatus, PutOptions, Txn, TxnOp,
};
use formats::backup::delta::EntryKind;
use node::delta::{Backlog, CaptureError, Gap};
use store::database::ReplayError;

async fn newest() -> Etcd {
    Etcd::start(&releases().pop().expect("a version"), None).await
}

#[tokio::test]
async fn any_revision_of_a_random_history_equals_the_original() {
    for (seed, binaries) in (0..).zip(releases()) {
        Box::pin(history::check(&binaries, seed, 150, 3)).await;
    }
}

/// The revocation is too large for one response, so it arrives in fragments.
#[tokio::test]
async fn a_revision_with_very_many_keys_stays_whole() {
    let mut etcd = newest().await;
    let snapshot = etcd.snapshot().await;
    let lease = etcd.client.lease_grant(600, None).await.expect("a lease").id();
    for batch in 0..25 {
        let put = |index| {
            let key = format!("{batch}/{index:04000}");
            TxnOp::put(key, "", Some(PutOptions::new().with_lease(lease)))
        };
        let puts: Vec<TxnOp> = (0..100).map(put).collect();
        etcd.client.txn(Txn::new().and_then(puts)).await.expect("a transaction");
    }
    let (full, pairs) = (etcd.revision().await, etcd.pairs().await);
    etcd.client.lease_revoke(lease).await.expect("a revocation");
    let first = etcd.delta(&entry(EntryKind::Delta, 0, 1, full)).await.expect("a delta");
    let second = etcd.delta(&entry(EntryKind::Delta, 0, full, full + 1)).await.expect("a delta");
    let deltas = [first, second].concat();
    for (target, expected) in [(full, pairs), (full + 1, Vec::new())] {
        let result = replayed(&snapshot, &deltas, target).expect("a replay");
        let mut restored = Etcd::start(&etcd.binaries, Some((&result, &[]))).await;
        assert_eq!(restored.revision().await, target);
        assert!(restored.pairs().await == expected, "revision {target}");
        let everything = Some(DeleteOptions::new().with_all_keys());
        let deleted = restored.client.delete("", everything).await.expect("a deletion");
        if deleted.deleted() > 0 {
            let physical = Some(CompactionOptions::new().with_physical());
            restored.client.compact(target + 1, physical).await.expect("a compaction");
        }
    }
}

#[tokio::test]
async fn of_the_leases_since_the_snapshot_only_those_with_keys_remain() {
    let mut etcd = newest().await;
    let mut snapshot = None;
    for (id, key) in (1..).zip(["old", "revoked", "moved", "moved", "detached", "held"]) {
        let with_id = Some(LeaseGrantOptions::new().with_id(id));
        etcd.client.lease_grant(600, with_id).await.expect("a lease");
        let attached = Some(PutOptions::new().with_lease(id));
        etcd.client.put(key, "", attached).await.expect("a put");
        if snapshot.is_none() {
            snapshot = Some(etcd.snapshot().await);
        }
    }
    etcd.client.lease_revoke(2).await.expect("a revocation");
    for key in ["old", "detached"] {
        etcd.client.put(key, "", None).await.expect("a put");
    }
    let target = etcd.revision().await;
    etcd.client.lease_revoke(6).await.expect("a revocation");
    let delta = etcd.delta(&entry(EntryKind::Delta, 0, 2, target + 1)).await.expect("a delta");
    let result = replayed(&snapshot.expect("a snapshot"), &delta, target).expect("a replay");
    let mut restored = Etcd::start(&etcd.binaries, Some((&result, &[]))).await;
    let listed = restored.client.leases().await.expect("the leases");
    let mut ids: Vec<i64> = listed.leases().iter().map(LeaseStatus::id).collect();
    ids.sort_unstable();
    assert_eq!(ids, [1, 4, 6]);
}

#[tokio::test]
async fn a_backlog_is_measured_in_bytes_while_the_member_runs() {
    for binaries in releases() {
        let mut etcd = Etcd::start(&binaries, None).await;
        for size in [1 << 20; 50].into_iter().chain([10; 300]) {
            etcd.client.put("key", vec![0; size], None).await.expect("a put");
        }
        let to = etcd.revision().await;
        assert_eq!(
            etcd.backlog(1, to).await,
            Backlog::Gap(Gap::TooManyBytes { from: 1, limit_mib: 48 })
        );
        assert_eq!(etcd.backlog(10, to).await, Backlog::Small);
        assert_eq!(etcd.measure(10, to + 1), Backlog::Unknown);

        let physical = Some(CompactionOptions::new().with_physical());
        etcd.client.compact(20, physical).await.expect("a compaction");
        assert_eq!(etcd.backlog(10, to).await, Backlog::Gap(Gap::Compacted(20)));
        assert_eq!(etcd.backlog(20, to).await, Backlog::Small);
    }
}

#[tokio::test]
async fn refuses_gaps_truncation_and_other_histories() {
    let (mut etcd, mut other) = (newest().await, newest().await);
    let mut snapshots = Vec::new();
    for _ in 0..4 {
        snapshots.push(etcd.snapshot().await);
        etcd.client.put("key", "ours", None).await.expect("a put");
        other.client.put("key", "theirs", None).await.expect("a put");
    }
    let span = entry(EntryKind::Delta, 0, 3, 5);
    let ours = etcd.delta(&span).await.expect("a delta");
    let theirs = other.delta(&span).await.expect("a delta");
    let at = |revision: usize, deltas: &[u8], target| {
        replayed(&snapshots[revision - 1], deltas, target).map(drop)
    };
    assert!(at(3, &ours, 5).is_ok() && at(4, &ours, 4).is_ok());
    assert_matches!(at(2, &ours, 5), Err(ReplayError::Missing(3)));
    assert_matches!(at(3, &ours, 6), Err(ReplayError::Missing(6)));
    assert_matches!(at(4, &ours, 3), Err(ReplayError::PastTarget(4)));
    assert_matches!(at(3, &theirs, 5), Err(ReplayError::OtherHistory(3)));
    assert_matches!(at(4, &theirs, 5), Err(ReplayError::OtherHistory(4)));
    for length in (0..ours.len() - 1).step_by(7) {
        assert!(at(3, &ours[..length], 5).is_err(), "{length} bytes");
    }
    etcd.client.compact(4, None).await.expect("a compaction");
    assert_matches!(etcd.delta(&span).await, Err(CaptureError::Gap(Gap::Compacted(4))));
}

mod soak {
    use super::{history, releases};

    #[tokio::test]
    async fn any_revision_of_many_random_histories_equals_the_original() {
        let releases = releases();
        // Each version gets odd and even seeds.
        let versions = releases.iter().flat_map(|binaries| [binaries; 2]).cycle();
        for (seed, binaries) in (100..124).zip(versions) {
            Box::pin(history::check(binaries, seed, 500, 6)).await;
        }
    }
}
