//! Observes the factory, storages, tags and local files. Read-only.

use std::{collections::BTreeMap, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use planning::fact::Fact;
use registry::{Reference, Registries};
use talos_planner::{
    self as planner_artifact, Absent, ContentKind, Desired, Observed, ObservedStorage, ObservedTag,
    Query, Recorded, RecordedFile, Refused, Source, StorageTarget, Tagged, Transfer, listed,
};

use super::{
    cache,
    error::ArtifactError,
    factory::Factory,
    local_file,
    publish::{CONTENT_ANNOTATION, content_of},
};
use crate::{context::Context, services::Services};

/// How much to observe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Depth {
    /// Skips whatever is slow or makes the factory build something.
    Plan,
    /// Also resolves the digest of the factory's installer, and may request push access to a
    /// repository, which creates it on some registries.
    Apply,
}

impl Depth {
    /// How long to wait for another upload of the image. Any copy task may be that upload, so a
    /// plan waits less.
    fn copy_timeout(self) -> Duration {
        Duration::from_mins(match self {
            Self::Plan => 1,
            Self::Apply => 5,
        })
    }
}

/// Observes the current state. `before` supplies the record of earlier applies.
pub(super) async fn all(
    context: &Context,
    desired: &Desired,
    before: &Observed,
    depth: Depth,
) -> Observed {
    let mut observed = observe_once(context, desired, before, depth).await;
    if let Some(bytes) = observed.bytes(desired) {
        let storages = observed.storages.iter_mut();
        let waits = storages.flat_map(|(storage, nodes)| {
            nodes.iter_mut().map(move |(node, fact)| {
                wait_for_final_size(
                    &context.services,
                    desired,
                    (storage, node),
                    bytes.size_bytes,
                    fact,
                )
            })
        });
        // If the wait times out, the planner uses the size that was first observed.
        let _ = tokio::time::timeout(depth.copy_timeout(), join_all(waits)).await;
    }
    observed
}

/// Replaces the size of an image file that another upload is still writing with its final size.
async fn wait_for_final_size(
    services: &Services,
    desired: &Desired,
    (storage, node): (&str, &str),
    size_bytes: u64,
    fact: &mut Fact<ObservedStorage>,
) {
    let volume = desired.volume();
    let Some(Ok(client)) = services.proxmox() else {
        return;
    };
    let Fact::Known(actual) = &mut *fact else {
        return;
    };
    if actual.files.get(&volume).is_none_or(|size| *size >= size_bytes) {
        return;
    }
    let kind = proxmox_content(desired.content_kind());
    let settled = client.find_settled(node, storage, kind, &desired.file_name, size_bytes);
    match settled.await {
        Ok(Some(found)) => drop(actual.files.insert(volume, found.size_bytes)),
        Ok(None) => drop(actual.files.remove(&volume)),
        Err(error) => *fact = unknown(error),
    }
}

/// Converts to the Proxmox client's type.
pub(super) fn proxmox_content(kind: ContentKind) -> proxmox::ContentKind {
    kind.as_str().parse().expect("both types use Proxmox's names")
}

async fn observe_once(
    context: &Context,
    desired: &Desired,
    before: &Observed,
    depth: Depth,
) -> Observed {
    let services = &context.services;
    let tags = planner_artifact::tags(desired);
    let (
        schematics,
        cluster,
        (storages, missing_privileges, refused),
        tags,
        existing_manifests,
        local,
    ) = tokio::join!(
        schematics(services, desired),
        cluster(services, desired, before),
        storages(services, desired, before),
        observe_tags(services, &tags, depth),
        existing_manifests(services, desired, before),
        local_file::observe(desired, before),
    );
    let source_installer = match depth {
        Depth::Plan => None,
        Depth::Apply => source_installer(services, desired, before, &tags).await,
    };
    Observed {
        schematics,
        storages,
        tags,
        existing_manifests,
        source_installer,
        local,
        cached_image: before.cached_image.clone(),
        cached_installer: before.cached_installer.clone(),
        unfinished_uploads: cache::unfinished_uploads(&desired.content(), cluster.as_deref()),
        cluster,
        refused,
        missing_privileges,
        recorded: before.recorded.clone(),
    }
}

/// Observes the imported files of a resource that has no arguments yet.
pub(super) async fn imported(services: &Services, recorded: Recorded) -> Observed {
    let mut storages = Storages::new();
    let volumes: Vec<String> = recorded.imported.iter().map(|file| file.volume.clone()).collect();
    for file in &recorded.imported {
        let query = Query {
            storage: file.storage.clone(),
            node: file.node.clone(),
            volumes: volumes.clone(),
        };
        let fact = try_observe(storage(services, &query)).await;
        storages.entry(query.storage).or_default().insert(query.node, fact);
    }
    Observed { storages, recorded, ..Observed::default() }
}

fn unknown<T>(fault: impl Into<ArtifactError>) -> Fact<T> {
    Fact::Unknown(fault.into().observation_error())
}

/// The timeout of one query, so that a server that accepts the connection but never responds cannot
/// block a plan.
const QUERY_TIMEOUT: Duration = Duration::from_secs(20);

/// Runs a query with a timeout, and converts a failure to [`Fact::Unknown`].
pub(super) async fn try_observe<T>(
    query: impl Future<Output = Result<T, ArtifactError>>,
) -> Fact<T> {
    match tokio::time::timeout(QUERY_TIMEOUT, query).await {
        Ok(Ok(actual)) => Fact::Known(actual),
        Ok(Err(fault)) => unknown(fault),
        Err(_) => Fact::Unknown(format!("no response within {} s", QUERY_TIMEOUT.as_secs())),
    }
}

async fn schematics(services: &Services, desired: &Desired) -> BTreeMap<String, Fact<bool>> {
    let Source::Factory { url, id, .. } = &desired.source else {
        return BTreeMap::new();
    };
    let known = async {
        let factory = Factory::new(&services.factory_at(Some(url)))?;
        Ok(factory.has_schematic(id.as_str()).await?)
    };
    BTreeMap::from([(planner_artifact::schematic_key(url, id), try_observe(known).await)])
}

/// Identifies the Proxmox cluster, if any file is configured or recorded on it.
async fn cluster(services: &Services, desired: &Desired, before: &Observed) -> Option<String> {
    if planner_artifact::queries(desired, before).is_empty() {
        return None;
    }
    let request = async {
        let client = services.proxmox().ok_or(ArtifactError::NoProxmox)?;
        Ok(client.map_err(Clone::clone)?.cluster_ca().await?)
    };
    try_observe(request).await.known().cloned().flatten()
}

/// Observations by storage ID, then by node name.
type Storages = BTreeMap<String, BTreeMap<String, Fact<ObservedStorage>>>;

/// Missing privileges by storage ID, then by node name.
type MissingPrivileges = BTreeMap<String, BTreeMap<String, String>>;

/// Observes the storages and missing privileges, and detects a rejected login or certificate.
async fn storages(
    services: &Services,
    desired: &Desired,
    before: &Observed,
) -> (Storages, MissingPrivileges, Option<Refused>) {
    let refused = Mutex::new(None);
    let queries = planner_artifact::queries(desired, before);
    let actual = queries.into_iter().map(|query| async {
        let mut missing_for_read = None;
        let actual = async {
            let actual = storage(services, &query).await;
            let actual = actual.and_then(|actual| absent_as_outage(before, &query, actual));
            if let Err(fault) = &actual {
                if let Some(reason) = fault.refused() {
                    let mut refused = refused.lock();
                    refused.get_or_insert(reason);
                }
                missing_for_read = fault.missing_privileges();
            }
            actual
        };
        let fact = try_observe(actual).await;
        let missing_here = match fact.known() {
            Some(actual) => missing_privileges(services, desired, before, &query, actual).await,
            None => missing_for_read,
        };
        (query.storage, query.node, fact, missing_here)
    });
    let mut storages = Storages::new();
    let mut missing_privileges = MissingPrivileges::new();
    for (storage, node, fact, missing_here) in join_all(actual).await {
        if let Some(missing_here) = missing_here {
            let nodes = missing_privileges.entry(storage.clone()).or_default();
            nodes.insert(node.clone(), missing_here);
        }
        storages.entry(storage).or_default().insert(node, fact);
    }
    let refused = refused.into_inner();
    (storages, missing_privileges, refused)
}

/// Treats an absent storage with recorded files as unreachable. The files of a disabled storage
/// come back when it is enabled again.
fn absent_as_outage(
    before: &Observed,
    query: &Query,
    actual: ObservedStorage,
) -> Result<ObservedStorage, ArtifactError> {
    let storage = &query.storage;
    let node = &query.node;
    let is_owned = |file: &RecordedFile| {
        file.storage == *storage && (file.node == *node || file.seen_from.contains(node))
    };
    match actual.absent {
        Some(absent) if before.recorded.files.iter().any(is_owned) => {
            let reason = match absent {
                Absent::Storage => "the storage no longer exists in the cluster",
                Absent::Node => "the node no longer exists in the cluster",
                Absent::StorageOnNode => "the storage is disabled or restricted to other nodes",
            };
            Err(ArtifactError::Wait(reason.to_owned()))
        }
        _ => Ok(actual),
    }
}

/// The privileges that are missing for writing the image to a storage. They are checked only if a
/// write is needed. If the check itself fails, the apply attempts the write.
async fn missing_privileges(
    services: &Services,
    desired: &Desired,
    before: &Observed,
    query: &Query,
    actual: &ObservedStorage,
) -> Option<String> {
    let is_queried = |target: &&StorageTarget| {
        target.storage == query.storage && target.nodes.contains(&query.node)
    };
    let target = desired.targets.iter().find(is_queried)?;
    let volume = desired.volume();
    let recorded = before.recorded.file(&query.storage, &query.node, &volume);
    let has_image = recorded.is_some_and(|file| {
        file.content == desired.content()
            && actual.files.get(&volume) == Some(&file.bytes.size_bytes)
    });
    if has_image || actual.absent.is_some() {
        return None;
    }
    let action = match target.transfer {
        Transfer::Upload => proxmox::Action::Upload,
        Transfer::Download => proxmox::Action::Download,
    };
    let request = async {
        let client = services.proxmox().ok_or(ArtifactError::NoProxmox)?;
        let client = client.map_err(Clone::clone)?;
        Ok(client.missing(&query.node, &query.storage, &[action]).await?)
    };
    let missing = try_observe(request).await;
    let missing = missing.known()?.iter();
    let missing: Vec<String> = missing.map(ToString::to_string).collect();
    (!missing.is_empty()).then(|| listed(&missing))
}

async fn storage(services: &Services, query: &Query) -> Result<ObservedStorage, ArtifactError> {
    let client = services.proxmox().ok_or(ArtifactError::NoProxmox)?.map_err(Clone::clone)?;
    let status = client.storage_status(&query.node, &query.storage);
    let list = client.list(&query.node, &query.storage, None);
    let (status, list) = tokio::join!(status, list);
    let status = match status {
        Ok(status) => status,
        Err(error) => {
            let absent = absent(client, query, &error).await.ok_or(error)?;
            return Ok(ObservedStorage { absent: Some(absent), ..ObservedStorage::default() });
        }
    };
    if !status.is_enabled {
        return Ok(ObservedStorage {
            absent: Some(Absent::StorageOnNode),
            ..ObservedStorage::default()
        });
    }
    if !status.is_active {
        return Err(ArtifactError::Wait("the storage is not active on the node".to_owned()));
    }
    let mut files = BTreeMap::new();
    for volume in list? {
        let name = volume.volume_id.split_once(':').map(|(_, name)| name);
        if let Some(name) =
            name.filter(|name| query.volumes.iter().any(|expected| expected == name))
        {
            files.insert(name.to_owned(), volume.size_bytes);
        }
    }
    Ok(ObservedStorage {
        absent: None,
        is_shared: status.is_shared,
        kind: status.kind,
        content: status.contents.into_iter().collect(),
        available_bytes: (status.total_bytes > 0).then_some(status.available_bytes),
        files,
    })
}

/// Interprets a "not found" error: the node is missing if the cluster does not list it, and
/// otherwise the storage is. Proxmox returns this error only to users who may see the storage.
async fn absent(client: &proxmox::Client, query: &Query, error: &proxmox::Error) -> Option<Absent> {
    if !error.is_not_found() {
        return None;
    }
    let nodes = client.nodes().await.ok()?;
    Some(if nodes.contains(&query.node) { Absent::Storage } else { Absent::Node })
}

async fn observe_tags(
    services: &Services,
    tags: &[Tagged],
    depth: Depth,
) -> BTreeMap<String, Fact<Option<ObservedTag>>> {
    let actual = tags.iter().map(|place| async move {
        (place.to_string(), try_observe(tag(services, place, depth)).await)
    });
    join_all(actual).await.into_iter().collect()
}

/// Parses a reference for the registry client.
pub(super) fn reference(text: &str) -> Result<Reference, ArtifactError> {
    Ok(text.parse::<Reference>().map_err(registry::Error::from)?)
}

async fn tag(
    services: &Services,
    place: &Tagged,
    depth: Depth,
) -> Result<Option<ObservedTag>, ArtifactError> {
    let registries = services.registries()?;
    let at = reference(&place.to_string())?;
    let manifest = match depth {
        Depth::Plan => registries.read(&at).await?,
        Depth::Apply => registries.read_destination(&at).await?,
    };
    let Some(manifest) = manifest else {
        return Ok(None);
    };
    let mut actual =
        ObservedTag { digest: manifest.digest().to_string(), ..ObservedTag::default() };
    if let registry::Body::Image(body) = &manifest.body {
        actual.content = content_of(&body.annotations);
        let is_artifact =
            body.annotations.contains_key(CONTENT_ANNOTATION) && body.layers.len() == 1;
        if is_artifact && let Some(file) = body.layers.first() {
            actual.sha256 = Some(file.digest.hex());
            actual.size_bytes = Some(file.size);
        }
    }
    Ok(Some(actual))
}

/// The recorded digests that their registry still has. Only those of tags that may need restoring
/// are queried.
async fn existing_manifests(
    services: &Services,
    desired: &Desired,
    before: &Observed,
) -> std::collections::BTreeSet<String> {
    let expected = planner_artifact::tags(desired);
    let recorded = before.recorded.tags.iter();
    let recorded = recorded.filter(|tag| expected.contains(&tag.place));
    let queries = recorded.map(|tag| async move {
        let text = format!("{}@{}", tag.place.repository, tag.digest);
        let query = async { Ok(services.registries()?.find(&reference(&text)?).await?) };
        // An unreachable registry does not mean that the manifest was deleted.
        (!matches!(try_observe(query).await, Fact::Known(None))).then_some(text)
    });
    join_all(queries).await.into_iter().flatten().collect()
}

/// The digest of the factory's installer, if an unmanaged tag exists that may point to it.
async fn source_installer(
    services: &Services,
    desired: &Desired,
    before: &Observed,
    tags: &BTreeMap<String, Fact<Option<ObservedTag>>>,
) -> Option<Fact<String>> {
    let place = &desired.installer.as_ref()?.place;
    let is_unmanaged = before.recorded.tag(place).is_none();
    if !is_unmanaged || !matches!(tags.get(&place.to_string()), Some(Fact::Known(Some(_)))) {
        return None;
    }
    let from = desired.factory_installer()?;
    Some(match digest(services.registries(), &from).await {
        Ok(Some(digest)) => Fact::Known(digest),
        Ok(None) => Fact::Unknown(format!("{from} does not exist")),
        Err(fault) => unknown(fault),
    })
}

/// Resolves a reference to its current digest.
pub(super) async fn digest(
    registries: Result<&Registries, std::sync::Arc<registry::Error>>,
    text: &str,
) -> Result<Option<String>, ArtifactError> {
    let found = registries?.find(&reference(text)?).await?;
    Ok(found.map(|found| found.digest.to_string()))
}
