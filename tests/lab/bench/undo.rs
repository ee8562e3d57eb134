//! `undo` of a deleted prefix, beside the procedure with a temporary etcd.

use std::{fs, path::Path, process::Command};

use serde_json::json;

use super::{Error, Figures, Goal, backup, disk, memory, place, recovery, timed};
use crate::{
    bucket::{self, Bucket},
    command::{self, command},
    containers::bridge::Family,
    home::Home,
    peers::provider::Provider,
};

/// The peak: the member's database, the backup, and the baseline's snapshot and database.
pub(super) const DISK_GB: u64 = 16;

/// Ten transactions of 100 values of 4 kB.
const FILL_PREFIX: &str = r"value=$(base64 -w0 /dev/urandom | head -c 4000)
for batch in $(seq 10); do { echo; for key in $(seq 100); do echo put /routes/$batch/$key $value
done; echo; echo; } | etcdctl txn > /dev/null; done";

const DELETE: &str = "etcdctl del --prefix /routes/";

const IS_COMPLETE: &str =
    "etcdctl get --prefix /routes/ --limit 1 --keys-only -w json | grep -q '\"count\":1000'";

/// From the file that `recover` has written. `make-mirror` never ends by itself.
const MIRROR: &str = "cd /root; etcdutl snapshot restore plain.db --data-dir restored > /dev/null
systemd-run --unit=past --collect --quiet $(command -v etcd) --data-dir /root/restored \
  --listen-peer-urls http://127.0.0.1:3380 --listen-client-urls http://127.0.0.1:3379 \
  --advertise-client-urls http://127.0.0.1:3379 --quota-backend-bytes 4294967296
systemd-run --unit=mirror --collect --quiet $(command -v etcdctl) --dial-timeout 300s \
  --endpoints http://127.0.0.1:3379 make-mirror --prefix /routes/ --dest-insecure-transport=false \
  --dest-cacert $ETCDCTL_CACERT --dest-cert $ETCDCTL_CERT --dest-key $ETCDCTL_KEY \
  $ETCDCTL_ENDPOINTS";

const CLEAN_UP: &str =
    "systemctl kill --signal=KILL mirror past; rm -r /root/restored /root/plain.db";

/// Filling the database takes longer than a run, so all runs share one backup.
pub(super) fn measure(
    runs: usize,
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let lab = place::lab(home, 1)?;
    let host = &lab.hosts()[0];
    let network = lab.network().expect("hosts of a lab have a network");
    let bucket = Bucket::start_for_large_objects(network.gateway(Family::V4))?;
    let key = backup::key(home)?;
    let mut variables = place::variables(lab.hosts(), archives);
    variables["bucket"] = backup::variable(&bucket, &key);
    variables["desired"] = json!({ "snapshot_count": backup::SNAPSHOT_COUNT });
    let directory = lab.directory().join("clusters");
    place::Place::new(home, provider, directory.clone(), "clusters.tf", &variables)?
        .apply("a cluster with backups", &[])?;
    let shell = |commands: &str| backup::shell(host, &bucket, commands).map(drop);
    for commands in [recovery::FILL, FILL_PREFIX, backup::FREE_MEMORY] {
        shell(commands)?;
    }
    backup::discard(&bucket)?;
    backup::take(host)?;
    let path = directory.join("identity.txt");
    fs::write(&path, &key[0]).map_err(|source| Error::File { path, source })?;

    let cli = |arguments: &[&str]| {
        let mut cli = command(&[&provider.binary]);
        cli.current_dir(&directory).args(arguments).args(["--key-file", "identity.txt"]);
        cli.env("AWS_ACCESS_KEY_ID", bucket::KEY).env("AWS_SECRET_ACCESS_KEY", bucket::SECRET);
        // Both procedures write their snapshot to the same disk.
        cli.env("TMPDIR", &directory);
        cli
    };
    let what = "`undo` of 1,000 keys from a backup of 2 GB";
    let run = |cli: &mut Command| {
        command::output(cli).map(drop).map_err(|source| Error::Measure { what, source })
    };
    for _ in 0..runs {
        shell(DELETE)?;
        disk::settle();
        let manual = timed(|| {
            let mut recover = cli(&["recover", "first", "--bucket", bucket.name()]);
            recover.args(["--endpoint", &bucket.endpoint(), "--output"]);
            run(recover.arg(host.root_directory().join("root/plain.db")))?;
            shell(MIRROR)?;
            shell(&format!(
                "for attempt in $(seq 3000); do {IS_COMPLETE} && exit; sleep 0.2; done; exit 1"
            ))
        })?;
        shell(CLEAN_UP)?;
        shell(DELETE)?;
        disk::settle();
        let mut undo = cli(&["undo", "first", "/routes/", "--from", "latest", "--yes"]);
        undo.args(host.login_arguments());
        let (seconds, peak) = memory::watched(&provider.binary, || timed(|| run(&mut undo)));
        let baseline = ("`recover`, etcdutl, a temporary etcd and `make-mirror`", manual);
        figures.seconds(what, Goal::Ratio(0.5), seconds?, Some(baseline));
        figures.add(("Resident memory of that `undo`", "MiB", peak), Goal::Limit(64.0), None);
        shell(IS_COMPLETE)?;
    }
    Ok(lab.down()?)
}
