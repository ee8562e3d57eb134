//! Benchmarks what it costs a member when the timer of the deltas catches up with a backlog.

use std::path::Path;

use super::backup::{self, FREE_MEMORY, HELPER};
use super::{Error, Figures, Goal, disk, place};
use crate::bucket::Bucket;
use crate::containers::bridge::Family;
use crate::home::Home;
use crate::peers::provider::Provider;

/// The peak: the database, its WAL, and a snapshot in the bucket.
pub(super) const DISK_GB: u64 = 20;

/// Transactions, puts in each, bytes in each value, and the names of the figures. The first three
/// are just below the limit of one delta, and a snapshot replaces the others.
const BACKLOGS: [(u32, u32, u32, [&str; 2]); 5] = [
    (
        49,
        10,
        100_000,
        [
            "Growth of the member's heap in a delta of 490 values of 100 kB",
            "The slowest write beside those 490 values",
        ],
    ),
    (
        4000,
        3,
        3900,
        ["The same with 12,000 values of 3.9 kB", "The slowest write beside those 12,000 values"],
    ),
    (
        2000,
        100,
        20,
        [
            "The same with 200,000 values of 20 bytes",
            "The slowest write beside those 200,000 values",
        ],
    ),
    (
        600,
        10,
        100_000,
        [
            "The same with 600 MB, which a snapshot replaces",
            "The slowest write beside those 600 MB",
        ],
    ),
    (6000, 10, 100_000, ["The same with 6 GB", "The slowest write beside those 6 GB"]),
];

/// Runs the benchmark on a dedicated host.
pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let lab = place::lab(home, 1)?;
    let network = lab.network().expect("hosts of a lab have a network");
    let bucket = Bucket::start_for_large_objects(network.gateway(Family::V4))?;
    let mut variables = place::variables(lab.hosts(), archives);
    variables["bucket"] = backup::variable(&bucket, &backup::key(home)?);
    // A member reads the log since its last Raft snapshot into its heap, where it would hide the
    // growth.
    variables["desired"] = serde_json::json!({
        "quota_backend_bytes": 10_u64 << 30, "snapshot_count": 10, "delta_interval": "15m"
    });
    let directory = lab.directory().join("clusters");
    place::Place::new(home, provider, directory, "clusters.tf", &variables)?
        .apply("a cluster with deltas", &[])?;
    let shell = |commands: &str| backup::shell(&lab.hosts()[0], &bucket, commands);
    shell("systemctl stop 'etcd-*.timer'")?;
    let cost = |command: &str| {
        disk::settle();
        shell(&format!("{FREE_MEMORY}\n{}", sampled(command)))?;
        let [heap_kib, writes_ms] = ["cat /root/heap", "cat /root/writes"]
            .map(|file| shell(file).map(|text| backup::times(&text)));
        let (heap_kib, writes_ms) = (heap_kib?, writes_ms?);
        Ok::<_, Error>([
            (heap_kib[heap_kib.len() - 1] - heap_kib[0]) / 1024.0,
            writes_ms[writes_ms.len() - 1],
        ])
    };
    for (transactions, puts, bytes, [heap, latency]) in BACKLOGS {
        shell(&format!(
            "value=$(base64 -w0 /dev/urandom | head -c {bytes})
             {{ echo; for key in $(seq {puts}); do echo put $key $value; done; echo; echo; }} > \
             /root/transaction
             seq {transactions} | xargs -P 4 -I% sh -c 'etcdctl --command-timeout=60s txn < \
             /root/transaction > /dev/null'"
        ))?;
        let [idle_mib, idle_ms] = cost("sleep 3")?;
        let [mib, ms] = cost(&format!("{HELPER} delta first --now"))?;
        figures.add(
            (heap, "MiB", mib),
            Goal::Limit(256.0),
            Some(("3 s without a delta", idle_mib)),
        );
        figures.add((latency, "ms", ms), Goal::None, Some(("3 s without a delta", idle_ms)));
    }
    Ok(lab.down()?)
}

/// Runs a command while it records the member's anonymous memory, and the duration of consecutive
/// writes. The rest of the resident memory is the mapped database, which the kernel can reclaim.
fn sampled(command: &str) -> String {
    format!(
        "cd /root; rm -f finished; status=/proc/$(systemctl show -P MainPID etcd-first-1)/status
         heap() {{ awk '/^RssAnon/ {{ print $2 }}' $status; sleep 0.02; }}
         write() {{ started=$(date +%s%N); etcdctl --command-timeout=60s put small 1 > /dev/null; \
         echo $((($(date +%s%N) - started) / 1000000)); }}
         write > /dev/null; heap > heap
         until [ -e finished ]; do heap; done >> heap &
         until [ -e finished ]; do write; done > writes &
         writer=$!; trap 'touch finished' EXIT
         {command}
         touch finished; wait $writer; wait"
    )
}
