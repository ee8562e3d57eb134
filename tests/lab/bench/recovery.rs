//! A recovery on new hosts, of as many small values as a large Kubernetes cluster stores.

use std::path::Path;

use serde_json::json;

use super::{
    Error, Figures, Goal,
    backup::{self, MEMBERS},
    baseline, disk, place, restore,
};
use crate::{
    bucket::Bucket,
    containers::{bridge::Family, host::Host},
    home::Home,
    peers::provider::Provider,
};

/// The peak: two copies of the database on each host of the manual recovery, and one in the bucket.
pub(super) const DISK_GB: u64 = 24;

/// 5,000 transactions of 100 values of 4 kB.
pub(super) const FILL: &str = r"export VALUE=$(base64 -w0 /dev/urandom | head -c 4000)
seq 5000 | xargs -P 4 -I% sh -c '{ echo; for key in $(seq 100); do echo put /registry/%/$key $VALUE
done; echo; echo; } | etcdctl --command-timeout=60s txn > /dev/null'";

/// Filling the database takes longer than a run, so all runs share one backup.
pub(super) fn measure(
    runs: usize,
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let lab = place::lab(home, 1 + MEMBERS * runs)?;
    let network = lab.network().expect("hosts of a lab have a network");
    let bucket = Bucket::start_for_large_objects(network.gateway(Family::V4))?;
    let (source, hosts) = lab.hosts().split_at(1);
    let key = backup::key(home)?;
    let place = |name: &str, hosts: &[Host]| {
        let mut variables = place::variables(hosts, archives);
        variables["bucket"] = backup::variable(&bucket, &key);
        variables["desired"] = json!({ "snapshot_count": backup::SNAPSHOT_COUNT });
        place::Place::new(home, provider, lab.directory().join(name), "clusters.tf", &variables)
    };
    place("lost", source)?.apply("a cluster with backups", &[])?;
    backup::shell(&source[0], &bucket, FILL)?;
    backup::discard(&bucket)?;
    backup::take(&source[0])?;
    let erase = |host: &Host| {
        backup::shell(
            host,
            &bucket,
            "systemctl stop 'etcd-first-?.service'; rm -r /var/lib/etcd-members/*",
        )?;
        Ok::<_, Error>(host.kill()?)
    };
    erase(&source[0])?;

    for (run, hosts) in hosts.chunks(MEMBERS).enumerate() {
        disk::settle();
        let manual =
            baseline::copy(hosts, archives)? + restore::recover(home, hosts, &bucket, &key[0])?;
        let recovery = place(&format!("recovered-{run}"), hosts)?;
        disk::settle();
        let what = "Recover 2 GB of 4 kB values on new hosts";
        let seconds = recovery.apply(what, &["-var=restore=new hosts"])?;
        let baseline = ("scp and tar of the archives, then curl, age, etcdutl and etcd", manual);
        figures.seconds(what, Goal::Ratio(0.95), seconds, Some(baseline));
        hosts.iter().try_for_each(erase)?;
    }
    Ok(lab.down()?)
}
