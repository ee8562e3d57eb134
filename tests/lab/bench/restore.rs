//! The baselines of a restore in place: manual procedures on all hosts at once.

use std::fs;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use super::{Error, backup, disk, timed};
use crate::bucket::Bucket;
use crate::command::{self, command};
use crate::containers::host::Host;
use crate::home::Home;
use crate::peers::program::Program;

/// Turns the encrypted backup into a member that accepts a write. It runs on other ports than the
/// cluster.
const RECOVER: &str = "$CURL $URL/first/$OBJECT | /root/age --decrypt --identity /root/identity > \
                       /root/plain.db
member=\"--data-dir=/root/restored --name=$NAME --initial-cluster=$MEMBERS \
                       --initial-advertise-peer-urls=$PEER\"
etcdutl snapshot restore /root/plain.db $member --bump-revision=1000000000 --mark-compacted > \
                       /dev/null
rm /root/plain.db
export ETCDCTL_ENDPOINTS=http://127.0.0.1:3379; unset ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY
systemd-run --unit=baseline --collect --quiet $(command -v etcd) $member \
                       --listen-peer-urls=$PEER --listen-client-urls=$ETCDCTL_ENDPOINTS \
                       --advertise-client-urls=$ETCDCTL_ENDPOINTS --heartbeat-interval=100 \
                       --election-timeout=1000 --quota-backend-bytes=4294967296
for attempt in $(seq 300); do etcdctl --command-timeout=1s put baseline reached > /dev/null 2>&1 \
                       && exit; done
journalctl --unit=baseline --lines=20 >&2; exit 1";
const PROBE: &str = "etcdctl --command-timeout=1s put probe reached > /dev/null 2>&1";
/// Waits until the member on `$ADDRESS` has loaded its database, and serves its peers.
const AWAIT_PEER_PORT: &str = "cd /etc/etcd/ssl; for attempt in $(seq 1000); do
curl -fsk --http1.1 --cert *-peer.crt --key *-peer.key https://$ADDRESS:2380/version \
&& exit; sleep 0.1; done; exit 1";
/// Removes what [`RECOVER`] leaves. A graceful stop would wait for a transfer of leadership.
const CLEAN_UP: &str = "systemctl kill --signal=KILL baseline; rm -r /root/restored";

/// Seconds from the only backup in the bucket to a new cluster that accepts writes.
pub(super) fn recover(
    home: &Home,
    hosts: &[Host],
    bucket: &Bucket,
    identity: &str,
) -> Result<f64, Error> {
    let age = Program::newest("age")?.ensure(home)?.join("age");
    for host in hosts {
        let path = host.root_directory().join("root");
        fs::copy(&age, path.join("age"))
            .and_then(|_| fs::write(path.join("identity"), identity))
            .map_err(|source| Error::File { path, source })?;
    }
    let what = "a manual recovery";
    let mut find = command(&["find"]);
    find.arg(bucket.path("first"));
    find.args(["-name", "*.db.age", "-printf", "%P", "-quit"]);
    let object = command::output(&mut find).map_err(|source| Error::Measure { what, source })?;
    let peer = |host: &Host| format!("http://{}:3380", host.address());
    let members: Vec<String> =
        hosts.iter().map(|host| format!("{}={}", host.name(), peer(host))).collect();
    let members = members.join(",");
    let commands = |host: &Host| {
        let (name, peer) = (host.name(), peer(host));
        format!("OBJECT={object} MEMBERS={members} NAME={name} PEER={peer}\n{RECOVER}")
    };
    disk::settle();
    let seconds = timed(|| on_all(hosts, bucket, commands))?;
    on_all(hosts, bucket, |_| CLEAN_UP.to_owned())?;
    Ok(seconds)
}

/// Also returns the most seconds that passed between two successful writes during `work`.
pub(super) fn outage<T>(host: &Host, bucket: &Bucket, work: impl FnOnce() -> T) -> (T, f64) {
    thread::scope(|scope| {
        let (running, over) = mpsc::channel::<()>();
        let writer = scope.spawn(move || {
            let (mut last, mut longest) = (Instant::now(), Duration::ZERO);
            while over.recv_timeout(Duration::from_millis(200)) == Err(RecvTimeoutError::Timeout) {
                if backup::shell(host, bucket, PROBE).is_ok() {
                    (longest, last) = (longest.max(last.elapsed()), Instant::now());
                }
            }
            longest.max(last.elapsed()).as_secs_f64()
        });
        let result = work();
        drop(running);
        (result, writer.join().expect("the writer does not panic"))
    })
}

/// Seconds from starting the stopped members until a write succeeds. They start in turn, because
/// members that start together wait for each other's hashes.
pub(super) fn start(hosts: &[Host], bucket: &Bucket) -> Result<f64, Error> {
    let control = |verb| format!("cd /etc/systemd/system; systemctl {verb} etcd-first-?.service");
    on_all(hosts, bucket, |_| control("stop"))?;
    timed(|| {
        for (index, host) in hosts.iter().enumerate() {
            backup::shell(host, bucket, &control("start --no-block"))?;
            if index + 1 < hosts.len() {
                let wait = format!("ADDRESS={}\n{AWAIT_PEER_PORT}", host.address());
                backup::shell(host, bucket, &wait)?;
            }
        }
        on_all(&hosts[..1], bucket, |_| {
            format!("for attempt in $(seq 300); do {PROBE} && exit; done; exit 1")
        })
    })
}

/// Runs each host's commands, on all hosts at once.
pub(super) fn on_all(
    hosts: &[Host],
    bucket: &Bucket,
    commands: impl Fn(&Host) -> String,
) -> Result<(), Error> {
    thread::scope(|scope| {
        let mut shells = Vec::new();
        for host in hosts {
            let commands = commands(host);
            shells.push(scope.spawn(move || backup::shell(host, bucket, &commands).map(drop)));
        }
        let mut shells = shells.into_iter();
        shells.try_for_each(|shell| shell.join().expect("a shell does not panic"))
    })
}
