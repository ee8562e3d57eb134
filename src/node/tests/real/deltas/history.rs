//! A random history of a real etcd, saved as snapshots and deltas, and compared with its restores.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use etcd_client::{
    CompactionOptions, DeleteOptions, LeaseTimeToLiveOptions, PutOptions, Txn, TxnOp,
};
use formats::backup::{
    BackupName, Listed, REVISION_BUMP,
    delta::{Chains, Entry, EntryKind, RecoveryTarget, select, starts},
    revision_flags,
};
use node::delta::{CaptureError, Gap};

use super::etcd::{Etcd, Pair, entry, replayed};
use crate::random::Random;

/// The state of the original at one revision.
struct Original {
    pairs: Vec<Pair>,
    /// etcd's hash of all stored records, and the compacted revision that it depends on.
    hash: (u32, i64),
}

struct History {
    etcd: Etcd,
    random: Random,
    /// The TTL of every lease that was granted.
    ttls: BTreeMap<i64, i64>,
    leases: Vec<i64>,
    compacted: i64,
    /// Snapshots and deltas.
    saved: BTreeMap<Entry, Vec<u8>>,
    originals: BTreeMap<i64, Original>,
}

/// Applies `operations` random operations, and restores `targets` of the revisions.
pub(super) async fn check(binaries: &Path, seed: u64, operations: usize, targets: usize) {
    let mut etcd = Etcd::start(binaries, None).await;
    if seed % 2 == 1 {
        // A cluster that was itself restored.
        etcd.client.put("old", "value", None).await.expect("a put");
        let snapshot = etcd.snapshot().await;
        etcd = Etcd::start(binaries, Some((&snapshot, &revision_flags(REVISION_BUMP)))).await;
    }
    let mut history = History {
        compacted: etcd.revision().await,
        etcd,
        random: Random::new(seed),
        ttls: BTreeMap::new(),
        leases: Vec::new(),
        saved: BTreeMap::new(),
        originals: BTreeMap::new(),
    };
    history.snapshot().await;
    for done in 0..operations {
        match history.random.below(100) {
            0 => history.snapshot().await,
            1..=9 => history.save().await,
            // Without compaction, the hashes can be compared too.
            10..=12 if done > operations / 2 => history.compact().await,
            _ => history.write().await,
        }
        history.observe().await;
    }
    history.save().await;
    let mut revisions: Vec<i64> = history.originals.keys().copied().collect();
    revisions.retain(|revision| history.inputs(*revision).is_some());
    assert!(revisions.len() > operations / 4, "seed {seed}: {revisions:?}");
    // The first target is early, before any compaction.
    let mut chosen =
        BTreeSet::from([revisions[revisions.len() / 4], revisions[revisions.len() - 1]]);
    chosen.extend((2..targets).map(|_| history.random.pick(&revisions)));
    let mut hashes = 0;
    for revision in chosen {
        let context = format!("{}, seed {seed}, revision {revision}", binaries.display());
        hashes += usize::from(Box::pin(history.restore(revision, &context)).await);
    }
    assert!(hashes > 0, "seed {seed}: no hash was compared");
}

impl History {
    fn number(&mut self, limit: i64) -> i64 {
        let limit = usize::try_from(limit).expect("a small number");
        i64::try_from(self.random.below(limit)).expect("a small number")
    }

    /// Some keys are not UTF-8.
    fn key(&mut self) -> Vec<u8> {
        let start = self.random.pick(&[&b"/a/"[..], &b"/b/\"\n"[..], &b"\xff\x00"[..]]);
        [start, self.random.below(30).to_string().as_bytes()].concat()
    }

    fn put(&mut self, key: Vec<u8>) -> TxnOp {
        // Some values need several pages.
        let size = self.random.pick(&[0, 1, 40, 40, 300, 300, 2000, 4040, 9000]);
        let value = vec![self.random.pick(&[0, b'x', 0xfe]); size];
        let has_lease = !self.leases.is_empty() && self.random.once_in(3);
        let lease = if has_lease { self.random.pick(&self.leases) } else { 0 };
        TxnOp::put(key, value, Some(PutOptions::new().with_lease(lease)))
    }

    async fn write(&mut self) {
        let key = self.key();
        let operations = match self.random.below(20) {
            0 | 1 => {
                let ttl = 1000 + self.number(1000);
                let lease = self.etcd.client.lease_grant(ttl, None).await.expect("a lease").id();
                self.ttls.insert(lease, ttl);
                return self.leases.push(lease);
            }
            2 if !self.leases.is_empty() => {
                let lease = self.leases.swap_remove(self.random.below(self.leases.len()));
                self.etcd.client.lease_revoke(lease).await.expect("a revocation");
                return;
            }
            3 => {
                vec![TxnOp::delete(&key[..key.len() - 1], Some(DeleteOptions::new().with_prefix()))]
            }
            4 | 5 => vec![TxnOp::delete(key, None)],
            // etcd's check for duplicate keys misses an open range, so one revision changes the key
            // twice.
            6 => {
                let last = b"\xff\xff".to_vec();
                vec![
                    self.put(last.clone()),
                    TxnOp::delete(last, Some(DeleteOptions::new().with_from_key())),
                ]
            }
            7..=12 => {
                let keys: BTreeSet<Vec<u8>> =
                    (0..=self.random.below(25)).map(|_| self.key()).collect();
                let operation = |key| {
                    if self.random.once_in(4) { TxnOp::delete(key, None) } else { self.put(key) }
                };
                keys.into_iter().map(operation).collect()
            }
            _ => vec![self.put(key)],
        };
        self.etcd.client.txn(Txn::new().and_then(operations)).await.expect("a transaction");
    }

    async fn observe(&mut self) {
        let (revision, pairs) = (self.etcd.revision().await, self.etcd.pairs().await);
        let hash = hash(&mut self.etcd).await;
        self.originals.entry(revision).or_insert(Original { pairs, hash });
    }

    /// Mostly up to the last delta, and sometimes past it.
    async fn compact(&mut self) {
        let revision = if self.random.once_in(4) {
            self.etcd.revision().await
        } else {
            self.starts()[0] - self.number(2)
        };
        if revision > self.compacted {
            let physical = Some(CompactionOptions::new().with_physical());
            self.etcd.client.compact(revision, physical).await.expect("a compaction");
            self.compacted = revision;
        }
    }

    fn next(&self, kind: EntryKind, from: i64, to: i64) -> Entry {
        entry(kind, i64::try_from(self.saved.len()).expect("a small number"), from, to)
    }

    fn starts(&self) -> Vec<i64> {
        let entries: Vec<Entry> = self.saved.keys().cloned().collect();
        starts(&entries, &entries[0].timeline)
    }

    /// Writes continue around it, so its exact revision is unknown.
    async fn snapshot(&mut self) {
        let from = self.etcd.revision().await;
        self.write().await;
        let snapshot = self.etcd.snapshot().await;
        self.write().await;
        let to = self.etcd.revision().await;
        self.saved.insert(self.next(EntryKind::Base, from, to), snapshot);
    }

    async fn save(&mut self) {
        loop {
            let to = self.etcd.revision().await;
            // The watch also delivers revisions that must be left out.
            self.write().await;
            for from in self.starts() {
                // As if another host had not seen the last delta.
                let from = (from - self.number(3)).max(self.compacted.min(from));
                let delta = self.next(EntryKind::Delta, from, to);
                match self.etcd.delta(&delta).await {
                    Ok(content) => {
                        self.saved.insert(delta, content);
                        return;
                    }
                    Err(CaptureError::Gap(Gap::Compacted(_))) if from < self.compacted => {}
                    Err(error) => panic!("{delta:?}: {error}"),
                }
            }
            self.snapshot().await;
        }
    }

    /// The snapshot and the deltas that a restore of `revision` selects.
    fn inputs(&self, revision: i64) -> Option<(&[u8], Vec<&[u8]>)> {
        let file = |entry: &Entry| Listed {
            path: format!("uid-k8s/{}", entry.path()),
            size: 0,
            written_s: 0,
        };
        let snapshot = |entry: &Entry| BackupName {
            taken_s: entry.at_s,
            cluster_id: "uid".to_owned(),
            schedule: "k8s".to_owned(),
        };
        let files: Vec<Listed> = self.saved.keys().map(file).collect();
        let windows = Chains::read(&files).windows(&self.saved.keys().map(snapshot).collect());
        let recovery = select(&windows, RecoveryTarget::Revision(revision)).ok()?;
        let (_, snapshot) =
            self.saved.iter().find(|(entry, _)| entry.at_s == recovery.snapshot.taken_s)?;
        let deltas = recovery.deltas.iter().map(|delta| self.saved[delta].as_slice());
        Some((snapshot.as_slice(), deltas.collect()))
    }

    /// Returns whether the hashes could be compared.
    async fn restore(&self, revision: i64, context: &str) -> bool {
        let (snapshot, deltas) = self.inputs(revision).expect("a window");
        let replay = || {
            replayed(snapshot, &deltas.concat(), revision)
                .unwrap_or_else(|error| panic!("{context}: {error}"))
        };
        let result = replay();
        assert!(result == replay(), "{context}: two replays differ");
        let mut restored = Etcd::start(&self.etcd.binaries, Some((&result, &[]))).await;
        let original = &self.originals[&revision];
        assert_eq!(restored.revision().await, revision, "{context}");
        assert!(restored.pairs().await == original.pairs, "{context}: the keys differ");
        let hash = hash(&mut restored).await;
        let is_comparable = hash.1 == original.hash.1;
        assert!(!is_comparable || hash == original.hash, "{context}: the hashes differ");
        for (key, .., lease) in original.pairs.iter().filter(|pair| pair.5 != 0) {
            let with_keys = Some(LeaseTimeToLiveOptions::new().with_keys());
            let found =
                restored.client.lease_time_to_live(*lease, with_keys).await.expect("a lease");
            assert!(found.keys().contains(key), "{context}: lease {lease} lacks a key");
            let has_ended = !self.leases.contains(lease);
            let ttl = found.granted_ttl();
            assert!(
                ttl == self.ttls[lease] || (has_ended && ttl == 60),
                "{context}: lease {lease} has TTL {ttl}"
            );
        }
        // etcd must be able to rebalance the pages that the replay wrote.
        let everything = Some(DeleteOptions::new().with_all_keys());
        restored.client.delete("", everything).await.expect("a deletion");
        let (last, physical) =
            (restored.revision().await, Some(CompactionOptions::new().with_physical()));
        if last > revision {
            restored.client.compact(last, physical).await.expect("a compaction");
        }
        restored.client.defragment().await.expect("a defragmentation");
        assert!(restored.pairs().await.is_empty(), "{context}");
        is_comparable
    }
}

async fn hash(etcd: &mut Etcd) -> (u32, i64) {
    let hash = etcd.client.hash_kv(0).await.expect("a hash");
    (hash.hash(), hash.compact_version())
}
