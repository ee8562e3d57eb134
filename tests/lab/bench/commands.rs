//! The everyday commands on a small and a ten times larger input, beside `ssh` with stock tools.

use std::{fs, path::Path, process::Command};

use serde_json::{Value as Json, json};

use super::{Error, Figures, Goal, backup, disk, memory, place, timed};
use crate::{
    command::{self, command},
    containers::host::Host,
    home::Home,
    peers::provider::Provider,
};

/// The peak: the member's database and its log, and the baseline's snapshot.
pub(super) const DISK_GB: u64 = 10;

const ETCDCTL: &str = "/opt/etcd-node/current/etcd-node etcdctl first --";

/// An input, and the names of its figures.
struct Size {
    /// The database has this many transactions of 100 values of 4 kB.
    transactions: u32,
    /// The deleted prefix has this many of them.
    deleted_transactions: u32,
    log_lines: u32,
    usage: &'static str,
    usage_memory: &'static str,
    etcdctl: &'static str,
    history: &'static str,
    undo: &'static str,
    logs: &'static str,
    bundle: &'static str,
}

const SIZES: [Size; 2] = [
    Size {
        transactions: 500,
        deleted_transactions: 10,
        log_lines: 300,
        usage: "`usage` of 200 MB",
        usage_memory: "Resident memory of the helper in `usage` of 200 MB",
        etcdctl: "`etcdctl -- get` of 1,000 keys",
        history: "`history` of 1,000 deleted keys in 200 MB",
        undo: "`undo` of 1,000 keys from etcd's history",
        logs: "`logs` of 300 lines",
        bundle: "`doctor --bundle` with 300 lines",
    },
    Size {
        transactions: 5000,
        deleted_transactions: 100,
        log_lines: 3000,
        usage: "`usage` of 2 GB",
        usage_memory: "Resident memory of the helper in `usage` of 2 GB",
        etcdctl: "`etcdctl -- get` of 10,000 keys",
        history: "`history` of 10,000 deleted keys in 2 GB",
        undo: "`undo` of 10,000 keys from etcd's history",
        logs: "`logs` of 3,000 lines",
        bundle: "`doctor --bundle` with 3,000 lines",
    },
];

fn fill(prefix: &str, first: u32, last: u32) -> String {
    format!(
        "export VALUE=$(base64 -w0 /dev/urandom | head -c 4000)
        seq {first} {last} | xargs -P 4 -I% sh -c '{{ echo; for key in $(seq 100); do
          echo put {prefix}%/$key $VALUE; done; echo; echo; }} |
          {ETCDCTL} --command-timeout=60s txn > /dev/null'"
    )
}

/// etcd logs each connection that is not TLS, but at most 100 in a second.
fn provoke_log_lines(count: u32) -> String {
    format!("for _ in $(seq {count}); do echo plain > /dev/tcp/127.0.0.1/2379; sleep 0.01; done")
}

fn seconds(what: &'static str, command: &mut Command) -> Result<f64, Error> {
    timed(|| command::output(command).map(drop).map_err(|source| Error::Measure { what, source }))
}

/// A baseline: a command line over SSH.
fn by_hand(host: &Host, line: &str) -> Result<f64, Error> {
    seconds("a baseline", host.ssh().arg(line))
}

/// Filling the database takes longer than a run, so all runs share one.
pub(super) fn measure(
    runs: usize,
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let lab = place::lab(home, 1)?;
    let host = &lab.hosts()[0];
    let mut variables = place::variables(lab.hosts(), archives);
    variables["desired"] = json!({ "snapshot_count": backup::SNAPSHOT_COUNT });
    let directory = lab.directory().join("clusters");
    place::Place::new(home, provider, directory.clone(), "clusters.tf", &variables)?
        .apply("a cluster", &[])?;
    let shell = |commands: &str| host.root_text(&["bash", "-ec", commands]);
    let cli = |line: &str| {
        let mut cli = command(&[&provider.binary]);
        cli.current_dir(&directory).args(line.split(' '));
        cli
    };
    let helper = backup::helper(host)?;
    let mut filled = 0;
    for size in &SIZES {
        let prefix = &format!("/routes-{}/", size.deleted_transactions);
        shell(&fill("/data/", filled + 1, size.transactions))?;
        shell(&fill(prefix, 1, size.deleted_transactions))?;
        filled = size.transactions;
        shell(backup::FREE_MEMORY)?;
        shell(&provoke_log_lines(size.log_lines))?;
        for _ in 0..runs {
            disk::settle();
            let snapshot = by_hand(host, &format!("{ETCDCTL} snapshot save /root/plain.db"))?;
            shell("rm /root/plain.db")?;
            let (usage, peak) = memory::watched(&helper, || seconds(size.usage, &mut cli("usage")));
            let baseline = Some(("`etcdctl snapshot save`", snapshot));
            figures.seconds(size.usage, Goal::Ratio(1.0), usage?, baseline);
            figures.add((size.usage_memory, "MiB", peak), Goal::Limit(64.0), None);

            let mut compare = |what, line: &str, (method, manual): (&'static str, &str)| {
                let baseline = Some((method, by_hand(host, manual)?));
                figures.seconds(what, Goal::None, seconds(what, &mut cli(line))?, baseline);
                Ok::<_, Error>(())
            };
            let get = format!("get --prefix {prefix} --command-timeout=60s");
            let manual = ("`ssh` and etcdctl", &*format!("{ETCDCTL} {get}"));
            compare(size.etcdctl, &format!("etcdctl -- {get}"), manual)?;

            let deleted = shell(&format!("{ETCDCTL} del --prefix {prefix} -w json"))?;
            let deleted: Json = deleted.parse().unwrap_or_default();
            let deletion = deleted["header"]["revision"].as_i64().unwrap_or_default();
            let earlier = format!("{ETCDCTL} {get} --rev {}", deletion - 1);
            let manual = ("`ssh` and `get --rev --keys-only`", &*format!("{earlier} --keys-only"));
            compare(size.history, &format!("history {prefix}"), manual)?;
            let copy = format!(
                "{earlier} | paste - - | sed 's#^#put /copy#' | split -l 100 --filter \
                 '{{ echo; tr \"\\t\" \" \"; echo; echo; }} | {ETCDCTL} txn > /dev/null'"
            );
            let manual = ("`ssh`, `get --rev` and unconditional transactions", &*copy);
            compare(size.undo, &format!("undo {prefix} --deleted {deletion} --yes"), manual)?;

            let journal = format!("journalctl -u 'etcd-*' -u 'step-*' -n {}", size.log_lines);
            let manual = ("`ssh` and journalctl", &*journal);
            compare(size.logs, &format!("logs --limit {}", size.log_lines), manual)?;

            let path = directory.join("bundle.tar.gz");
            let archive = format!(
                "{journal} > /root/log; tar -cz /root/log /etc/etcd/*.yaml \
                 /etc/systemd/system/*etcd* | wc -c"
            );
            let baseline =
                Some(("`ssh`, journalctl and tar, with no diagnosis", by_hand(host, &archive)?));
            // The cluster has no backups, so `doctor` exits with code 1. The file shows success.
            let bundle = timed(|| {
                let written = cli("doctor --bundle bundle.tar.gz")
                    .output()
                    .and_then(|_| fs::remove_file(&path));
                written.map_err(|source| Error::File { path: path.clone(), source })
            })?;
            figures.seconds(size.bundle, Goal::None, bundle, baseline);
        }
    }
    Ok(lab.down()?)
}
