//! Transfers one file to several storages concurrently: once per shared storage, and once per node
//! for local storages.

use std::collections::BTreeMap;

use futures::future::join_all;
use tokio::time::Instant;
use tracing::debug;

use crate::{Client, ContentKind, Download, Error, ErrorKind, Source, Upload, Volume, Watch};

/// A storage on a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeStorage {
    pub node: String,
    pub storage: String,
}

/// How a file reaches a node.
#[derive(Clone, Debug)]
pub enum Transfer {
    /// The client uploads it.
    Upload(Source),
    /// The node downloads it.
    Download {
        url: String,
        /// The expected SHA-256 of the download, in hexadecimal.
        sha256: Option<String>,
        /// The expected size, if known.
        size_bytes: Option<u64>,
    },
}

/// A file to transfer to several targets.
#[derive(Clone, Debug)]
pub struct Distribution {
    pub targets: Vec<NodeStorage>,
    pub content: ContentKind,
    pub file_name: String,
    pub transfer: Transfer,
    /// Whether an existing file may be overwritten.
    pub is_replacing: bool,
    /// How often an interrupted transfer is restarted.
    pub restarts: u32,
    pub deadline: Instant,
}

/// The result for one target.
#[derive(Debug)]
pub struct Outcome {
    pub target: NodeStorage,
    pub result: Result<Placed, Error>,
}

/// A successfully stored file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placed {
    pub volume: Volume,
    /// The node that received the transfer. On a shared storage, it may differ from the target's
    /// node.
    pub through: String,
}

/// Transfers a file to all targets. A failed target does not stop the others. Outcomes are in the
/// order of the targets.
pub async fn distribute(
    client: &Client,
    distribution: &Distribution,
    watch: Option<Watch>,
) -> Vec<Outcome> {
    let statuses = distribution.targets.iter().map(async |target| {
        let status = client.storage_status(&target.node, &target.storage).await;
        (target.clone(), status)
    });
    // Group the nodes of each shared storage. Nodes with their own endpoint are tried first.
    let mut shared: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut unshared: Vec<NodeStorage> = Vec::new();
    let mut outcomes: Vec<Outcome> = Vec::new();
    for (target, status) in join_all(statuses).await {
        match status {
            Ok(status) if status.is_shared => {
                shared.entry(target.storage).or_default().push(target.node);
            }
            Ok(_) => unshared.push(target),
            Err(error) => outcomes.push(Outcome { target, result: Err(error) }),
        }
    }
    let single = unshared.into_iter().map(async |target| {
        let result = send(client, distribution, &target, watch.clone()).await;
        vec![Outcome { target, result }]
    });
    let groups = shared.into_iter().map(async |(storage, mut nodes)| {
        nodes.sort_by_key(|node| !client.is_direct(node));
        send_to_shared_storage(client, distribution, &storage, nodes, watch.clone()).await
    });
    let (single, groups) = futures::future::join(join_all(single), join_all(groups)).await;
    outcomes.extend(single.into_iter().chain(groups).flatten());
    let place = |outcome: &Outcome| {
        distribution.targets.iter().position(|target| *target == outcome.target)
    };
    outcomes.sort_by_key(place);
    outcomes
}

/// Transfers the file through the first node that succeeds, then waits until the other nodes list
/// it.
async fn send_to_shared_storage(
    client: &Client,
    distribution: &Distribution,
    storage: &str,
    nodes: Vec<String>,
    watch: Option<Watch>,
) -> Vec<Outcome> {
    let outcome = |node: &str, result| Outcome {
        target: NodeStorage { node: node.to_owned(), storage: storage.to_owned() },
        result,
    };
    let mut outcomes = Vec::new();
    let mut nodes = nodes.into_iter();
    let mut through = None;
    while let Some(node) = nodes.next() {
        let target = NodeStorage { node: node.clone(), storage: storage.to_owned() };
        let result = send(client, distribution, &target, watch.clone()).await;
        match &result {
            Ok(placed) => through = Some(placed.clone()),
            // The error is specific to this node.
            Err(error) if is_node_specific(error) => {
                debug!(node, storage, error = %error.kind(), "trying another node");
                outcomes.push(outcome(&node, result));
                continue;
            }
            Err(error) => {
                let error = error.clone();
                let rest = nodes.by_ref();
                outcomes.extend(rest.map(|other| outcome(&other, Err(error.clone()))));
            }
        }
        outcomes.push(outcome(&node, result));
        break;
    }
    let Some(placed) = through else {
        return outcomes;
    };
    let others = nodes.map(async |node| {
        let size_bytes = Some(placed.volume.size_bytes);
        let Distribution { content, file_name, .. } = distribution;
        let result = client
            .read_back(&node, storage, *content, file_name, size_bytes)
            .await
            .map(|volume| Placed { volume, through: placed.through.clone() });
        outcome(&node, result)
    });
    outcomes.extend(join_all(others).await);
    outcomes
}

/// Whether another node with the same storage might succeed.
fn is_node_specific(error: &Error) -> bool {
    error.is_transient()
        || matches!(
            error.kind(),
            ErrorKind::NotFound { .. }
                | ErrorKind::StorageUnavailable { .. }
                | ErrorKind::Server { .. }
        )
}

async fn send(
    client: &Client,
    distribution: &Distribution,
    target: &NodeStorage,
    watch: Option<Watch>,
) -> Result<Placed, Error> {
    let NodeStorage { node, storage } = target.clone();
    let through = node.clone();
    let Distribution { content, file_name, deadline, .. } = distribution.clone();
    let volume = match &distribution.transfer {
        Transfer::Upload(source) => {
            let upload = Upload {
                node,
                storage,
                content,
                file_name,
                is_replacing: distribution.is_replacing,
                restarts: distribution.restarts,
                deadline,
            };
            client.upload(&upload, source, watch).await?
        }
        Transfer::Download { url, sha256, size_bytes } => {
            let download = Download {
                node: node.clone(),
                storage: storage.clone(),
                content,
                file_name: file_name.clone(),
                url: url.clone(),
                sha256: sha256.clone(),
                size_bytes: *size_bytes,
                deadline,
            };
            match client.download_url(&download, watch.clone()).await {
                // A download never overwrites a file, and keeps one that has the right checksum.
                Err(error)
                    if distribution.is_replacing
                        && matches!(error.kind(), ErrorKind::Exists { .. }) =>
                {
                    let removal = client.delete(&node, &storage, content, &file_name, deadline);
                    removal.await?;
                    client.download_url(&download, watch).await?
                }
                result => result?,
            }
        }
    };
    Ok(Placed { volume, through })
}
