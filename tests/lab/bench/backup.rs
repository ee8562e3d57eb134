//! Benchmarks backups and restores of a small and a large database.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;

use serde_json::json;

use super::{Error, Figures, Goal, disk, memory, place, restore, timed};
use crate::bucket::{self, Bucket};
use crate::command;
use crate::containers::bridge::Family;
use crate::containers::host::Host;
use crate::home::Home;
use crate::peers::program::Program;
use crate::peers::provider::Provider;

/// The peak: three copies of the database on each member's host, and two in the bucket.
pub(super) const DISK_GB: u64 = 31;
/// Frequent Raft snapshots let etcd delete its WAL, which is another copy of all values.
pub(super) const SNAPSHOT_COUNT: u32 = 500;
/// The cluster size. The restore uses as many additional hosts.
pub(super) const MEMBERS: usize = 3;
/// The helper, run from the command line.
pub(super) const HELPER: &str = "/opt/etcd-node/current/etcd-node";
/// After the fill, each member holds all values in its in-memory Raft log. Three such heaps on one
/// machine would leave too little page cache for a restore or its baselines.
pub(super) const FREE_MEMORY: &str = "systemctl restart 'etcd-first-?.service'";
/// The baseline: the manual procedure, without the provider and without encryption.
const SAVE: &str = "etcdctl snapshot save /root/plain.db > /dev/null 2>&1
sha256sum /root/plain.db > /root/plain.sum
$CURL --upload-file /root/plain.db $URL/plain.db
rm /root/plain.db";
/// Prints the seconds of each of 200 writes over one connection, after the one that opens it.
const WRITE: &str = r#"curl --fail --silent --rate 20/s --output /dev/null \
--cacert $ETCDCTL_CACERT --cert $ETCDCTL_CERT --key $ETCDCTL_KEY --write-out '%{time_total}\n' \
--data '{"key":"YQ=="}' "$ETCDCTL_ENDPOINTS/v3/kv/put?[0-200]" > /root/writes
tail -n 200 /root/writes"#;
/// Deletes the data that a restore has moved aside, to make room for the next one.
const DISCARD_OLD_DATA: &str = "rm -r /var/lib/etcd-members/deleted/*";

/// Runs the benchmark on dedicated hosts. The encrypted backup and the restore are repeated, on the
/// same database.
pub(super) fn measure(
    runs: usize,
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let lab = place::lab(home, 2 * MEMBERS)?;
    let network = lab.network().expect("hosts of a lab have a network");
    let bucket = Bucket::start_at(network.gateway(Family::V4))?;
    let (hosts, others) = lab.hosts().split_at(MEMBERS);
    let key = key(home)?;
    let place = |name: &str, hosts: &[Host]| {
        let mut variables = place::variables(hosts, archives);
        variables["bucket"] = variable(&bucket, &key);
        variables["desired"] = json!({ "snapshot_count": SNAPSHOT_COUNT, "http_gateway": true });
        let directory = lab.directory().join(name);
        place::Place::new(home, provider, directory, "clusters.tf", &variables)
    };
    let cluster = place("clusters", hosts)?;
    cluster.apply("a cluster with backups", &[])?;
    let shell = |host: &Host, commands: &str| shell(host, &bucket, commands);
    let host = &hosts[1];
    let take = || take(host);

    let small = take()?;
    let what = "Backup of a small cluster, until the store has confirmed it";
    figures.seconds(what, Goal::None, small, None);
    let away = place("again", others)?;
    let seconds = away.apply("a cluster from a backup", &["-var=restore=new hosts"])?;
    let what = "A CA and 3 members on new hosts, with the data of that backup";
    figures.seconds(what, Goal::None, seconds, None);

    shell(host, &fill(0, 2000))?;
    for host in hosts {
        shell(host, FREE_MEMORY)?;
    }
    let helper = helper(host)?;
    for _ in 0..runs {
        discard(&bucket)?;
        disk::settle();
        let plain = timed(|| shell(host, SAVE).map(drop))?;
        shell(host, "$CURL --request DELETE $URL/plain.db")?;
        disk::settle();
        let (large, peak) = memory::watched(&helper, take);
        let baseline = ("etcdctl, sha256sum and curl, not encrypted", plain);
        figures.seconds("Backup of 2 GB, encrypted", Goal::Ratio(1.2), large?, Some(baseline));
        let what = "Resident memory of the helper meanwhile";
        figures.add((what, "MiB", peak), Goal::Limit(64.0), None);
    }

    discard(&bucket)?;
    let alone = times(&shell(host, WRITE)?);
    let beside = thread::scope(|scope| {
        // With the priority of the timer's unit.
        let backup =
            scope.spawn(|| shell(host, &format!("nice -n 10 {HELPER} backup first --now")));
        let beside = shell(host, WRITE);
        backup.join().expect("a backup does not panic").and(beside)
    })?;
    let beside = times(&beside);
    for (what, baseline, share) in [
        ("The median write meanwhile", "without a backup", 50),
        ("The slowest of 200 such writes", "without a backup", 100),
    ] {
        let [beside, alone] =
            [&beside, &alone].map(|times| 1000.0 * times[(times.len() - 1) * share / 100]);
        figures.add((what, "ms", beside), Goal::None, Some((baseline, alone)));
    }

    let manual = (0..runs).map(|_| restore::recover(home, hosts, &bucket, &key[0]));
    let manual = manual.collect::<Result<Vec<f64>, Error>>()?;
    cluster.apply("a schedule with compression", &["-var=compression=zstd"])?;
    discard(&bucket)?;
    disk::settle();
    let (seconds, peak) = memory::watched(&helper, take);
    let what = "Backup of 2 GB of incompressible values, with zstd";
    figures.seconds(what, Goal::None, seconds?, None);
    let what = "Resident memory of the helper in that backup with zstd";
    figures.add((what, "MiB", peak), Goal::Limit(64.0), None);

    for (run, manual) in manual.into_iter().enumerate() {
        disk::settle();
        let what = "Restore of that backup in place";
        let trigger = format!("-var=restore=in place {run}");
        let restore = || memory::watched(&helper, || cluster.apply(what, &[&trigger]));
        let ((seconds, peak), outage) = restore::outage(host, &bucket, restore);
        let baseline = ("curl, age, etcdutl and etcd on the 3 hosts at once", manual);
        figures.seconds(what, Goal::None, seconds?, Some(baseline));
        let baseline = ("starting the members in turn", restore::start(hosts, &bucket)?);
        figures.seconds("Outage in that restore", Goal::Ratio(1.5), outage, Some(baseline));
        let what = "Resident memory of a helper in that restore";
        figures.add((what, "MiB", peak), Goal::Limit(64.0), None);
        restore::on_all(hosts, &bucket, |_| DISCARD_OLD_DATA.to_owned())?;
    }
    Ok(lab.down()?)
}

/// Deletes all backups of the cluster.
pub(super) fn discard(bucket: &Bucket) -> Result<(), Error> {
    let path = bucket.path("first");
    bucket.discard("first").map_err(|source| Error::File { path, source })
}

/// The variable `bucket` of `clusters.tf`.
pub(super) fn variable(bucket: &Bucket, [identity, recipient]: &[String; 2]) -> serde_json::Value {
    json!({
        "name": bucket.name(),
        "endpoint": bucket.endpoint(),
        "access_key_id": bucket::KEY,
        "secret_access_key": bucket::SECRET,
        "identity": identity,
        "recipient": recipient,
    })
}

/// The commands that grow a cluster from one number of values to another. Each value is 1 MB of
/// random bytes.
pub(super) fn fill(from: u32, to: u32) -> String {
    format!(
        "seq {} {to} | xargs -P 4 -I% sh -c 'head -c 1000000 /dev/urandom | etcdctl \
         --command-timeout=60s put large/% > /dev/null'",
        from + 1
    )
}

/// Times a backup, in seconds.
pub(super) fn take(host: &Host) -> Result<f64, Error> {
    timed(|| Ok(host.root_text(&[HELPER, "backup", "first", "--now"]).map(drop)?))
}

/// A new age identity and its recipient.
pub(super) fn key(home: &Home) -> Result<[String; 2], Error> {
    let program = Program::newest("age")?.ensure(home)?.join("age-keygen");
    let what = "a key for backups";
    let identity = command::output(&mut Command::new(program));
    let identity = identity.map_err(|source| Error::Measure { what, source })?;
    let mut lines = identity.lines();
    let recipient = lines.find_map(|line| line.strip_prefix("# public key: "));
    let recipient = recipient.unwrap_or_default().to_owned();
    Ok([identity, recipient])
}

/// The numbers on the lines of a text, in ascending order.
pub(super) fn times(text: &str) -> Vec<f64> {
    let mut times: Vec<f64> = text.lines().filter_map(|line| line.parse().ok()).collect();
    times.sort_by(f64::total_cmp);
    times
}

/// The path of the helper on a host.
pub(super) fn helper(host: &Host) -> Result<PathBuf, Error> {
    let path = host.root_text(&["readlink", "-f", HELPER])?;
    Ok(PathBuf::from(path))
}

/// Runs commands on a host, with the clients of etcd and S3 set up.
pub(super) fn shell(host: &Host, bucket: &Bucket, commands: &str) -> Result<String, Error> {
    let text = format!(
        "set -e\nexport PATH=$PATH:/opt/bin:$(echo /opt/etcd/3*):$(echo /root/etcd-v*/) URL={}/{}\n\
         export CURL=\"curl --fail --silent --user {}:{} --aws-sigv4 aws:amz:us-east-1:s3 -H \
         x-amz-content-sha256:UNSIGNED-PAYLOAD\"\nexport ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 \
         ETCDCTL_CACERT=/etc/etcd/ssl/main-root_ca.crt\n\
         export ETCDCTL_CERT=$(echo /etc/etcd/ssl/*-client.crt) ETCDCTL_KEY=$(echo \
         /etc/etcd/ssl/*-client.key)\n{commands}",
        bucket.endpoint(),
        bucket.name(),
        bucket::KEY,
        bucket::SECRET,
    );
    Ok(host.root_text(&["sh", "-c", &text])?)
}
