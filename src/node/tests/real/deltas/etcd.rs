//! A single real etcd on loopback, with its snapshots and deltas.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
};

use etcd_client::{Client, GetOptions};
use formats::backup::delta::{Entry, EntryKind, Timeline};
use lab::{Home, peers::program::Program};
use node::delta::{Backlog, CaptureError, Position, capture};
use tempfile::TempDir;
use tokio::{
    process::{Child, Command},
    sync::mpsc,
};

use crate::harness::until;

/// Key, value, create revision, mod revision, version and lease.
pub(super) type Pair = (Vec<u8>, Vec<u8>, i64, i64, i64, i64);

/// The binaries of every etcd version in the lab.
pub(super) fn releases() -> Vec<PathBuf> {
    let home = Home::open().expect("the lab's home");
    let programs = Program::named("etcd").expect("the lab has etcd");
    programs.iter().map(|program| program.ensure(&home).expect("its binaries")).collect()
}

async fn run(command: &mut Command) {
    let output = command.output().await.expect("it starts");
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
}

pub(super) struct Etcd {
    pub(super) client: Client,
    pub(super) binaries: PathBuf,
    url: String,
    _process: Child,
    directory: TempDir,
}

impl Etcd {
    /// Starts it empty, or from a snapshot with extra flags for `etcdutl snapshot restore`.
    pub(super) async fn start(binaries: &Path, restore: Option<(&[u8], &[String])>) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let [url, peer] = [(); 2].map(|()| format!("http://{}", lab::loopback::unused_address()));
        let command = |name: &str, words: &[&str]| {
            let mut command = Command::new(binaries.join(name));
            command.args(words).current_dir(directory.path()).kill_on_drop(true);
            command
        };
        let member = [
            "--data-dir=data".to_owned(),
            format!("--initial-cluster=default={peer}"),
            format!("--initial-advertise-peer-urls={peer}"),
        ];
        if let Some((snapshot, flags)) = restore {
            fs::write(directory.path().join("restored.db"), snapshot).expect("a file");
            // It runs bbolt's check of all pages.
            run(&mut command("etcdutl", &["snapshot", "status", "restored.db"])).await;
            run(command("etcdutl", &["snapshot", "restore", "restored.db"])
                .args(&member)
                .args(flags))
            .await;
        }
        let options = [
            "--unsafe-no-fsync",
            "--heartbeat-interval=10",
            "--election-timeout=100",
            "--max-txn-ops=5000",
            "--log-level=panic",
        ];
        let process = command("etcd", &options)
            .args(&member)
            .args([
                "--listen-client-urls",
                &url,
                "--advertise-client-urls",
                &url,
                "--listen-peer-urls",
                &peer,
            ])
            .stdin(Stdio::null())
            .spawn()
            .expect("etcd starts");
        let client = until("etcd serves", async || {
            let mut client = Client::connect([&url], None).await.ok()?;
            client.get("a", None).await.ok().map(|_| client)
        })
        .await;
        Self { client, binaries: binaries.to_owned(), url, _process: process, directory }
    }

    pub(super) async fn revision(&mut self) -> i64 {
        Position::read(&mut self.client).await.expect("a position").revision
    }

    pub(super) async fn pairs(&self) -> Vec<Pair> {
        let mut reader = self.client.kv_client().max_decoding_message_size(usize::MAX);
        let all = reader.get("", Some(GetOptions::new().with_all_keys())).await.expect("all keys");
        let pairs = all.kvs().iter().map(|pair| {
            let (key, value) = (pair.key().to_vec(), pair.value().to_vec());
            (key, value, pair.create_revision(), pair.mod_revision(), pair.version(), pair.lease())
        });
        pairs.collect()
    }

    pub(super) async fn snapshot(&self) -> Vec<u8> {
        let path = self.directory.path().join("saved.db");
        let mut save = Command::new(self.binaries.join("etcdctl"));
        run(save.args(["--endpoints", &self.url, "snapshot", "save"]).arg(&path)).await;
        fs::read(path).expect("the snapshot")
    }

    pub(super) fn measure(&self, from: i64, to: i64) -> Backlog {
        Backlog::measure(&self.directory.path().join("data"), from, to).unwrap_or(Backlog::Unknown)
    }

    /// Waits until the member has written `to` to its file.
    pub(super) async fn backlog(&self, from: i64, to: i64) -> Backlog {
        until("the backlog is known", async || {
            Some(self.measure(from, to)).filter(|backlog| *backlog != Backlog::Unknown)
        })
        .await
    }

    pub(super) async fn delta(&self, entry: &Entry) -> Result<Vec<u8>, CaptureError> {
        let (sender, mut chunks) = mpsc::channel(4);
        let collect = async {
            let mut content = Vec::new();
            while let Some(chunk) = chunks.recv().await {
                content.extend(chunk);
            }
            content
        };
        let (captured, content) =
            tokio::join!(Box::pin(capture(&self.client, entry, sender)), collect);
        captured.map(|()| content)
    }
}

pub(super) fn entry(kind: EntryKind, at_s: i64, from: i64, to: i64) -> Entry {
    let timeline = Timeline { membership: "a".to_owned(), epoch: 0 };
    Entry { at_s, kind, timeline, from, to }
}

/// The snapshot that a replay produces.
pub(super) fn replayed(
    snapshot: &[u8],
    deltas: &[u8],
    target: i64,
) -> Result<Vec<u8>, store::database::ReplayError> {
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(file.path(), snapshot).expect("space");
    store::database::replay(file.path(), deltas, target)?;
    Ok(fs::read(file.path()).expect("the result"))
}
