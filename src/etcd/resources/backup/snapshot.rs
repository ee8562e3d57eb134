//! Snapshots that are taken during an apply. The helper reads the snapshot from a member, and the
//! provider encrypts and stores it, so the hosts need no access to the bucket.

use host::{
    Client,
    proto::{
        BackUpRequest, EtcdQuery, ReadSnapshotRequest, SnapshotSource, read_snapshot_response::Part,
    },
    rpc,
};
use model::{Attr, Diagnostics};
use planner::{
    backup::{
        BackupName, ClusterIdentity, Compression, Destination, Encryption, Listed, LocalDirectory,
        Manifest, Storage, folder,
    },
    config::cluster_handle::ClusterHandle,
    etcd_backup_schedule::{Cluster, once},
    etcd_cluster::spec::server_name,
    name::NodeKey,
};
use runtime::{diagnostics::HostError, progress::Progress};
use store::{Bucket, Credentials, Destinations, Directory, Written, back_up};
use tokio::sync::mpsc;
use tonic::{Response, Status};

use crate::{
    backup::{bucket, local_directory},
    clock::now_ms,
    config::cluster_handle,
    remote::hosts::Hosts,
};

/// Maximum number of bytes to accept from a host. No etcd database comes close.
const MAX_BYTES: u64 = 100 << 30;

/// Number of chunks that can be queued for encryption.
const QUEUED_CHUNKS: usize = 32;

/// Parses and validates the destination. All of its attributes must be known.
pub(crate) fn destination(
    storage: &Storage,
    local: &LocalDirectory,
) -> Result<Destination, Diagnostics> {
    let mut diagnostics = bucket::check(storage);
    let found = storage.destination(local.directory.cloned(), &mut diagnostics);
    if diagnostics.has_errors() {
        return Err(diagnostics);
    }
    found.ok_or(diagnostics)
}

pub(crate) struct Taken {
    pub(crate) written: Written,
    /// The location, for display.
    pub(crate) location: String,
}

/// The opened bucket and directory of a destination.
pub(crate) struct Store {
    bucket: Option<Bucket>,
    folder: String,
    directory: Option<Directory>,
}

impl Store {
    /// Opens the destination for a cluster's backups, without sending any request.
    pub(crate) async fn open(
        to: &Destination,
        credentials: Option<&Credentials>,
        cluster: &Cluster,
    ) -> Result<Self, store::Error> {
        let prefix = to.s3.as_ref().map_or("", |s3| &s3.prefix);
        let directory = to.directory.as_ref();
        Ok(Self {
            bucket: match &to.s3 {
                Some(s3) => Some(Bucket::open(s3, credentials).await?),
                None => None,
            },
            folder: folder(prefix, &cluster.name),
            directory: directory.map(|path| {
                Directory::new(local_directory::resolve(path).join(cluster.name.as_str()))
            }),
        })
    }

    /// Lists the bucket, or the directory if there is no bucket.
    pub(crate) async fn list(&self) -> Result<Vec<Listed>, store::Error> {
        match (&self.bucket, &self.directory) {
            (Some(bucket), _) => bucket.list(&self.folder).await,
            (None, Some(directory)) => directory.list(),
            (None, None) => Ok(Vec::new()),
        }
    }

    pub(crate) fn places(&self) -> Destinations<'_> {
        Destinations {
            bucket: self.bucket.as_ref(),
            folder: &self.folder,
            directory: self.directory.as_ref(),
        }
    }
}

/// Takes a snapshot through the first reachable host. `handle` is the cluster's `cluster`
/// attribute. `label` takes the place of the schedule's name in the file name.
pub(crate) async fn take(
    hosts: &Hosts,
    handle: &Attr<ClusterHandle>,
    to: &Destination,
    credentials: Option<&Credentials>,
    kms_credentials: Option<&Credentials>,
    label: &str,
) -> Result<Taken, HostError> {
    let refused =
        |why: &str| HostError::refused(why.to_owned(), "Run an apply with -refresh-only first.");
    let cluster = cluster_handle::identify(handle, &mut Diagnostics::new())
        .ok_or_else(|| refused("the state does not identify the cluster"))?;
    let store = Store::open(to, credentials, &cluster).await?;
    let mut unreachable = None;
    for key in hosts.keys() {
        let Some(request) = request(&cluster, key) else {
            continue;
        };
        let read = |client| {
            Box::pin(receive(client, request.clone(), &cluster, &store, to, kms_credentials, label))
        };
        let taken = Bucket::with_md5_fallback(store.places().bucket, || {
            hosts.call(key, "ReadSnapshot", read)
        })
        .await;
        match taken {
            Err(error) if error.is_unreachable() => unreachable = Some(error),
            taken => {
                let written = taken??;
                // One copy is not enough: it may be on a CI runner that is about to be deleted.
                if let Some(error) = written.lost {
                    return Err(error.into());
                }
                let location = store.places().path(&written.name);
                return Ok(Taken { written, location });
            }
        }
    }
    Err(unreachable.unwrap_or_else(|| refused("none of the nodes is a member of the cluster")))
}

/// Takes a snapshot and stores it on a node's host, in the layout that a schedule's `directory`
/// has.
pub(crate) async fn take_on_host(
    hosts: &Hosts,
    handle: &Attr<ClusterHandle>,
    node: &NodeKey,
    encryption: Encryption,
    compression: Compression,
) -> Result<Taken, HostError> {
    let cluster = cluster_handle::identify(handle, &mut Diagnostics::new());
    let job = cluster.and_then(|cluster| once(&cluster, node, encryption, compression));
    let job = job.ok_or_else(|| {
        HostError::refused(
            format!("the cluster has no node \"{node}\""),
            "Set node to one of the cluster's node keys.",
        )
    })?;
    let request =
        BackUpRequest { job: serde_json::to_string(&job).expect("a job serializes to JSON") };
    let taking = hosts.call(node, "BackUp", rpc!(back_up, request));
    let progress = Progress::bytes(format!("saving a snapshot on node {node}"));
    let subject = (job.cluster.as_str(), None);
    let answer = progress.follow(&hosts.node(node).await?, subject, taking).await?;
    let manifest: Result<Manifest, _> = serde_json::from_str(&answer.manifest);
    let folder = format!("{}/{}/", job.directory.unwrap_or_default(), job.cluster);
    let name = answer.path.strip_prefix(&folder).and_then(BackupName::parse);
    let (manifest, (name, _)) = manifest.ok().zip(name).ok_or_else(|| {
        HostError::refused(
            format!("the host of node \"{node}\" did not report the snapshot that it wrote"),
            String::new(),
        )
    })?;
    Ok(Taken {
        location: format!("{} on {}", host::sanitize(&answer.path), hosts.target(node).host),
        written: Written { name, manifest, lost: None },
    })
}

/// The request that makes the helper on node `here` query the members with its local client
/// certificate.
fn request(cluster: &Cluster, here: &NodeKey) -> Option<ReadSnapshotRequest> {
    let own = cluster.members.get(here)?;
    let queries = cluster.members.iter().map(|(node, member)| {
        let query = EtcdQuery {
            endpoint: member.url.clone(),
            ca_path: own.tls.ca_file.clone(),
            certificate_path: own.tls.certificate_file.clone(),
            key_path: own.tls.key_file.clone(),
            server_name: server_name(&cluster.client_name, &own.tls.ca_file),
            ..EtcdQuery::default()
        };
        (node.to_string(), query)
    });
    Some(ReadSnapshotRequest {
        cluster: cluster.name.to_string(),
        node: here.to_string(),
        members: queries.collect(),
        configuration_file: own.configuration_file.clone(),
        data_path: String::new(),
    })
}

/// Stores a snapshot while a host streams it.
async fn receive(
    mut client: Client,
    request: ReadSnapshotRequest,
    cluster: &Cluster,
    store: &Store,
    to: &Destination,
    kms_credentials: Option<&Credentials>,
    label: &str,
) -> Result<Response<Result<Written, store::Error>>, Status> {
    let mut stream = client.read_snapshot(request).await?.into_inner();
    let first = stream.message().await?.and_then(|message| message.part);
    let Some(Part::Source(source)) = first else {
        return Err(Status::internal("the snapshot stream does not start with its metadata"));
    };
    let (sender, snapshot) = mpsc::channel(QUEUED_CHUNKS);
    let progress = Progress::bytes(format!("saving a snapshot of node {}", source.node));
    let total = source.size;
    let reading = async move {
        let mut size = 0;
        while let Some(message) = stream.message().await? {
            let Some(Part::Chunk(chunk)) = message.part else {
                continue;
            };
            size += chunk.len() as u64;
            if size > MAX_BYTES {
                return Err(Status::internal("the snapshot is larger than 100 GiB"));
            }
            progress.at(size, Some(total));
            // The writer failed and returns its own error.
            if sender.send(chunk.to_vec()).await.is_err() {
                break;
            }
        }
        Ok(())
    };
    let draft = Manifest { compression: to.compression, ..draft(cluster, source) };
    let writing = back_up(store.places(), label, &to.encryption, kms_credentials, draft, snapshot);
    let (read, written) = tokio::join!(reading, writing);
    read?;
    Ok(Response::new(written))
}

fn draft(cluster: &Cluster, source: SnapshotSource) -> Manifest {
    let history = ClusterIdentity { id: &cluster.id, incarnation: source.incarnation }.to_string();
    Manifest {
        client_name: cluster.client_name.clone(),
        etcd_version: source.version,
        revision_at_least: source.revision,
        // The size determines the part size of the upload.
        size: source.size.min(MAX_BYTES),
        limits: source.limits.into_iter().collect(),
        revoked: Some(formats::pki::revocation::from_wire(&source.revoked)),
        has_quorum: Some(true),
        ..Manifest::draft(cluster.name.as_str(), &history, &source.node, now_ms())
    }
}
