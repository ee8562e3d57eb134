//! Snapshots that are taken by an apply. The helper on a host reads one from a member; it is encrypted and written from
//! here, so that the hosts need no right to a bucket.

use host::{
    Client,
    proto::{
        BackUpRequest, EtcdQuery, ReadSnapshotRequest, SnapshotSource, read_snapshot_response::Part,
    },
};
use planner::{
    backup::{BackupName, Destination, Encryption, Listed, Manifest, folder},
    etcd_backup_schedule::{Cluster, once},
    etcd_cluster::server_name,
    name::NodeKey,
    problem::Problems,
};
use store::{Bucket, Credentials, Directory, Places, Written, back_up};
use tf_plugin::{Attribute, Diagnostics, Type, Value};
use tokio::sync::mpsc;
use tonic::{Response, Status};

use crate::{
    bucket, cluster,
    common::{now_ms, text},
    hosts::Hosts,
    local_directory,
    report::HostError,
};

/// Most bytes that a host may send: no database of etcd comes near.
const MOST: u64 = 100 << 30;

/// Pieces that wait to be encrypted.
const PIECES: usize = 32;

/// Where it goes, beside the block `s3`, and its encryption.
pub(crate) fn attributes() -> Vec<Attribute> {
    let mut attributes = vec![Attribute::optional(
        "directory",
        Type::String,
        "Directory on the machine that runs this, beside the bucket or instead of one. A relative path starts at the \
         working directory, which under Terragrunt is its cache: use an absolute path there.",
    )];
    attributes.extend(bucket::key_attributes("The caller needs"));
    attributes
}

/// Reads these. Everything in them must be known.
///
/// # Errors
/// What is wrong with them.
pub(crate) fn destination(values: &Value) -> Result<Destination, Problems> {
    let (mut problems, s3) = (bucket::check(values), values.get("s3"));
    let s3 = s3.as_map().map(|_| bucket::read(s3));
    let directory = text(values, "directory");
    let found = Destination::read(s3.as_ref(), directory, &bucket::keys(values), &mut problems);
    found.filter(|_| !problems.has_errors()).ok_or(problems)
}

/// A snapshot that was taken.
pub(crate) struct Taken {
    pub(crate) written: Written,
    /// Where it lies, for people.
    pub(crate) location: String,
}

/// Places that can be used now.
pub(crate) struct Store {
    bucket: Option<Bucket>,
    folder: String,
    directory: Option<Directory>,
}

impl Store {
    /// Opens the places of a destination for the backups of a cluster; nothing is asked yet.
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

    /// What is in the first of them.
    pub(crate) async fn list(&self) -> Result<Vec<Listed>, store::Error> {
        match (&self.bucket, &self.directory) {
            (Some(bucket), _) => bucket.list(&self.folder).await,
            (None, Some(directory)) => directory.list(),
            (None, None) => Ok(Vec::new()),
        }
    }

    pub(crate) fn places(&self) -> Places<'_> {
        Places {
            bucket: self.bucket.as_ref(),
            folder: &self.folder,
            directory: self.directory.as_ref(),
        }
    }
}

/// Takes a snapshot of a cluster, whose attribute `cluster` is given, through the first of its hosts that answers.
/// `called` stands in its name where backups of a schedule have that of the schedule.
///
/// # Errors
/// No host answers, no member can give one, or it was not written. Then there is none.
pub(crate) async fn take(
    hosts: &Hosts,
    handle: &Value,
    to: &Destination,
    credentials: Option<&Credentials>,
    called: &str,
) -> Result<Taken, HostError> {
    let refused = |why: &str| HostError::Refused {
        why: why.to_owned(),
        hint: "Run `tofu apply -refresh-only` first.".to_owned(),
    };
    let cluster = cluster::identify(handle, &mut Diagnostics::new())
        .ok_or_else(|| refused("the state does not say which cluster it is"))?;
    let store = Store::open(to, credentials, &cluster).await?;
    let mut unreachable = None;
    for key in hosts.keys() {
        let Some(request) = request(&cluster, key) else {
            continue;
        };
        let taken = hosts
            .call(key, "ReadSnapshot", |client| {
                Box::pin(receive(
                    client,
                    request,
                    &cluster,
                    &store,
                    to,
                    credentials,
                    called,
                ))
            })
            .await;
        match taken {
            Err(error) if error.is_unreachable() => unreachable = Some(error),
            taken => {
                let written = taken??;
                // The other copy may lie on a runner of CI that is gone in a minute.
                if let Some(error) = written.lost {
                    return Err(error.into());
                }
                let location = store.places().path(&written.name);
                return Ok(Taken { written, location });
            }
        }
    }
    Err(unreachable.unwrap_or_else(|| refused("none of its hosts is known")))
}

/// Takes a snapshot that stays on the host of a node, where that of a schedule with a directory would lie.
///
/// # Errors
/// What failed. Then there is none.
pub(crate) async fn take_on(
    hosts: &Hosts,
    handle: &Value,
    node: &NodeKey,
    encryption: Encryption,
) -> Result<Taken, HostError> {
    let cluster = cluster::identify(handle, &mut Diagnostics::new());
    let job = cluster.and_then(|cluster| once(&cluster, node, encryption));
    let job = job.ok_or_else(|| HostError::Refused {
        why: format!("the cluster has no member {node}"),
        hint: "Choose one of its node keys.".to_owned(),
    })?;
    let request = BackUpRequest {
        job: serde_json::to_string(&job).expect("texts and numbers are JSON"),
    };
    let answer = hosts
        .call(node, "BackUp", |mut client| async move {
            client.back_up(request).await
        })
        .await?;
    let manifest: Result<Manifest, _> = serde_json::from_str(&answer.manifest);
    let folder = format!("{}/{}/", job.directory.unwrap_or_default(), job.cluster);
    let name = answer
        .path
        .strip_prefix(&folder)
        .and_then(BackupName::parse);
    let (manifest, (name, _)) = manifest.ok().zip(name).ok_or_else(|| HostError::Refused {
        why: format!("the host of {node} does not say what it wrote"),
        hint: String::new(),
    })?;
    Ok(Taken {
        location: format!(
            "{} on {}",
            host::shown(&answer.path),
            hosts.target(node).host
        ),
        written: Written {
            name,
            manifest,
            lost: None,
        },
    })
}

/// How the helper on the host of a node asks the members, with the certificate that lies there.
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
    })
}

/// Writes a snapshot while a host sends it.
async fn receive(
    mut client: Client,
    request: ReadSnapshotRequest,
    cluster: &Cluster,
    store: &Store,
    to: &Destination,
    credentials: Option<&Credentials>,
    called: &str,
) -> Result<Response<Result<Written, store::Error>>, Status> {
    let mut stream = client.read_snapshot(request).await?.into_inner();
    let first = stream.message().await?.and_then(|message| message.part);
    let Some(Part::Source(source)) = first else {
        return Err(Status::internal("it does not say first what it sends"));
    };
    let (sender, snapshot) = mpsc::channel(PIECES);
    let reading = async move {
        let mut size = 0;
        while let Some(message) = stream.message().await? {
            let Some(Part::Chunk(piece)) = message.part else {
                continue;
            };
            size += piece.len() as u64;
            if size > MOST {
                return Err(Status::internal("it sends more than 100 GiB"));
            }
            // The writer has failed, and says why.
            if sender.send(piece.to_vec()).await.is_err() {
                break;
            }
        }
        Ok(())
    };
    let draft = draft(cluster, source);
    let writing = back_up(
        store.places(),
        called,
        &to.encryption,
        credentials,
        draft,
        snapshot,
    );
    let (read, written) = tokio::join!(reading, writing);
    read?;
    Ok(Response::new(written))
}

fn draft(cluster: &Cluster, source: SnapshotSource) -> Manifest {
    Manifest {
        client_name: cluster.client_name.clone(),
        etcd_version: source.version,
        revision_at_least: source.revision,
        // Parts are as large as this demands.
        size: source.size.min(MOST),
        limits: source.limits.into_iter().collect(),
        ..Manifest::draft(cluster.name.as_str(), &cluster.id, &source.node, now_ms())
    }
}
