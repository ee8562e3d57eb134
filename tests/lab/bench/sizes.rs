//! Benchmarks how backups and restores grow with the database, on a single member.

use std::path::Path;

use super::{Error, Figures, Goal, backup, disk, memory, place, timed};
use crate::bucket::Bucket;
use crate::containers::bridge::Family;
use crate::home::Home;
use crate::peers::provider::Provider;

/// The peak: three copies of the larger database, the WAL, and the host.
pub(super) const DISK_GB: u64 = 27;

/// The baseline of a backup. One request can upload at most 5 GiB, so it uses two.
const SAVE: &str = "etcdctl snapshot save /root/plain.db > /dev/null 2>&1
sha256sum /root/plain.db > /root/plain.sum
size=$(stat -c %s /root/plain.db); half=$((size / 2))
put() { $CURL -H Transfer-Encoding: -H Content-Length:$2 --upload-file - $URL/plain.$1; }
head -c $half /root/plain.db | put 1 $half
tail -c +$((half + 1)) /root/plain.db | put 2 $((size - half))
rm /root/plain.db";
/// The first half of the baseline of a restore.
const FETCH: &str = "$CURL $URL/plain.1 $URL/plain.2 > /root/plain.db";
/// Deletes the objects of the baseline, to make room for the second half.
const DISCARD: &str = "$CURL --request DELETE $URL/plain.1 $URL/plain.2";
/// The second half.
const RESTORE: &str = "etcdutl snapshot restore /root/plain.db --data-dir /root/restored > \
                       /dev/null 2>&1
rm -r /root/plain.db /root/restored";
/// Deletes the member's data, which a restore would keep as a fourth copy.
const WIPE: &str = "systemctl stop etcd-first-1; rm -r /var/lib/etcd-members/etcd-first-1/member";

/// How many values of 1 MB fill 1 GB of the database, in which each takes about 1.27 MB.
const VALUES_PER_GB: u32 = 790;

/// Each size of the database in GB, with the names of its figures: the backup, its memory, the
/// restore, its memory.
const SIZES: [(u32, [&str; 4]); 2] = [
    (
        2,
        [
            "Backup of one member with 2 GB",
            "Resident memory of the helper in that backup of 2 GB",
            "Restore of one member with 2 GB, after the loss of its data",
            "Resident memory of the helper in that restore of 2 GB",
        ],
    ),
    (
        8,
        [
            "Backup of one member with 8 GB",
            "Resident memory of the helper in that backup of 8 GB",
            "Restore of one member with 8 GB, after the loss of its data",
            "Resident memory of the helper in that restore of 8 GB",
        ],
    ),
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
    variables["desired"] = serde_json::json!({
        "quota_backend_bytes": 10_u64 << 30, "snapshot_count": backup::SNAPSHOT_COUNT
    });
    let directory = lab.directory().join("clusters");
    let cluster = place::Place::new(home, provider, directory, "clusters.tf", &variables)?;
    let host = &lab.hosts()[0];
    let shell = |commands: &str| backup::shell(host, &bucket, commands).map(drop);
    let mut filled = 0;
    for (gigabytes, [saved, saving, restored, restoring]) in SIZES {
        // A restore removes the schedule.
        cluster.apply("a cluster with backups", &[])?;
        let helper = backup::helper(host)?;
        backup::discard(&bucket)?;
        let values = gigabytes * VALUES_PER_GB;
        shell(&backup::fill(filled, values))?;
        filled = values;

        disk::settle();
        let saved_by_hand = timed(|| shell(SAVE))?;
        disk::settle();
        let fetched_by_hand = timed(|| shell(FETCH))?;
        shell(DISCARD)?;
        let restored_by_hand = fetched_by_hand + timed(|| shell(RESTORE))?;

        disk::settle();
        let (seconds, peak) = memory::watched(&helper, || backup::take(host));
        let baseline = ("etcdctl, sha256sum and curl, not encrypted", saved_by_hand);
        figures.seconds(saved, Goal::Ratio(1.25), seconds?, Some(baseline));
        figures.add((saving, "MiB", peak), Goal::Limit(64.0), None);

        shell(WIPE)?;
        disk::settle();
        let trigger = format!("-var=restore={gigabytes} GB");
        let (seconds, peak) = memory::watched(&helper, || cluster.apply("a restore", &[&trigger]));
        let baseline = ("curl and etcdutl, with no member started", restored_by_hand);
        figures.seconds(restored, Goal::None, seconds?, Some(baseline));
        figures.add((restoring, "MiB", peak), Goal::Limit(64.0), None);
    }
    Ok(lab.down()?)
}
