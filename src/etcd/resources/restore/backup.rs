//! A located backup, and how to read it.

use std::{
    collections::BTreeSet,
    io::{self, Cursor, Read},
    path::{Path, PathBuf},
    sync::Arc,
};

use formats::pki::serial::Serial;
use host::{
    Node,
    proto::{ReadSnapshotRequest, ReadSnapshotResponse, read_snapshot_response::Part},
};
use planner::{
    backup::{Manifest, access::Rules},
    observation::facts::DatabaseFact,
};
use store::{
    Bucket, DecryptingReader, FileKey, Kms, Link, Salted, WithChecksum, check_envelope,
    open_envelope,
};
use tokio::{
    io::{AsyncRead, AsyncWriteExt, duplex},
    runtime::Handle,
    sync::{OnceCell, mpsc},
    task::JoinHandle,
};

/// The task that feeds a reader.
type Decryption = JoinHandle<Result<(), String>>;

/// Size of one read, in bytes.
const CHUNK_BYTES: usize = 256 << 10;

/// Enough for the header of an `age` file with hundreds of recipients, in bytes.
const HEADER_BYTES: usize = 64 << 10;

/// Largest file that is decrypted as a whole, in bytes.
const MAX_ENVELOPE_BYTES: u64 = 32 << 30;

/// Where a backup is stored.
pub(super) enum Place {
    Bucket {
        bucket: Bucket,
        path: String,
    },
    File(PathBuf),
    /// A data directory on a host.
    Disk {
        node: Node,
        path: String,
    },
}

/// How a backup is decrypted.
pub(super) enum Key {
    /// It is not encrypted.
    None,
    /// An identity of `age`.
    Identity(String),
    /// KMS, which holds the data key of an etcd-ansible backup.
    Envelope(Kms),
    /// The passphrase of an etcd-ansible backup.
    Salted(String),
}

pub(crate) struct Backup {
    pub(super) place: Place,
    /// The name shown to the user.
    pub(crate) name: String,
    /// `None` for a file without a manifest.
    pub(crate) manifest: Option<Manifest>,
    pub(super) key: Key,
    /// The plaintext of a backup that cannot be decrypted as a stream.
    pub(super) whole: OnceCell<Arc<[u8]>>,
    /// The key of this one object, once its header has been read.
    pub(super) file_key: OnceCell<FileKey>,
    /// Size of the file or object in bytes, once it is verified.
    pub(super) stored_size: u64,
    /// Set for an offline backup of etcd-ansible, which is a database file without the checksum of
    /// a snapshot: the SHA-256 of that file, or empty if it is unknown.
    pub(crate) offline_sha256: Option<String>,
    pub(crate) replay: Replay,
    pub(crate) saved: Saved,
    /// When the bucket received it, or etcd last wrote to its disk, in Unix seconds.
    pub(crate) written_s: Option<i64>,
    /// The revision of the newest snapshot in the bucket, or 0.
    pub(crate) newest_revision: i64,
    /// The highest incarnation of the restored cluster in the bucket.
    pub(crate) listed_incarnation: u32,
    /// Whether the bucket shows that it is from the restored cluster or one of its ancestors.
    pub(crate) is_of_lineage: bool,
}

/// The newest saved users, roles and revocations of the cluster.
#[derive(Default)]
pub(crate) struct Saved {
    /// The revoked serial numbers; `None` if there is no record.
    pub(crate) revoked: Option<BTreeSet<Serial>>,
    /// The users and roles, with the time of their record, in Unix milliseconds.
    pub(crate) rules: Option<(Rules, i64)>,
    /// Why a record could not be used. That must not prevent a recovery.
    pub(crate) error: Option<String>,
    /// The ID of another cluster that has saved its users and roles more recently.
    pub(crate) newer_id: Option<String>,
}

impl Saved {
    /// Whether there is a record, but its users and roles cannot be used.
    pub(crate) fn lacks_rules(&self) -> bool {
        self.rules.is_none() && self.error.is_some()
    }
}

/// What follows the snapshot in a point-in-time recovery.
#[derive(Default)]
pub(crate) struct Replay {
    /// The deltas, in the order in which they are applied.
    pub(crate) deltas: Vec<Backup>,
    /// The last revision to apply.
    pub(crate) revision: i64,
    /// The first known time after that revision was written, in Unix seconds. `None` if only the
    /// snapshot is restored.
    pub(crate) written_by_s: Option<i64>,
    /// The recovery point that was chosen for a time, or the newest one, in Unix seconds.
    pub(crate) point_s: Option<i64>,
    /// Sentences for the plan.
    pub(crate) remarks: Vec<String>,
    /// Describes the writes after the recovery point, for the plan.
    pub(crate) lost_writes: Option<String>,
}

type ChunkReader = mpsc::Receiver<io::Result<Vec<u8>>>;

impl Backup {
    /// The database of a data directory. Like an offline backup, it has no checksum yet.
    pub(crate) fn on_disk(node: Node, name: String, database: &DatabaseFact) -> Self {
        Self {
            place: Place::Disk { node, path: database.path.clone() },
            name,
            manifest: None,
            key: Key::None,
            whole: OnceCell::new(),
            file_key: OnceCell::new(),
            newest_revision: 0,
            stored_size: database.size_bytes,
            offline_sha256: Some(String::new()),
            replay: Replay::default(),
            saved: Saved::default(),
            written_s: database.modified_ms.map(|at_ms| at_ms / 1000),
            listed_incarnation: 0,
            is_of_lineage: false,
        }
    }

    pub(crate) fn is_on_disk(&self) -> bool {
        matches!(self.place, Place::Disk { .. })
    }

    /// Approximate size of the database in bytes, if it is known before reading.
    pub(crate) fn size(&self) -> u64 {
        let manifest = self.manifest.as_ref();
        manifest.map_or(self.stored_size, |manifest| manifest.size)
    }

    /// Checks what the start of the backup shows: that it exists, that the key decrypts it, and
    /// that it is not shorter than its content. Hosts check the content before a member is stopped.
    pub(super) async fn verified(mut self) -> Result<Self, store::Error> {
        let (head, size) = match &self.place {
            Place::Bucket { bucket, path } => bucket.head(path, CHUNK_BYTES).await?,
            Place::File(path) => file_head(path).map_err(|error| unreadable(path, &error))?,
            // The host has already read this database.
            Place::Disk { .. } => return Ok(self),
        };
        match &self.key {
            Key::None => {}
            Key::Identity(identity) => DecryptingReader::check(head, identity)?,
            Key::Envelope(kms) => check_envelope(&head, kms).await?,
            Key::Salted(passphrase) => Salted::new(&head[..], passphrase)?.check()?,
        }
        // A store that sends no Content-Length reports 0. A backup that was re-encrypted does not
        // have its `object_size`.
        if let Some(manifest) = &self.manifest
            && (1..manifest.min_object_size()).contains(&size)
        {
            let why =
                format!("it has {size} bytes, but its manifest records {}", manifest.object_size);
            let doing = format!("checking {}", self.name);
            return Err(store::Error::new(store::ErrorKind::Damaged, doing, why));
        }
        // An operator has appended the checksum already. This is how etcdutl detects it.
        if matches!(self.key, Key::None) && size % 512 == 32 {
            self.offline_sha256 = None;
        }
        self.stored_size = size;
        Ok(self)
    }

    /// SHA-256 of the database; empty if only the snapshot itself contains it.
    pub(crate) fn sha256(&self) -> String {
        let recorded = self.manifest.as_ref().map(|manifest| &manifest.sha256);
        recorded.or(self.offline_sha256.as_ref()).cloned().unwrap_or_default()
    }

    /// When the cluster had the restored data, in Unix milliseconds.
    pub(crate) fn point_ms(&self) -> Option<i64> {
        let of_deltas = self.replay.point_s.or(self.replay.written_by_s).map(|at_s| at_s * 1000);
        let taken = self.manifest.as_ref().map(|manifest| manifest.taken_ms);
        of_deltas.or(taken).or_else(|| self.written_s.map(|at_s| at_s * 1000))
    }

    /// The key with which a host can decrypt this one backup, if it can download it at all.
    pub(crate) async fn file_key(&self) -> Result<Option<&FileKey>, store::Error> {
        let (Place::Bucket { bucket, path }, Key::Identity(identity), None) =
            (&self.place, &self.key, &self.offline_sha256)
        else {
            return Ok(None);
        };
        let read = || async { FileKey::of(&bucket.head(path, HEADER_BYTES).await?.0, identity) };
        self.file_key.get_or_try_init(read).await.map(Some)
    }

    /// What a host needs to download and decrypt this one backup by itself, if that is possible.
    /// Each call signs a new link.
    pub(crate) async fn access(&self) -> Result<Option<(Link, &FileKey)>, store::Error> {
        let (Place::Bucket { bucket, path }, Some(key)) = (&self.place, self.file_key().await?)
        else {
            return Ok(None);
        };
        Ok(bucket.link(path).await.map(|link| (link, key)))
    }

    /// Streams the decrypted snapshot. On failure the reader ends early, and the task returns the
    /// error.
    pub(crate) async fn read(
        &self,
    ) -> Result<(impl AsyncRead + Send + Unpin + use<>, Decryption), store::Error> {
        let content: Box<dyn FnOnce() -> Result<Box<dyn Read>, String> + Send> = match &self.key {
            Key::Envelope(kms) => {
                let whole = self.whole.get_or_try_init(|| self.open_whole(kms)).await?;
                let whole = Cursor::new(Arc::clone(whole));
                Box::new(|| Ok(Box::new(whole)))
            }
            Key::Identity(identity) => {
                let pieces = self.pieces().await?;
                let identity = identity.clone();
                Box::new(move || {
                    let opened = DecryptingReader::new(pieces, &identity);
                    opened.map(|opened| Box::new(opened) as _).map_err(|error| error.to_string())
                })
            }
            Key::Salted(passphrase) => {
                let pieces = self.pieces().await?;
                let passphrase = passphrase.clone();
                Box::new(move || {
                    Salted::new(store::ChunkReader::new(pieces), &passphrase)
                        .map(|opened| Box::new(opened) as _)
                        .map_err(|error| error.to_string())
                })
            }
            Key::None => {
                let pieces = self.pieces().await?;
                Box::new(|| Ok(Box::new(store::ChunkReader::new(pieces))))
            }
        };
        let is_offline = self.offline_sha256.is_some();
        let (reader, mut writer) = duplex(CHUNK_BYTES);
        let feeding = tokio::task::spawn_blocking(move || {
            let mut content = content()?;
            let mut piece = vec![0; CHUNK_BYTES];
            if is_offline {
                content = Box::new(WithChecksum::new(content));
            }
            loop {
                let count = content.read(&mut piece).map_err(|error| error.to_string())?;
                let given = Handle::current().block_on(writer.write_all(&piece[..count]));
                // The receiver is dropped when the host stops reading, and the host reports why.
                if count == 0 || given.is_err() {
                    return Ok(());
                }
            }
        });
        Ok((reader, feeding))
    }

    async fn open_whole(&self, kms: &Kms) -> Result<Arc<[u8]>, store::Error> {
        let file = match &self.place {
            Place::Bucket { bucket, path } => bucket.read(path, MAX_ENVELOPE_BYTES).await?,
            Place::File(path) => {
                let file = path.clone();
                let read =
                    tokio::task::spawn_blocking(move || input::read(file, MAX_ENVELOPE_BYTES))
                        .await;
                read.expect("reading a file does not panic")
                    .map_err(|error| unreadable(path, &error))?
            }
            Place::Disk { .. } => unreachable!("a data directory is not encrypted"),
        };
        open_envelope(file, kms).await.map(Arc::from)
    }

    /// Streams the stored bytes.
    async fn pieces(&self) -> Result<ChunkReader, store::Error> {
        match &self.place {
            Place::Bucket { bucket, path } => bucket.pieces(path).await,
            Place::File(path) => {
                let (sender, pieces) = mpsc::channel(4);
                let path = path.clone();
                tokio::task::spawn_blocking(move || {
                    if let Err(error) = read_file(&path, &sender) {
                        let _ = sender.blocking_send(Err(error));
                    }
                });
                Ok(pieces)
            }
            Place::Disk { node, path } => {
                let request = ReadSnapshotRequest {
                    data_path: path.clone(),
                    ..ReadSnapshotRequest::default()
                };
                let response = node.client().read_snapshot(request).await;
                let stream = response.map_err(|status| {
                    let mut error = unreadable(Path::new(path), &failure(&status));
                    if host::is_lost(&status) {
                        error.kind = store::ErrorKind::Unreachable;
                    }
                    error
                })?;
                let (sender, pieces) = mpsc::channel(4);
                tokio::spawn(forward_chunks(stream.into_inner(), sender));
                Ok(pieces)
            }
        }
    }
}

fn failure(status: &tonic::Status) -> io::Error {
    io::Error::other(host::sanitize(status.message()))
}

async fn forward_chunks(
    mut stream: tonic::Streaming<ReadSnapshotResponse>,
    sender: mpsc::Sender<io::Result<Vec<u8>>>,
) {
    while let Some(message) = stream.message().await.transpose() {
        let piece = match message.map(|message| message.part) {
            Ok(Some(Part::Chunk(chunk))) => Ok(chunk.to_vec()),
            Ok(_) => continue,
            Err(status) => Err(failure(&status)),
        };
        if sender.send(piece).await.is_err() {
            return;
        }
    }
}

/// Reads a file that accompanies a backup. Returns `None` if it is missing or inaccessible.
pub(super) fn read_sidecar_file(
    path: &Path,
    max_bytes: u64,
) -> Result<Option<Vec<u8>>, store::Error> {
    use io::ErrorKind::{FileTooLarge, TimedOut};
    match input::read(path, max_bytes) {
        Err(error) if matches!(error.kind(), FileTooLarge | TimedOut) => {
            Err(unreadable(path, &error))
        }
        read => Ok(read.ok()),
    }
}

fn unreadable(path: &Path, error: &io::Error) -> store::Error {
    let doing = format!("reading {}", path.display());
    store::Error::new(store::ErrorKind::Other, doing, error.to_string())
}

/// The first bytes of a file, and its total size.
fn file_head(path: &Path) -> io::Result<(Vec<u8>, u64)> {
    let file = std::fs::File::open(path)?;
    let mut head = Vec::new();
    let size = file.metadata()?.len();
    file.take(CHUNK_BYTES as u64).read_to_end(&mut head)?;
    Ok((head, size))
}

fn read_file(path: &Path, sender: &mpsc::Sender<io::Result<Vec<u8>>>) -> io::Result<()> {
    let mut file = std::fs::File::open(path)?;
    loop {
        let mut piece = vec![0; CHUNK_BYTES];
        let count = file.read(&mut piece)?;
        piece.truncate(count);
        if count == 0 || sender.blocking_send(Ok(piece)).is_err() {
            return Ok(());
        }
    }
}
